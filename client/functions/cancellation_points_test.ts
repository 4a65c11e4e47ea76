import { assertEquals, assertThrows } from "@std/assert";
import { loadFunction } from "../../worker/executor/guest/functions/load_function.ts";
import { STOP } from "../../worker/executor/channel/slots.ts";
import {
  announceChecks,
  CHECKS,
  withoutChecks,
} from "../../worker/executor/guest/guards/cancellation_checks.ts";
import { functionBody } from "./function_source.ts";

type AnyFunction = (...args: never[]) => unknown;

/** Compiles a source with its checks inserted. The checks throw if one of their flags is set. */
function withChecks(source: string, ...flags: number[]): AnyFunction {
  const { body } = functionBody((0, eval)(`(${source}\n)`) as AnyFunction);
  const error = () => new Error("stopped");
  const look = () => {
    throw error();
  };
  announceChecks({ flag: Int32Array.of(...flags), error, look });
  return loadFunction(body, CHECKS);
}

/** Functions that would each run for more than a day. */
const ENDLESS: readonly string[] = [
  "() => { for (;;); }",
  "() => { for (;;) {} }",
  "() => { while (true) ; }",
  "() => { do ; while (1) }",
  "() => { let i = 0; do i++\nwhile (1) }",
  "() => { let i = 0; for (;;) if (i) i++; else i--; }",
  "() => { a: for (;;) b: for (;;) continue a }",
  "() => { for (;;) try { for (;;); } catch {} }",
  "() => { for (;;) { try { throw 1 } catch { continue } finally { continue } } }",
  "() => { const xs = { [Symbol.iterator]: () => ({ next: () => ({ done: false }) }) }; for (const x of xs); }",
  "() => { const fib = (n) => n < 2 ? n : fib(n - 1) + fib(n - 2); return fib(90) }",
  "() => { const fib = (n) => { return n < 2 ? n : fib(n - 1) + fib(n - 2) }; return fib(90) }",
  "() => { function fib(n) { return n < 2 ? n : fib(n - 1) + fib(n - 2) } return fib(90) }",
  "() => { let leaves = 0; const walk = (n) => n > 0 ? walk(n - 1) + walk(n - 1) : leaves++\nwalk(90) }",
  "function fib(n = 90) { return n < 2 ? n : fib(n - 1) + fib(n - 2) }",
  "() => { class A { m(n) { return n < 2 ? n : this.m(n - 1) + this.m(n - 2) } } return new A().m(90) }",
  "() => { const o = { get x() { return this.n-- > 0 ? this.x + this.x : 1 }, n: 0 }; for (;;) o.x }",
  "() => Array.from({ length: 2 ** 32 - 1 }, (_, i) => ({ i }))",
  "{ method() { for (;;); } }.method",
  "{ async method() { for (;;); } }.method",
];

Deno.test("Every long-running construct gets a cancellation check", async (t) => {
  for (const source of ENDLESS) {
    await t.step(source, async () => {
      const fn = withChecks(
        source.startsWith("{") ? `(${source.replace(".method", "")}).method` : source,
        STOP,
        1,
      );
      let error: unknown;
      try {
        await fn();
      } catch (thrown) {
        error = thrown;
      }
      assertEquals((error as Error | undefined)?.message, "stopped");
    });
  }
});

/** Loops in which V8 does not check whether the heap is full. */
const ARRAYS: readonly string[] = [
  "(n) => { const xs = []; while (xs.length < 3) xs.push(new Array(1000).fill(1)) }",
  "(n) => { for (const row of [1, 2]) [...Array(1000)] }",
  "(n) => { const row = () => { return Array(1000).fill(1) }; row() }",
];

Deno.test("Array allocations get a check in loops that V8 would not interrupt when out of memory", () => {
  for (const source of ARRAYS) {
    assertThrows(() => withChecks(source, 0, 0, 1)(), Error, "stopped", source);
    withChecks(source, 0, 0, 0)();
  }
});

/** Functions whose meaning an inserted check could change, with their expected results. */
const MEANINGS: readonly (readonly [source: string, result: unknown])[] = [
  ["() => [1, 2].map((x) => x * 2)", [2, 4]],
  ["() => [1, 2].map((x) => ({ x }))", [{ x: 1 }, { x: 2 }]],
  ["() => [1].map((x) => (x, x + 1))", [2]],
  ["() => [1, 0].map((x) => x ? 'a' : 'b')", ["a", "b"]],
  ["() => ((a) => (b) => (c) => a + b + c)(1)(2)(3)", 6],
  ["() => { const xs = []; for (const x of [1, 2, 3]) if (x > 1) xs.push(x); else xs.push(0); return xs }", [
    0,
    2,
    3,
  ]],
  ["() => { let n = 0; for (let i = 0; i < 3; i++) for (const k in { a: 1 }) n += i; return n }", 3],
  ["() => { let n = 0; do n++\nwhile (n < 3); return n }", 3],
  ["() => { let f; for (const x of [1, 2]) f = (y) => y + x\nreturn f(1) }", 3],
  ["() => { 'use strict'; const f = function () { 'use strict'; return this }; return f() }", undefined],
  [
    "() => { const f = () => {}; class A { b = () => 1; static { for (;;) break } } return [f.name, new A().b()] }",
    [
      "f",
      1,
    ],
  ],
  [
    "() => { class A { constructor() { this.x = 1 } } class B extends A { constructor() { super() } } return new B().x }",
    1,
  ],
  ["() => { let s = ''; a: for (const x of 'ab') { for (;;) { s += x; continue a } } return s }", "ab"],
  ["() => { for (const x of [1]) { let x = 2; return x } }", 2],
  ["() => { let n = 2\nnew Array(n).fill()\nArray(n = 3, 4)\nreturn [Array(n).length, Array(...[1, 2])] }", [
    3,
    [1, 2],
  ]],
  ["function f(n = 3) { return n === 0 ? 0 : n + f(n - 1) }", 6],
];

Deno.test("Inserted checks do not change a function's result", async (t) => {
  for (const [source, result] of MEANINGS) {
    await t.step(source, () => assertEquals(withChecks(source, 0)(), result));
  }
});

Deno.test("Removing the inserted checks restores a function's original source", () => {
  for (const source of [...ENDLESS, ...MEANINGS.map(([text]) => text)]) {
    if (source.startsWith("{")) continue; // methods are sent in an object
    // Read the source from inside a task, because the loaded function may be a wrapper.
    const text = withChecks(`() => String(${source}\n)`, 0)() as string;
    assertEquals(withoutChecks(text), source);
  }
});

Deno.test("Functions without loops and inner functions have no checks, and errors have the lines of the source", () => {
  const plain = functionBody(((x: number) => x + 1) as AnyFunction).body;
  assertEquals(new TextDecoder().decode(plain).includes("stops"), false);
  const error = assertThrows(() => withChecks("() => {\n  for (;;) {\n    throw new Error('here') } }", 0)());
  assertEquals(
    /task:lambda\/\w+, <anonymous>:3:/.test((error as Error).stack ?? ""),
    true,
    (error as Error).stack,
  );
});

Deno.test("Checks do not join lines that have no semicolon between them", () => {
  for (const body of ["n++", "1 + n--", "() => {}"]) {
    for (const line of ["[1].forEach(() => r++)", "(() => r++)()"]) {
      const source = `() => { let n = 0, r = 0; const next = () => ${body}\n${line}\nreturn r }`;
      assertEquals(withChecks(source, 0, 0, 0)(), 1, source);
    }
  }
});
