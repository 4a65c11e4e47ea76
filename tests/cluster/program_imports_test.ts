/**
 * A worker that has neither the files nor the import map of a program runs the code that the program runs.
 */

import { assertEquals, assertMatch, assertNotEquals } from "@std/assert";
import { version } from "acorn";
import { pathToFileURL } from "node:url";
import { resolveInProgram } from "../../client/functions/modules/program_imports.ts";
import { Scheduler, Worker } from "../../mod.ts";
import { runToEnd } from "../support/processes.ts";

const { imports } = JSON.parse(Deno.readTextFileSync(new URL("../../deno.json", import.meta.url)));
const links = ["assert", "cli", "streams", "yaml"].map((name) =>
  import.meta.resolve(`../../vendor/std-${name}`)
);

function filesOf(scheduler: string, rate: number): Record<string, string> {
  return {
    "deno.json": JSON.stringify({
      links,
      nodeModulesDir: "none",
      imports: { ...imports, "parser": imports.acorn, "@/": "./" },
    }),
    "rate.ts": `export const RATE: number = ${rate};`,
    "tasks.ts": `import { RATE } from "@/rate.ts"; export const price = (x: number) => x * RATE;`,
    "types.ts": `console.log("a module of types was loaded"); export interface Row {}`,
    // Only the first run has a top-level await, which "cycle.ts" would reach through the main module.
    "waits.ts": `const awaited = ${rate === 2 ? "await " : ""}1; export const [late] = [() => awaited];`,
    "cycle.ts": `import "./main.ts"; const three = 3; export const circular = () => three;`,
    "edited.ts": `const one = 1; export const stale = () => one;`,
    "main.ts": `import { Client } from "${import.meta.resolve("../../mod.ts")}";
import { Row } from "./types.ts";
import * as tasks from "./tasks.ts";
import { late } from "./waits.ts";
import { circular } from "./cycle.ts";
import { stale } from "./edited.ts";
const two = 2;
export const own = (_?: Row) => two;
void run();
async function run() {
await using client = await Client.connect("${scheduler}");
const refusal = (fn: () => unknown) => {
  try { client.submit(fn); } catch (error) { return error.message; }
};
Deno.writeTextFileSync(new URL("edited.ts", import.meta.url), "const one = 2; export const stale = () => one;");
const refusals = [stale].map(refusal);
const futures = [
  client.with({ pure: true }).submit(tasks.price, 10),
  client.submit(async () => {
    const [{ version }, { RATE }] = [await import("parser"), await import("@/rate.ts")];
    for (let i = 0; i < 2; i++) if (i === RATE + 1) await import("unmapped");
    return [version, RATE];
  }),
  ...[late, circular, own].map((fn) => client.submit(fn)),
];
for (const name of ["rate.ts", "tasks.ts"]) Deno.removeSync(new URL(name, import.meta.url));
console.log(JSON.stringify({ results: await client.gather(futures), key: futures[0].key, refusals }));
}`,
  };
}

Deno.test("A program's imports reach a worker that lacks its files and its import map", async () => {
  const folder = await Deno.realPath(await Deno.makeTempDir({ prefix: "program-imports-" }));
  await using _folder = { [Symbol.asyncDispose]: () => Deno.remove(folder, { recursive: true }) };
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0 });
  await using _worker = await Worker.start(scheduler.address, { nthreads: 1 });
  const runWith = async (rate: number) => {
    for (const [path, text] of Object.entries(filesOf(scheduler.address, rate))) {
      await Deno.writeTextFile(`${folder}/${path}`, text);
    }
    const command = [Deno.execPath(), "run", "--no-lock", "-A", "--deny-sys", `${folder}/main.ts`] as const;
    const { code, stdout, stderr } = await runToEnd({ command });
    assertEquals(code, 0, stderr);
    return JSON.parse(stdout); // fails if the program ran twice, or loaded the module of types
  };
  const [first, second] = [await runWith(2), await runWith(3)];
  assertEquals([first.results, second.results], [[20, [version, 2], 1, 3, 2], [30, [version, 3], 1, 3, 2]]);
  assertNotEquals(first.key, second.key);
  assertMatch(first.refusals[0], /edited\.ts" has changed since this program started/);
});

Deno.test("A package in node_modules is named by its installed version, unless it links to a local folder", async () => {
  const folder = await Deno.realPath(await Deno.makeTempDir({ prefix: "program-imports-" }));
  await using _folder = { [Symbol.asyncDispose]: () => Deno.remove(folder, { recursive: true }) };
  for (const [path, name] of [["node_modules/alias", "@real/name"], ["local", "linked"]]) {
    await Deno.mkdir(`${folder}/${path}`, { recursive: true });
    await Deno.writeTextFile(`${folder}/${path}/package.json`, JSON.stringify({ name, version: "1.2.3" }));
  }
  await Deno.symlink(`${folder}/local`, `${folder}/node_modules/linked`, { type: "dir" });
  const importer = pathToFileURL(`${folder}/src/main.js`).href;
  assertEquals(
    ["alias/sync", "linked", "absent"].map((name) => resolveInProgram(name, importer)),
    ["npm:@real/name@1.2.3/sync", undefined, undefined],
  );
});
