import { assert, assertEquals } from "@std/assert";
import { parseFunction } from "./parse_function.ts";
import { findStrictDifference } from "./strict_mode.ts";
import type { FunctionNode } from "./ast_helpers.ts";

/** Whether a difference is found in a body. Running it in both modes must show one if `differs`. */
function isFound(body: string, differs: boolean): boolean {
  const [sloppy, strict] = ["", '"use strict";'].map((mode) => new Function("x", mode + body)(1, 5));
  assertEquals(sloppy !== strict, differs, body);
  const parsed = parseFunction(`function (x) { ${body} }`);
  assert(parsed !== undefined);
  return findStrictDifference(parsed.node as FunctionNode) !== undefined;
}

Deno.test("findStrictDifference accepts code that means the same in both modes", () => {
  const bodies = [
    "function P() { var self = this; self.x = x } return new P().x",
    "var P = function () { Object.assign(this, { x }) }; return new P().x",
    "function P() { if (!(this instanceof P)) return new P(); this.x = x } return P().x",
    "return (function () { 'use strict'; return typeof this })()",
    "function P() { var self = this; self.x = x } P.prototype.y = 1; return new P() instanceof P",
    "function P() { var self = this } P.count = 0; P.prototype.constructor = P; return new P().x",
    "function P() { var self = this } P.prototype = { constructor: P }; return new P().x",
    "var args = arguments; return [].slice.call(args).length + x",
    "x = x || 2; return x + arguments[1]",
    "if (x) { function g() { return 1 } return g() } else { function g() { return 2 } return g() }",
    "{ function g() {} g() } return [x].map((g) => g + 1)[0]",
    "var y; ({ x: y = x } = {}); return arguments[0] + y",
  ];
  assertEquals(bodies.filter((body) => isFound(body, false)), []);
});

Deno.test("findStrictDifference finds code that gives another result in strict mode", () => {
  const bodies = [
    "var x = 2; return arguments[0]",
    "[].shift.call(arguments); return x",
    "var args = arguments; args[0] = 2; return x",
    "[x] = [2]; return arguments[0]",
    "({ a: x = 2 } = {}); return arguments[0]",
    "for (x of [2]); return arguments[0]",
    "function P() { return typeof this } new P(); return P()",
    "function P() { return typeof this } new P(); return P.call(1)",
    "function P() { return typeof this } new P(); return [1].map(P)[0]",
    "{ function g() {} } return typeof g",
    "var g = 1; { function g() {} } return g === 1",
    "return (() => { var g = 1; { function g() {} } return g === 1 })()",
    "{ function isNaN() { return 7 } } return isNaN(x)",
  ];
  assertEquals(bodies.filter((body) => !isFound(body, true)), []);
});
