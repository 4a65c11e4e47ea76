/** Tasks that wait for abstract resources, on workers with many more threads. */

import { assertEquals } from "@std/assert";
import { Random } from "../../internal/random.ts";
import { Config, type Future, type TaskOptions, wait, workerClient } from "../../mod.ts";
import { TestCluster } from "../../testing.ts";

const SEEDS = 40;
const nap = (seconds: number, _input?: unknown) => new Promise((done) => setTimeout(done, 1000 * seconds, 1));

/** Starts a worker with 16 threads for each number of GPUs. */
async function start(gpus: readonly number[], config = new Config()): Promise<TestCluster> {
  const cluster = await TestCluster.start({ nWorkers: 0, taskDuration: 0, config });
  for (const GPU of gpus) await cluster.addWorker({ nthreads: 16, resources: { GPU } });
  return cluster;
}

/** Returns the whole seconds that tasks with one GPU each take, if each sleeps for its `seconds`. */
async function secondsOf(
  cluster: TestCluster,
  seconds: readonly number[],
  input?: Future<unknown>,
  options: TaskOptions = {},
): Promise<number> {
  const began = cluster.now;
  const submitter = cluster.client.with({ pure: false, resources: { GPU: 1 }, ...options });
  await wait(seconds.map((one) => submitter.submit(nap, one, input)));
  return Math.floor((cluster.now - began) / 1000);
}

const ones = (count: number) => Array.from({ length: count }, () => 1);

Deno.test("Tasks with one shared input use the GPUs of all workers, even if the input's holder has enough threads", async () => {
  for (const count of [4, 12, 32]) {
    await using cluster = await start([1, 1, 1, 1]);
    const model = await cluster.client.scatter(new Uint8Array(1e6));
    assertEquals(await secondsOf(cluster, ones(count), model), count / 4);
  }
});

Deno.test("Workers get tasks in proportion to their number of GPUs", async () => {
  await using cluster = await start([1, 4, 0]);
  assertEquals(await secondsOf(cluster, ones(20)), 4);
});

Deno.test("Tasks that wait for a GPU behind a long task move to an idle or new worker", async () => {
  await using cluster = await start([1, 1]);
  assertEquals(await secondsOf(cluster, [8, ...ones(7)]), 8);
  const seconds = secondsOf(cluster, ones(12));
  await cluster.advance(500);
  await cluster.addWorker({ nthreads: 16, resources: { GPU: 10 } });
  assertEquals(await seconds, 1);
});

Deno.test("Tasks wait for their worker's GPU if they are restricted to that worker, or if stealing is off", async () => {
  await using named = await start([1, 1]);
  assertEquals(await secondsOf(named, ones(4), undefined, { workers: ["w1"] }), 4);
  await using off = await start(
    [1, 1],
    new Config().with({ "distributed.scheduler.work-stealing": false }, "test"),
  );
  assertEquals(await secondsOf(off, ones(4), await off.client.scatter(1)), 4);
});

Deno.test("Short tasks do not stay queued behind a task that holds a GPU while it waits for them", async () => {
  await using cluster = await start([1, 1]);
  const parent = cluster.client.with({ resources: { GPU: 1 }, workers: ["w1"] }).submit(async () => {
    await using inner = await workerClient();
    const input = await inner.scatter(1, { workers: ["w2"] });
    const submitter = inner.with({ pure: false, resources: { GPU: 1 } });
    const child = (_input: number) => new Promise((done) => setTimeout(done, 20));
    return (await inner.gather(Array.from({ length: 12 }, () => submitter.submit(child, input)))).length;
  });
  assertEquals(await parent.result({ timeout: "3s" }), 12);
});

Deno.test("Subtasks of tasks that hold a GPU still run when a backlog of GPU tasks fills all workers", async () => {
  await using cluster = await start([1, 1]);
  const parents = cluster.client.with({ resources: { GPU: 1 } }).map(async (x: number) => {
    await new Promise((done) => setTimeout(done, 200)); // so the backlog counts as long
    await using inner = await workerClient();
    const children = inner.map((y: number) => y, Array.from({ length: 100 }, (_, i) => x + i / 100));
    return (await inner.gather(children)).length;
  }, Array(60).keys());
  assertEquals(await cluster.client.gather(parents, { timeout: "60s" }), Array(60).fill(100));
});

Deno.test("Random graphs with resources succeed while workers join and leave, and tasks move", async () => {
  const sum = (ms: number, ...xs: number[]) =>
    new Promise<number>((done) => setTimeout(done, ms, xs.reduce((a, b) => a + b, 1)));
  const config = new Config().with({ "distributed.scheduler.validate": true }, "the test");
  for (let seed = 1; seed <= SEEDS; seed++) {
    const random = new Random(seed);
    await using cluster = await TestCluster.start({ seed, nWorkers: 0, taskDuration: 0, config });
    const join = () => {
      const resources = { GPU: 1 + random.below(2), RAM: 1 + random.below(3) };
      return cluster.addWorker({ nthreads: 1 + random.below(8), resources });
    };
    const [leaving] = [await join(), await join()];
    const futures: Future<number>[] = [];
    const expected: number[] = [];
    for (let i = 0; i < 60; i++) {
      const inputs = Array.from(
        { length: i === 0 ? 0 : random.below(3) },
        () => random.below(Math.min(i, 9)),
      );
      const resources = [{}, { GPU: 1 }, { GPU: 0.1 }, { GPU: 0.5, RAM: 1 }][random.below(4)] ?? {};
      const submitter = cluster.client.with({ pure: false, resources, priority: random.below(2) });
      futures.push(submitter.submit(sum, random.below(1000), ...inputs.map((at) => futures[at] ?? 0)));
      expected.push(inputs.reduce((total, at) => total + (expected[at] ?? 0), 1));
    }
    await cluster.advance(random.below(4000));
    await join();
    await cluster.advance(random.below(300));
    if (random.chance(0.5)) cluster.killWorker(leaving);
    assertEquals(await cluster.client.gather(futures), expected, `seed ${seed}`);
  }
});
