/** The rules of `cache` and `pure` hold for each Bag of a join. */

import { assertEquals, assertNotEquals, assertRejects } from "@std/assert";
import { type Bag, from } from "../../bag.ts";
import { Client, LocalCluster, type Submitter } from "../../mod.ts";
import { Folder } from "../support/files/files.ts";

const random = (submitter: Submitter, row = 1) => from(submitter, [row]).map(() => Math.random());
const one = () => 1;

/** Ways to read `right` in a job that has the options of `left`. */
const JOINS: Record<string, (left: Bag<number>, right: Bag<number>) => Bag<unknown>> = {
  "a table": (left, right) => left.join(right, one, one),
  "a shuffle": (left, right) => left.join(right, one, one, { partitions: 2 }),
  "after a shuffle": (left, right) => left.join(right.distinct().repartition(2), one, one),
  "used twice": (left, right) => left.join(right, one, one).join(right, one, one),
  "nested": (left, right) => left.join(left.join(right, one, one), one, one),
};

Deno.test("A cache stores a joined Bag only if that Bag is pure", async () => {
  await using cluster = await LocalCluster.start({ nWorkers: 1, threadsPerWorker: 1 });
  using folder = new Folder();
  /** Runs each join in one new client. Each has a cache and rows of its own, so they share no task. */
  const runAll = async (options: { pure?: boolean }, read: (bag: () => Bag<unknown>) => Promise<unknown>) => {
    await using client = await cluster.connectClient();
    const results = new Map<string, unknown>();
    for (const [i, [name, join]] of Object.entries(JOINS).entries()) {
      const left = from(client.with({ cache: `${folder.path}/${i}`, pure: true }), [i]);
      results.set(name, await read(() => join(left, random(client.with(options), i))));
    }
    return results;
  };
  const rowsOf = (pure: boolean) => runAll({ pure }, (bag) => bag().toArray());
  const [first, second] = [await rowsOf(false), await rowsOf(false)];
  for (const [name, rows] of first) assertNotEquals(rows, second.get(name), name);
  assertEquals(await rowsOf(true), await rowsOf(true));
  await runAll(
    {},
    (bag) => assertRejects(async () => await bag().toArray(), TypeError, '"pure" is not stated'),
  );
});

Deno.test("Pure jobs don't share the tasks of a joined Bag that is not pure", async () => {
  await using client = await Client.connect();
  const joined = from(client.with({ pure: true }), [1]).join(random(client), one, one);
  using first = await joined.persist();
  using second = await joined.persist();
  assertNotEquals(await first.toArray(), await second.toArray());
});
