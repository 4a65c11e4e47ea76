import { assertEquals, assertRejects } from "@std/assert";
import type { Comm } from "../../comm/core/comm.ts";
import { connect } from "../../comm/core/connect.ts";
import { CommClosed } from "../../comm/core/errors.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { Serialized } from "../../protocol/msgpack/serialized.ts";
import { call } from "../../comm/rpc/send_recv.ts";
import { Scheduler } from "../scheduler.ts";

const GRAPH = { op: "update-graph", expr_ser: new Serialized({ serializer: "pickle" }, []), keys: ["x"] };
const FIRE = { op: "client-desires-keys", client: "fire-and-forget", keys: ["x"] };
const GOODBYE = { op: "close-client" };

async function register({ address }: Scheduler): Promise<Comm> {
  const comm = await connect(address, {});
  const request = { client: "c", versions: {} } as never;
  const [start] = await call(comm, SCHEDULER_OPERATIONS["register-client"], request);
  assertEquals(start.error, "");
  return comm;
}

/**
 * Sends these batches as a client, and ends its stream. Resolves when the scheduler has closed the
 * connection.
 */
async function visit(scheduler: Scheduler, ...batches: readonly (readonly object[])[]): Promise<void> {
  const comm = await register(scheduler);
  for (const batch of [...batches, [{ op: "close-stream" }]]) await comm.write(batch);
  await assertRejects(() => comm.read(), CommClosed);
}

async function waitingGraphs({ address }: Scheduler): Promise<number> {
  await using comm = await connect(address, {});
  return (await call(comm, SCHEDULER_OPERATIONS.identity, {})).waiting?.[0]?.graphs ?? 0;
}

Deno.test("Streams keeps the graphs of a client that has left only for a fire-and-forget", async () => {
  const cases = [
    [[[GRAPH, FIRE, GOODBYE]], 1],
    [[[GRAPH], [FIRE], [GOODBYE]], 1],
    [[[GRAPH], [FIRE]], 1],
    [[[GRAPH, GOODBYE, FIRE]], 0],
    [[[GRAPH]], 0],
  ] as const;
  for (const [batches, graphs] of cases) {
    await using scheduler = await Scheduler.start({ protocol: "inproc" }); // closes while they wait
    await visit(scheduler, ...batches);
    assertEquals(await waitingGraphs(scheduler), graphs);
  }
});

Deno.test("Streams gives the name of a client that has left to a new one, though its graphs wait", async () => {
  await using scheduler = await Scheduler.start({ protocol: "inproc" });
  await visit(scheduler, [GRAPH, FIRE, GOODBYE]);
  assertEquals(await waitingGraphs(scheduler), 1);
  await using comm = await register(scheduler);
  assertEquals(await waitingGraphs(scheduler), 0);
  await comm.write([{ op: "report-key", key: "y" }]);
  assertEquals((await comm.read() as { op: string }[]).map(({ op }) => op), ["cancelled-keys"]);
});
