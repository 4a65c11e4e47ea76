/** Coordination primitives when values change, waits pile up, and clients or queues are closed. */

import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { SharedEvent } from "../../client/shared/event.ts";
import type { SharedHost } from "../../client/shared/requests.ts";
import { MultiLock } from "../../client/shared/multi_lock.ts";
import { Queue } from "../../client/shared/variable_and_queue.ts";
import { systemPlatform } from "../../comm/core/injected_dependencies.ts";
import { Deadline, type DeadlineOptions, orAborted } from "../../internal/async/deadline.ts";
import type { RawMessage } from "../../protocol/messages/types/field_validators.ts";
import {
  delayed,
  DistributedError,
  type Future,
  SchedulerClosed,
  SerializationError,
  TimeoutError,
  workerClient,
} from "../../mod.ts";
import { startCluster } from "../support/clusters/cluster.ts";
import { EndlessTasks } from "../support/worker/endless_tasks.ts";
import { waitForFile } from "../support/worker/executor_harness.ts";
import { LogWatch } from "../support/logs.ts";
import { TestCluster } from "../../testing.ts";

Deno.test("Queue, Variable, Topic, Metadata and Dataset snapshot a value at call time", async () => {
  await using cluster = await startCluster({ nWorkers: 0 });
  const { client } = cluster;
  const made = () => ({ rows: [{ n: 1 }], bytes: Uint8Array.of(1) });
  const value = made();
  await using queue = await client.queue<typeof value>("q");
  const [variable, topic] = [client.variable<typeof value>("v"), client.topic<typeof value>("t")];
  const [metadata, dataset] = [client.metadata<typeof value>("m"), client.dataset<typeof value>("d")];
  const calls = [queue.put(value), variable.set(value), topic.log(value), metadata.set(value)];
  calls.push(dataset.publish(value));
  for (const row of value.rows) row.n = 2;
  value.bytes.fill(2);
  await Promise.all(calls);
  const logged = (await topic.events())[0]?.message;
  const read = [await queue.get(), await variable.get(), logged, await metadata.get(), await dataset.get()];
  assertEquals(read, read.map(made));
});

Deno.test("Client.close releases the client's leases, and its handles can still be disposed of afterwards", async () => {
  await using cluster = await startCluster({ nWorkers: 0 });
  await using other = await cluster.connect();
  await using _lease = await other.lock("l").acquire();
  await using _locks = await other.multiLock(["m"]).acquire();
  await using _queue = await other.queue("q");
  const waiting = assertRejects(() => other.lock("l").acquire(), SchedulerClosed);
  await other.close();
  await waiting;
  assertEquals(await cluster.client.lock("l").count(), 0);
});

Deno.test("workerClient releases a task's leases when the task ends", async () => {
  await using cluster = await startCluster({ nWorkers: 1 });
  await cluster.client.submit(async () => void await (await workerClient()).lock("l").acquire()).result();
  // Less than the time after which the lease would end by itself.
  await using _lease = await cluster.client.lock("l").acquire({ timeout: "20s" });
});

Deno.test("Queue.put of a Future has no default timeout while it waits for space", async () => {
  await using cluster = await startCluster({ nWorkers: 0 });
  const future = cluster.client.submit(() => 1);
  const asked: unknown[] = [];
  for (const isPython of [false, true]) {
    const ask = (_: unknown, { timeout, arrival }: RawMessage) => void asked.push([timeout, arrival]);
    const host = {
      scheduler: { ask, holdRequests() {}, isPython, address: cluster.client.schedulerAddress },
      platform: systemPlatform,
    };
    await new Queue(host as unknown as SharedHost, "q").put(future);
  }
  assertEquals(asked, [[null, 30], [null, undefined]]);
});

Deno.test("Queue.close ends this handle's waits and rejects further calls, while other handles keep working", async () => {
  await using cluster = await startCluster({ nWorkers: 0 });
  await using open = await cluster.client.queue<number>("q");
  const queue = await cluster.client.queue<number>("q");
  const refused = async (call: () => Promise<unknown>) => {
    const error = await assertRejects(call, DistributedError, 'Queue "q" is closed');
    assertEquals(error.code, "QUEUE_CLOSED");
  };
  const waiting = refused(() => queue.get());
  await queue.size();
  await queue.close();
  await open.put(1);
  await waiting;
  for (const call of [() => queue.put(2), () => queue.get(), () => queue.size()]) await refused(call);
  assertEquals([await open.get(), await open.size()], [1, 0]);
});

Deno.test("SharedEvent.wait and MultiLock.acquire time out if the scheduler does not respond", async () => {
  // The request never gets an answer, so only the limits of the client can end it.
  const ask = async (_operation: unknown, request: RawMessage, options: DeadlineOptions | undefined) => {
    if (!("timeout" in request)) return null;
    using deadline = new Deadline(options, () => new TimeoutError("no answer"));
    assert(deadline.signal !== undefined, "nothing ends the wait");
    return await orAborted(new Promise(() => {}), deadline.signal);
  };
  const host = {
    scheduler: { clientId: "c", ask },
    platform: systemPlatform,
    lifecycle: { checkOpen: () => {} },
  } as unknown as SharedHost;
  await Promise.all([
    assertRejects(() => new SharedEvent(host, "e").wait({ timeout: 5 }), TimeoutError, '"e" after 5 ms'),
    assertRejects(() => new MultiLock(host, ["a"]).acquire({ timeout: 5 }), TimeoutError, "locks after 5 ms"),
  ]);
});

Deno.test("Topic.subscribe rejects topics over the client's limit until it unsubscribes from one", async () => {
  await using cluster = await startCluster({ nWorkers: 0 });
  const topic = (i: number) => cluster.client.topic<number>(`t${i}`);
  const all = await Promise.all(Array.from({ length: 100 }, (_, i) => topic(i).subscribe()));
  await assertRejects(() => topic(100).subscribe(), DistributedError, 'Cannot subscribe to topic "t100"');
  await using _again = await topic(1).subscribe();
  await all[0]?.return?.();
  await using news = await topic(100).subscribe();
  await topic(100).log(7);
  assertEquals((await news.next()).value.message, 7);
});

Deno.test("A cancelled task that can't be stopped does not keep its lock", async () => {
  await using cluster = await startCluster({ nWorkers: 1 });
  await using endless = new EndlessTasks();
  const { client } = cluster;
  const path = endless.path();
  const future = client.submit(async (begun: string) => {
    await (await workerClient()).multiLock(["m"]).acquire();
    Deno.writeTextFileSync(begun, "begun");
    (0, eval)("(file) => { for (;;) try { Deno.statSync(file) } catch { return } }")(begun);
  }, path);
  await waitForFile(path);
  await future.cancel();
  await using _lease = await client.multiLock(["m"]).acquire({ timeout: "20s" });
});

Deno.test("SharedEvent.wait accepts a reply that arrived while the event loop was blocked past the timeout", async () => {
  await using cluster = await startCluster({ nWorkers: 0 });
  const event = cluster.client.event("e");
  await event.set();
  const waiting = event.wait({ timeout: 1 });
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2100); // longer than the client's own limit
  await waiting;
});

Deno.test("Queue.close lets the scheduler complete a put that is in flight and report its outcome", async () => {
  await using cluster = await startCluster({ nWorkers: 0 });
  await using open = await cluster.client.queue<number>("q");
  const queue = await cluster.client.queue<number>("q");
  await Promise.all([queue.put(1), queue.close()]);
  assertEquals(await open.size(), 1);
});

Deno.test("Dataset.get returns usable Futures while the dataset is repeatedly replaced", async () => {
  await using cluster = await startCluster({ nWorkers: 1 });
  await using reader = await cluster.connect();
  const publish = async (i: number) => {
    using future = await cluster.client.scatter(`version ${i}`);
    await cluster.client.dataset("d").publish(future, { override: true });
  };
  await publish(0);
  let isDone = false;
  const writing = (async () => {
    for (let i = 1; i < 100; i++) await publish(i);
  })().finally(() => isDone = true);
  try {
    while (!isDone) {
      using future = await reader.dataset<Future<string>>("d").get();
      assert((await future.result()).startsWith("version"));
    }
  } finally {
    await writing;
  }
});

Deno.test("Dataset.publish gives advice when it is passed a persisted task", async () => {
  await using cluster = await startCluster({ nWorkers: 0 });
  const task = cluster.client.persist(delayed((x: number) => x)(1));
  await assertRejects(() => cluster.client.dataset("d").publish(task), SerializationError, "client.compute");
});

Deno.test("Delayed.release frees a persisted result once its dependents have run", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 1 });
  const { client } = cluster;
  const step = delayed((x: number) => 2 * x);
  let state = step(1);
  for (let round = 0; round < 5; round++) {
    using last = state;
    state = client.persist(step(last));
  }
  assertEquals(await client.compute(state).result(), 64);
  assertEquals(Object.values(await client.hasWhat()).flat().length, 1);
  state.release();
  for (const task of [state, step(state)]) await assertRejects(() => task.compute(), Error, "released");
});

Deno.test("A multi-lock that is granted after the client stopped waiting is released, even after a long outage", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 0 });
  const other = await cluster.connectClient();
  const lease = await cluster.client.multiLock(["m"]).acquire();
  const end = new AbortController();
  const waiting = assertRejects(() => other.multiLock(["m"]).acquire({ signal: end.signal }), DOMException);
  await cluster.advance("1s");
  cluster.partition("client-2");
  await lease.release();
  end.abort();
  await waiting;
  await cluster.advance("15s");
  cluster.heal();
  await using _again = await cluster.client.multiLock(["m"]).acquire({ timeout: "10m" });
  assertEquals(await other.event("e").isSet(), false); // it is still connected
});

Deno.test("A disconnected lock holder is notified before another client gets the lock", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 0 });
  const holder = await cluster.connectClient();
  const { signal } = await holder.lock("l").acquire();
  await cluster.advance("5m");
  assertEquals(signal.aborted, false);
  cluster.partition("client-2");
  await using _next = await cluster.client.lock("l").acquire({ timeout: "30m" });
  assert(signal.reason instanceof DistributedError && signal.reason.code === "LEASE_LOST");
  assertStringIncludes(signal.reason.message, 'lock "l" now: the scheduler has confirmed no renewal');
  cluster.heal();
});

Deno.test("The holder of a lock is notified before its client closes", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 0 });
  const holder = await cluster.connectClient();
  const leases = [await holder.lock("l").acquire(), await holder.multiLock(["m"]).acquire()];
  cluster.partition("client-2");
  const closing = holder.close();
  await cluster.advance("10ms");
  const aborted = leases.map(({ signal }) => signal.aborted);
  cluster.heal();
  await closing;
  assertEquals(aborted, [true, true]);
});

Deno.test("The scheduler does not warn about requests that arrive after their client has left", async () => {
  using log = new LogWatch();
  await using cluster = await TestCluster.start({ nWorkers: 0, silenceLogs: false });
  const other = await cluster.connectClient();
  const queue = await other.queue("q");
  const gets = Promise.allSettled(Array.from({ length: 300 }, () => queue.get()));
  await cluster.advance("300ms");
  await other.close();
  await gets;
  await cluster.advance("1s");
  assertEquals(log.lines.filter((line) => line.includes("has left")), []);
});

Deno.test("Later readers of a dataset or variable get the reason of a forced cancellation", async () => {
  await using cluster = await startCluster({ nWorkers: 0 });
  const { client } = cluster;
  const job = client.submit(() => 1);
  await client.dataset("nightly").publish([job, client.submit((x: number) => x, job)]);
  await client.variable<typeof job>("latest").set(job);
  await job.cancel({ force: true, reason: "a wrong date" });

  const reader = await cluster.connect();
  const [first, second] = await reader.dataset<(typeof job)[]>("nightly").get();
  await assertRejects(async () => await first?.result(), Error, "was cancelled: a wrong date");
  await assertRejects(async () => await second?.result(), Error, `"${job.key}" was cancelled: a wrong date`);
  const latest = await reader.variable<typeof job>("latest").get();
  await assertRejects(() => latest.result(), Error, "was cancelled: a wrong date");
});
