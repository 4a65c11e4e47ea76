/** Tasks with many small inputs, which are sent inline with the task. */

import { assertEquals } from "@std/assert";
import { delayed, wait } from "../../mod.ts";
import { TestCluster } from "../../testing.ts";
import { startCluster } from "../support/clusters/cluster.ts";

const NUMBERS = Array.from({ length: 40 }, (_, i) => i);

Deno.test("A task with many small inputs", async (t) => {
  await using cluster = await startCluster({ nWorkers: 2 });
  const { client } = cluster;
  await cluster.addWorker({ name: "processes", executor: "processes" });
  const first = client.with({ workers: ["w0"], pure: false });

  for (const worker of ["w1", "processes"]) {
    await t.step(`gets each input in the right position on ${worker}`, async () => {
      // Two of them can't be carried: a large one, and one that is no plain data.
      const make = (i: number) => i === 7 ? "ü".repeat(500) : i === 8 ? new Date(i) : { i, text: `é${i}` };
      const values = NUMBERS.map(make);
      const futures = first.map(make, NUMBERS);
      const shape = <T>(xs: readonly T[]) => ({
        list: [null, ...xs.slice(0, 30), null, xs[30]],
        byName: Object.fromEntries(xs.slice(31, 35).map((x, i) => [`${i}`, x])),
        map: new Map(xs.slice(35).map((x, i) => [-i - 1, [x]])),
      });
      const same = (given: unknown) => given;
      using all = client.with({ workers: [worker], pure: false }).submit(same, shape(futures));
      assertEquals(await all.result(), shape(values));
      for (const future of futures) future.release();
    });
  }

  await t.step(
    "gets its own copy of each input, and the same object for an input that is passed twice",
    async () => {
      const lists = first.map((i: number) => [i], NUMBERS);
      await wait(lists);
      const change = (all: number[][], more: number) => all.map((list) => list.push(more));
      for (const more of [1, 2]) {
        assertEquals(await client.submit(change, lists, more).result(), NUMBERS.map(() => 2));
      }
      const isSame = (all: number[][]) => all[0] === all.at(-1);
      assertEquals(await client.submit(isSame, [...lists, ...lists.slice(0, 1)]).result(), true);
    },
  );

  await t.step("can create an actor", async () => {
    class Total {
      readonly all: number[];
      constructor(all: number[]) {
        this.all = all;
      }
      sum(): number {
        return this.all.reduce((a, b) => a + b);
      }
    }
    await using total = await client.actor(Total, first.map((i: number) => i, NUMBERS));
    assertEquals(await total.sum(), 780);
  });

  await t.step("can be part of a graph whose other results are not wanted", async () => {
    const [double, sum] = [
      delayed((i: number) => 2 * i),
      delayed((xs: number[]) => xs.reduce((a, b) => a + b)),
    ];
    assertEquals(await sum(NUMBERS.map((i) => double(double(i)))).compute(), 4 * 780);
  });
});

Deno.test("A task with many small inputs completes if their only holder dies, and the inputs are not lost", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 2 });
  const [one, other] = [cluster.client.with({ workers: ["w1"] }), cluster.client.with({ workers: ["w2"] })];
  const parts = one.map((i: number) => [i], NUMBERS); // no other worker may compute them again
  const slowly = async (all: number[][]) => {
    await new Promise((resolve) => setTimeout(resolve, 1000));
    return all.length;
  };
  const count = other.submit(slowly, parts);
  await cluster.until(() => cluster.running.has(count.key));
  cluster.killWorker("w1");
  assertEquals(await count.result(), NUMBERS.length);
  assertEquals(await other.submit((list: number[]) => list, parts[7] ?? []).result(), [7]);
});
