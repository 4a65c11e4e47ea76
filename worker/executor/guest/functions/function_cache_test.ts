import { assertEquals, assertNotStrictEquals, assertStrictEquals } from "@std/assert";
import { functionBody } from "../../../../client/functions/function_source.ts";
import type { TaskFunction } from "./load_function.ts";
import { FunctionCache, LoadedFunction } from "./function_cache.ts";

/** Adds a function, compiles it, and releases it. */
function use(functions: FunctionCache, source: string): TaskFunction | undefined {
  const { hash, body } = functionBody((0, eval)(`(${source})`));
  functions.add(hash, body);
  const fn = functions.get(hash)?.get();
  functions.release(hash);
  assertEquals(functions.get(hash), undefined);
  return fn;
}

Deno.test("FunctionCache compiles a released function again only after many others", () => {
  const functions = new FunctionCache(undefined);
  const useOthers = (count: number) => {
    for (let i = 0; i < count; i++) use(functions, `() => ${i}`);
  };
  const first = use(functions, "(x) => x + 1");
  useOthers(31);
  assertStrictEquals(use(functions, "(x) => x + 1"), first);
  useOthers(32);
  assertNotStrictEquals(use(functions, "(x) => x + 1"), first);
});

Deno.test("FunctionCache keeps no released function that is large, or that may hold values", () => {
  const functions = new FunctionCache(undefined);
  for (const source of [`() => "${"x".repeat(20_000)}"`, "function keep(x) { keep.last = x; }"]) {
    assertNotStrictEquals(use(functions, source), use(functions, source));
  }
});

Deno.test("FunctionCache resets the run time of a released function, so that outcomes are flushed before it", () => {
  const functions = new FunctionCache(undefined);
  const { hash, body } = functionBody((x: number) => x);
  functions.add(hash, body);
  functions.get(hash)?.get();
  functions.get(hash)?.ran(0.01);
  functions.release(hash);
  functions.add(hash, body);
  assertEquals(functions.get(hash)?.longest, Infinity);
});

Deno.test("LoadedFunction expects another long run for as many runs as the last one took milliseconds", () => {
  const { hash, body } = functionBody((x: number) => x);
  const fn = new LoadedFunction(hash, body, undefined);
  const shortRunsAfter = (milliseconds: number) => {
    let count = 0;
    for (fn.ran(milliseconds); fn.mayOutlast(1); count++) fn.ran(0.01);
    return count;
  };
  assertEquals([0.5, 1000].map(shortRunsAfter), [0, 1000]);
});
