/** How soon tasks of a high priority end, while a batch keeps all threads busy. */

import { assert } from "@std/assert";
import { type Future, wait } from "../../mod.ts";
import { TestCluster } from "../../testing.ts";

const WORKERS = 8;
const background = (ms: number) => new Promise((done) => setTimeout(done, ms, 1));
const query = (ms: number, _input?: unknown) => new Promise((done) => setTimeout(done, ms, 1));
const times = (count: number, ms: number) => Array.from({ length: count }, () => ms);

/** Tasks of about a second, for minutes. */
const BATCH = Array.from({ length: 100 * WORKERS }, (_, i) => 900 + 37 * i % 200);

type Submit = (ms: number, input?: Future<unknown>) => Future<unknown>;

/** Begins `batch`, and `urgent` after `delay`. Fails if that takes more than `most`. All in milliseconds. */
async function expectWithin(
  most: number,
  urgent: (submit: Submit) => readonly Future<unknown>[],
  { batch = BATCH, delay = 3500 } = {},
): Promise<void> {
  await using cluster = await TestCluster.start({ nWorkers: WORKERS, threadsPerWorker: 1, taskDuration: 0 });
  const client = cluster.client.with({ pure: false });
  const others = client.map(background, batch);
  await cluster.advance(delay);
  const began = cluster.now;
  await wait(urgent((ms, input) => client.with({ priority: 1 }).submit(query, ms, input)));
  assert(cluster.now - began <= most, `It took ${cluster.now - began} ms`);
  await cluster.client.cancel(others);
}

Deno.test("High-priority branches that depend on one result run in parallel", () =>
  expectWithin(4500, (submit) => {
    const root = submit(1000);
    return times(WORKERS, 1000).map((ms) => submit(ms, root));
  }));

for (const step of [10, 30]) { // after the longer ones, a thread is at once fed ahead
  Deno.test(`A high-priority chain waits for a batch task only once, not at each step of ${step} ms`, () =>
    expectWithin(2000, (submit) => [times(20, step).reduce((last, ms) => submit(ms, last), submit(step))]));
}

for (const count of [WORKERS, 5 * WORKERS]) { // the larger number is queued
  for (const delay of [100, 5000]) {
    Deno.test(`${count} high-priority tasks do not stay queued behind stragglers that have run for ${delay} ms`, () =>
      expectWithin(5000, (submit) => times(count, 100).map((ms) => submit(ms)), {
        batch: [...times(WORKERS / 2, 60_000), ...BATCH],
        delay,
      }));
  }
}
