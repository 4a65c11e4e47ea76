import { assertEquals, assertMatch } from "@std/assert";
import { fileURLToPath } from "node:url";
import { runToEnd } from "../../tests/support/processes.ts";

/** Runs the simulator, as an example of a tool that uses `toolFlags`. */
async function simulate(flag: string): Promise<{ code: number; stdout: string; stderr: string }> {
  const path = fileURLToPath(import.meta.resolve("../simulate/clusters.ts"));
  return await runToEnd({ command: [Deno.execPath(), "run", "-A", "--no-check", path, flag] });
}

Deno.test("toolFlags prints help, and rejects unknown arguments with a one-line message", async () => {
  const help = await simulate("--help");
  assertMatch(
    help.stdout,
    /^Usage: deno run -A .*simulate.clusters\.ts \[OPTIONS\]\n[^]*--seed N +First seed/,
  );
  const wrong = await simulate("--sed");
  assertEquals(wrong.stdout, "--sed is not a flag of this command; did you mean --seed?\n");
  const other = await simulate("1000");
  assertEquals(
    other.stdout,
    '"1000" is not an option, and this command takes no other arguments; see --help\n',
  );
  assertEquals([help.code, wrong.code, wrong.stderr, other.code], [0, 2, "", 2]);
});
