/**
 * An imported function gives the result of a local call or is refused, whatever the program has done to its
 * module. Each case has a module and a caller of its own, in one program.
 */

import { assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { fileURLToPath } from "node:url";
import { Scheduler, Worker } from "../../mod.ts";
import { Folder } from "../support/files/files.ts";
import { runToEnd, TestProcess } from "../support/processes.ts";

const MOD = import.meta.resolve("../../mod.ts");
const CONFIG = ["--no-lock", "--config", fileURLToPath(new URL("../../deno.json", import.meta.url))];

/** A module that exports `task`, what the program does with it as `m`, and the reason for a refusal. */
type Case = readonly [module: string, program?: string, refusal?: string];

const CASES: Readonly<Record<string, Case>> = {
  setter: [
    "let vat = 0; export const set = (x) => { vat = x; }; export const task = () => vat;",
    "m.set(2)",
    '"vat"',
  ],
  property: ["export const o = { a: 1 }; export const task = () => o.a;", "m.o.a = 2", '"o.a"'],
  alias: [
    "export const o = { a: { b: 1 } }; export const task = () => o.a.b;",
    "const { a } = m.o; a.b++",
    '"o.a.b"',
  ],
  table: [
    "const t = new Map(); export function add(k) { t.set(k, 1); } const size = () => t.size; export const task = () => size();",
    "['a', 'b'].forEach((k) => m.add(k))",
    '"t"',
  ],
  reassigned: [
    "const by = (n) => () => n; export let task = by(1); export function use(n) { task = by(n); }",
    "m.use(2)",
    '"task"',
  ],
  parameter: [
    "export const o = { a: 1 }; export const task = () => o.a;",
    "function configure(target) { target.a = 2; } configure(m.o)",
    '"o.a"',
  ],
  nestedParameters: [
    `const o = { t: new Map() }; const put = (map, k) => map.set(k, 1); const fill = ({ t }, k) => put(t, k);
    export function add(k) { fill(o, k); } export const task = () => o.t.size;`,
    "m.add('a')",
    '"o.t"',
  ],
  copiedParameter: [
    "export const o = { a: 1 }; export const task = () => o.a;",
    "function changed(x, n) { x = { ...x }; x.a = 2; return n > 0 ? changed(x, n - 1) : x; } changed(m.o, 1)",
  ],
  memoByParameter: [
    `const memo = new Map(); function square(known, n) { if (!known.has(n)) known.set(n, n * n); return known.get(n); }
    export const task = (n = 6) => square(memo, n);`,
    "m.task(2)",
  ],
  commandLine: ["const n = Number(Deno.args[1]); export const task = () => n;", "", "command line"],
  otherProperty: ["export const o = { a: 1, b: 1 }; export const task = () => o.a;", "m.o.b = 2"],
  unusedSetter: ["let vat = 3; export const set = (x) => { vat = x; }; export const task = () => vat;"],
  setAtLoad: ["let vat = 0; function set(x) { vat = x; } set(4); export const task = () => vat;"],
  lazy: [
    "let model; export const load = () => model ??= [5]; export const task = () => load()[0];",
    "m.load()",
  ],
  warmed: [
    "let model; export async function warm() { const m = await [5]; model = m; } export const task = () => (model ??= [5])[0];",
    "await m.warm()",
  ],
  memo: [
    "const memo = new Map(); export function task(n = 6) { if (!memo.has(n)) memo.set(n, n * n); return memo.get(n); }",
    "m.task(2)",
  ],
  behindMain: ["let n = 7; export const task = () => n; if (import.meta.main) n = Number(Deno.args[1]);"],
  unreadArguments: ["export const flags = Deno.args; const n = 8; export const task = () => n;"],
  awaits: ["const n = await 9; let calls = 0; export function task(): number { calls++; return n; }"],
};

function programIn(folder: Folder): string {
  for (const [name, [module, program = ""]] of Object.entries(CASES)) {
    folder.file(`${name}.ts`, module);
    folder.file(
      `use_${name}.ts`,
      `import * as m from "./${name}.ts"; ${program};
      export async function run(client) {
        try { return [m.task(), await client.submit(m.task).result()]; } catch (error) { return error.message; }
      }`,
    );
  }
  const names = Object.keys(CASES);
  return folder.file(
    "main.ts",
    `import { Client, remoteModule } from "${MOD}";
    ${names.map((name) => `import { run as ${name} } from "./use_${name}.ts";`).join("\n")}
    await using client = await Client.connect(Deno.args[0]);
    const all = {};
    for (const [name, run] of Object.entries({ ${names} })) all[name] = await run(client);
    const { task } = remoteModule(import.meta.resolve("./commandLine.ts"));
    all.remote = await Promise.try(() => client.submit(task).result()).catch(String);
    console.log(JSON.stringify(all));`,
  );
}

for (const flags of [[], ["--allow-sys"]]) {
  Deno.test(`State that workers lack is ${flags.length > 0 ? "sent" : "refused"}, and other functions run`, async () => {
    await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0 });
    await using _worker = await Worker.start(scheduler.address, { nthreads: 1 });
    using folder = new Folder();
    const args = ["--allow-net", "--allow-read", ...flags, programIn(folder), scheduler.address, "42"];
    const { stdout, stderr } = await runToEnd({ command: [Deno.execPath(), "run", ...CONFIG, ...args] });
    assertEquals(stderr, "");
    const got = JSON.parse(stdout);
    for (const [name, [, , refusal]] of Object.entries(CASES)) {
      if (refusal !== undefined && flags.length === 0) assertStringIncludes(String(got[name]), refusal, name);
      else assertEquals(got[name], [got[name][0], got[name][0]], name);
    }
    assertMatch(got.remote, /^FunctionSourceError.*command line/);
  });
}

Deno.test("Values of packages and modules are imported, unless workers would compute something else", async () => {
  using folder = new Folder();
  folder.file(
    "deps.ts",
    'export * from "acorn"; export * as path from "node:path"; export * as fc from "fast-check";',
  );
  folder.file(
    "seeds.ts",
    'import * as fc from "fast-check"; export const seed = () => fc.readConfigureGlobal().seed;',
  );
  folder.file(
    "store.ts",
    "export const NONE = {}; export const find = () => NONE; export class Gone extends Error {} " +
      "export const log = []; export const add = (x) => log.push(x);",
  );
  folder.file(
    "api.ts",
    `const TOKEN = Deno.env.get("PATH"); let level = 0;
    export function setLevel(n) { level = n; } export const call = () => [TOKEN, level];`,
  );
  const main = folder.file(
    "main.ts",
    `import { Client } from "${MOD}";
    import { promisify } from "node:util";
    import zlib from "node:zlib";
    import { call, setLevel } from "./api.ts";
    import { fc, parse, path } from "./deps.ts";
    import * as deps from "./deps.ts";
    import { seed } from "./seeds.ts";
    import { add, find, Gone, log, NONE } from "./store.ts";
    fc.configureGlobal({ seed: 1 });
    setLevel(1);
    const [gzip, options] = [zlib.gzipSync, { ecmaVersion: 2020 }];
    const deflate = promisify(zlib.deflate);
    const { gunzipSync } = zlib;
    await using client = await Client.connect();
    const run = (fn) => Promise.try(() => client.submit(fn).result()).catch((error) => error instanceof Gone || error.message);
    async function inner() {
      const { tokenizer } = await import("acorn");
      return await run(() => [...tokenizer("a b", options)].length);
    }
    console.log(JSON.stringify([
      await run(() => [parse("a", options).type, deps.parse("a", options).type, path.basename("/a/b")]),
      await run(async () => [(await deflate("a")).length, String(gunzipSync(zlib.gzipSync("a")))]),
      await inner(),
      await run(() => find() === NONE),
      await run(() => { throw new Gone(); }),
      ...await Promise.all([() => fc.readConfigureGlobal(), seed, call, () => gzip("a"), () => add(1) && log].map(run)),
    ]));`,
  );
  const { stdout, stderr } = await runToEnd({ command: [Deno.execPath(), "run", "-A", ...CONFIG, main] });
  const got = JSON.parse(stdout || JSON.stringify([stderr]));
  assertEquals(got.slice(0, 5), [["Program", "Program", "b"], [9, "a"], 2, true, true]);
  for (const message of got.slice(5, 7)) assertStringIncludes(message, "configures (fc.configureGlobal in ");
  assertStringIncludes(got[7], 'it reads "level"');
  assertMatch(got[8], /because it uses "gzip.*a function of a package/);
  assertStringIncludes(got[9], '"log", which an imported helper changes');
});

Deno.test("In the REPL an imported function runs, and other outer variables are refused", async () => {
  using folder = new Folder();
  folder.file("early.ts", "const ONE = 1; export const early = () => ONE;");
  folder.file("tasks.ts", "const VAT = 0.5; export const gross = (net: number) => net * (1 + VAT);");
  const command = [Deno.execPath(), "repl", "-A", ...CONFIG] as const;
  await using repl = new TestProcess({ command, cwd: folder.path, stdin: "piped", env: { NO_COLOR: "1" } });
  await repl.write(`import { early } from "./early.ts";
import { Client } from "${MOD}";
import { gross } from "./tasks.ts";
const client = await Client.connect(), two = 2;
"gross " + await client.submit(gross, 10).result()
client.submit(() => two)
client.submit(early)
import { early } from "./early.ts";
"early " + await client.submit(early).result()
await client.close()
`);
  await repl.closeInput();
  await repl.ended;
  assertMatch(
    repl.stdout,
    /gross 15[^]*closure\(\{ two \}[^]*import it after this package[^]*early 1/,
    repl.stderr,
  );
});
