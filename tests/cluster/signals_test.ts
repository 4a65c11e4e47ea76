/** Which tasks an abort signal cancels. */

import { assertEquals, assertRejects } from "@std/assert";
import { getEventListeners } from "node:events";
import { CancelledError, delayed, type Future } from "../../mod.ts";
import { startCluster } from "../support/clusters/cluster.ts";

const inc = (x: number) => x + 1;

Deno.test("Aborting a signal keeps the task for callers on the same client that have a different signal, or none", async () => {
  await using cluster = await startCluster({ nWorkers: 0 });
  const { client } = cluster;
  const [aborted, kept]: [Future<number>[], Future<number>[]] = [[], []];
  const end = new AbortController();
  const submitters = [client.with({ signal: end.signal }), client];
  for (const [x, [first, second]] of [[0, 1], [1, 0], [0, 1], [1, 0]].entries()) {
    for (const which of [first, second] as (0 | 1)[]) {
      (which === 0 ? aborted : kept).push((submitters[which] ?? client).submit(inc, x));
      if (x >= 2) await client.schedulerInfo(); // in another turn
    }
  }
  const alone = client.with({ signal: end.signal }).submit(inc, 9);
  const dependent = client.submit(inc, alone);
  end.abort();
  for (const future of [...aborted, alone, dependent]) {
    await assertRejects(() => future.result(), CancelledError, "its signal was aborted");
  }
  await cluster.addWorker();
  assertEquals(await client.gather(kept), [1, 2, 3, 4]);
});

Deno.test("Signals in a graph", async (t) => {
  await using cluster = await startCluster({ nWorkers: 0 });
  const { client } = cluster;
  const patience = { timeout: "20s" };

  await t.step("the signal of an inner task cancels its dependents", async () => {
    const end = new AbortController();
    const outer = client.compute(delayed(inc)(delayed(inc, { signal: end.signal })(1)));
    await client.schedulerInfo();
    end.abort();
    await assertRejects(() => outer.result(patience), CancelledError);
  });

  await t.step("the client's signal applies in addition to a task's", async () => {
    const end = new AbortController();
    const task = delayed(inc, { signal: new AbortController().signal })(2);
    const future = client.with({ signal: end.signal }).compute(task);
    end.abort();
    await assertRejects(() => future.result(patience), CancelledError);
  });

  await t.step("an inner task is cancelled with the graph, and its result is not kept", async () => {
    const inner = delayed(inc, { signal: new AbortController().signal });
    client.compute(delayed(inc)(inner(3))).release();
    const kept = client.compute(delayed(inc)(inner(4)));
    await cluster.addWorker();
    assertEquals(await kept.result(), 6);
    await client.cancel([]); // the scheduler has heard of all releases
    assertEquals(Object.values(await client.hasWhat()).flat(), [kept.key]);
  });
});

Deno.test("A signal cancels all dependents of its Futures, but not those of other callers that share the tasks", async () => {
  await using cluster = await startCluster({ nWorkers: 0 });
  const { client } = cluster;
  const end = new AbortController();
  const pure = client.with({ pure: true });
  const job = pure.with({ signal: end.signal });
  const double = (x: number) => 2 * x;
  const kept = [pure.compute(delayed(double)(delayed(inc)(1))), pure.submit(inc, 2)];
  const persisted = job.persist(delayed(inc)(3));
  await client.schedulerInfo();
  const aborted = [
    job.compute(delayed(inc)(1)),
    pure.compute(delayed(inc)(delayed(inc)(delayed(inc, { signal: end.signal })(1)))),
    pure.submit(double, job.submit(inc, 2)),
    pure.compute(persisted),
    job.compute(persisted),
  ];
  kept.push(pure.submit(double, pure.submit(inc, 2)));
  end.abort();
  for (const future of aborted) {
    await assertRejects(() => future.result({ timeout: "20s" }), CancelledError, "its signal was aborted");
  }
  await cluster.addWorker();
  assertEquals(await client.gather(kept), [4, 3, 6]);
});

Deno.test("A signal gets one abort listener, however many submitters use it", async () => {
  await using cluster = await startCluster({ nWorkers: 0 });
  const end = new AbortController();
  const { signal } = end;
  const futures = [1, 2, 3].map((priority) =>
    cluster.client.with({ signal, priority }).submit(inc, priority)
  );
  assertEquals(getEventListeners(signal, "abort").length, 1);
  futures[0]?.release();
  end.abort();
  for (const future of futures.slice(1)) {
    await assertRejects(() => future.result({ timeout: "20s" }), CancelledError, "its signal was aborted");
  }
  assertEquals(getEventListeners(signal, "abort").length, 0);
});
