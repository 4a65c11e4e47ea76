import { assertEquals } from "@std/assert";
import type { FunctionNode } from "./ast_helpers.ts";
import { parseFunction } from "./parse_function.ts";
import { findSharing } from "./sharing_allow_list.ts";

function assertSharing(expected: string, sources: readonly string[]): void {
  const sharingOf = (source: string) => findSharing(parseFunction(source)?.node as FunctionNode);
  assertEquals(sources.filter((source) => sharingOf(source) !== expected), []);
}

Deno.test("findSharing shares memory with functions that read by names and numbers", () => {
  assertSharing("memory", [
    "(x) => x + 1",
    "(t, i) => t.get(`k${i % 1000}`).id",
    "(t, i) => { let s = 0; for (let k = 0; k < 9; k++) s += t.x[i % 1000 + k]; return s }",
    "(a) => { const b = new Float64Array(a.length); for (let i = 0; i < a.length; i++) b[i] = a[i] + 1; return b }",
    "(a) => { const n = a.length, b = new Uint8Array(n); b.set(a); return b.sort((x, y) => y - x) }",
    "({ a, b: [first] }) => ({ head: a.subarray(0, 9), first, last: a.at(-1) })",
    "(rows) => { const m = new Map(); for (const r of rows) m.set(r.c, (m.get(r.c) ?? 0) + r.n); return m }",
    "(rows) => rows.filter((r) => r.name?.startsWith('a')).map((r) => ({ ...r, n: Math.sqrt(r.n) }))",
    "(xs) => { const square = (x) => x * x; return xs.map(square).map(Math.abs).reduce((a, b) => a + b, 0) }",
    "function size(node) { return node === null ? 0 : 1 + size(node.left) + size(node.right) }",
    "(xs) => { if (xs.length === 0) throw new RangeError('empty'); return [...xs].sort() }",
    "(xs) => Array.from({ length: xs.length }, (_, i) => xs[i | 0])",
  ]);
});

Deno.test("findSharing shares values, but no memory, with functions that could read `buffer`", () => {
  assertSharing("values", [
    "(t, key) => t[key]",
    "(t) => t.buffer.byteLength",
    "(t) => t['buf' + 'fer']",
    "({ buffer }) => buffer",
    "(t, key) => { const { [key]: value } = t; return value }",
    "(t, key) => { let i = 0; i = key; return t[i + i] }",
    "(t, key) => { let i = 0, j = i; [i] = [key]; j = i; return t[j] }",
    "(t, key) => { let i; i ??= key; return t[i] }",
    "(t, keys) => { for (var i = 0 + 0; i < 1; i++); for (i of keys) return t[i] }",
    "(t, o) => t[o.length]",
    "(t, keys) => { const out = []; for (const key of keys) out.push(t[key]); return out }",
  ]);
});

Deno.test("findSharing shares nothing with functions that write to what they did not create", () => {
  assertSharing("none", [
    "(t) => t[0] = 1",
    "(t) => t.n++",
    "(t) => delete t.n",
    "(t) => t.sort()",
    "(t) => ([t.a] = [1])",
    "(t) => ({ a: t.a = 1 } = {})",
    "(t) => { for (t.a of [1]); }",
    "(t) => t.forEach((row) => row.n = 1)",
    "(t) => { const own = [t]; own[0][0] = 1 }",
    "(t) => { let own = []; own = t; own.push(1) }",
    "(t) => { let own = []; [own] = [t]; own.push(1) }",
    "(t, own = []) => own.push(1)",
    "(own) => { var own; own.push(1); own = [] }",
    "(t) => { const own = []; { const own = t; own.push(1) } }",
    "(t) => { const own = new Object(t); own.n = 1 }",
    "(buffer) => { const own = new Uint8Array(buffer); own[0] = 1 }",
    "(t, key) => { const own = new Uint8Array(t[key]); own[0] = 1 }",
    "(t, key) => { const own = new Uint8Array({ length: t[key] }.length); own[0] = 1 }",
    "(t, Array) => { const own = new Array(t); own[0] = 1 }",
    "(t) => { const byWord = {}; const entry = byWord.constructor ??= {}; entry.kept = t }",
    "function keep(t) { keep.last = t }",
    "(t) => { Math.kept = t }",
    "(t) => { Math = t }",
  ]);
});

Deno.test("findSharing shares nothing with functions that call unknown code", () => {
  assertSharing("none", [
    "(page, header) => header.copy(page)",
    "(t) => t.scale(2)",
    "(t) => Math.center(t)",
    "(t) => parseInt.get(t)",
    "(t) => ({ __proto__: t })",
    "(t) => Math.constructor.assign(t, { n: 1 })",
    "(t) => Object.assign(t, { n: 1 })",
    "(t) => { const o = Object; o.assign(t, { n: 1 }) }",
    "(t, name) => t[name](0)",
    "(t) => (t?.fill)(0)",
    "(t) => t.fill`0`",
    "(re, s) => re.test(s)",
    "(t) => { const f = t.constructor.freeze; f(t) }",
    "(t) => { let f = () => {}; f = t.constructor.freeze; f(t) }",
    "(t) => [0].forEach(t.fill, t)",
    "(t) => [0].forEach(...[t.fill, t])",
    "(t) => Array.from([0], t.fill, t)",
    "(t) => Array.from(...[[0], t.fill, t])",
    "(t) => [[t]].reduce(Array.from, [t])",
    "(t) => ({ get: t.constructor.freeze }).get(t)",
    "(t) => ({ 'get': t.constructor.freeze }).get(t)",
    "(t, name) => ({ [name]: t.constructor.freeze }).get(t)",
    "(t) => { const own = {}; own.get = t.constructor.freeze; own.get(t) }",
    "(t, name) => { const own = {}; own[name] = t.constructor.freeze; own.get(t) }",
    "(t) => ({ t, valueOf() { this.t.n = 1 } }) + 1",
    "(t) => eval('t.n = 1')",
    "(t) => new t.constructor(1)",
  ]);
});

Deno.test("findSharing shares nothing with functions that may outlive their call", () => {
  assertSharing("none", [
    "async (t) => t[0]",
    "(t) => t.map(async (x) => x)",
    "(t) => { function* all() { yield t } return all() }",
    "(t) => void setTimeout(() => t[0])",
    "(t) => void (globalThis.first = () => t[0])",
    "(t) => import(t)",
  ]);
});
