import { assertEquals } from "@std/assert";
import { parse } from "acorn";
import { findDependencies } from "./free_variables.ts";
import type { SyntaxNode } from "./node.ts";
import { findReadParameters } from "./read_parameters.ts";

function readsOf(source: string): number[] {
  const program = parse(`(${source})`, { ecmaVersion: "latest" }) as unknown as {
    body: { expression: SyntaxNode }[];
  };
  const fn = program.body[0]?.expression as SyntaxNode;
  return findReadParameters(fn, new Set(findDependencies(fn).free.map(({ name }) => name)));
}

Deno.test("findReadParameters knows arrays that are only read", () => {
  for (
    const source of [
      "(a) => a.length",
      "(a, n) => { let sum = n; for (let i = 0; i < a.length; i++) sum += a[i]; return sum; }",
      "(a) => { let most = -Infinity; for (const x of a) if (x > most) most = x; return most; }",
      "(a) => { const out = new Float64Array(a.length); a.forEach((x, i) => out[i] = 2 * x); return out; }",
      "(a) => { const out = []; for (let i = 0; i < a.length; i++) out.push(a[i]); return out; }",
      "(a) => a.slice().sort()",
      "(a) => a.map(Math.sqrt).reduce((sum, x) => sum + x, 0)",
      "(a) => a.toSorted((x, y) => x - y).at(-1) ?? 0",
      "(a) => { const head = a.subarray(0, 9); return Math.max(...head) + head.length; }",
      "(a) => new Set(a).size + Array.from(a).length + new Float64Array(a).fill(0).length",
      "(a) => { const table = {}; table[a[0]] = a[1]; return table; }",
      "async (a) => { const { sum } = await import('https://x.example/sum.js'); return sum(a[0], a[1]); }",
      "function (a) { const [first, ...more] = a; return first + more.length; }",
      "(a) => a?.length",
    ]
  ) assertEquals(readsOf(source)[0], 0, source);
  assertEquals(readsOf("(a, b, c) => { b[0] = a[0] + c[0]; return b; }"), [0, 2]);
});

Deno.test("findReadParameters leaves out what is changed, handed on or unknown", () => {
  for (
    const source of [
      "(a) => a.sort()",
      "(a) => a.fill(0)",
      "(a) => (a ??= []).sort()",
      "(a) => { const b = a ||= []; b[0] = 1; }",
      "(a) => { a[0] = 1; }",
      "(a) => { a[0]++; }",
      "(a) => { a[0] += 1; }",
      "(a) => { delete a[0]; }",
      "(a) => { [a[0]] = [1]; }",
      "(a) => { ({ x: a[0] } = { x: 1 }); }",
      "(a) => { [...a[0]] = [1]; }",
      "(a) => { [a[0] = 2] = []; }",
      "(a) => { for (a[0] of [1, 2]); }",
      "(a) => { a.subarray(1)[0] = 1; }",
      "(a) => { const b = a; b[0] = 1; }",
      "(a) => { const b = a.subarray(1).subarray(1); b.set([1]); }",
      "(a) => { let b; b = a; b[0] = 1; }",
      "(a) => { const { buffer } = a; return buffer; }",
      "(a) => a.buffer",
      "(a) => a",
      "(a) => { a = a.length; return a; }",
      "(a) => [a]",
      "(a) => ({ a })",
      "(a) => a.subarray(1)",
      "(a) => (a?.subarray)(1).fill(0)",
      "(a) => Math.constructor(a).fill(0)",
      "(a) => a.forEach(Number.call, (i, all) => all.fill(0))",
      "(a) => { Math.median ??= (xs) => xs.sort()[1]; return Math.median(a); }",
      "(a) => { Math.abs(1); { const Math = { max: (xs) => xs.sort().at(-1) }; return Math.max(a); } }",
      "(a) => new Array(a)",
      "(a) => new DataView(a.buffer)",
      "(a) => a.map((x, i, all) => all[i] = 1)",
      "(a) => a.map((...all) => all[2].fill(0))",
      "(a) => a.map(function () { return arguments[2].fill(0); })",
      "(a) => { const f = (x, i, all) => all.fill(0); a.forEach(f); }",
      "(a) => a['fill'](0)",
      "(a) => a.fill`0`",
      "(a) => Reflect.apply(a['fill'], a, [0])",
      "(a) => { const { Math } = { Math: { max: (x) => x.fill(0) } }; return Math.max(a); }",
      "(a) => { class Math { static max(x) { return x.fill(0); } } return Math.max(a); }",
      "(a) => a instanceof class { static [Symbol.hasInstance](x) { x[0] = 1; } }",
      "(a) => crypto.subtle.digest('SHA-256', a)",
      "(a) => { eval('a[0] = 1'); }",
      "function (a) { arguments[0][0] = 1; }",
      "(a, b = a) => { b[0] = 1; }",
      "([a]) => a",
      "(...a) => a.length",
      "(a = []) => a.length",
      "(a) => { throw a; }",
      "(a) => (() => a)().fill(0)",
      "(a) => { const o = { __proto__: a }; o.fill(0); }",
    ]
  ) assertEquals(readsOf(source), [], source);
});

Deno.test("findReadParameters sees the call of a method in an optional chain, and as a tag", () => {
  for (const source of ['(a) => (a?.["fill"])(5)', '(a) => a["fill"]`5`', '(a) => (a?.["fill"])`5`']) {
    assertEquals(readsOf(source), [], source);
  }
});
