/** The options `rate`, `concurrency` and `limitName`, in virtual time. */

import { assert, assertEquals, assertMatch, assertThrows } from "@std/assert";
import { currentTask, delayed, Reschedule } from "../../mod.ts";
import { TestCluster } from "../../testing.ts";

/** Returns the most times that lie within `ms` of each other. */
function busiest(times: readonly number[], ms: number): number {
  return Math.max(...times.map((from) => times.filter((at) => at >= from && at < from + ms - 1e-3).length));
}

const stamp = (_i: number) => Date.now();

Deno.test("A rate holds for the starts of two clients' tasks, also when busy threads delay them", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 2, threadsPerWorker: 2, taskDuration: 1 });
  const options = { rate: "10/s", limitName: "api" };
  const sleep = (_i: number) => new Promise<void>((resolve) => setTimeout(resolve, 5000));
  const blockers = cluster.client.map(sleep, [1, 2, 3, 4]);
  await cluster.advance("100ms");
  const other = await cluster.connectClient();
  const futures = [
    cluster.client.with({ ...options, pure: false }).map(stamp, Array(30).keys()),
    other.with({ ...options, pure: false }).map(stamp, Array(30).keys()),
  ];
  const times = (await cluster.client.gather(futures)).flat();
  await cluster.client.gather(blockers);
  assertEquals(busiest(times, 1000), 10);
  assert(Math.max(...times) - Math.min(...times) < 6500, "the rate is also reached");
});

Deno.test("A rate is reached by tasks that take longer than its period, and applies to each step of a chain", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 1, threadsPerWorker: 40, taskDuration: 1 });
  const client = cluster.client.with({ rate: "5/s", pure: false });
  const slow = async (_i: number) => {
    const start = Date.now();
    await new Promise((resolve) => setTimeout(resolve, 20_000));
    return start;
  };
  const times = await client.gather(client.map(slow, Array(30).keys()));
  assertEquals([busiest(times, 1000), Math.round((Math.max(...times) - Math.min(...times)) / 1000)], [5, 6]);
  const step = delayed((before: number[]) => [...before, Date.now()]);
  const chain = client.with({ rate: "1/10s" }).compute(step(step(step([]))), { fuse: true });
  assertEquals(busiest(await chain.result(), 10_000), 1);
});

Deno.test("retryAfter also holds back the tasks that have a permit, and wait for a thread", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 1, threadsPerWorker: 1, taskDuration: 1 });
  const call = async (i: number) => {
    const start = Date.now();
    if (i === 0) {
      await new Promise((resolve) => setTimeout(resolve, 1000));
      currentTask().retryAfter("600");
      await new Promise((resolve) => setTimeout(resolve, 1000));
    }
    return start;
  };
  const client = cluster.client.with({ concurrency: 20, pure: false });
  const futures = client.map(call, Array(40).keys());
  await cluster.advance("10s");
  assertMatch(
    (await cluster.client.explain(futures[1]?.key ?? "")).reason,
    /^its limit is paused for another/,
  );
  const [first = 0, ...others] = await client.gather(futures);
  assertEquals(new Set(others.map((start) => Math.floor((start - first) / 1000))), new Set([601]));
});

Deno.test("retryAfter delays a retry for the longest of its waits and the policy's, and a reschedule too", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 1, taskDuration: 1 });
  const waiting = (start: number, reschedules: boolean) => {
    if (Date.now() > start + 1000) return Math.floor((Date.now() - start) / 1000);
    for (const seconds of ["10", "30", "20", null]) currentTask().retryAfter(seconds);
    throw reschedules ? new Reschedule() : new Error("refused");
  };
  const now = () => cluster.client.with({ pure: false }).submit(() => Date.now()).result();
  for (
    const [delay, reschedules, seconds] of [["5s", false, 30], ["40s", false, 40], ["40s", true, 30]] as const
  ) {
    const client = cluster.client.with({ retries: { times: 1, delay, jitter: 0 } });
    assertEquals(await client.submit(waiting, await now(), reschedules).result(), seconds);
  }
});

Deno.test("Client.with refuses a malformed limit, and names the option", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 0 });
  for (const rate of ["20", "0/s", "1.5/s", "20/ms", "1/0.5s", "1/8d", "-1/s", "20/fortnight"]) {
    assertThrows(() => cluster.client.with({ rate }), Error, '"rate"');
  }
  for (const rate of ["20/s", "100 / min", "5000/hour", "1/2.5s", "9/d"]) cluster.client.with({ rate });
  assertThrows(() => cluster.client.with({ concurrency: 0 }), RangeError, '"concurrency"');
  assertThrows(() => cluster.client.with({ limitName: "api" }), TypeError, '"rate" or "concurrency"');
});
