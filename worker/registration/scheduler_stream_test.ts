import { assertEquals } from "@std/assert";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { Comm } from "../../comm/core/comm.ts";
import type { Clock } from "../../internal/async/clock.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { SchedulerStream } from "./scheduler_stream.ts";

/** A clock whose timers never fire. */
const STILL = { timer: () => () => {}, every: () => () => {} } as unknown as Clock;

/** Returns the number of batches that are written when a worker reports a freed result. */
async function batchesTo(peerInfo: object): Promise<number> {
  let batches = 0;
  const comm = {
    peerInfo,
    peerAddress: "tcp://127.0.0.1:1",
    becomeStream: () => {},
    write: () => Promise.resolve(),
    read: () => Promise.resolve({ status: "OK", time: 0, "heartbeat-interval": 1, "worker-plugins": {} }),
    prepare: () => () => Promise.resolve(++batches),
  } as unknown as Comm;
  const stream = new SchedulerStream(comm, STILL, 1000);
  await stream.register({ versions: {} } as never, { call: () => Promise.resolve({}) } as never, undefined);
  batches = 0;
  stream.send({ op: "release-worker-data", key: "x" as Key, stimulus_id: "free" });
  await nextTurn();
  return batches;
}

Deno.test("release-worker-data is delayed for batching, except with Dask's Python scheduler", async () => {
  assertEquals([await batchesTo({ javascript: {} }), await batchesTo({})], [0, 1]);
});
