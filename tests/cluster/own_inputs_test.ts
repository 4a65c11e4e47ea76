/**
 * Ways in which a task could differ from a local call, beside those that `same_results_test.ts` generates.
 */

import { assertEquals, assertNotEquals, assertThrows } from "@std/assert";
import { delayed, FunctionSourceError, LocalCluster, readOnly, remoteModule } from "../../mod.ts";
import { startCluster } from "../support/clusters/cluster.ts";
import { sharedCluster } from "../support/clusters/shared_cluster.ts";
import { WITHOUT_SYS } from "../support/without_sys.ts";

Deno.test("A task gets two values for two Futures with the same key, and one value for a repeated Future", async (t) => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { client } = cluster;
  const count = (line: string) => ({ words: line.split(" ").length });
  const merge = (parts: { words: number }[]) =>
    parts.reduce((sum, part) => (sum.words += part.words, sum)).words;

  const pure = client.with({ pure: true });
  await t.step("in a list of any length, and in a graph", async () => {
    for (const length of [3, 500]) {
      const lines = Array.from({ length }, () => "a b");
      assertEquals(await pure.submit(merge, pure.map(count, lines)).result(), 2 * length);
      assertEquals(
        await pure.compute(delayed(merge)(lines.map((line) => delayed(count)(line)))).result(),
        2 * length,
      );
    }
  });

  await t.step("so f(a, a) and f(a, b) are different tasks", async () => {
    const [a, b] = [pure.submit(count, "a"), pure.submit(count, "a")];
    const isSame = (x: unknown, { y }: { y: unknown }) => x === y;
    const [same, different] = [pure.submit(isSame, a, { y: a }), pure.submit(isSame, a, { y: b })];
    assertEquals(a.key, b.key);
    assertNotEquals(same.key, different.key);
    assertEquals(await client.gather([same, different]), [true, false]);
  });
});

Deno.test("Methods that a library adds to a built-in can't modify a stored result", async (t) => {
  const additions = {
    "a method": ["Float64Array.prototype.scale = double", "(x) => x.scale()"],
    "a method with a listed name": ["Float64Array.prototype.trim = double", "(x) => x.trim()"],
    "a static method": ["Float64Array.concat = (x) => x[0] *= 2", "(x) => x.constructor.concat(x)"],
    "a getter": ["Object.defineProperty(Float64Array.prototype, 'twice', { get: double })", "(x) => x.twice"],
  };
  for (const [name, [addition, use]] of Object.entries(additions)) {
    await t.step(name, async () => {
      await using cluster = await sharedCluster({ nWorkers: 1 });
      const client = cluster.client.with({ pure: false });
      await client.submit((0, eval)(`() => { function double() { return this[0] *= 2 } ${addition} }`))
        .result();
      const ones = await cluster.client.scatter(new Float64Array(100_000).fill(1));
      const seen = [];
      for (let i = 0; i < 3; i++) seen.push(await client.submit((0, eval)(use as string), ones).result());
      assertEquals([...seen, (await ones.result())[0]], [2, 2, 2, 1]);
    });
  }
});

Deno.test("An incorrect readOnly mark can't modify a stored result through another readOnly function", async () => {
  // The workers of `startCluster` validate, and would fail the task that sees the change.
  await using cluster = await LocalCluster.start({ nWorkers: 1, threadsPerWorker: 1, silenceLogs: "error" });
  await using connected = await cluster.connectClient();
  const client = connected.with({ pure: false });
  type Table = { get(key: Float64Array): number | undefined };
  const table = client.submit(() => new Map([["text", "x".repeat(5000)]]) as unknown as Table);
  const ones = client.submit(() => new Float64Array(100_000).fill(1));
  const spoil = readOnly((given: Table) => void (given.get = (key) => key.fill(7)[0]));
  for (let i = 0; i < 3; i++) await client.submit(spoil, table).result();
  await client.submit(readOnly((given: Table, key: Float64Array) => given.get(key)), table, ones).result();
  assertEquals((await ones.result())[0], 1);
});

Deno.test("An input whose `length` is a buffer is not shared", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const client = cluster.client.with({ pure: false });
  const odd = await cluster.client.scatter({ length: new ArrayBuffer(5000) });
  const count = (given: { length: ArrayBuffer }) => {
    const own = new Uint8Array(given.length);
    return ++(own[0] as number);
  };
  for (let i = 0; i < 4; i++) assertEquals(await client.submit(count, odd).result(), 1);
});

Deno.test("An array that a task leaks in its thread is never overwritten with a later task's data", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const client = cluster.client.with({ pure: false });
  const counts = (word: string) => {
    const byWord: Record<string, { counts?: Float64Array }> = {};
    const entry = byWord[word] ??= {}; // for "constructor", that is `Object`
    return entry.counts ??= new Float64Array(100_000).fill(1);
  };
  await client.submit(counts, "constructor").result();
  await client.submit(() => new Float64Array(100_000).fill(42)).result();
  assertEquals((await client.submit(counts, "constructor").result())[0], 1);
});

Deno.test("A fused step can't modify a value that the previous step still references", async () => {
  await using _cluster = await startCluster({ nWorkers: 1 });
  const url = "data:text/javascript,const list = []; export const cached = () => list";
  const cached = delayed(remoteModule<{ cached(): number[] }>(url).cached, { pure: false });
  const pass = delayed((list: number[]) => list);
  const grow = delayed((list: number[]) => list.push(0));
  for (let i = 0; i < 2; i++) assertEquals(await grow(pass(cached())).compute({ fuse: true }), 1);
});

Deno.test("A fused step receives a non-serializable value unchanged, at any size", async () => {
  await using _cluster = await startCluster({ nWorkers: 1 });
  const make = delayed((length: number) => ({ x: new Float64Array(length), norm: () => length }));
  const use = delayed((given: { norm: () => number }) => given.norm());
  for (const length of [10, 100_000]) assertEquals(await use(make(length)).compute({ fuse: true }), length);
});

const AT_TOP_LEVEL = Math.random();

Deno.test("A function that would behave differently on a worker is rejected", WITHOUT_SYS, async (t) => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { client } = cluster;
  const refusedName = (fn: () => unknown) =>
    assertThrows(() => client.submit(fn), FunctionSourceError).variable;

  await t.step("if it applies typeof to a variable of an enclosing scope", () => {
    const DEBUG = Math.random();
    assertEquals(refusedName(() => typeof DEBUG), "DEBUG");
    assertEquals(refusedName(() => typeof AT_TOP_LEVEL), "AT_TOP_LEVEL");
  });

  await t.step("but not if it tests for a global, even if another scope declares that name", async () => {
    const widthOf = (document: number[]) => document.length;
    // @ts-expect-error: Deno has no such global
    const test = () => [typeof document, typeof Deno];
    assertEquals([await client.submit(test).result(), widthOf([])], [["undefined", "object"], 0]);
  });

  await t.step("if it assigns to its own name, but not to an inner variable of that name", async () => {
    const lazy = (0, eval)("(function square() { [square] = [() => 9]; return square() })");
    assertEquals(refusedName(lazy), "square");
    const shadowed = (0, eval)("(function square(n) { let square; square = n * n; return square })");
    assertEquals(await client.submit(shadowed, 3).result(), 9);
  });
});
