/**
 * A function gives the result of a local call or is refused, whatever state it reaches. Each case has files
 * of its own, and all run in one program.
 */

import { assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { Scheduler, Worker } from "../../mod.ts";
import { Folder } from "../support/files/files.ts";
import { runToEnd, TestProcess } from "../support/processes.ts";
import {
  CHANGED_BY_PROGRAM,
  CHANGED_BY_TASKS,
  REBUILT,
  type StateCase,
} from "../support/programs/state_cases.ts";
import { CONFIG, MOD, outcomesOf, outputOf } from "../support/programs/state_outcomes.ts";

/**
 * Returns the outcomes other than `same`, or with `mayRefuse` other than an error that has the case's text.
 */
function unexpected(
  cases: Record<string, StateCase>,
  outcomes: Record<string, unknown>,
  expected: "same" | "refused" | "either",
) {
  const isExpected = ([name, outcome]: [string, unknown]) =>
    outcome === "same"
      ? expected !== "refused"
      : expected !== "same" && String(outcome).includes(cases[name]?.[2] ?? "\0");
  return Object.fromEntries(Object.entries(outcomes).filter((entry) => !isExpected(entry)));
}

Deno.test("Constants, configured objects and caches are rebuilt, without the inspector", async () => {
  assertEquals(unexpected(REBUILT, await outcomesOf(REBUILT, []), "same"), {});
});

Deno.test("State that the program changes is copied, and without the inspector is refused", async () => {
  const cases = CHANGED_BY_PROGRAM;
  assertEquals(unexpected(cases, await outcomesOf(cases, []), "refused"), {});
  const copied = await outcomesOf(cases, ["--allow-sys"]);
  const isCopied = ([name]: [string, unknown]) => cases[name]?.[3] !== "never copied";
  assertEquals(unexpected(cases, Object.fromEntries(Object.entries(copied).filter(isCopied)), "same"), {});
  assertEquals(unexpected(cases, copied, "either"), {});
});

Deno.test("State that tasks change is refused, unless it is a cache", async () => {
  const cases = CHANGED_BY_TASKS;
  assertEquals(unexpected(cases, await outcomesOf(cases, []), "refused"), {});
  const outcomes = await outcomesOf(cases, ["--allow-sys"]);
  assertEquals(
    Object.entries(outcomes).filter(([, one]) => !/Cannot send|task changed/.test(String(one))),
    [],
  );
});

for (const flags of [[], ["--allow-sys"]]) {
  Deno.test(`Only the reached declarations of the main file run on a worker (${flags})`, async () => {
    using folder = new Folder();
    const log = folder.file("log.txt", "");
    const main = folder.file(
      "main.ts",
      `import { Client } from "${MOD}";
      import * as fc from "fast-check";
      import { Parser } from "acorn";
      import { promisify } from "node:util";
      import zlib from "node:zlib";
      Deno.writeTextFileSync(${JSON.stringify(log)}, "started ", { append: true });
      fc.configureGlobal({ seed: 7 });
      const digits = fc.integer({ min: 0, max: 9 });
      const memo = new Map<number, number>();
      function fib(n: number): number {
        if (!memo.has(n)) memo.set(n, n < 2 ? n : fib(n - 1) + fib(n - 2));
        return memo.get(n)!;
      }
      const memoize = (f) => { const known = {}; return (n) => known[n] ??= f(n); };
      const [SKIP, square, deflate] = [Symbol(), memoize((n) => n * n), promisify(zlib.deflate)];
      const odd = (n) => n % 2 ? n : SKIP;
      let model;
      const load = async () => { if (!model) model = await Promise.resolve({ size: 3 }); };
      await using client = await Client.connect(Deno.args[0]);
      async function inner() {
        const options = { ecmaVersion: 2020 };
        const Custom = Parser.extend((Base) => Base);
        return await client.submit(() => Custom.parse("a; b", options).body.length).result();
      }
      const failure = await client.submit(() => {
        throw new Error(String(fib(3))); // the line of the error
      }).result().catch((error) => error.stack);
      console.log(JSON.stringify([
        await client.submit(fib, 40).result(),
        await client.submit(() => [fc.readConfigureGlobal().seed, digits.canShrinkWithoutContext(5)]).result(),
        [7, digits.canShrinkWithoutContext(5)],
        await client.submit((n) => [square(n), [1, 2].map(odd).filter((x) => x !== SKIP)], 4).result(),
        await client.submit(async () => (await deflate("a")).length).result(),
        await inner(),
        failure,
      ]));`,
    );
    const got = await outputOf(main, [...flags, `--allow-write=${log}`]);
    assertEquals(got.stderr, undefined);
    assertEquals([got[0], got[1], ...got.slice(3, 6)], [102334155, got[2], [16, [1]], 9, 2]);
    assertMatch(got[6], /main\.ts\S*:26:/);
    assertEquals(Deno.readTextFileSync(log), "started ");
  });
}

Deno.test("A slice is refused where its statements would run in another order, or another number of times", async () => {
  using folder = new Folder();
  folder.file("ids.ts", "let last = 0; export const next = () => ++last;");
  folder.file(
    "seeded.ts",
    'import * as fc from "fast-check"; fc.configureGlobal({ seed: 7 }); export const seed = () => fc.readConfigureGlobal().seed;',
  );
  const main = folder.file(
    "main.ts",
    `import { Client } from "${MOD}";
    import { next } from "./ids.ts";
    let [count, rate] = [0, 1];
    function numbered() { const number = count++; return () => number; }
    function atRate() { const now = rate; return () => now; }
    function limited() { const limits = { upper: LIMIT }; return () => limits.upper; }
    function hiding() { const LIMIT = 6; return () => LIMIT + limit(); }
    const LIMIT = 5, limit = () => LIMIT;
    const early = atRate();
    rate = 2;
    const id = next();
    const options = { a: 1 };
    if (import.meta.main) options.a = 2;
    const { seed } = await import("./seeded.ts");
    await using client = await Client.connect(Deno.args[0]);
    const run = (fn) => Promise.try(() => client.submit(fn).result()).catch((error) => error.name);
    const all = [limited(), seed, (numbered(), numbered()), early, () => id, () => options.a, hiding()];
    console.log(JSON.stringify(await Promise.all(all.map(run))));`,
  );
  assertEquals(await outputOf(main, []), [5, 7, ...Array(5).fill("FunctionSourceError")]);
});

Deno.test("A slice lacks the strings that stand beside what a function reads", async () => {
  using folder = new Folder();
  const main = folder.file(
    "main.ts",
    `import { Client } from "${MOD}";
    import { functionBody } from "${new URL("client/functions/function_source.ts", MOD)}";
    const config = { unit: "kg", db: { host: "here", password: "secret 1" }, key: \`secret\n2\` };
    const NAME = "a", TOKEN = "secret 3", whole = { b: "b" }, own = { c: "c", get() { return this.c; } };
    const task = () => [config.unit, config.db?.host, NAME, Object.values(whole)[0], own.get()];
    await using client = await Client.connect(Deno.args[0]);
    const result = await client.submit(task).result();
    console.log(JSON.stringify([result, new TextDecoder().decode(functionBody(task).body).match(/secret|kg/g)]));`,
  );
  assertEquals(await outputOf(main, []), [["kg", "here", "a", "b", "c"], ["kg"]]);
});

Deno.test("Copied and rebuilt variables work together, and a task has each once", async () => {
  using folder = new Folder();
  folder.file("deps.ts", 'export * from "acorn"; export * as path from "node:path";');
  folder.file(
    "store.ts",
    "export const NONE = {}; export const find = () => NONE; export class Gone extends Error {} " +
      "export const log = []; export const add = (x) => log.push(x);",
  );
  folder.file(
    "api.ts",
    `export const HOME = Deno.env.get("PATH"); let level = 0;
    export function setLevel(n) { level = n; } export const call = () => [HOME, level];`,
  );
  const main = folder.file(
    "main.ts",
    `import { Client, remoteModule } from "${MOD}";
    import zlib from "node:zlib";
    import { call, HOME, setLevel } from "./api.ts";
    import { parse, path } from "./deps.ts";
    import * as deps from "./deps.ts";
    import { add, find, Gone, log, NONE } from "./store.ts";
    setLevel(1);
    const options = { ecmaVersion: Number(Deno.args[1]) + 1978 };
    const { gunzipSync } = zlib;
    let model;
    const load = async () => { if (!model) model = await Promise.resolve({ size: 3 }); };
    await using client = await Client.connect(Deno.args[0]);
    const run = (fn) => Promise.try(() => client.submit(fn).result()).catch((error) => error instanceof Gone || error.message);
    async function inner() {
      const { tokenizer } = await import("acorn");
      return await run(() => [...tokenizer("a b", options)].length);
    }
    const store = remoteModule(import.meta.resolve("./store.ts"));
    console.log(JSON.stringify([
      await run(() => [parse("a", options).type, deps.parse("a", options).type, path.basename("/a/b")]),
      await run(() => String(gunzipSync(zlib.gzipSync("a")))),
      await inner(),
      await run(() => find() === NONE),
      await run(() => { throw new Gone(); }),
      await run(async () => (await load(), model.size)),
      await run(store.add),
      await run(call),
      await run(() => HOME),
      await run(() => add(1) && log),
      await run(() => Deno.args.length),
    ]));`,
  );
  const path = Deno.env.get("PATH");
  const { stdout, stderr } = await (async () => {
    await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0 });
    await using _worker = await Worker.start(scheduler.address, { nthreads: 1 });
    const command = [Deno.execPath(), "run", "-A", ...CONFIG, main, scheduler.address, "42"] as const;
    return await runToEnd({ command, env: { PATH: "/only/the/program" } });
  })();
  const got = JSON.parse(stdout || JSON.stringify([stderr]));
  assertEquals(got.slice(0, 9), [["Program", "Program", "b"], "a", 2, true, true, 3, 1, [path, 1], path]);
  assertMatch(got[9], /"log", which tasks change \(`log.push\(…\)` at file:.*store\.ts:1\)/);
  assertStringIncludes(got[10], "command line");
});

Deno.test("A class has its static fields as of the call, and an actor refuses calls once they have changed", async () => {
  using folder = new Folder();
  const main = folder.file(
    "main.ts",
    `import { Client } from "${MOD}";
    class Hidden { static #rate = 1; static set(rate) { Hidden.#rate = rate; } static of(n) { return n * Hidden.#rate; } }
    class Late { static #rate = 1; static set(rate) { Late.#rate = rate; } static of(n) { return n * Late.#rate; } }
    class Tax { static rate = Number("1"); of(n) { return n * Tax.rate; } }
    class Units { static known = new Map(); of(n) { if (!Units.known.has(n)) Units.known.set(n, n * 2); return Units.known.get(n); } }
    Hidden.set(3);
    await using client = await Client.connect(Deno.args[0]);
    const attempt = (act) => Promise.try(act).catch((error) => error.message);
    const hidden = await client.submit((n) => Hidden.of(n), 10).result();
    Late.set(3);
    Tax.rate = 3;
    const [tax, units] = [await client.actor(Tax), await client.actor(Units)];
    const first = await tax.of(10);
    Tax.rate = 4;
    const late = await attempt(() => client.submit((n) => Late.of(n), 10).result());
    console.log(JSON.stringify([hidden, first, await units.of(4), await attempt(() => tax.of(10)), late]));`,
  );
  const got = await outputOf(main, ["--allow-sys"]);
  assertEquals([got.stderr, got[0], got[1], got[2]], [undefined, 30, 30, 8]);
  assertStringIncludes(got[3], 'has changed "Tax.rate"');
  assertMatch(got[4], /Cannot send function.*#rate/);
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

Deno.test("A module behind a symbolic link does not run again when its exports are searched", async () => {
  using folder = new Folder();
  folder.file(
    "real/a.ts",
    "globalThis.loads = (globalThis.loads ?? 0) + 1;\nconst k = 2;\nexport const a = () => k;",
  );
  folder.file("real/b.js", "globalThis.loads++;\nconst k = 3;\nexport const b = () => k;");
  Deno.symlinkSync(`${folder.path}/real`, `${folder.path}/link`);
  const main = folder.file(
    "main.ts",
    `import { Client } from "${MOD}"; import { a } from "./link/a.ts"; import { b } from "./link/b.js";
    await using client = await Client.connect(Deno.args[0]);
    console.log(JSON.stringify([await client.gather([client.submit(a), client.submit(b)]), globalThis.loads]));`,
  );
  assertEquals(await outputOf(main, []), [[2, 3], 2]);
});

Deno.test("A module whose state stays inside is rebuilt without analysing the files that import it", async () => {
  using folder = new Folder();
  folder.file("words.ts", "const SHORT = new Set(['a']); export const isShort = (word) => SHORT.has(word);");
  // No analysis gets through a tree of this depth.
  const sum = Array.from({ length: 3000 }, () => "1").join(" + ");
  folder.file("large.js", `import { isShort } from "./words.ts"; export const all = [isShort("b"), ${sum}];`);
  const main = folder.file(
    "main.ts",
    `import { Client } from "${MOD}"; import "./large.js"; import { isShort } from "./words.ts";
    await using client = await Client.connect(Deno.args[0]);
    console.log(JSON.stringify([await client.submit(isShort, "a").result()]));`,
  );
  assertEquals(await outputOf(main, []), [true]);
});
