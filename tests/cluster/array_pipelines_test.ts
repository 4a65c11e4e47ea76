/** Workers and their threads reuse the memory of arrays. No task may see that. */

import { assertEquals } from "@std/assert";
import type { Future } from "../../mod.ts";
import { sharedCluster } from "../support/clusters/shared_cluster.ts";

const LENGTH = 20_000;

/** It adds to the zeros of its new array. */
function increase(array: Float64Array): Float64Array<ArrayBuffer> {
  const next = new Float64Array(array.length);
  for (let i = 0; i < array.length; i++) next[i] = (next[i] as number) + (array[i] as number) + 1;
  return next;
}

/** Ways to return the same numbers. */
const PASSES: readonly ((array: Float64Array) => Float64Array | Promise<Float64Array>)[] = [
  (array) => array,
  (array) => array.subarray(0),
  (array) => array.slice(),
  (array) => array.map((x) => x),
  (array) => array.reverse(),
  (array) => new Promise((resolve) => setTimeout(() => resolve(array.slice()))),
];

Deno.test("Arrays keep their contents while pipelines release other arrays of the same size", async () => {
  await using cluster = await sharedCluster();
  const { client } = cluster;
  const kept = new Map<number, Future<Float64Array>>();
  await Promise.all(PASSES.map(async (pass, line) => {
    let array = client.submit((n: number, x: number) => new Float64Array(n).fill(x), LENGTH, 100 * line);
    for (let step = 0; step < 30; step++) {
      const passed = client.submit(pass, array);
      array.release();
      array = client.submit(increase, passed);
      if (step % 7 === 0) kept.set(100 * line + step, passed);
      else passed.release();
      using first = client.submit((array: Float64Array) => array[0], array);
      assertEquals(await first.result(), 100 * line + step + 1);
    }
  }));
  for (const [value, array] of kept) assertEquals([...new Set(await array.result())], [value]);
});

Deno.test("An actor can still use an array that it created and returned", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  await using actor = await cluster.client.actor((length: number) => {
    const weights = new Float64Array(length).fill(7);
    return { weights: () => weights, zeros: () => new Float64Array(length) };
  }, LENGTH);
  const arrays = [await actor.weights(), await actor.zeros(), await actor.weights()];
  assertEquals(arrays.map((array) => array[0]), [7, 0, 7]);
});
