/** So many calls, values and listeners that quadratic work would stall a program. */

import { assertEquals, assertThrows } from "@std/assert";
import { getEventListeners } from "node:events";
import { MapStream } from "../../client/streams/map_stream.ts";
import { UploadBackpressure } from "../../client/streams/upload_backpressure.ts";
import { systemPlatform } from "../../comm/core/injected_dependencies.ts";
import { delayed, type Future, MessageTooLarge } from "../../mod.ts";
import { TestCluster } from "../../testing.ts";

const inc = (x: number) => x + 1;

interface Link<T> {
  readonly value: T;
  readonly at: Date;
  readonly next: Link<T> | undefined;
}

function linkedList<T>(length: number, value: T): Link<T> | undefined {
  let next: Link<T> | undefined;
  for (let i = 0; i < length; i++) next = { value, at: new Date(i), next };
  return next;
}

Deno.test("compute and gather handle a long linked list with a task in each node", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 1 });
  const futures: unknown = cluster.client.compute<unknown>(linkedList(50_000, delayed(inc)(1)));
  let sum = 0;
  let link = await cluster.client.gather(futures) as Link<number> | undefined;
  for (; link !== undefined; link = link.next) sum += link.value;
  assertEquals(sum, 100_000);
});

Deno.test("submit rejects a long linked list of Futures before their paths exhaust memory", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 0 });
  using future = cluster.client.submit(inc, 1);
  const list = linkedList(10_000, future);
  assertThrows(() => cluster.client.submit((_: unknown) => 0, list), MessageTooLarge, "nested too deeply");
});

/** Returns how many elements `shift` and `splice` move in long arrays while `act` runs. */
async function movesOf(act: () => unknown): Promise<number> {
  const { shift, splice } = Array.prototype;
  let moves = 0;
  const counting = (method: (...args: never[]) => unknown) =>
    function (this: unknown[], ...args: never[]): unknown {
      if (this.length > 100) moves += this.length;
      return method.apply(this, args);
    };
  Object.assign(Array.prototype, { shift: counting(shift), splice: counting(splice) });
  try {
    await act();
  } finally {
    Object.assign(Array.prototype, { shift, splice });
  }
  return moves;
}

const MANY = 1000;

function assertLess(count: number, limit: number): void {
  assertEquals(count < limit, true, `${count} is not less than ${limit}`);
}

Deno.test("Many pending calls of a disposed actor fail in linear time", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 1 });
  const actor = await cluster.client.actor(() => ({ hang: () => new Promise(() => {}) }));
  const first = actor.hang();
  await cluster.advance(100);
  const calls = Promise.allSettled([first, ...Array.from({ length: MANY }, () => actor.hang())]);
  actor[Symbol.dispose]();
  assertLess(await movesOf(() => calls), 10 * MANY);
  assertEquals(new Set((await calls).map(({ status }) => status)), new Set(["rejected"]));
});

Deno.test("A subscription with a large backlog is read in linear time", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 0 });
  const topic = cluster.client.topic<number>("numbers");
  await using news = await topic.subscribe();
  for (let i = 0; i < MANY; i++) await topic.log(i);
  const moves = await movesOf(async () => {
    for (let i = 0; i < MANY; i++) assertEquals((await news.next()).value?.message, i);
  });
  assertLess(moves, 10 * MANY);
});

Deno.test("Futures of one task that was submitted in many event-loop turns are released in linear time", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 1 });
  const futures: Future<number>[] = [];
  for (let i = 0; i < MANY; i++) futures.push(await Promise.resolve(cluster.client.submit(inc, 1)));
  const kept = futures.filter((_, i) => i % 100 === 50);
  const others = futures.filter((future) => !kept.includes(future));
  assertLess(await movesOf(() => others.forEach((future) => future.release())), 10 * MANY);
  assertEquals(await cluster.client.gather(kept), kept.map(() => 2));
  assertEquals(new Set(others.map(({ status }) => status)), new Set(["cancelled"]));
});

Deno.test("Streams that share a signal share one abort listener, because adding listeners gets slower with each one", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 0 });
  const controller = new AbortController();
  const { signal } = controller;
  const reads = [1, 2, 3].map((x) => cluster.client.mapStream(inc, [x], { signal }).next().catch(String));
  assertEquals(getEventListeners(signal, "abort").length, 1);
  controller.abort("enough");
  assertEquals(await Promise.all(reads), ["enough", "enough", "enough"]);
  assertEquals(getEventListeners(signal, "abort").length, 0);
});

Deno.test("An element of a map over a stream wakes one of many readers, not all", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 0 });
  let waits = 0;
  const host = {
    platform: systemPlatform,
    lifecycle: { checkOpen: () => {}, own: () => (waits++, () => {}) },
    unreadMaps: new Set<never>(),
  };
  const numbers = Array.from({ length: 200 }, (_, i) => i);
  const futures = cluster.client.map(inc, numbers);
  const submit = ([i]: readonly unknown[]) => futures[i as number] as Future<number>;
  const backpressure = new UploadBackpressure({ isPython: false, acknowledged: () => Promise.resolve() });
  const stream = new MapStream(host, [ReadableStream.from(numbers)], submit, backpressure, undefined);
  const steps = await Promise.all(numbers.map(() => stream.next()));
  assertEquals(steps.map(({ value }) => value?.key), futures.map(({ key }) => key));
  assertLess(waits, 3 * numbers.length);
  await cluster.close({ cancel: true });
});
