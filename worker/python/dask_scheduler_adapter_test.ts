import { assertEquals } from "@std/assert";
import type { Address, Key, RawMessage } from "../../protocol/messages/types/field_validators.ts";
import { RESTART } from "../../protocol/messages/streams/scheduler_to_worker.ts";
import type { WorkerStreamMessage } from "../../protocol/messages/streams/worker_to_scheduler.ts";
import { DaskCommands, messageForDask } from "./dask_scheduler_adapter.ts";

const cause = { stimulus_id: "s" } as const;

function translated(...batch: readonly RawMessage[]): readonly RawMessage[] {
  return new DaskCommands().translate(batch);
}

Deno.test("messageForDask drops operations and fields that Dask's scheduler does not know", () => {
  const key = "x" as Key;
  const worker = "tcp://h:1" as Address;
  const cases: readonly (readonly [WorkerStreamMessage, RawMessage | undefined])[] = [
    [{ op: "worker-threads", nthreads: 1, ...cause }, undefined],
    [{ op: "check-data", keys: [key], ...cause }, undefined],
    [{ op: "fetch-failed", worker, keys: [key], reason: "r", ...cause }, undefined],
    [{ op: "reschedule", key, run_id: 5, ...cause }, { op: "reschedule", key, ...cause }],
    [{ op: "add-keys", keys: [key], ...cause }, { op: "add-keys", keys: [key], ...cause }],
  ];
  for (const [message, expected] of cases) assertEquals<unknown>(messageForDask(message), expected);
});

Deno.test("DaskCommands also recalls a stolen task from its thread", () => {
  const request = { op: "steal-request", key: "x", ...cause };
  assertEquals(translated(request), [request, { op: "recall-tasks", keys: ["x"], ...cause }]);
});

Deno.test("DaskCommands treats the worker's removal as a restart, unless it is retiring", () => {
  const removal = { op: "close", reason: "scheduler-remove-worker" };
  const retired = { op: "worker-status-change", status: "closing_gracefully", ...cause };
  assertEquals(translated(removal), [{ op: "close", reason: RESTART }]);
  assertEquals(translated(retired, removal), [retired, removal]);
  const end = { op: "close", reason: "scheduler-close" };
  assertEquals(translated(end), [end]);
});

Deno.test("DaskCommands skips unsupported commands, and strips the deno resource from tasks", () => {
  const task = { op: "compute-task", key: "x", resource_restrictions: { deno: 1, GPU: 1 } };
  const odd = [{ op: "shuffle-fail" }, { op: "toString" }, { op: 5 }, {}];
  assertEquals(translated(...odd, task), [{
    op: "compute-task",
    key: "x",
    resource_restrictions: { GPU: 1 },
  }]);
  assertEquals(translated({ op: "compute-task" }), [{ op: "compute-task", resource_restrictions: null }]);
});
