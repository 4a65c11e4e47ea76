// Tests the feeds and subscriptions that Dask's tools open on dedicated connections.
import { assert, assertEquals, assertMatch } from "@std/assert";
import type { Comm } from "../../comm/core/comm.ts";
import { connect } from "../../comm/core/connect.ts";
import type { RawMessage } from "../../protocol/messages/types/field_validators.ts";
import type { TopicEvent } from "../../protocol/messages/requests/coordination.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { call } from "../../comm/rpc/send_recv.ts";
import { startCluster } from "../../tests/support/clusters/cluster.ts";
import { fromTagged, loadVectors } from "../../tests/support/protocol/vectors.ts";

/** The `feed` request as Dask's tools send it. */
function feed(tool: string): RawMessage {
  const { id: _, description: __, ...message } = loadVectors("feeds").find(({ id }) => id === tool) ?? {};
  return { ...fromTagged(message, { floats: false }) as RawMessage, interval: 0.01 };
}

/** Reads messages until one matches. */
async function readUntil<T>(comm: Comm, isWanted: (message: T) => boolean): Promise<T> {
  for (;;) {
    const message = await comm.read() as T;
    if (isWanted(message)) return message;
  }
}

Deno.test("Scheduler feeds task runs and task counts to tools until they disconnect", async () => {
  await using cluster = await startCluster({ nWorkers: 1, protocol: "tcp" });
  const { client, scheduler } = cluster;
  await using events = await connect(scheduler.address);
  await using counts = await connect(scheduler.address);
  await events.write(feed("events"));
  assertEquals(await events.read(), [], "it listens now");
  const future = client.submit((x: number) => x + 1, 1);
  const [run] = await readUntil<{ readonly key: string; readonly status: string }[]>(
    events,
    (runs) => runs.length > 0,
  );
  assertEquals([run?.key, run?.status], [future.key, "OK"]);
  await counts.write(feed("counts"));
  const { all, memory } = await counts.read() as Record<"all" | "memory", Record<string, number>>;
  assertEquals([Object.values(all), Object.values(memory)], [[1], [1]]);
});

Deno.test("Scheduler feeds a progress bar once it knows the tasks, and refuses unsupported feeds", async () => {
  await using cluster = await startCluster({ nWorkers: 1, protocol: "tcp" });
  const { client, scheduler } = cluster;
  await using bar = await connect(scheduler.address);
  await bar.write(feed("prefix"));
  // Its keys, "x" and ("y", 1), are values that this client stores on a worker.
  await using comm = await connect(scheduler.address);
  const [worker] = Object.keys(await call(comm, SCHEDULER_OPERATIONS.ncores, { workers: null }));
  assert(worker !== undefined);
  const fields = {
    who_has: new Map([["x", [worker]], [["y", 1], [worker]]] as never),
    nbytes: {},
    client: client.id,
  };
  await comm.write({ op: "update_data", ...fields });
  assertEquals(await comm.read(), null);
  assertEquals(await bar.read(), { all: { x: 1, y: 1 }, remaining: { x: 0, y: 0 }, status: "finished" });
  await comm.write(feed("function"));
  const refusal = await comm.read() as Record<string, unknown>;
  assertEquals([refusal["status"], refusal["all"]], ["error", {}]);
  assertMatch(String(refusal["exception_text"]), /NotImplementedError.*not by a function/);
});

Deno.test("Scheduler tells observers which workers join and leave", async () => {
  await using cluster = await startCluster({ nWorkers: 1, protocol: "tcp" });
  const { scheduler, workers: [first] } = cluster;
  assert(first !== undefined);
  await using comm = await connect(scheduler.address);
  await comm.write({ op: "subscribe_worker_status" });
  const { workers } = await comm.read() as { readonly workers: Record<string, Record<string, unknown>> };
  assertEquals(Object.keys(workers), [first.address]);
  assertEquals(workers[first.address]?.["metrics"], undefined);
  const second = await cluster.addWorker();
  const [[op, news]] = await comm.read() as [[string, { readonly workers: object }]];
  assertEquals([op, Object.keys(news.workers)], ["add", [second.address]]);
  await second.close();
  assertEquals(await comm.read(), [["remove", second.address]]);
});

Deno.test("Scheduler accepts messages on behalf of a client or worker on an administrator's connection", async () => {
  await using cluster = await startCluster({ nWorkers: 1, protocol: "tcp" });
  const { client, scheduler, workers: [worker] } = cluster;
  await using stream = await connect(scheduler.address);
  await stream.write({ op: "connection_stream" });
  await stream.write([
    { op: "log-event", worker: worker?.address, topic: "t", msg: "of a worker" },
    { op: "unknown", client: client.id },
    { op: "log-event", topic: "t", msg: "of nobody" },
    { op: "subscribe-topic", client: client.id, topic: "t" },
    { op: "close-stream" },
  ]);
  await stream.read().catch(() => {}); // it closes when all is done
  await using comm = await connect(scheduler.address);
  const events = await call(comm, SCHEDULER_OPERATIONS.events, { topic: "t" });
  assertEquals((events as readonly TopicEvent[]).map(([, msg]) => msg), ["of a worker"]);
  assertEquals(await call(comm, SCHEDULER_OPERATIONS.echo, { data: { a: [1] } }), { a: [1] });
});
