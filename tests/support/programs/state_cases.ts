/** Modules with state, for `tests/cluster/module_state_test.ts`. */

/**
 * A module that exports `task(n)`, what the program does with it as `m`, and a text of the refusal. The last
 * field marks a value of which no copy can be made.
 */
export type StateCase = readonly [module: string, program?: string, refusal?: string, copy?: "never copied"];

const OBJECT = "export const o = { a: 1 }; export const task = (n) => n * o.a;";
const MEMO =
  "export const memo = new Map(); export function task(n) { if (!memo.has(n)) memo.set(n, n * n); return memo.get(n); }";

/** Workers get the same as the program by running the declarations. */
export const REBUILT: Readonly<Record<string, StateCase>> = {
  onlyRead: [OBJECT, "const { a } = m.o; JSON.stringify([a, m.o]); const copy = { ...m.o }; copy.a = 2"],
  copiedParameter: [OBJECT, "function changed({ a }) { const x = { a }; x.a = 2; return x; } changed(m.o)"],
  sortedCopy: [
    "const t = [3, 1, 2]; export const task = (n) => [...t].sort()[n] + t.map((x) => x).reverse()[0];",
  ],
  collectedEntries: [
    "const t = [{ a: 1 }, { a: 2 }]; export function task(n) { const out = []; for (const x of t) out.push(x); out.pop(); return out.length + n; }",
  ],
  twoInstances: [
    "const make = () => ({ a: 1 }); const o = make(); export const other = make(); export const task = () => o.a;",
    "m.other.a = 2",
  ],
  unusedSetter: ["let vat = 3; export const set = (x) => { vat = x; }; export const task = () => vat;"],
  setAtLoad: ["let vat = 0; function set(x) { vat = x; } set(4); export const task = () => vat;"],
  filledAtLoad: [
    "const t = new Map(); for (let i = 0; i < 4; i++) t.set(i, i * 2); export const task = (n) => t.get(n);",
  ],
  filledByImporter: [
    "const steps = []; export const add = (f) => steps.push(f); export const task = (n) => steps.reduce((x, f) => f(x), n);",
    "m.add((x) => x + 1); m.add((x) => x * 2)",
  ],
  enumeration: [
    "enum E { A = 1, B, C } namespace N { export const k = 2; } export const task = (n) => [E[n], N.k];",
  ],
  defaultExport: [
    "const k = 2; export default (n) => n * k; export { default as task } from './defaultExport.ts'; Deno.hostname;",
  ],
  lazy: [
    "let model; export const load = () => model ??= [5]; export const task = () => load()[0];",
    "m.load()",
  ],
  lazyWithRetry: [
    `let model; const load = async () => ({ of: (n) => n + 1 });
    export async function task(n) { model ??= load().catch((error) => { model = undefined; throw error; }); return (await model).of(n); }`,
  ],
  lazyTable: [
    "let t; export function task(n) { if (!t) { t = []; for (let i = 0; i < 4; i++) t.push(i * i); } return t[n]; }",
  ],
  lazyInstance: [
    `class Model { constructor(k) { this.k = k; this.w = []; this.init(); } init() { this.w.push(this.k); } of(n) { return n * this.w[0]; } }
    let model; const get = (k = 2) => model ??= new Model(k); export const task = (n) => get().of(n);`,
  ],
  singleton: [
    "class C { static #one; rate = 2; static get() { return C.#one ??= new C(); } } export const task = (n) => n * C.get().rate;",
  ],
  readyFlag: [
    "let ready = false; async function init() { if (ready) return; await 0; ready = true; } export const task = async (n) => (await init(), n);",
  ],
  pool: [
    `let pool; const open = () => ({ query: (n) => n, end() {} }); export const task = (n) => (pool ??= open()).query(n);
    export function close() { pool?.end(); pool = undefined; }`,
    "m.close()",
  ],
  memo: [MEMO, "m.task(2); m.memo.clear()"],
  memoByLocal: [
    `const memo = new Map(); export function task(n) { const key = \`n:\${n}\`; let v = memo.get(key);
    if (v === undefined) { v = []; for (let i = 0; i < n; i++) v.push(i); memo.set(key, v); } return v.length; }`,
  ],
  memoOfFile: [
    `const texts = new Map(); const path = new URL(import.meta.url).pathname; export function task(n) { let text = texts.get(n);
    if (!text) { text = [n]; text.push(Deno.readTextFileSync(path)); texts.set(n, text); } return text; }`,
  ],
  memoWithReturn: [
    "const memo = {}; export function task(n) { if (n in memo) return memo[n]; const v = n < 2 ? n : task(n - 1) + task(n - 2); memo[n] = v; return v; }",
  ],
  memoByParameter: [
    `const memo = new Map(); function square(known, n) { if (!known.has(n)) known.set(n, n * n); return known.get(n); }
    export const task = (n) => square(memo, n);`,
  ],
  memoOfCall: [
    "const memo = new Map(); export const task = (n) => memo.getOrInsertComputed(n, (k) => k + 1);",
  ],
  memoized: [
    "const memoize = (f) => { const c = new Map(); return (n) => { if (!c.has(n)) c.set(n, f(n)); return c.get(n); }; }; export const task = memoize((n) => n * n);",
  ],
  packageObject: [
    'import * as fc from "fast-check"; export const digit = fc.integer({ min: 0, max: 9 }); export const task = (n) => digit.canShrinkWithoutContext(n * 4);',
    "const isDigit = m.digit.canShrinkWithoutContext(1)",
  ],
  behindMain: ["let n = 7; export const task = () => n; if (import.meta.main) n = Number(Deno.args[1]);"],
  unreadArguments: ["export const flags = Deno.args; const n = 8; export const task = () => n;"],
  unreadEffect: ["if (Deno.args[1] !== '42') Deno.exit(1); const n = 8; export const task = () => n;"],
  accessors: [
    "class T { #r = 2; get r() { return this.#r; } set r(r) { this.#r = r; } } const t = new T(); export const task = (n) => n * t.r;",
  ],
  searchParams: [
    "const url = new URL('http://a.test'); url.searchParams.set('q', '1'); export const task = () => url.href; await Deno.stat(new URL(import.meta.url));",
  ],
  oldStyleClass: [
    "function P() {} P.prototype.k = 2; export const task = () => new P().k; await Deno.stat(new URL(import.meta.url));",
  ],
  memoAtLoad: [
    `import { task as square } from "./memo.ts"; const nine = square(3); export const task = (n) => n + nine;
    await Deno.stat(new URL(import.meta.url));`,
  ],
  awaits: ["const n = await 9; export function task(): number { return n; }"],
};

const STORE =
  "function make(state) { return { read: () => state, update(part) { state = { ...state, ...part }; } }; }";
const SET = "Number(Deno.args[1])";

/** The program has another state than a worker would compute. */
export const CHANGED_BY_PROGRAM: Readonly<Record<string, StateCase>> = {
  setter: [
    "let vat = 0; export const set = (x) => { vat = x; }; export const task = () => vat;",
    `m.set(${SET})`,
    '"vat"',
  ],
  property: [OBJECT, `m.o.a = ${SET}`, "`m.o.a = …` at file:"],
  alias: [OBJECT, `const [{ x }] = [{ x: m.o }]; x.a += ${SET}`, '"o"'],
  parameter: [OBJECT, `new (class { fill(target) { target.a = ${SET}; } })().fill(m.o)`, '"o"'],
  assigned: [OBJECT, `Object.assign(m.o, { a: ${SET} })`, '"o"'],
  promised: [OBJECT, `await Promise.all([m.o]).then(([x]) => { x.a = ${SET}; })`, '"o"'],
  returned: [
    "const o = { a: 1 }; export const get = () => o; export const task = () => o.a;",
    `m.get().a = ${SET}`,
    '"o"',
  ],
  entry: [
    "export const t = new Map([['k', { a: 1 }]]); export const task = () => t.get('k').a;",
    `for (const [, x] of m.t) x.a = ${SET}`,
    '"t"',
  ],
  found: [
    "export const t = [{ a: 1 }]; export const task = () => t[0].a;",
    `m.t.filter(Boolean).find((x) => x.a).a = ${SET}`,
    '"t"',
  ],
  view: [
    "export const t = new Uint8Array(2); export const task = () => t[0];",
    `new DataView(t()).setUint8(0, ${SET}); function t() { return m.t.buffer; }`,
    '"t"',
  ],
  borrowedMethod: [
    "export const t = [1]; export const task = () => t.length;",
    "[].push.apply(m.t, Deno.args)",
    '"t"',
  ],
  filledBuffer: [
    "export const t = new Uint8Array(2); export const task = () => t[0];",
    "new TextEncoder().encodeInto(Deno.args[1], m.t)",
    '"t"',
  ],
  recursion: [
    "export const t = { next: { a: 1 } }; export const task = () => t.next.a;",
    `(function walk(x, isLast) { if (isLast) x.a = ${SET}; else walk(x.at, true); })({ at: m.t.next })`,
    '"t"',
  ],
  reassigned: [
    "const by = (n) => () => n; export let task = by(1); export function use(n) { task = by(n); }",
    `m.use(${SET})`,
    '"task"',
  ],
  closure: [
    `${STORE} export const store = make({ a: 1 }); export const task = () => store.read().a;`,
    `m.store.update({ a: ${SET} })`,
    '"store"',
    "never copied",
  ],
  event: [
    `import { EventEmitter } from "node:events"; export const bus = new EventEmitter(); let heard = 1;
    bus.on("a", (a) => heard = a); export const task = () => heard;`,
    `m.bus.emit("a", ${SET})`,
    '"heard"',
  ],
  singleton: [
    "export class C { rate = 1; static get() { return this.one ??= new C(); } } export const task = (n) => n * C.get().rate;",
    `m.C.get().rate = ${SET}`,
    '"C"',
    "never copied",
  ],
  firstCall: [
    "let model; export const get = (name = 'small') => model ??= { name }; export const task = () => get().name;",
    "m.get('large')",
    '"model"',
    "never copied",
  ],
  preset: [MEMO, `m.memo.set(1, ${SET})`, '"memo"', "never copied"],
  commandLine: [`const n = ${SET}; export const task = () => n;`, "", "`Deno.args`"],
  random: ["const id = crypto.randomUUID(); export const task = () => id;", "", '"id"'],
  clock: [
    "const stamp = () => new Date(); const start = stamp(); export const task = () => start;",
    "",
    '"start"',
  ],
  file: [
    "const text = Deno.readTextFileSync(new URL(import.meta.url)); export const task = () => text;",
    "",
    '"text"',
  ],
  packageObject: [
    'import { Parser } from "acorn"; export const p = new Parser({ ecmaVersion: 2020 }, ""); export const task = () => p.input;',
    "m.p.input = Deno.args[1]",
    '"p"',
    "never copied",
  ],
};

/** The result depends on the tasks that a thread has run before. */
export const CHANGED_BY_TASKS: Readonly<Record<string, StateCase>> = {
  counter: ["let next = 1; export const task = () => next++;", "", '"next", which tasks change'],
  generator: [
    "const make = (a) => () => a = a * 7 % 11; const draw = make(3); export const task = () => draw();",
    "",
    '"draw"',
  ],
  lazyGenerator: [
    "const make = (a) => () => a = a * 7 % 11; let draw; export const task = () => (draw ??= make(3))();",
    "",
    '"draw"',
  ],
  lazyInstance: [
    "class R { s = 1; next() { return this.s *= 2; } } let r; export const task = () => (r ??= new R()).next();",
    "",
    '"r"',
  ],
  iterator: [
    "function* ids() { for (let i = 0;; i++) yield i; } const it = ids(); export const task = () => it.next().value;",
    "",
    '"it"',
  ],
  staticCounter: [
    "class Ids { static #last = 0; static next() { return ++Ids.#last; } } export const task = () => Ids.next();",
    "",
    '"Ids"',
  ],
  list: ["const all = []; export const task = (n) => { all.push(n); };", "", '"all"'],
  seenSet: [
    "const seen = new Set(); export const task = (n) => seen.has(n) ? false : !!seen.add(n);",
    "",
    '"seen"',
  ],
  seenMarks: [
    "const seen = {}; export function task(n) { if (seen[n]) return 0; seen[n] = true; return n; }",
    "",
    '"seen"',
  ],
  seenMap: [
    "const seen = new Map(); export function task(n) { if (seen.has(n)) return 0; seen.set(n, n); return n; }",
    "",
    '"seen"',
  ],
  counts: [
    "const c = new Map(); export function task(n) { if (c.has(n)) c.set(n, c.get(n) + 1); return c.get(n); }",
    "",
    '"c"',
  ],
  maximum: ["let max = 0; export function task(n) { if (n > max) max = n; return max; }", "", '"max"'],
  first: ["let first; export const task = (n) => first ??= n;", "", '"first"'],
  otherKey: [
    "const c = new Map(); export function task(n) { const k = n % 2; if (!c.has(k)) c.set(k, n); return c.get(k); }",
    "",
    '"c"',
  ],
  interned: [
    "const ids = new Map(); export function task(n) { if (!ids.has(n)) ids.set(n, ids.size); return ids.get(n); }",
    "",
    '"ids"',
  ],
  listed: [
    "const c = {}; export function task(n) { c[n] ??= n * 2; return Object.keys(c); }",
    "",
    "a cache that each thread fills",
  ],
  changedEntry: [
    "const c = new Map(); export function task(n) { if (!c.has(n)) c.set(n, []); return c.get(n).push(1); }",
    "",
    '"c"',
  ],
  lazyRandom: ["let id; export const task = () => id ??= Math.random();", "", '"id"'],
  header: [
    "let done = false; export function task() { if (!done) { done = true; return 'header'; } return 'row'; }",
    "",
    '"done"',
  ],
  sorted: ["const t = [3, 1, 2]; export const task = () => [t[0], t.sort()[0]];", "", '"t"'],
  skipped: [
    "const seen = new Map(); export function task(n) { if (seen.has(n)) return; seen.set(n, n * 2); return n; }",
    "",
    '"seen"',
  ],
  consumed: [
    "function* ids() { for (let i = 0;; i++) yield i; } const it = ids(); export function task() { const [id] = it; return id; }",
    "",
    '"it"',
  ],
  inBuffer: [
    'import { Buffer } from "node:buffer"; const b = Buffer.alloc(1); export const task = () => ++b[0];',
    "",
    '"b"',
  ],
  inPackageObject: [
    'import { Parser } from "acorn"; const p = new Parser({ ecmaVersion: 2020 }, ""); export const task = () => p.pos++;',
    "",
    '"p"',
  ],
  lazyOfPackage: [
    'import * as fc from "fast-check"; let draw; export const task = () => (draw ??= fc.memo(() => 1))();',
    "",
    '"draw"',
  ],
  ofPackage: [
    'import * as fc from "fast-check"; const draw = fc.memo(() => 1); export const task = () => draw();',
    "",
    '"draw"',
  ],
};
