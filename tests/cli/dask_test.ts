/** The `dask` command dispatches to its subcommands, and names itself as it was installed. */

import { assertEquals, assertMatch } from "@std/assert";
import { runToEnd } from "../support/processes.ts";

const ENTRY = new URL("../../dask.ts", import.meta.url).href;

function dask(...args: string[]): Promise<{ code: number; stdout: string; stderr: string }> {
  return runToEnd({ command: [Deno.execPath(), "run", "--no-prompt", "--allow-read", ENTRY, ...args] });
}

Deno.test("dask without arguments lists the commands of all roles", async () => {
  const { code, stdout } = await dask();
  assertEquals(code, 0);
  assertMatch(stdout, /^Usage: dask COMMAND.*\n {2}certs .*\n {2}scheduler .*\n {2}worker .*\n {2}status /s);
});

Deno.test("dask uses the name in --as in the help of each kind of command", async () => {
  for (const command of ["certs", "scheduler", "worker", "token", "journal", "status"]) {
    const { stdout, stderr } = await dask("--as=jsdask", command, "--help");
    assertMatch(stdout, new RegExp(`^Usage: jsdask ${command} \\[OPTIONS\\]`), stderr);
  }
});

Deno.test("dask refuses an unknown command with exit code 2, and lists the known ones", async () => {
  const { code, stderr } = await dask("--as=jsdask", "constructor");
  assertEquals(code, 2);
  assertMatch(stderr, /^jsdask: "constructor" is not a command; the commands are certs, scheduler, worker, /);
});
