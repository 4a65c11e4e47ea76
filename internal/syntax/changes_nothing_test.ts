import { assert, assertEquals } from "@std/assert";
import { isDeepStrictEqual } from "node:util";
import { serialize } from "node:v8";
import { findDependencies } from "./free_variables.ts";
import { parseFunction } from "./parse_function.ts";
import { findSpared, type Spared } from "./changes_nothing.ts";
import { isChanger } from "./builtin_calls.ts";

function sparedBy(source: string): Spared {
  const node = parseFunction(source)?.node;
  assert(node !== undefined);
  return findSpared(node, new Set(findDependencies(node).free.map(({ name }) => name)));
}

const verdict = (source: string) => sparedBy(source) === "everything";

Deno.test("findSpared finds functions that change only what they have made", () => {
  const sources = [
    "(table, key) => table[key]",
    "(table, keys) => keys.map((key) => table.get(key)?.price ?? NaN)",
    "({ rows }, most) => rows.filter(({ from, to }) => to - from < most).sort((a, b) => a.to - b.to)",
    "({ train, test, shift }, n) => ({ from: train.fill, to: test.length + shift })",
    "(t, n) => { const sums = new Float64Array(n); sums[0] = Array.from(t).sort().reverse().pop(); }",
    "(t) => { let a = Array(9).fill(0), b = Object.create(null); a[t.i]++; b[t.k] = 1; a.sort().reverse(); }",
    "(t) => { const by = t.all ? Map.groupBy(t.rows, t.of) : new Map(); by.delete(1); }",
    "(t) => { const out = { ...t, data: new Float64Array(9) }; out.data[0] = out.rows; return out; }",
    "(t) => { const sums = Array.from(t, () => [0]); const row = sums[1]; row[0] = sums[2][0]++; return { sums }; }",
    "(t) => Object.entries(t).sort().slice(0, 3)",
    "(t) => { const counts = {}; for (const { kind } of t) counts[kind] = (counts[kind] ?? 0) + 1; return counts; }",
    "(t) => { const seen = new Set(), all = []; for (const x of t) if (!seen.has(x)) all.push(x), seen.add(x); }",
    "(t) => { const sums = new Float64Array(t.length); for (let i = 0; i < t.length; i++) sums[i] += t[i].x; }",
    "(t) => { const marks = new Array(9).fill(0); marks[t.at]++; delete marks[0]; [marks[1]] = t; }",
    "(t) => { let sum = 0; for (const x of t) sum += Math.abs(x); return `${sum}`; }",
    "(t) => { const by = new Map(); t.key.forEach((key, i) => by.get(key).sum += t.x[i]); }",
    "(t) => { const by = {}; t.key.forEach((key, i) => (by[key] ??= []).push(t.x[i])); }",
    "(t) => Object.values(t.reduce((a, r) => { a[r.k] = r.v; return a; }, {})).sort((a, b) => a.x - b.x)",
    "(t) => t.reduce((by, r) => by.set(r.k, (by.get(r.k) ?? 0) + 1), new Map())",
    "(t) => { const by = new Map(); for (const r of t) { let g = by.get(r.k); if (!g) by.set(r.k, g = { k: r.k, rows: [] }); g.rows.push(r); } for (const [, g] of by) g.rows.sort(); }",
    "(t) => { const by = new Map(t.keys.map((k) => [k, []])); for (const r of t.rows) by.get(r.k).push(r); }",
    "(t) => { for (const [, rows] of Object.entries(Object.groupBy(t, (r) => r.k))) rows.sort(); }",
    "(t) => { const out = {}; for (const c in t) { out[c] = new Float64Array(9); out[c].subarray(1).set(t[c]); } }",
    "(t) => { const swap = (a, i, j) => { [a[i], a[j]] = [a[j], a[i]]; }; const heap = [...t]; swap(heap, 0, 1); }",
    "(t) => { function walk(node, found = []) { found.push(node); for (const c of node.all) walk(c, found); } walk(t); }",
    "(t) => { let [a, b] = [t.slice(), t.slice()]; for (;;) { b[1] = a[0]; [a, b] = [b, a]; } }",
    "(t, lines) => lines.map((line) => { const row = JSON.parse(line); row.user.n = t.size + 1; return row; })",
    "(t) => t.map((row) => ({ ...row })).forEach((row) => row.n++)",
    "(t, { split, filter }) => [currentTask().key, t.filter((r) => r.k === filter).sort()[split]]",
    "(t) => { const s = [[0]]; for (const v of t.m.values()) s[v][0]++; return { s, values: String.raw`a` }; }",
    `(t) => { const all = [${"[1, 2], ".repeat(300)}], out = []; ${
      "for (const [a] of all) out.push(a);".repeat(300)
    } }`,
    "async function (t) { const twice = (x) => 2 * x; return /a/.test(t.name) && twice(await t.settings); }",
  ];
  for (const source of sources) assertEquals(verdict(source), true, source);
});

Deno.test("findSpared notices whatever may change an argument", () => {
  const bodies = [
    ...["t.x = 1", "t[0]++", "t.x.y ||= 1", "delete t.x", "delete t?.x", "[t.x] = [1]", "({ a: t.x } = t)"],
    ...["[...t.x] = []", "[t.x = 1] = []", "for (t.x of [1]);", "for (t.x in t);", "(t.x) = 1"],
    ...[
      "t.push(1)",
      "t?.sort()",
      "t.x.set(1, 2)",
      "t.setTime(0)",
      "t.buffer.transfer()",
      "k.forEach(t.add, t)",
      "k.forEach(t?.add, t)",
      "k.forEach(t[k], t)",
      "const { push } = t; k.map(push, t)",
      "k.some(...t)",
      "Array.from(k, t[k], t)",
      "Array.fromAsync(k, t[k], t)",
      "const a = [7]; a.each = a.forEach; a.each(t?.push, t)",
      "const a = new Uint8Array(t['buffer']); a[0] = 9",
      "t[`buffer`].transfer()",
      "const { ['buffer']: b } = t; b.transfer()",
    ],
    ...["t['push'](1)", "t[k](1)", "(t?.[k])(1)", "t.push`a`", "t[k]`a`", "[].push.call(t, 1)"],
    ...["t.push.apply(t, k)", "k.map(t.add.bind(t))", "const { constructor: make } = t; make.assign(t, k)"],
    ...["Object.assign(t, k)", "Object.freeze(t)", "const o = Object; o.seal(t)", "Reflect.set(t, 1, 1)"],
    ...["crypto.getRandomValues(t)", "globalThis.kept = t", "Math.kept = t", "Error.captureStackTrace(t)"],
    ...["let a = []; [a] = t; a.pop()", "let a = []; for (a of t) a.pop()", "let a = []; a &&= t; a.pop()"],
    ...["const a = k ? [] : t; a.pop()", "Object.create(t).pop()"],
    ...["{ x: t }", "{ x: [], ...t }", "{ x: [], x: t }", "{ x: [], [k]: t }", "{ get x() { return t; } }"]
      .map((made) => `const a = ${made}; a.x.pop()`),
    ...["a.x = t", "[a.x] = t", "a[k] = t", "const b = a; b.x = t", "for (a.x of t);"]
      .map((change) => `const a = { x: [] }; ${change}; a.x.pop()`),
    ...["a[0] = t", "a.fill(t)", "a?.unshift(t)"].map((change) =>
      `const a = Array.from(k, () => []); ${change}; a[0].pop()`
    ),
    ...["const a = Array.from(t); a[0].pop()", "const a = Array.from(t, (x) => x); a[0].pop()"],
    ...["const a = { x: [], y: t }; a[k].pop()", "const a = { x: [] }; return (a.x = t, a.x.pop())"],
    ...["const a = t; a.x = 1", "let a = []; a = t; a.pop()", "const a = [t]; a[0].x = 1"],
    ...[
      "const a = t.slice(); a[0].x = 1",
      "const a = t.subarray(1); a[0] = 1",
      "const a = t.find(k); a.x = 1",
    ],
    ...["const a = []; t.forEach((a) => a.pop())", "const a = []; { const a = t; a.pop(); }"],
    ...["const a = []; for (const a of t) a.pop()", "const a = []; { const [a] = t; a.pop(); }"],
    ...["const a = []; try { throw t; } catch (a) { a.pop(); }", "const a = []; (({ a }) => a.pop())(t)"],
    ...[
      "const { buffer } = t; new Uint8Array(buffer)[0] = 1",
      "const a = new Uint8Array(t.buffer, 0, 1); a.fill(0)",
    ],
    ...["function Set() { return t; } new Set().add(1)", "({ map: () => t }).map().pop()"],
    ...[
      "const o = {}; o.slice = () => t; o.slice().pop()",
      "class A { filter() { return t; } } new A().filter().pop()",
      "({ from: () => t }).from().pop()",
      "t.sort().pop()",
      "const Object = { values: (x) => x }; Object.values(t).pop()",
      "new TextEncoder().encodeInto(k, t)",
    ],
    ...["t.reduce((sum, row) => (sum.x += row.x, sum))", "arguments[0].x = 1", "import('a').then(k)"],
    ...["(function () { this.x = 1; }).bind(t)()", "t.forEach(function () { this.x = 1; }, t)", "eval(k)"],
  ];
  for (const body of bodies) assertEquals(verdict(`function (t, k) { ${body} }`), false, body);
  assertEquals(verdict("class { size(t) { return t.length; } }"), false);
});

Deno.test("isChanger knows each method of this Deno that changes an object which tasks can share", () => {
  const makers = [
    () => [3, 1, 2],
    () => Uint8Array.of(3, 1, 2),
    () => new Map([[1, 2]]),
    () => new Set([1]),
    () => new Date(1e9),
    () => ({ a: 1 }),
  ];
  const stateOf = (value: object) => serialize(value).toHex();
  const changers = new Set<string>();
  for (const make of makers) {
    const names = [];
    for (let one = Object.getPrototypeOf(make()); one !== null; one = Object.getPrototypeOf(one)) {
      names.push(...Object.getOwnPropertyNames(one).filter((name) => !name.startsWith("__")));
    }
    for (const name of names) {
      for (const args of [[], [1], [0, 1], [5, 7], [[7]], ["0707"]]) {
        const value = make();
        const before = stateOf(value);
        try {
          Reflect.apply(Reflect.get(value, name), value, args);
        } catch { // no method, or not with these arguments
        }
        if (stateOf(value) !== before) changers.add(name);
      }
    }
  }
  assert(changers.has("sort") && changers.has("setFullYear"));
  assertEquals([...changers].filter((name) => !isChanger(name)), []);
});

Deno.test("findSpared tells apart changes that no typed array can have", () => {
  const sparing = [
    "(t) => { t.z = t.x.map((x) => 2 * x); delete t.y; t.version++; return t; }",
    "(t) => { const out = { data: new Float64Array(9) }; out.data[0] = t.pop().x; t.y = t.z; }",
    "(t, i) => { const sums = Array.from(t.x, () => [0]); sums[i][0]++; t.sums = sums; }",
    "(parts) => { const all = parts.pop().slice(); for (const part of parts) all[0] += part[0]; }",
  ];
  for (const source of sparing) {
    assertEquals(sparedBy(source), "typed arrays", source);
  }
  const changing = [
    ...["copyWithin", "fill", "reverse", "set", "setFromHex", "sort"].map((name) =>
      `(t) => t.x.${name}(t.y)`
    ),
    "(t) => { const steps = { fill: (x) => x }; steps.fill(t.x).sort(); }",
    "(t) => { const steps = {}; steps.sort = (x) => x; steps.sort(t.x).reverse(); }",
    "(t, k) => { const own = { ax: [], [`${k}x`]: t.x }; own.ax[0] = 9; }",
    "(t) => { const own = { x: [], get y() { this.x = t.x; } }; own.y; own.x[0] = 9; }",
    "(t) => { const a = []; a.append = a.push; a.append(t); a[0][0] = 7; }",
    "(t) => { const a = []; a.push`${t}`; a[1][0] = 7; }",
    "(t) => { const a = [[]]; a.valueOf().unshift(t); a[0][0] = 7; }",
    "(t, k) => [Object.fromEntries([[k, () => t.x]])].flatMap((own) => own.values().sort())",
    "async (t, k) => { const own = {}, get = () => t.x; own[k] = get; (await own).slice().sort(); }",
    `(t, k) => { ${"[];".repeat(70)} Object.fromEntries([[k, () => t.x]]).values().sort(); }`,
    "(t) => { const a = t.k ? [] : {}; a.put = a.push; a.put(t.x); a[0].sort(); }",
    "(t) => t.x[0]++",
    "(t) => t.x['0'] = 1",
    "(t) => [t.y, t.x[0]] = t.z",
    "(t) => { const own = {}; own.x = t.x; own.x[0] = 1; }",
    "(t) => { t.slice = () => t.x; t.slice().fill(0); }",
    "(t) => new Uint8Array(t.x.buffer).fill(0)",
    "(t) => structuredClone(t).x.fill(0)",
    "(t) => crypto.getRandomValues(t.x)",
  ];
  for (const source of changing) assertEquals(sparedBy(source), "nothing", source);
});

Deno.test("findSpared gives up on what would take thousands of rounds, or is nested deep", () => {
  const chain = Array.from({ length: 4000 }, (_, i) => `var a${i + 1} = a${i};`).reverse().join("");
  assertEquals(verdict(`() => { const a0 = []; ${chain} a4000.pop(); }`), false);
  assertEquals(verdict(`(t) => { const a = []; a.push(t)${" + 1".repeat(600)}; a[0].pop(); }`), false);
});

/** Expressions, in which `$` stands for an expression and `#` for a variable. */
const FORMS =
  `[$] | [$, $] | [...$, $] | ({ x: $ }) | ({ ...$, x: $ }) | ({ y: $, ...$ }) | ({ [k]: $ }) | $.x | $.y
  | $[0] | $[1] | $[k] | ($?.[0]) | (# = $) | (# ??= $) | ($.x = $) | ($[0] = $) | ($[k] ??= $) | ($, $) | ($ && $)
  | ($ ?? $) | ([#, #] = $) | (k ? $ : $) | f($) | f(...$) | f | $.map(f) | (f = (#) => $) | ((#) => $)($)
  | (({ x: # = $ }) => $)($) | (([, ...#]) => $)($) | (function () { return arguments[0]; })($) | $.x($)
  | (() => { for (const # of $) return $; })() | (() => { try { throw $; } catch (#) { return $; } })()
  | $.push($) | $.unshift($) | $.splice(0, 1, $) | $.pop() | $.shift() | $.fill($) | $.reverse() | $.slice(1)
  | $.concat($) | $.flat() | $.at(-1) | $.with(0, $) | $.valueOf() | $.find((#) => $) | $.map((#) => $)
  | $.map((_, i, #) => $) | $.forEach((#) => $) | $.reduce((#) => $) | $.reduce((a, b) => $, $) | [...$.values()]
  | [...$.entries()] | new Map() | new Map([[k, $]]) | new Map($) | $.get(k) | $.set(k, $) | $.set($, 1) | $.add($)
  | $.getOrInsert(k, $) | new Set($) | Array($) | Array.from($) | Array.from($, (#) => $) | Object.values($)
  | Object.entries($) | Object.fromEntries($) | Object.groupBy($, () => k) | Map.groupBy($, (#) => $)
  | Object.create($) | JSON.parse("[[]]") | $.subarray(0)`.split(/\s+\| /);

/** Returns a function that passes objects around, and changes one of them. Its calls are limited. */
function randomSource(pick: <T>(from: readonly T[]) => T): string {
  const expand = (form: string, depth: number): string =>
    form.replace("=> $", "=> ++calls < 50 && $").replaceAll("#", () => pick(["a", "b"])).replaceAll(
      "$",
      () => {
        const isLeaf = depth === 0 || pick([true, false, false]);
        return isLeaf ? pick(["a", "a", "b", "b", "t", "t[1]", "[]"]) : expand(pick(FORMS), depth - 1);
      },
    );
  const step = (form: string) => `try { ${expand(form, 2)}; } catch {}`;
  const write = pick(["a", "a[0]", "a.x", "a[0][1]", "$", "$[0]"]) + pick(["[0] = 7", ".z = 7"]);
  return `(t, k) => {
    let a = [[], []], b = ${pick(["[[], t]", "{ x: [] }", "new Map()"])}, calls = 0;
    function f(a) { if (++calls < 9) return ${expand("$", 1)}; }
    for (let i = 0; i < 2; i++) { ${step("$")} ${step("# = $")} ${step(write)} }
  }`;
}

Deno.test("findSpared is right about random functions, as their runs show", () => {
  const make = () => Object.assign([[[], []], Uint8Array.of(1, 2)], { x: [[]], y: new Map([["x", []]]) });
  const counts = { "everything": 0, "typed arrays": 0, "nothing": 0 };
  let seed = 1;
  const pick = <T>(from: readonly T[]) => from[(seed = seed * 48_271 % 2_147_483_647) % from.length] as T;
  for (let i = 0; i < 1000; i++) {
    const source = randomSource(pick);
    const spared = sparedBy(source);
    counts[spared]++;
    if (spared === "nothing") continue;
    const table = make();
    const column = table[1] as Uint8Array;
    new Function(`"use strict"; return ${source}`)()(table, "x");
    assertEquals([...column], [1, 2], source);
    assert(spared !== "everything" || isDeepStrictEqual(table, make()), source);
  }
  assert(Object.values(counts).every((count) => count > 100), JSON.stringify(counts));
});
