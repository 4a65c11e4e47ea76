import { assertEquals } from "@std/assert";
import { parseFunction } from "../../internal/syntax/parse_function.ts";
import { isHarmless } from "./harmless.ts";

function verdict(source: string): boolean | undefined {
  const parsed = parseFunction(source);
  return parsed && isHarmless(parsed.node);
}

Deno.test("isHarmless is true for functions that write to their own variables alone", () => {
  for (
    const source of [
      "(x) => x + 1",
      "(list) => { let sum = 0; for (const x of list) sum += x * x; return sum; }",
      "async function load(url) { const answer = await fetch(url); return await answer.json(); }",
      "(words) => Object.entries(words).map(([word, count]) => ({ word, count })).sort((a, b) => a.count - b.count)",
      "(rows, i) => Math.max(...rows[i])",
    ]
  ) assertEquals(verdict(source), true, source);
});

Deno.test("isHarmless is true for functions that fill a new array or object in a constant", () => {
  for (
    const source of [
      "(x) => { const y = new Float64Array(x.length); for (let i = 0; i < x.length; i++) y[i] = 2 * x[i]; return y; }",
      "(words) => { const counts = {}; words.forEach((word) => counts[word] = (counts[word] ?? 0) + 1); return counts; }",
      "(xs) => { const bins = [0, 0], all = { n: 0 }; for (const x of xs) bins[x % 2]++, all.n += 1; return bins; }",
    ]
  ) assertEquals(verdict(source), true, source);
});

Deno.test("isHarmless is false for whatever could change a built-in", () => {
  for (
    const source of [
      "() => { Array.prototype.map = () => []; }",
      "(x) => { x.done = true; return x; }",
      "() => { delete Math.max; }",
      "() => { [].constructor.from = null; }",
      '() => []["constructor"].from',
      "() => Array.prototype.push(1)",
      "() => { const { prototype } = Map; return prototype; }",
      "() => Object.assign(Math, { max: 1 })",
      "() => Reflect.set(Math, 'max', 1)",
      "() => { ({ x: Math.max } = { x: 1 }); }",
      "() => { for (Math.max of [1]); }",
      "() => { Math.PI2++; }",
      "(a, b, c) => [][a][b](c)",
      "() => eval('0')",
      "async () => await import('https://example.com/patch.js')",
      "() => { globalThis.Map = null; }",
      "() => { const all = Math; all.max = 1; }",
      "() => { let all = {}; all = Math; all.max = 1; }",
      "() => { const [all] = [Math]; all.max = 1; }",
      "() => { const all = {}; [Math].forEach((all) => all.max = 1); }",
      "() => { { const Math = {}; } Math.max = 1; }",
      "() => { const all = { Math }; all.Math.max = 1; }",
      "() => { const all = new function () { return Math; }(); all.max = 1; }",
      "() => { function Set() { return Math; } const all = new Set(); all.max = 1; }",
      // With the word "constructor", these write to `Object`.
      "(word, page) => { const index = {}; (index[word] ??= {})[page] = 1; }",
      "(word, page) => { const index = {}; const pages = index[word] ??= {}; pages[page] = 1; }",
    ]
  ) assertEquals(verdict(source), false, source);
});
