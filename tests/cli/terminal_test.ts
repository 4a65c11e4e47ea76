/** Programs on a terminal, where Deno would ask for permissions, and which can be closed. */

import { assert, assertEquals } from "@std/assert";
import { fileURLToPath } from "node:url";
import { Client } from "../../mod.ts";
import { TestCa } from "../support/pki/pki.ts";
import { isAlive, TestProcess, untilEnded } from "../support/processes.ts";

const OPTIONS = { name: "terminal", ignore: Deno.build.os !== "linux" };
/** Prints its process id, and becomes the program that follows. */
const SHELL = ["sh", "-c", 'echo "pid $$;"; exec "$@"', "sh"];

/** Starts a program of this checkout on a terminal of its own, with the permissions that README.md names. */
function onTerminal(module: string, ...args: readonly string[]): TestProcess {
  const config = fileURLToPath(new URL("../../deno.json", import.meta.url));
  const command = [
    Deno.execPath(),
    "run",
    "--config",
    config,
    "--allow-net",
    "--allow-read",
    module,
    ...args,
  ];
  return new TestProcess({
    command: ["python3", "-c", "import pty, sys; pty.spawn(sys.argv[1:])", ...SHELL, ...command],
    name: module,
  });
}

const role = (name: string) => fileURLToPath(new URL(`../../${name}.ts`, import.meta.url));

/** Waits for a line; fails if Deno asks for something before. */
async function printed(process: TestProcess, pattern: RegExp): Promise<string> {
  const question = /requests .* access/;
  const either = new RegExp(`${question.source}|${pattern.source}`);
  const [text, found = ""] = await process.line(either, { stream: "stdout" });
  assert(!question.test(text), process.stdout);
  return found;
}

Deno.test({
  ...OPTIONS,
  name: "on a terminal, no command prompts for a permission",
  fn: async () => {
    await using scheduler = onTerminal(role("scheduler"), "--port", "0");
    const address = await printed(scheduler, /Scheduler at:\s+(tcp:\S+)/);
    await using worker = onTerminal(role("worker"), address, "--nthreads", "1");
    await printed(worker, /Registered to:\s+(\S+)/);
    const program = `import { Client } from "@dask/distributed";
      for (const address of [${JSON.stringify(address)}, undefined]) {
        await using client = await Client.connect(address);
        console.log("sum", await client.submit((x: number) => x + 1, 41).result());
      }
      console.log("end of program");`;
    await using client = onTerminal(`data:application/typescript,${encodeURIComponent(program)}`);
    await printed(client, /(end of program)/);
    assertEquals(client.stdout.match(/sum 42/g)?.length, 2, client.stdout);
    assert(!/requests .* access/.test(scheduler.stdout + worker.stdout));
  },
});

Deno.test({
  ...OPTIONS,
  name: "a role exits when its terminal closes",
  fn: async () => {
    const folder = await Deno.makeTempDir({ prefix: "dask-terminal-" });
    try {
      const ca = await TestCa.make();
      const { cert, key } = await ca.issue("scheduler");
      const files = { "tls-ca-file": ca.pem, "tls-cert": cert, "tls-key": key };
      const flags = Object.entries(files).flatMap(([flag, text]) => {
        Deno.writeTextFileSync(`${folder}/${flag}`, text);
        return [`--${flag}`, `${folder}/${flag}`];
      });
      // With certificates, it also listens to the signal that says so: they are read again then.
      await using scheduler = onTerminal(role("scheduler"), "--host", "127.0.0.1", "--port", "0", ...flags);
      const pid = Number(await printed(scheduler, /pid (\d+);/));
      const address = await printed(scheduler, /Scheduler at:\s+(tls:\S+)/);
      const client = await Client.connect(address, { security: await ca.security() });
      await client.close(); // the scheduler has all of its listeners by now
      assert(isAlive(pid));
      scheduler.kill("SIGKILL"); // closes the terminal, not the role
      await untilEnded(pid);
    } finally {
      await Deno.remove(folder, { recursive: true });
    }
  },
});
