/**
 * Type-level tests of the operation tables, for callers and handlers. The compiler checks them: a line that
 * wrongly compiles fails `deno check` through its `@ts-expect-error`.
 */

import { assertEquals } from "@std/assert";
import type { ClientStreamMessage } from "../../../protocol/messages/streams/client_to_scheduler.ts";
import type { ClientReport } from "../../../protocol/messages/streams/scheduler_to_client.ts";
import type { Address, Key } from "../../../protocol/messages/types/field_validators.ts";
import {
  named,
  OBSERVE,
  plain,
  type ServedBy,
  unimplemented,
} from "../../../protocol/messages/types/operation_table.ts";
import { SCHEDULER_OPERATIONS } from "../../../protocol/messages/requests/scheduler_operations.ts";
import { WORKER_OPERATIONS } from "../../../protocol/messages/requests/worker_operations.ts";
import type { WorkerCommand } from "../../../protocol/messages/streams/scheduler_to_worker.ts";
import type { WorkerStreamMessage } from "../../../protocol/messages/streams/worker_to_scheduler.ts";
import type { BatchedSend } from "../../../comm/rpc/batched.ts";
import { DONT_REPLY, type Handlers, serve } from "../../../comm/rpc/handlers.ts";
import type { ConnectionPool } from "../../../comm/rpc/pool.ts";

/** Compiles if and only if the types are the same. */
type Same<A, B> = (<T>() => T extends A ? 1 : 2) extends (<T>() => T extends B ? 1 : 2) ? true : false;

function sameType<A, B>(same: Same<A, B>): void {
  assertEquals<boolean>(same, true);
}

const TABLE = named({
  double: {
    access: OBSERVE,
    answer: "small",
    request: ({ x }) => ({ op: "double" as const, x: Number(x) }),
    reply: (value) => Number(value),
  },
  watch: { access: OBSERVE, answer: "stream", request: plain("watch"), reply: () => "begun" },
  fetch: { access: OBSERVE, answer: "counted", request: plain("fetch"), reply: () => "data" },
  ...unimplemented(["divide"]),
});

named({
  // @ts-expect-error: it does not say who may use it
  silent: { answer: "small", request: plain("silent"), reply: () => "" },
  // @ts-expect-error: no answer is of this size
  odd: { access: OBSERVE, answer: "tiny", request: plain("odd"), reply: () => "" },
  // @ts-expect-error: nobody reads the reply
  mute: { access: OBSERVE, answer: "small", request: plain("mute") },
});

const watch = () => Promise.resolve();

Deno.test("Handlers<Table> requires a handler for every operation of the role, and allows no others", () => {
  sameType<ServedBy<typeof TABLE>, "double" | "watch" | "fetch">(true);
  const right: Handlers<typeof TABLE> = {
    double: ({ x }) => 2 * x,
    watch,
    fetch: () => DONT_REPLY,
  };
  assertEquals(serve(TABLE, right).map(({ handle }) => handle !== undefined), [true, true, true, false]);
});

function _handlers(): Handlers<typeof TABLE>[] {
  return [
    // @ts-expect-error: `fetch` is left out
    { double: ({ x }) => x, watch },
    // @ts-expect-error: nobody asks for `triple`
    { double: ({ x }) => x, watch, fetch: () => "data", triple: () => 3 },
    // @ts-expect-error: the role lacks `divide`
    { double: ({ x }) => x, watch, fetch: () => "data", divide: () => 3 },
    {
      // @ts-expect-error: it answers a number
      double: ({ x }) => String(x),
      watch,
      fetch: () => "data",
    },
    {
      // @ts-expect-error: the request has no `y`
      double: ({ y }) => y,
      watch,
      fetch: () => "data",
    },
    {
      // @ts-expect-error: only a handler that counts its answers writes them itself
      double: () => DONT_REPLY,
      watch,
      fetch: () => "data",
    },
    {
      double: ({ x }) => x,
      // @ts-expect-error: a stream is served to its end
      watch: () => "begun",
      fetch: () => "data",
    },
  ];
}

async function _asks(pool: ConnectionPool, address: Address, keys: readonly Key[]): Promise<void> {
  const holders = await pool.call(address, SCHEDULER_OPERATIONS.who_has, { keys });
  sameType<typeof holders, Record<Key, readonly Address[]>>(true);
  const { workers } = await pool.call(address, SCHEDULER_OPERATIONS.identity, {});
  const _types: "Worker"[] = Object.values(workers).map(({ type }) => type);
  const results = await pool.call(address, WORKER_OPERATIONS.get_data, { keys, who: null });
  if (results.status === "OK") sameType<keyof typeof results, "status" | "data" | "inline">(true);
  // @ts-expect-error: a worker that is busy has no data
  if (results.status === "busy") void results.data;
  // @ts-expect-error: the keys are left out
  await pool.call(address, SCHEDULER_OPERATIONS.who_has, {});
  // @ts-expect-error: a key is more than a string
  await pool.call(address, SCHEDULER_OPERATIONS.who_has, { keys: ["x"] });
  // @ts-expect-error: `who` is left out
  await pool.call(address, WORKER_OPERATIONS.get_data, { keys });
  // @ts-expect-error: no scheduler has keys to free
  await pool.call(address, SCHEDULER_OPERATIONS.free_keys, { keys });
  // @ts-expect-error: an operation that is unimplemented can't be asked for
  await pool.call(address, WORKER_OPERATIONS.actor_attribute, {});
}

function _streams(client: BatchedSend<ClientStreamMessage>, worker: BatchedSend<WorkerStreamMessage>): void {
  client.send({ op: "heartbeat-client" });
  worker.send({ op: "keep-alive" });
  // @ts-expect-error: it is a worker that says so
  client.send({ op: "keep-alive" });
  // @ts-expect-error: it is unimplemented
  worker.send({ op: "steal-response" });
  // @ts-expect-error: the key is left out
  client.send({ op: "report-key" });
}

Deno.test("Stream message types include only implemented operations", () => {
  sameType<Extract<ClientReport["op"], "error" | "lost-data">, "lost-data">(true);
  sameType<Extract<WorkerCommand["op"], "shuffle-fail" | "free-keys">, "free-keys">(true);
});
