/** Methods of lent arrays (`inside/array_loops.ts`), compared with the built-in ones. */

import { assertEquals, assertStringIncludes } from "@std/assert";
import { isDeepStrictEqual } from "node:util";
import { sharedCopy } from "../../../internal/shared_memory.ts";
import type { Key } from "../../../messages/common.ts";
import { Serialized } from "../../../protocol/serialized.ts";
import { deserializeValue, serializeValue } from "../../../protocol/values.ts";
import { type AnyFunction, failure, Harness, success } from "../../../testing/executor_harness.ts";

const NUMBERS = Array.from({ length: 2 ** 17 }, (_, i) => i % 301 - 20.5);

/** Runs the function with this source on a result in shared memory. */
function outcomeOf(harness: Harness, source: string, array: unknown) {
  const { header, frames } = serializeValue(array);
  const request = harness.request((0, eval)(source) as AnyFunction, [null], { references: [["x", 0]] });
  const operand = new Serialized(header, frames.map(sharedCopy));
  harness.executor.execute([{ ...request, dependencies: [["x" as Key, operand]] }]);
  return harness.outcome(request.key);
}

Deno.test("loopMethods give the results of the built-in methods", async () => {
  await using harness = await Harness.start({ nthreads: 1 });
  const arrays = [
    Float64Array.from([...NUMBERS, -0, NaN]),
    Uint8ClampedArray.from(NUMBERS),
    BigInt64Array.from(NUMBERS, (x) => BigInt(2 * x)),
  ];
  const sources = [
    "(x) => x.map((v, i, all) => v + all[i >> 1])",
    "(x) => [x[0], x[99]].map((k) => x.map((v) => v * k))",
    "(x) => [x.filter((v, i) => v < 9 && i % 2), x.filter(() => false), x.filter(() => true)]",
    "(x) => [x.reduce((a, v) => v > a ? v : a), x.reduce((a, v, i) => Number(a) + i)]",
    "(x) => x.reduce((a, v, i, all) => a ?? [i, all === x], undefined)",
    "(x) => { let sum = 0; return [x.forEach((v, i) => sum += v > 9 ? i : 0), sum]; }",
    "(x) => [9, -9].map((end) => x.subarray(3, end).map((v) => -v))",
    "(x) => x.map(function (v) { return this.k; }, { k: x[99] })",
    "(x) => { try { x.map(7); } catch (error) { return error.message; } }",
    "(x) => { for (const name in x) if (isNaN(name)) return name; }",
  ];
  for (const source of sources) {
    for (const array of arrays) {
      const result = deserializeValue(success(await outcomeOf(harness, source, array)).result);
      assertEquals(isDeepStrictEqual(result, (0, eval)(source)(array)), true, source);
    }
  }
});

Deno.test("loopMethods stand in once they pay, and are not seen in stacks", async () => {
  await using harness = await Harness.start({ nthreads: 1 });
  for (const [length, expected] of [[9, true], [9999, true], [2 ** 17, false]]) {
    const source = `(x) => x.subarray(0, ${length}).map(() => { throw new Error("no number"); })`;
    const { tracebackText } = failure(await outcomeOf(harness, source, Float64Array.from(NUMBERS)));
    assertStringIncludes(tracebackText, "no number");
    const found = [".map (<anonymous>)", "array_loops"].map((text) => tracebackText.includes(text));
    assertEquals(found, [expected, false], tracebackText);
  }
});

Deno.test("An error in a stand-in for a built-in has the task's line in its stack", async () => {
  await using harness = await Harness.start({ nthreads: 1 });
  for (const source of ["(x) => x.map(BigInt)", "(x) => x.map()", "() => new Float64Array(-1)"]) {
    const { tracebackText } = failure(await outcomeOf(harness, source, Float64Array.from(NUMBERS)));
    assertStringIncludes(tracebackText, "task:");
  }
});
