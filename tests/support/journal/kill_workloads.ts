/**
 * The jobs during which the scheduler is killed. Each takes about three seconds on two threads, mostly
 * asleep, and checks its results.
 */

import { assertEquals } from "@std/assert";
import { from } from "../../../bag.ts";
import { type Client, closure, type Future, workerClient } from "../../../mod.ts";
import { step } from "./task_log.ts";

/** What a workload is given. */
export interface WorkloadContext {
  /** The client that submits the job. */
  readonly client: Client;
  /** The file in which the tasks note their runs. */
  readonly log: string;
  /** Resolves when the cluster has recovered from the kill during the submission. */
  readonly submitted: Promise<unknown>;
}

/** A job with a known result. */
export interface Workload {
  /** Number of tasks that note their runs. */
  readonly tasks: number;
  /** Runs the job. Throws if a result is wrong. */
  run(context: WorkloadContext): Promise<void>;
}

const range = (length: number): number[] => Array.from({ length }, (_, i) => i);
const sum = (numbers: readonly number[]): number => numbers.reduce((a, b) => a + b, 0);
const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

/** Independent tasks, submitted in ten parts, so that a kill can fall between them. */
const map: Workload = {
  tasks: 500,
  async run({ client, log }) {
    const square = closure({ step, log }, (i: number) => step(log, `square-${i}`, 9, i * i));
    const futures: Future<number>[] = [];
    for (const part of range(10)) {
      futures.push(...client.map(square, range(50).map((i) => 50 * part + i)));
      await sleep(20);
    }
    assertEquals(await client.gather(futures), range(500).map((i) => i * i));
  },
};

/**
 * A binary tree that joins arrays, submitted level by level. The client holds only the root, so results are
 * released as the job proceeds. The upper ones are too large to travel with the scheduler's messages.
 */
const tree: Workload = {
  tasks: 511,
  async run({ client, log }) {
    const leaf = closure({ step, range, log }, (i: number) => {
      return step(log, `leaf-${i}`, 8, range(100).map((j) => 100 * i + j));
    });
    const join = closure({ step, log }, (left: number[], right: number[]) => {
      return step(log, `join-${left[0]}-${right[0]}`, 8, [...left, ...right]);
    });
    let level: Future<number[]>[] = client.map(leaf, range(256));
    while (level.length > 1) {
      await sleep(20);
      const inputs = level;
      level = client.map(join, inputs.filter((_, i) => i % 2 === 0), inputs.filter((_, i) => i % 2 === 1));
      for (const input of inputs) input.release();
    }
    assertEquals(await client.gather(level), [range(25_600)]);
  },
};

/** A `groupBy` of 20,000 rows. The tasks before and after the shuffle note their runs. */
const shuffle: Workload = {
  tasks: 120,
  async run({ client, log }) {
    const read = closure({ step, log }, (rows: number[], i: number) => step(log, `read-${i}`, 45, rows));
    const write = closure({ step, log }, (groups: [number, number[]][], i: number) => {
      return step(log, `write-${i}`, 30, groups);
    });
    const rows = range(20_000);
    const key = (row: number) => row % 499;
    const groups = await from(client, rows, { partitions: 60 })
      .mapPartitions(read).groupBy(key).mapPartitions(write).toArray();
    assertEquals(groups.sort(([a], [b]) => a - b), [...Map.groupBy(rows, key)]);
  },
};

/** Number of producers, and of consumers. The first of each uses the job's client; the others are tasks. */
const PAIRS = 3;
/** Number of items that each producer puts, and each consumer gets. */
const ITEMS = 30;

/**
 * Waits until all producers and consumers have started. From then on the journal lists those that are tasks.
 * That matters because a consumer that ran twice would lose the items of its first run.
 */
const meet = closure({ PAIRS, range }, async (client: Client, name: string) => {
  await client.event("submitted").wait();
  await client.event(name).set();
  for (const i of range(PAIRS)) {
    await client.event(`producer-${i}`).wait();
    await client.event(`consumer-${i}`).wait();
  }
});

/** Puts the numbers of producer `i` into the queue. */
const produce = closure({ ITEMS, meet, range }, async (client: Client, i: number) => {
  await meet(client, `producer-${i}`);
  await using queue = await client.queue<number>("items", 5);
  for (const j of range(ITEMS)) await queue.put(i * ITEMS + j);
});

/** Gets items, squares each in a task, and adds the squares to a variable under a lock. Returns the items. */
const consume = closure({ ITEMS, meet, step }, async (client: Client, i: number, log: string) => {
  await meet(client, `consumer-${i}`);
  await using queue = await client.queue<number>("items", 5);
  const total = client.variable<number>("total");
  const items: number[] = [];
  while (items.length < ITEMS) {
    const item = await queue.get();
    items.push(item);
    const square = await client.submit(step<number>, log, `square-${item}`, 30, item * item).result();
    await using _lease = await client.lock("total").acquire();
    await total.set(await total.get() + square);
  }
  return items;
});

/** Producers and consumers. A lost item hangs the job; a second lease loses an addition. */
const queue: Workload = {
  tasks: PAIRS * ITEMS + 2 * (PAIRS - 1),
  async run({ client, log, submitted }) {
    const producer = closure({ step, produce, log }, async (i: number) => {
      await step(log, `producer-${i}`, 0, null);
      await using own = await workerClient();
      await produce(own, i);
    });
    const consumer = closure({ step, consume, log }, async (i: number) => {
      await step(log, `consumer-${i}`, 0, null);
      await using own = await workerClient();
      return await consume(own, i, log);
    });
    await using items = await client.queue<number>("items", 5);
    await client.variable<number>("total").set(0);
    const others = range(PAIRS).slice(1);
    const [own, theirs] = await Promise.all([
      consume(client, 0, log),
      client.gather(client.map(consumer, others)),
      produce(client, 0),
      client.gather(client.map(producer, others)),
      submitted.then(() => client.event("submitted").set()),
    ]);
    const all = range(PAIRS * ITEMS);
    assertEquals([...own, ...theirs.flat()].sort((a, b) => a - b), all);
    assertEquals(await items.size(), 0);
    assertEquals(await client.variable<number>("total").get(), sum(all.map((item) => item * item)));
  },
};

/** The workloads by name. */
export const WORKLOADS = { map, tree, shuffle, queue } as const;
