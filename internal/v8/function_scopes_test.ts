/** The canary for what `function_scopes.ts` assumes about V8 and Deno. */

import { assert, assertEquals, assertStrictEquals } from "@std/assert";
import process from "node:process";
import { WITHOUT_SYS } from "../../tests/support/without_sys.ts";
import { readScopes, scopesNeed } from "./function_scopes.ts";

const AT_TOP = {};

Deno.test("readScopes gives the current variables of a function, innermost first", () => {
  const [{ nextTick }, globals] = [process, Reflect.ownKeys(globalThis)];
  const make = (own: object) => () => [own, changing, AT_TOP];
  let changing = 1;
  const [first, second] = [{}, {}];
  const [a, b] = [make(first), make(second)];
  changing = 2;
  assertEquals(scopesNeed(), undefined);
  const [inner, outer, top] = readScopes(a) ?? [];
  assertStrictEquals(inner?.variables["own"], first);
  assertStrictEquals(readScopes(b)?.[0]?.variables["own"], second);
  assertEquals([outer?.variables["changing"], outer?.isModule], [2, false]);
  assert(top?.isModule && top.variables["AT_TOP"] === AT_TOP);
  assertEquals([process.nextTick, Reflect.ownKeys(globalThis)], [nextTick, globals]);
});

Deno.test("readScopes gives nothing for a with statement, or a function without source", () => {
  assertEquals(readScopes((0, eval)("with ({ x: 1 }) () => x")), undefined);
  assertEquals(readScopes((() => AT_TOP).bind(null)), undefined);
});

Deno.test("readScopes gives nothing without the permission", WITHOUT_SYS, () => {
  assertEquals([scopesNeed(), readScopes(() => AT_TOP)], ["permission", undefined]);
});
