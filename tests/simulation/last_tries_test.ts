/** Retries beside a worker on which all tasks fail at once, as if it lacked a file. */

import { assert, assertEquals } from "@std/assert";
import { currentTask, type TaskOptions } from "../../mod.ts";
import { TestCluster } from "../../testing.ts";

async function load(broken: readonly string[], ms: number): Promise<void> {
  if (broken.includes(currentTask().worker)) throw new Error("No such file");
  await new Promise((done) => setTimeout(done, ms));
}

const start = (nWorkers: number) => TestCluster.start({ nWorkers, threadsPerWorker: 2, taskDuration: 0 });
const addressesOf = async ({ client }: TestCluster) => Object.keys(await client.hasWhat());

/** Runs 120 tasks on three good workers and `count` broken ones. None may fail, and few threads idle. */
async function expectResults(count: number, ms: number, options: TaskOptions): Promise<void> {
  await using cluster = await start(3 + count);
  const broken = (await addressesOf(cluster)).slice(0, count);
  const client = cluster.client.with({ pure: false, ...options });
  const began = cluster.now;
  await cluster.client.gather(Array.from({ length: 120 }, () => client.submit(load, broken, ms)));
  assert(cluster.now - began < 25 * ms, `It took ${cluster.now - began} ms`);
}

Deno.test("A broken worker does not use up all retries of a task", async () => {
  await expectResults(1, 200, { retries: 1 });
  await expectResults(1, 60_000, { retries: 3 });
  await expectResults(2, 200, { retries: { times: 3, delay: "10ms" } });
});

Deno.test("A worker that joins takes over last tries, though a broken one is idle, too", async () => {
  await using cluster = await start(2);
  const broken = (await addressesOf(cluster)).slice(0, 1);
  const client = cluster.client.with({ pure: false, retries: 1 });
  const began = cluster.now;
  const futures = Array.from({ length: 100 }, () => client.submit(load, broken, 1000));
  await cluster.advance(2000);
  await cluster.addWorker({ nthreads: 8 });
  await cluster.client.gather(futures);
  assert(cluster.now - began < 15_000, `It took ${cluster.now - began} ms`);
});

Deno.test("A last try does not wait long behind tasks that never end", async () => {
  await using cluster = await start(2);
  const pinned = cluster.client.with({ workers: (await addressesOf(cluster)).slice(1) });
  const endless = pinned.map((_: number) => new Promise(() => {}), [1, 2]);
  const flaky = cluster.client.with({ retries: 1, pure: false }).submit(() => {
    if (currentTask().attempt === 1) throw new Error("Not now");
  });
  await cluster.advance(5000);
  assertEquals(flaky.status, "finished");
  const wrong = cluster.client.with({ retries: 3 }).map((i) => JSON.parse(`{${i}`), new Array(50).keys());
  await cluster.advance(10_000);
  assertEquals(wrong.filter(({ status }) => status !== "error").length, 0);
  await cluster.client.cancel(endless);
});

Deno.test("A last try stays on the only worker that may run it", async () => {
  await using cluster = await start(2);
  const workers = (await addressesOf(cluster)).slice(0, 1);
  const future = cluster.client.with({ retries: 1, workers, pure: false }).submit(load, workers, 1);
  await cluster.advance(1000);
  assertEquals(future.status, "error");
});
