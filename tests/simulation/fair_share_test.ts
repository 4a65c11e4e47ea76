/**
 * Fair sharing: a small program beside a large one whose tasks are not queued, but all assigned to workers.
 */

import { assert } from "@std/assert";
import { wait } from "../../mod.ts";
import { TestCluster } from "../../testing.ts";

const WORKERS = 8;
const STEPS = 100;
const range = (length: number) => Array.from({ length }, (_, i) => i);
const load = (i: number) => new Promise((done) => setTimeout(done, 100 + 10 * i, i));
const step = (_input: unknown) => new Promise((done) => setTimeout(done, 1000, 1));

for (const isOneGraph of [false, true]) { // then each worker is at another place of the order
  for (const count of [WORKERS, 3 * WORKERS]) { // the larger number is queued
    Deno.test(`${count} tasks don't wait for all steps of another client (one graph: ${isOneGraph})`, async () => {
      await using cluster = await TestCluster.start({
        nWorkers: WORKERS,
        threadsPerWorker: 1,
        taskDuration: 0,
      });
      const large = cluster.client.with({ pure: false });
      const inputs = large.map(load, range(WORKERS));
      if (!isOneGraph) await wait(inputs);
      const steps = range(STEPS).flatMap(() => large.map(step, inputs));
      await cluster.advance(2500);
      const small = await cluster.connectClient();
      const began = cluster.now;
      await small.gather(small.map((i) => i, range(count)));
      const seconds = (cluster.now - began) / 1000;
      assert(seconds < count + 2 * WORKERS, `It took ${seconds} s`);
      await cluster.client.cancel(steps);
    });
  }
}
