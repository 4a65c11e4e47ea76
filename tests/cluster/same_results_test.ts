/**
 * A task returns what a local call on copies of its inputs returns, and changes no stored result.
 *
 * Functions are put together from parts: how they reach an input, what they do with it, and what they
 * return. Their inputs have sizes on both sides of each threshold at which a worker treats values
 * differently. Other functions are made in nested scopes, with helpers and variables that shadow each other
 * and globals, or reach the state of a module, which is changed through aliases. `SAME_RESULTS_SEED` and
 * `SAME_RESULTS_RUNS` choose other or more scenarios.
 */

import { Buffer } from "node:buffer";
import { isDeepStrictEqual } from "node:util";
import { assert, assertEquals } from "@std/assert";
import * as fc from "fast-check";
import { type Client, type Delayed, delayed, type Future, LocalCluster, readOnly } from "../../mod.ts";
import { gateSample } from "../../tools/common/commit_sample.ts";
import type { StateCase } from "../support/programs/state_cases.ts";
import { outcomesOf } from "../support/programs/state_outcomes.ts";

const SEED = Number(Deno.env.get("SAME_RESULTS_SEED") ?? 1);
const RUNS = Number(Deno.env.get("SAME_RESULTS_RUNS") ?? 250);

/** Carried with a task; inline; cached; a buffer of its own; recycled; a large string. */
const THRESHOLDS = [256, 1024, 4096, 64 * 1024, 128 * 1024, 256 * 1024];

/** Statements on `p` and `q`, the data in the two inputs. `h` is a small Buffer, and `key` is "buffer". */
const ON_LISTS = [
  "",
  "p[0] += 1",
  "q[0] += p[0]",
  "p.reverse()",
  "p.fill(7)",
  "p.forEach((x, i, all) => all[0] = i)",
];
const ON_ARRAYS = [
  ...ON_LISTS,
  "h.copy(p)",
  "p.subarray(0, 2).set([5, 6])",
  "p.slice().fill(4)",
  "new Uint8Array(p[key]).fill(9)",
  "[3].forEach(p.fill, p)",
  "const own = new Uint8Array(p.length); own[0] = p[0] + 1; p = own",
  "p = [p[key] instanceof ArrayBuffer, p[key].byteLength, Object.getPrototypeOf(p) === p.constructor.prototype]",
];

/** For each kind of data: the source of a function that makes about `n` bytes of it, and what can be done. */
const KINDS = [
  { make: "(n) => new Uint8Array(n).map((_, i) => i + 1)", actions: ON_ARRAYS },
  { make: "(n) => new Float64Array(n / 8).map((_, i) => i + 1)", actions: ON_ARRAYS },
  { make: "(n) => Buffer.alloc(n, 'abc')", actions: [...ON_LISTS, "p.swap16()", "p.slice(0, 1).fill(4)"] },
  {
    make: "(n) => new Uint8Array(n).fill(1).buffer",
    actions: ["p = new Uint8Array(p)", "const v = new Uint8Array(p); v[0] += 1; p = v"],
  },
  {
    make: "(n) => Array.from({ length: n / 8 }, (_, i) => i + 0.5)",
    actions: [...ON_LISTS, "p.push(...q.slice(0, 2))"],
  },
  {
    make: "(n) => Array.from({ length: n / 16 }, (_, id) => ({ id, name: 'n' + id }))",
    actions: [
      "",
      "p[0].id++",
      "for (const row of p) row.id += q[1].id",
      "Object.assign(p[0], q[1])",
      "p.pop()",
    ],
  },
  { make: "(n) => 'ab'.repeat(n / 2)", actions: ["", "p += q[0]"] },
];

/** How the data is wrapped, and how a function gets it out again. `$` stands for the value. */
const CONTAINERS = [
  ["$", "$"],
  ["({ x: $ })", "$.x"],
  ["[$]", "$[0]"],
  ["new Map([[1, $]])", "$.get(1)"],
] as const;
const RETURNS = ["[p[0], q[0], p.length]", "p", "[p, a === b]"];
/** Steps after the first. The marked ones only read. */
const LATER_STEPS = [
  { source: "(r) => r", isMarked: false },
  { source: "(r) => r", isMarked: true },
  { source: "(r) => [r[0], r.length]", isMarked: true },
  { source: "(r) => { if (typeof r[0] === 'number') r[0] += 1; return r }", isMarked: false },
];

const scenarios = fc.constantFrom(...KINDS).chain(({ make, actions }) =>
  fc.record({
    make: fc.constant(make),
    action: fc.constantFrom(...actions),
    nbytes: fc.tuple(fc.constantFrom(...THRESHOLDS), fc.constantFrom(-64, 0, 64)).map(([at, by]) => at + by),
    container: fc.constantFrom(...CONTAINERS),
    returns: fc.constantFrom(...RETURNS),
    later: fc.array(fc.constantFrom(...LATER_STEPS), { maxLength: 2 }),
    fuse: fc.boolean(),
    isScattered: fc.boolean(),
    isOneFuture: fc.boolean(),
    hasWrongMark: fc.boolean(),
  })
);
type Scenario = typeof scenarios extends fc.Arbitrary<infer T> ? T : never;

const compile = (source: string): (...args: unknown[]) => unknown => (0, eval)(`"use strict"; (${source})`);

/** Returns what went wrong in a scenario. */
async function faultsOf(client: Client, scenario: Scenario): Promise<string[]> {
  const [wrap, unwrap] = scenario.container;
  const make = compile(`() => ${wrap.replace("$", `(${scenario.make})(${scenario.nbytes})`)}`);
  const first = compile(`(a, b, h, key) => {
    let p = ${unwrap.replace("$", "a")}, q = ${unwrap.replace("$", "b")};
    ${scenario.action};
    return ${scenario.returns};
  }`);
  const later = scenario.later.map(({ source, isMarked }) =>
    isMarked ? readOnly(compile(source)) : compile(source)
  );
  const others = () => [Buffer.from("P"), "buffer"];

  const local = make();
  const expected = later.reduce(
    (result, step) => step(result),
    first(local, scenario.isOneFuture ? local : make(), ...others()),
  );

  const store = async () =>
    (scenario.isScattered ? await client.scatter(make()) : client.submit(make)) as Future<unknown>;
  using a = await store();
  using equal = await store(); // has the same key
  const impure = client.with({ pure: false });
  const faults: string[] = [];
  for (let round = 0; round < 3; round++) { // a thread shares an input from its second use on
    if (scenario.hasWrongMark) await impure.submit(readOnly(first), a, a, ...others()).result();
    const task = later.reduce<Delayed<unknown>>(
      (input, step) => delayed(step)(input),
      delayed(first)(a, scenario.isOneFuture ? a : equal, ...others()),
    );
    using future = impure.compute(task, { fuse: scenario.fuse });
    if (!isDeepStrictEqual(await future.result().catch(String), expected)) faults.push(`result ${round}`);
  }
  using stored = impure.submit((value: unknown) => ({ value, at: Date.now() }), a); // not the client's own copy
  if (!isDeepStrictEqual((await stored.result()).value, make())) faults.push("stored value");
  return faults;
}

/** Few names, so that they often shadow each other. Some are those of globals. */
const NAMES = ["a", "b", "c", "parseInt", "crypto", "Map"];
const names = fc.constantFrom(...NAMES);
/** Declarations of `$`, from the outer names `X` and `Y`. `v` gives the number that a name stands for. */
const DECLARATIONS = [
  "const $ = N;",
  "let $ = 0; $ += N;",
  "const $ = [N, { deep: new Date(N) }];",
  "const $ = () => v(X) + 2 * v(Y);",
  "function $(n = 2) { return n === 0 ? v(X) : N + $(n - 1); }",
  "const $ = ((X) => () => X + v(Y))(N);",
  "const $ = { n: N, value() { return this.n + v(X); } };",
  "class $ { static n = N; value() { return $.n + v(X); } }",
  "const $ = [() => v(X), () => N];",
];
/** Scopes around `BODY`, which ends with a `return`. */
const SCOPES = [
  "{ BODY }",
  "return (() => { BODY })();",
  "return (function (Z) { BODY })(N);",
  "for (let Z = N;;) { BODY }",
  "try { throw N; } catch (Z) { { BODY } }",
];
const TASKS = [
  "() => [v(X), v(Y)]",
  "(X = 3) => [X, v(Y)]",
  "function task() { { const X = 1; } return [v(X), typeof Y, X === Y]; }",
  "async () => [1].map((Y) => v(X) + Y)",
];
const VALUE_OF = `const v = (x) =>
  typeof x === "number" ? x
  : Array.isArray(x) ? x.reduce((sum, part) => sum + v(part), 0)
  : typeof x === "function" ? /native code/.test(x) ? -1 : /^class/.test(x) ? new x().value() : x()
  : x?.value?.() ?? Number(x?.deep ?? -2);`;

const levels = fc.record({
  scope: fc.constantFrom(...SCOPES),
  declaration: fc.constantFrom(...DECLARATIONS),
  name: names,
  uses: fc.tuple(names, names),
});
const nestings = fc.record({
  levels: fc.array(levels, { minLength: 1, maxLength: 5 }),
  task: fc.constantFrom(...TASKS),
  uses: fc.tuple(names, names),
}).map(({ levels, task, uses }) => {
  const using = (source: string, [x = "", y = ""]: readonly string[]) =>
    source.replaceAll("X", x).replaceAll("Y", y);
  const body = levels.reduce((inner, { scope, declaration, name, uses }, i) => {
    const [other = "", ...others] = NAMES.filter((one) => one !== name);
    const own = using(declaration, uses.map((use, at) => use === name ? others[at] ?? "" : use));
    return scope.replaceAll("Z", other).replace("BODY", () => `${own.replaceAll("$", name)} ${inner}`)
      .replace(/\bN\b/g, String(i + 2));
  }, `return ${using(task, uses)};`);
  return `() => { const a = 100, b = 200, c = 300; ${VALUE_OF} ${body} }`;
});

Deno.test(`Tasks from nested scopes give the same results as local calls (seed ${SEED})`, async () => {
  await using cluster = await LocalCluster.start({ nWorkers: 1, threadsPerWorker: 1, silenceLogs: "error" });
  await using client = await cluster.connectClient();
  const failures: string[] = [];
  for (const source of gateSample(await fc.sample(nestings, { seed: SEED, numRuns: RUNS }), 3)) {
    const task = compile(source)() as () => unknown;
    const [expected, got] = [
      await task(),
      await Promise.try(() => client.submit(task).result()).catch(String),
    ];
    if (!isDeepStrictEqual(got, expected)) failures.push(`${got} instead of ${expected}: ${source}`);
  }
  assertEquals(failures.slice(0, 5), []);
});

/** Objects that hold a number: their initializer, how to read it from `$`, and how to set it to `V`. */
const STATES = [
  ["{ a: 1 }", "$.a", "$.a = V"],
  ["{ deep: [{ a: 1 }] }", "$.deep[0].a", "for (const one of $.deep) Object.assign(one, { a: V })"],
  ["[1]", "$.at(-1)", "$.push(V)"],
  ["new Map([['a', 1]])", "$.get('a')", "$.set('a', V)"],
  ["new Set([1])", "Math.max(...$)", "$.add(V)"],
  ["Int32Array.of(1)", "$[0]", "$.subarray(0).fill(V)"],
  ["new Date(1)", "$.getTime()", "$.setTime(V)"],
  ["JSON.parse('{\"a\": 1}')", "$.a", "[$.a] = [V]"],
  ["new (class { #a = 1; get a() { return this.#a; } set a(a) { this.#a = a; } })()", "$.a", "$.a = V"],
  ["((a) => ({ read: () => a, write(b) { a = b; } }))(1)", "$.read()", "$.write(V)"],
] as const;
/** Declarations that hold the object `$`, and export `get`, which returns it. */
const HOLDERS = [
  "const s = $; export const get = () => s;",
  "const { box } = { box: [$] }; export function get() { return box[0]; }",
  "class Home { static s = $; } export const get = () => Home.s;",
  "let s; export const get = () => s ??= $;",
  "const all = new Map(); export function get() { if (!all.has(0)) all.set(0, $); return all.get(0); }",
];
/** Expressions that give the same object as `$`. */
const ALIASES = [
  "$",
  "(({ x }) => x)({ ...{ x: $ } })",
  "[$].filter(Boolean).pop()",
  "[...new Set([$])][0]",
  "Object.fromEntries(new Map([['x', $]])).x",
  "Object.values({ x: $ }).reduce((_, x) => x, 0)",
  "(function () { return this; }).call($)",
  "(function* (x) { yield x; })($).next().value",
  "(await Promise.all([$]))[0]",
];
/** Statements that run the statement `$` once. */
const RUNNERS = [
  "$;",
  "await (async () => { $; })();",
  "for (const _ of [0]) try { throw 0; } catch { $; }",
  "await Promise.all([0].map(async () => { $; }));",
  "await new Promise((done) => setTimeout(async () => { $; done(); }));",
];
/** What a task does with the state: `READ` gives its number, and `SET(x)` changes it. */
const USES = [
  "return n * READ;",
  "return memo[n] ??= n * READ;",
  "const before = READ; SET(before + n); return before;",
  "if (n === 2) { SET(9); } return READ;",
];

const aliases = fc.array(fc.constantFrom(...ALIASES), { maxLength: 2 });
const change = fc.record({
  aliases,
  runner: fc.constantFrom(...RUNNERS),
  value: fc.constantFrom("5", "Number(Deno.args[1])", "Date.now() % 1e9"),
});
const statefulModules = fc.record({
  state: fc.constantFrom(...STATES),
  holder: fc.constantFrom(...HOLDERS),
  byModule: fc.option(change, { freq: 2 }),
  byProgram: fc.option(change, { freq: 2 }),
  inTask: aliases,
  use: fc.constantFrom(...USES.slice(0, 2), ...USES),
  hasEffect: fc.boolean(),
}).map(
  ({ state: [initializer, read, set], holder, byModule, byProgram, inTask, use, hasEffect }): StateCase => {
    const fill = (outer: string, inner: string) => outer.replaceAll("$", () => inner);
    const through = (all: readonly string[], get: string) =>
      all.reduce((inner, one) => fill(one, inner), get);
    const setting = (object: string, value: string) =>
      `{ const o = ${object}; ${fill(set, "o").replace(/\bV\b/, value)}; }`;
    const changing = (one: typeof byModule, get: string) =>
      one === null ? "" : fill(one.runner, setting(through(one.aliases, get), one.value));
    const object = through(inTask, "get()");
    const body = use.replace("READ", fill(read, `(${object})`)).replace(
      /SET\((.*?)\)/,
      (_, x) => setting(object, x),
    );
    return [
      `${fill(holder, initializer)} ${changing(byModule, "get()")}
    const memo = {}; export async function task(n) { ${body} }
    ${hasEffect ? "await Deno.stat(new URL(import.meta.url));" : ""}`,
      changing(byProgram, "m.get()"),
    ];
  },
);

for (const [i, flags] of [[], ["--allow-sys"]].entries()) {
  Deno.test(`Tasks from modules with state give the local result or are refused (seed ${SEED}, ${flags})`, async () => {
    const modules = await fc.sample(statefulModules, { seed: 2 * SEED + i, numRuns: Math.ceil(RUNS / 12) });
    const cases = Object.fromEntries(modules.map((module, at) => [`case${at}`, module]));
    const outcomes = Object.entries(await outcomesOf(cases, flags));
    const wrong = outcomes.filter(([, one]) =>
      one !== "same" && !/Cannot send|task changed/.test(String(one))
    );
    assertEquals(wrong.slice(0, 5).map(([name, outcome]) => [cases[name], outcome]), []);
    assert(outcomes.some(([, one]) => one === "same"), "all were refused");
  });
}

for (const executor of ["threads", "processes"] as const) {
  Deno.test(`Tasks in ${executor} give the same results as local calls (seed ${SEED})`, async () => {
    await using cluster = await LocalCluster.start({
      nWorkers: 1,
      threadsPerWorker: 1,
      executor,
      silenceLogs: "error",
    });
    await using client = await cluster.connectClient();
    const failures: string[] = [];
    for (const scenario of gateSample(await fc.sample(scenarios, { seed: SEED, numRuns: RUNS }), 3)) {
      const faults = await faultsOf(client, scenario);
      if (faults.length > 0) failures.push(`Wrong ${faults.join(", ")}: ${JSON.stringify(scenario)}`);
    }
    assertEquals(failures, []);
  });
}
