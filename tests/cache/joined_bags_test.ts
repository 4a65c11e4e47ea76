/** The rules of `cache` and `pure` hold for each Bag of a join. */

import { assertEquals, assertNotEquals, assertRejects } from "@std/assert";
import { type Bag, from } from "../../bag.ts";
import { Client, LocalCluster, type Submitter } from "../../mod.ts";
import { Folder } from "../support/files/files.ts";

const random = (submitter: Submitter) => from(submitter, [1]).map(() => Math.random());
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
  for (const [name, join] of Object.entries(JOINS)) {
    using folder = new Folder();
    const run = async (options: { pure?: boolean }) => {
      await using client = await cluster.connectClient();
      const left = from(client.with({ cache: folder.path, pure: true }), [1]);
      return await join(left, random(client.with(options))).toArray();
    };
    assertNotEquals(await run({ pure: false }), await run({ pure: false }), name);
    assertEquals(await run({ pure: true }), await run({ pure: true }), name);
    await assertRejects(() => run({}), TypeError, '"pure" is not stated', name);
  }
});

Deno.test("Pure jobs don't share the tasks of a joined Bag that is not pure", async () => {
  await using client = await Client.connect();
  const joined = from(client.with({ pure: true }), [1]).join(random(client), one, one);
  using first = await joined.persist();
  using second = await joined.persist();
  assertNotEquals(await first.toArray(), await second.toArray());
});
