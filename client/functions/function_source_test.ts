import { assert, assertEquals, assertStrictEquals, assertStringIncludes, assertThrows } from "@std/assert";
import { createHash } from "node:crypto";
import { decodeMsgpack } from "../../protocol/msgpack/msgpack.ts";
import { loadFunction } from "../../worker/executor/guest/functions/load_function.ts";
import { functionBody, FunctionSourceError, makerOf } from "./function_source.ts";
import { WITHOUT_SYS } from "../../tests/support/without_sys.ts";

type AnyFunction = (...args: never[]) => unknown;

function refusal(fn: AnyFunction): FunctionSourceError {
  return assertThrows(() => functionBody(fn), FunctionSourceError);
}

/** Returns a function from source text, as in a plain JavaScript program. */
function of(source: string): AnyFunction {
  return (0, eval)(`(${source}\n)`) as AnyFunction;
}

function call(fn: AnyFunction, ...args: unknown[]): unknown {
  return loadFunction(functionBody(fn).body)(...args);
}

Deno.test("functionBody makes a body of kind source and its SHA-256", () => {
  function add(a: number, b: number): number {
    return a + b;
  }
  const { hash, body, name } = functionBody(add);
  assertEquals(name, "add");
  assertEquals(hash as string, createHash("sha256").update(body).digest("hex"));
  const facts = { shares: "memory" };
  assertEquals(decodeMsgpack(body), { kind: "source", name: "add", source: add.toString(), ...facts });
});

Deno.test("functionBody accepts a function with a very large literal", () => {
  assertEquals(call(of(`(i) => Math.abs([${"-1,".repeat(200_000)}][i])`), 7), 1);
});

Deno.test("functionBody refuses `escape`, which is more likely a user variable than the global", () => {
  assertEquals(refusal(of("(text) => escape(text)")).variable, "escape");
});

Deno.test("functionBody parses a long source once, even for many function objects", () => {
  const make = () => (0, eval)(`(x) => x + "${"long ".repeat(5000)}"`) as AnyFunction;
  assertStrictEquals(functionBody(make()), functionBody(make()));
});

Deno.test("functionBody parses a function once", () => {
  const fn = (x: number) => x;
  assertStrictEquals(functionBody(fn), functionBody(fn));
});

Deno.test("functionBody gives functions of equal source one hash", () => {
  const make = () => (x: number) => x * 3;
  assertEquals(functionBody(make()).hash, functionBody(make()).hash);
});

Deno.test("functionBody calls a function without a name lambda, as Dask does", () => {
  assertEquals(functionBody(of("(x) => x")).name, "lambda");
});

Deno.test("functionBody ships arrow functions, functions, methods and asynchronous ones", async () => {
  const object = {
    method(x: number) {
      return x + 1;
    },
    async later(x: number) {
      return await Promise.resolve(x + 1);
    },
    "a name"(x: number) {
      return x + 1;
    },
    [`computed${1 + 1}`](x: number) {
      return x + 1;
    },
    get(x: number) {
      return x + 1;
    },
  };
  class Holder {
    static make(x: number) {
      return x + 1;
    }
    static async makeLater(x: number) {
      return await Promise.resolve(x + 1);
    }
  }
  assertEquals(call((x: number) => x + 1, 1), 2);
  assertEquals(call(of("x => x + 1 // a comment"), 1), 2);
  assertEquals(
    call(function (x: number) {
      return x + 1;
    }, 1),
    2,
  ); // deno-fmt-ignore-line
  // deno-fmt-ignore
  assertEquals(call(function count(x: number): number { return x === 0 ? 0 : 1 + count(x - 1); }, 3), 3);
  assertEquals(await call(async (x: number) => await Promise.resolve(x + 1), 1), 2);
  assertEquals(
    await call(async function (x: number) {
      return await Promise.resolve(x + 1);
    }, 1),
    2,
  ); // deno-fmt-ignore-line
  assertEquals(call(object.method, 1), 2);
  assertEquals(await call(object.later, 1), 2);
  assertEquals(call(object["a name"], 1), 2);
  assertEquals(call((object as unknown as Record<string, AnyFunction>)["computed2"] as AnyFunction, 1), 2);
  assertEquals(call(object.get, 1), 2);
  assertEquals(call(Holder.make, 1), 2);
  assertEquals(await call(Holder.makeLater, 1), 2);
});

Deno.test("functionBody names a free variable, its line, and what to do", WITHOUT_SYS, () => {
  const offset = Math.random();
  const error = refusal((x: number) => {
    const twice = x * 2;
    return twice + offset;
  });
  assertEquals(error.variable, "offset");
  assertEquals(error.line, 3);
  assertStringIncludes(
    error.message,
    'Cannot send function "lambda" to a worker: it uses "offset", which is declared outside of it. ' +
      "With --allow-sys, outer variables are sent automatically",
  );
  assertStringIncludes(error.message, "send them with the function:\n  closure({ offset }, …)");
  assert(error instanceof TypeError);
});

Deno.test("functionBody says how a function can call itself", WITHOUT_SYS, () => {
  const factorial = of(
    "(() => { const factorial = (n) => n < 2 ? 1 : n * factorial(n - 1); return factorial })()",
  );
  const { message } = assertThrows(() => functionBody(factorial), FunctionSourceError);
  assertStringIncludes(message, 'If that is the function itself, write "function factorial(…) {…}"');
  functionBody(function factorial(n: number): number {
    return n < 2 ? 1 : n * factorial(n - 1);
  });
});

Deno.test("functionBody names every free variable once", () => {
  const error = refusal(of("(x) => a + b * a"));
  assert(error.message.includes(`it uses "a" and "b", which`));
});

const STANDALONE: readonly string[] = [
  "(a, { b, c: [d, ...e], f = b, ...g }, ...h) => [a, b, d, e, f, g, h]",
  "(a, b = a) => b",
  "() => { let x = 1; { const x = 2; } return x }",
  "() => { if (true) { var hoisted = 1 } return hoisted }",
  "() => { for (var i = 0; i < 1; i++); return i }",
  "() => { for (let i = 0, n = 3; i < n; i++) {} }",
  "(xs) => { for (const [k, { v }] of xs) k(v) }",
  "(o) => { for (const k in o) o[k] }",
  "() => { try { f() } catch { } finally { } function f() {} }",
  "() => { try { } catch ({ message, cause: c }) { return message + c } }",
  "() => { label: for (;;) { continue label } }",
  "function () { return arguments.length }",
  "function self() { return self }",
  "() => { return later() + new Later().x; function later() {} class Later {} }",
  "() => { return g(); function g() { return h() } function h() { return 1 } }",
  "(o) => o.free + o?.free.free + o.free() + { free: 1, 'x': 2, free2() {}, get free3() { return this } }.free",
  "(free) => ({ free, [free]: free })",
  "() => class C extends Array { static n = C.name; #p = this; m() { return this.#p ?? super.length } }",
  "() => { class D { static { var x = 1; this.y = x } } return D }",
  "() => { const E = class F { g() { return F } }; return E }",
  "(x) => { switch (x) { case 1: let y = 2; return y; default: y = 3; return y } }",
  "(x) => typeof undeclared === 'undefined' ? x : x",
  "() => `${Math.max(1, 2)}` + undefined + NaN + Infinity + globalThis.name",
  "() => /free/u.test('free')",
  "() => import('node:os')",
  "function () { 'use strict'; return function () { return this } }",
  "function () { return new.target }",
  "({ a: { b = () => a2 } = {}, a2 }) => b",
  "() => { let x; [x, ...x] = []; ({ x } = {}); ({ y: x = 1 } = {}); return x }",
  "() => { const f = (n) => n ? f(n - 1) : 0; return f }",
  "async (xs) => { for await (const x of xs) await x }",
  "() => 10n ** 2n",
  "() => { { function inBlock() {} inBlock() } }",
  "(a = () => b, b) => a()",
  "() => console.log(new Uint8Array(1), process, Buffer, Deno, setTimeout, fetch, crypto, structuredClone)",
];

Deno.test("functionBody finds that a function declares what it uses", async (t) => {
  for (const source of STANDALONE) {
    await t.step(source, () => {
      functionBody(of(source));
    });
  }
});

const FREE: readonly (readonly [source: string, variable: string, line: number])[] = [
  ["() => free", "free", 1],
  ["(x = free) => x", "free", 1],
  ["({ [free]: x }) => x", "free", 1],
  ["() => { { let free = 1 } return free }", "free", 1],
  ["() => { for (const free of []) {} return free }", "free", 1],
  ["() => { try {} catch (free) {} return free }", "free", 1],
  ["() => { (function free() {}); return free }", "free", 1],
  ["() => { (class free {}); return free }", "free", 1],
  ["() => { { function free() {} } return free }", "free", 1],
  ["() => { free = 1 }", "free", 1],
  ["() => { free++ }", "free", 1],
  ["() => { ({ x: free } = {}) }", "free", 1],
  ["() => ({ free })", "free", 1],
  ["() => ({ [free]: 1 })", "free", 1],
  ["(o) => o[free]", "free", 1],
  ["() => free.x", "free", 1],
  ["() => free`x`", "free", 1],
  ["() => `${free}`", "free", 1],
  ["() => class extends free {}", "free", 1],
  ["() => class { [free]() {} }", "free", 1],
  ["() => class { x = free }", "free", 1],
  ["() => class { static { free() } }", "free", 1],
  ["() => {\n\n  return () => () => free }", "free", 3],
  ["() => { function f() { var free } return free }", "free", 1],
  ["() => arguments", "arguments", 1],
  ["() => import(free)", "free", 1],
  ["() => typeof free.x", "free", 1],
  ["(x) => { switch (x) { case free: } }", "free", 1],
  ["() => { const { a = free } = {} }", "free", 1],
  ["() => new free()", "free", 1],
  ["async () => await free", "free", 1],
  ["() => name", "name", 1],
  ["() => window", "window", 1],
  ["() => this", "this", 1],
  ["function () { return this.x }", "this", 1],
  ["function () { return () =>\n this.x }", "this", 2],
  ["() => import('./other.js')", `import("./other.js")`, 1],
];

Deno.test("functionBody finds variables from the enclosing scope", async (t) => {
  for (const [source, variable, line] of FREE) {
    await t.step(source, () => {
      const error = refusal(of(source));
      assertEquals([error.variable, error.line], [variable, line]);
    });
  }
});

Deno.test("functionBody refuses import.meta and super", () => {
  assertEquals(
    refusal(((path: string) => () => new URL(path, import.meta.url))("a")).variable,
    "import.meta",
  );
  const object = {
    method() {
      return super.toString();
    },
  };
  assertEquals(refusal(object.method).variable, "super");
});

Deno.test("functionBody refuses functions that have no source or can't run elsewhere, and says why", async (t) => {
  class Point {
    #x = 1;
    move(by: number) {
      return this.#x + by;
    }
  }
  const accessor = Object.getOwnPropertyDescriptor({
    get x() {
      return 1;
    },
  }, "x")?.get; // deno-fmt-ignore-line
  const cases: readonly (readonly [AnyFunction, string])[] = [
    [Math.max, "it is native and has no source"],
    [((x: number) => x).bind(null), "a bound function has no source"],
    [Point as unknown as AnyFunction, "it is a class"],
    [new Point().move, "it uses #x, which only its class has"],
    [function* () { yield 1; }, "it is a generator"], // deno-fmt-ignore-line
    [async function* () { yield await Promise.resolve(1); }, "it is a generator"], // deno-fmt-ignore-line
    [{ *steps() { yield 1; } }.steps, "it is a generator"], // deno-fmt-ignore-line
    [accessor as AnyFunction, "it is a getter or setter"],
    [(0, eval)("(function () { return 017 })") as AnyFunction, "can't be parsed as strict JavaScript"],
  ];
  for (const [fn, reason] of cases) {
    await t.step(reason, () => {
      const error = refusal(fn);
      assert(error.message.includes(reason), error.message);
    });
  }
});

Deno.test("functionBody removes esbuild's keepNames helper, and moves nothing else", () => {
  const compiled = `(x) => {
  const twice = /* @__PURE__ */ __name((y) => 2 * y, "twice");
  function thrice(y) {
    return 3 * y;
  }
  __name(thrice, "thrice");
  class Sum {
    static {
      __name(this, "Sum");
    }
    of = __name((...all) => all.reduce(__name((a, b) => a + b, "add")), "of");
  }
  return new Sum().of(twice(x), thrice(x));
}`;
  const { body } = functionBody(of(compiled));
  const { source } = decodeMsgpack(body) as { source: string };
  assertEquals(source.includes("__name"), false);
  assertEquals(
    source.split("\n").map((line) => line.length),
    compiled.split("\n").map((line) => line.length),
  );
  assertEquals(loadFunction(body)(7), 35);
  assertEquals(call(of('(x) => { const f = __name(((y) => 2 * y), "f"); return f(x) }'), 7), 14);
  assertEquals(refusal(of("() => __name")).variable, "__name");
});

Deno.test("functionBody restores imports that a compiler has rewritten", async () => {
  for (const name of ["__vite_ssr_import_0__", "import_distributed", "distributed_1", "_distributed"]) {
    assertEquals(
      call(of(`() => new ${name}.Reschedule().name + typeof (0, ${name}.currentTask)`)),
      "Reschedulefunction",
    );
    assertEquals(refusal(of(`() => ${name}.Client`)).variable, name);
    assertEquals(refusal(of(`(currentTask) => ${name}.currentTask()`)).variable, name);
  }
  assertEquals(refusal(of("() => state.currentTask")).variable, "state");
  const own = of("(import_task) => [import_task.currentTask, distributed_1.Reschedule.name]");
  assertEquals(call(own, { currentTask: 1 }), [1, "Reschedule"]);
  const base = of('async (path) => (await __vite_ssr_dynamic_import__("node:path")).basename(path)');
  assertEquals(await call(base, "a/b"), "b");
});

Deno.test("functionBody names the tool that injected an identifier", () => {
  assertStringIncludes(
    refusal(of("(x) => { cov_1ldxtivvu4().f[0]++; return x }")).message,
    "use V8's coverage",
  );
  assertStringIncludes(refusal(of('() => __webpack_require__.t("node:path", 19)')).message, "webpackIgnore");
  const awaits = refusal(of("(x) => __awaiter(this, void 0, void 0, function* () { return x })"));
  assertStringIncludes(awaits.message, `"__awaiter", which looks like a compiler's helper`);
  for (const own of ["__dirname", "cov_matrix[0]", "cov_between(1, 2)", "2 * __factor"]) {
    assertStringIncludes(refusal(of(`() => ${own}`)).message, "Pass the values as arguments");
  }
});

Deno.test("functionBody refuses a function that reads a property assigned to it", () => {
  for (const use of ["f.by", "f['by']", "Object.values(f)[0]"]) {
    const fn = of(`function f(x) { return x * (${use} ?? 1) }`);
    assertEquals(call(fn, 2), 2);
    assertStringIncludes(refusal(Object.assign(fn, { by: 3 })).message, 'its property "by"');
    refusal(Object.defineProperty(of(String(fn)), "by", { value: 3 }));
  }
  for (
    const body of [
      "x && f(x - 1)",
      "f.name",
      "x.f.by",
      "x.map((f) => f.by)",
      "x.map(f)",
      "{ f: f(0) }",
      "f.by ??= 1",
      "f[x] ??= 1",
    ]
  ) {
    functionBody(Object.assign(of(`function f(x) { return ${body} }`), { by: 3 }));
  }
});

Deno.test("makerOf refuses an invalid class on every call", () => {
  const type = of("class { get() { return free } }");
  for (let i = 0; i < 2; i++) assertThrows(() => makerOf(type), FunctionSourceError, '"free"');
});

Deno.test("functionBody refuses a function that would mean something else in strict mode", () => {
  const differing = [
    "x = 2; return arguments[0]",
    "arguments[0]++; return x",
    "return (function () { return typeof this })()",
    "var g = 1; { function g() {} } return typeof g",
    "eval('var x = 2'); return x",
  ];
  for (const body of differing) {
    const text = `function (x) { ${body} }`;
    functionBody((0, eval)(`"use strict"; (${text})`));
    assertStringIncludes(refusal(of(text)).message, '"use strict"');
    functionBody(of(`function (x) { "use strict"; ${body} }`));
  }
  const same = [
    "return arguments.length + x.arguments",
    "return { m() { return this }, n: function () { return this } }",
    "return class { m() { return function () { return this } } }",
    "{ function g() {} g() }",
    "{ function max() {} max() } return Math.max(x)",
    "var y = arguments.length > 1 ? arguments[1] : 1; return x + y",
    "function P() { this.x = x } P.prototype.self = function () { return this }; return new P()",
  ];
  for (const body of same) functionBody(of(`function (x) { ${body} }`));
});

Deno.test("functionBody sends private methods as it would public ones", async () => {
  const method = (text: string) => of(`class { static #x; static ${text} static m = this.#m }.m`);
  assertEquals(call(method("#m(x) { return x + 1 }"), 1), 2);
  assertEquals(await call(method("async #m(x) { return x + 1 }"), 1), 2);
  assertStringIncludes(refusal(method("*#m() {}")).message, "it is a generator");
  assertStringIncludes(refusal(method("#m(o) { return o.#x }")).message, "it uses #x");
});
