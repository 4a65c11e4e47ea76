/** Rounds in which all workers take one small result, as in training a model. */

import { assert, assertEquals } from "@std/assert";
import { type Future, type TaskOptions, wait } from "../../mod.ts";
import { TestCluster } from "../../testing.ts";
import { Traffic } from "./traffic.ts";

const ROUNDS = 10;
const STEP_MS = 20;
const step = (ms: number, _model: number) => new Promise((done) => setTimeout(done, ms, 1));
const combine = (parts: readonly unknown[]) => parts.length;

/** Runs a step for each worker in each round. Fails if they take twice as long as they must. */
async function expectParallel(workers: number, nthreads: number, options: TaskOptions): Promise<void> {
  await using cluster = await TestCluster.start({ nWorkers: 0, taskDuration: 0, latency: 0.2 });
  for (let i = 0; i < workers; i++) await cluster.addWorker({ nthreads, resources: { GPU: 1 } });
  await cluster.addWorker({ nthreads }); // it has no GPU
  const client = cluster.client.with({ pure: false });
  const began = cluster.now;
  let model: Future<number> = client.submit(combine, []);
  for (let round = 0; round < ROUNDS; round++) {
    const parts = Array.from({ length: workers }, () => client.with(options).submit(step, STEP_MS, model));
    model = client.submit(combine, parts);
  }
  await model.result();
  assert(cluster.now - began < 2 * ROUNDS * STEP_MS, `It took ${cluster.now - began} ms`);
}

Deno.test("No worker gets a busy reply when dozens fetch the same small result", () =>
  expectParallel(32, 1, {}));

Deno.test("Steps that need a GPU are spread over workers without waiting for work stealing", () =>
  expectParallel(4, 8, { resources: { GPU: 1 } }));

Deno.test("Hundreds of steps do not queue on one worker while other workers' threads are idle", async () => {
  await using cluster = await TestCluster.start({
    nWorkers: 4,
    threadsPerWorker: 100,
    taskDuration: 0,
    latency: 0.2,
  });
  const { client, now: began } = cluster;
  const model = client.submit(combine, []);
  await client.gather(
    Array.from({ length: 780 }, (_, i) => client.submit(step, 80 + i * 37 % 40 + i / 1e4, model)),
  );
  assert(cluster.now - began < 400, `It took ${cluster.now - began} ms`);
});

Deno.test("Steps with large inputs stay in a short backlog, because moving them may be slower than estimated", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 3, threadsPerWorker: 1, taskDuration: 0 });
  const client = cluster.client.with({ pure: false });
  const use = (_input: unknown) => new Promise((done) => setTimeout(done, 10));
  using first = client.submit(use, 0); // so that the duration is known
  await wait([first]);
  const inputs = client.with({ workers: ["w1"] }).map(
    (n) => new Uint8Array(n),
    new Array<number>(40).fill(2e6),
  );
  await wait(inputs);
  using traffic = new Traffic();
  await wait(client.map(use, inputs));
  assertEquals(traffic.bytes("worker", "worker"), 0);
});
