/** Clusters whose connections carry few bytes per second. */

import { assert, assertEquals } from "@std/assert";
import { Config, wait } from "../../mod.ts";
import { TestCluster } from "../../testing.ts";

const MB = 1e6;

/** Has w1 make two inputs, and runs a task of 0.1 s on each. Returns how many inputs were sent to w2. */
async function inputsMoved({ client }: TestCluster): Promise<number> {
  const onFirst = client.with({ workers: ["w1"], pure: false });
  const inputs = onFirst.map((length) => new Uint8Array(length), [2 * MB, 2 * MB]);
  await wait(inputs);
  const tasks = client.map((_input) => new Promise((resolve) => setTimeout(resolve, 100)), inputs);
  await wait(tasks);
  const copies = Object.values(await client.whoHas(inputs)).flat().length;
  for (const future of [...inputs, ...tasks]) future.release();
  return copies - inputs.length;
}

Deno.test("The scheduler runs tasks where their inputs are if the configured bandwidth is low", async () => {
  for (const [bandwidth, moved] of [["100MB", 1], ["1MB", 0]] as const) {
    const config = new Config().with({ "distributed.scheduler.bandwidth": bandwidth });
    await using cluster = await TestCluster.start({ nWorkers: 2, threadsPerWorker: 1, config });
    await inputsMoved(cluster); // so that it knows how long they take
    await cluster.advance("5s");
    assertEquals(await inputsMoved(cluster), moved, bandwidth);
  }
});

Deno.test("Workers report the bandwidth of large transfers", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 2 });
  const { client } = cluster;
  cluster.slowDown("w1", { bandwidth: 10 * MB }, "w2");
  const reportedAfter = async (transfers: number, length: number) => {
    for (let i = 0; i < transfers; i++) {
      using input = client.with({ workers: ["w1"], pure: false }).submit((n) => new Uint8Array(n), length);
      using task = client.with({ workers: ["w2"] }).submit((bytes: Uint8Array) => bytes.length, input);
      await task.result();
    }
    await cluster.advance("2s");
    const { workers } = await client.schedulerInfo();
    return Object.values(workers).find(({ name }) => name === "w2")?.metrics.bandwidth.total ?? NaN;
  };
  assertEquals(await reportedAfter(3, 1000), 100 * MB);
  const measured = await reportedAfter(14, 1.1 * MB);
  assert(measured > 50 * MB && measured < 55 * MB, `${measured} is half the way from 100 to 10 MB/s`);
});
