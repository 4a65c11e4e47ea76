/** Runs programs whose functions have state, as tasks and locally. */

import { fileURLToPath } from "node:url";
import { Scheduler, Worker } from "../../../mod.ts";
import { Folder } from "../files/files.ts";
import { runToEnd } from "../processes.ts";
import type { StateCase } from "./state_cases.ts";

/** The URL of this package, for a program's imports. */
export const MOD: string = import.meta.resolve("../../../mod.ts");
/** The flags with which a program in a temporary folder has this package's imports. */
export const CONFIG: readonly string[] = [
  "--no-lock",
  "--config",
  fileURLToPath(new URL("../../../deno.json", import.meta.url)),
];

/** Runs a program on a worker with two threads, and returns the JSON that it prints. */
export async function outputOf(
  main: string,
  flags: readonly string[],
): Promise<ReturnType<typeof JSON.parse>> {
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0 });
  await using _worker = await Worker.start(scheduler.address, { nthreads: 2 });
  const args = ["--allow-net", "--allow-read", ...flags, main, scheduler.address, "42"];
  const { stdout, stderr } = await runToEnd({
    command: [Deno.execPath(), "run", "--quiet", ...CONFIG, ...args],
  });
  return JSON.parse(stdout || JSON.stringify({ stderr }));
}

/** Returns for each case `same`, the two results if they differ, or the error's message. */
export async function outcomesOf(
  cases: Readonly<Record<string, StateCase>>,
  flags: readonly string[],
): Promise<Record<string, unknown>> {
  using folder = new Folder();
  for (const [name, [module, program = ""]] of Object.entries(cases)) {
    folder.file(`${name}.ts`, module);
    folder.file(
      `use_${name}.ts`,
      `import * as m from "./${name}.ts"; ${program};
      export async function run(client) {
        const inputs = [1, 2, 1, 3, 2, 1];
        const remote = await client.gather(client.map(m.task, inputs));
        const local = [];
        for (const input of inputs) local.push(await m.task(input));
        return JSON.stringify(remote) === JSON.stringify(local) ? "same" : { remote, local };
      }`,
    );
  }
  const names = Object.keys(cases);
  const main = folder.file(
    "main.ts",
    `import { Client } from "${MOD}";
    ${names.map((name) => `import { run as ${name} } from "./use_${name}.ts";`).join("\n")}
    await using client = await Client.connect(Deno.args[0]);
    const all = {};
    ${names.map((name) => `all.${name} = await ${name}(client).catch((error) => error.message);`).join("\n")}
    console.log(JSON.stringify(all));`,
  );
  return await outputOf(main, flags);
}
