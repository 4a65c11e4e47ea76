// Checks the operation tables against running roles: each implemented operation is served, and each one
// marked as lacking is refused.
import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { connect } from "../../comm/core/connect.ts";
import { CommClosed } from "../../comm/core/errors.ts";
import { isRecord } from "../../protocol/messages/types/field_validators.ts";
import {
  isUnimplemented,
  type OperationTable,
  untyped,
} from "../../protocol/messages/types/operation_table.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { WORKER_OPERATIONS } from "../../protocol/messages/requests/worker_operations.ts";
import { call } from "../../comm/rpc/send_recv.ts";
import { RpcError } from "../../comm/rpc/errors.ts";
import { startCluster } from "../support/clusters/cluster.ts";
import { RawPeer } from "../support/peers/raw_peer.ts";

/** What ends the role that is asked, so that it is asked last. */
const ENDS_ROLE = "terminate";
/** What begins a stream that is not answered. */
const SILENT = "connection_stream";

/** How a role answers a request without fields: what its handler needs may be missing. */
async function answerOf(address: string, op: string): Promise<unknown> {
  await using comm = await connect(address);
  try {
    return await call(comm, untyped(op), {});
  } catch (error) {
    if (error instanceof RpcError) return error.remote.message;
    throw error;
  }
}

async function checkServed(address: string, table: OperationTable): Promise<void> {
  const rows = Object.values(table);
  for (const row of rows) {
    if (row.op === ENDS_ROLE || (row.op === SILENT && !isUnimplemented(row))) continue;
    const isRefused = String(await answerOf(address, row.op)).includes("does not have Dask's operation");
    assertEquals(isRefused, isUnimplemented(row), row.op);
  }
  assertEquals(await answerOf(address, ENDS_ROLE), "OK");
}

Deno.test("Roles serve every operation in their tables, and reject unimplemented ones with a message", async () => {
  await using cluster = await startCluster({ nWorkers: 1, protocol: "tcp" });
  const { scheduler, workers: [worker] } = cluster;
  assert(worker !== undefined);
  await checkServed(worker.address, WORKER_OPERATIONS);
  await worker.finished;
  await checkServed(scheduler.address, SCHEDULER_OPERATIONS);
  await scheduler.finished;
});

Deno.test("Unimplemented operations raise an exception in Python peers", async () => {
  await using cluster = await startCluster({ nWorkers: 1, protocol: "tcp" });
  const { scheduler, workers: [worker] } = cluster;
  assert(worker !== undefined);
  for (
    const [address, table] of [
      [scheduler.address, SCHEDULER_OPERATIONS],
      [worker.address, WORKER_OPERATIONS],
    ] as const
  ) {
    using peer = await RawPeer.greet(address);
    for (const row of Object.values<OperationTable[string]>(table)) {
      if (!isUnimplemented(row)) continue;
      await peer.write({ op: row.op });
      const answer = await peer.read();
      assert(isRecord(answer), row.op);
      assertEquals(answer["status"], "uncaught-error", row.op);
      assertStringIncludes(String(answer["exception_text"]), row.op);
    }
  }
});

Deno.test("The replies of roles match the parsers in the operation tables", async () => {
  await using cluster = await startCluster({ nWorkers: 1, protocol: "tcp" });
  const { client, scheduler, workers: [worker] } = cluster;
  assert(worker !== undefined);
  const future = client.submit((x: number) => new Uint8Array(x), 5000);
  // The result is not fetched: if that is slow, the scheduler does it, and has a link that it dialled.
  assertEquals(await future.exception(), undefined);
  const keys = [future.key];
  await using toScheduler = await connect(scheduler.address);
  await using toWorker = await connect(worker.address);
  const S = SCHEDULER_OPERATIONS;
  const W = WORKER_OPERATIONS;
  assertEquals((await call(toScheduler, S.identity, { n_workers: 0 })).n_workers, 1);
  assertEquals((await call(toScheduler, S.links, {})).some((link) => link.dialled), false);
  assertEquals(await call(toScheduler, S.ncores, { workers: null }), { [worker.address]: 1 });
  assertEquals(await call(toScheduler, S.who_has, { keys }), { [future.key]: [worker.address] });
  assertEquals(await call(toScheduler, S.has_what, { workers: null }), { [worker.address]: keys });
  assertEquals(await call(toScheduler, S.processing, { workers: null }), { [worker.address]: [] });
  const states = Object.values(await call(toScheduler, S.get_task_prefix_states, {}));
  assertEquals(states.map(({ memory }) => memory), [1]);
  const gathered = await call(toScheduler, S.gather, { keys });
  assert(gathered.status === "OK");
  assertEquals(Object.keys(gathered.data), keys);
  assertEquals(await call(toScheduler, S.retry, { keys: [] }), []);
  assertEquals((await call(toWorker, W.identity, {})).scheduler, scheduler.address);
  assertEquals(new TextDecoder().decode(await call(toWorker, W.ping, {})), "pong");
  assertEquals(await call(toWorker, W.keys, {}), keys);
  const results = await call(toWorker, W.get_data, { keys, who: null });
  assert(results.status === "OK");
  assertEquals(Object.keys(results.data), keys);
  assertEquals((await call(toWorker, W.links, {})).length > 0, true);
  const retired = await call(toScheduler, S.retire_workers, { names: ["nobody"] });
  assertEquals(retired, {});
  assertEquals(await call(toWorker, W.close, {}), "OK");
  await assertRejects(() => toWorker.read(), CommClosed);
});

Deno.test("ncores, has_what and processing answer for the workers that a request names", async () => {
  await using cluster = await startCluster({ nWorkers: 3, protocol: "tcp" });
  const { client, scheduler, workers: [first, second] } = cluster;
  assert(first !== undefined && second !== undefined);
  const future = client.with({ workers: ["w0"] }).submit(() => 1);
  await future.result();
  await using comm = await connect(scheduler.address);
  const { ncores, has_what, processing } = SCHEDULER_OPERATIONS;
  const workers = [first.address, "w1", "nobody"];
  assertEquals(await call(comm, ncores, { workers }), { [first.address]: 1, [second.address]: 1 });
  assertEquals<unknown>(await call(comm, has_what, { workers }), {
    [first.address]: [future.key],
    [second.address]: [],
    nobody: [],
  });
  assertEquals(Object.keys(await call(comm, processing, { workers: ["w1"] })), [second.address]);
  assertEquals(await call(comm, ncores, { workers: [] }), {});
  assertEquals(Object.keys(await call(comm, ncores, { workers: null })).length, 3);
});

Deno.test("Scheduler accepts scattered values through an update_data request, and keeps running", async () => {
  await using cluster = await startCluster({ nWorkers: 1, protocol: "tcp" });
  const { scheduler, workers: [worker] } = cluster;
  assert(worker !== undefined);
  // The client's stream is written by hand, to know the client's name.
  await using stream = await connect(scheduler.address);
  const start = await call(stream, SCHEDULER_OPERATIONS["register-client"], {
    client: "Client-by-hand" as never,
    versions: { host: {}, packages: {} },
  });
  assert(isRecord(start[0]));
  await using comm = await connect(scheduler.address);
  const reply = await call(comm, SCHEDULER_OPERATIONS.update_data, {
    who_has: { x: [worker.address] } as never,
    nbytes: { x: 8 } as never,
    client: "Client-by-hand" as never,
  });
  assertEquals(reply, null);
  const holders = await call(comm, SCHEDULER_OPERATIONS.who_has, { keys: ["x" as never] });
  assertEquals(holders, { x: [worker.address] } as never);
});
