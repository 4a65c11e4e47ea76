import { assert, assertEquals, assertInstanceOf } from "@std/assert";
import type { RemoteTask } from "./errors.ts";
import * as api from "../../mod.ts";
import type { Address, Key } from "../../protocol/messages/types/field_validators.ts";
import {
  ActorLost,
  InputsTooLarge,
  InputUnreachable,
  KilledWorker as LastWorkerDied,
  NoWorkerError,
  TaskTooLarge,
} from "../../scheduler/state/model/errors.ts";
import { canonicalKey } from "../../protocol/msgpack/canonical_keys.ts";
import { decodeError, encodeError, errorInfo } from "../../protocol/values/errors/remote_error.ts";
import { FunctionLoadError } from "../../worker/executor/guest/functions/load_function.ts";
import { TaskPermissionError } from "../../worker/executor/processes/task_permission_error.ts";
import { ProcessEndedError } from "../../worker/executor/processes/task_process.ts";
import { ThreadEndedError } from "../../worker/executor/threads/executor_thread.ts";
import { taskError } from "./task_error.ts";

const ADDRESS = "tls://h:1" as Address;
const KEY = "x" as Key;

Deno.test("Errors have stable codes, and the names of their classes", () => {
  const errors = [
    new api.AddressError("h", "m"),
    new api.CommClosed(ADDRESS, "m"),
    new api.CommAuthError(ADDRESS, "m"),
    new api.CommTimeoutError(ADDRESS, "m"),
    new api.SchedulerClosed(ADDRESS, "m"),
    new api.TimeoutError("m"),
    new api.RpcError(ADDRESS, "op", { name: "E", message: "m" }),
    new api.TaskError(KEY, "E", "m"),
    new api.CancelledError(KEY, "m"),
  ];
  assertEquals(errors.map((error) => error.code), [
    "BAD_ADDRESS",
    "COMM_CLOSED",
    "COMM_AUTH",
    "TIMEOUT",
    "SCHEDULER_CLOSED",
    "TIMEOUT",
    "RPC_ERROR",
    "TASK_ERROR",
    "CANCELLED",
  ]);
  for (const error of errors) {
    assertInstanceOf(error, api.DistributedError);
    assertEquals(error.name, error.constructor.name);
  }
  assertEquals(new api.FunctionSourceError("m").code, "FUNCTION_SOURCE");
  assertEquals(new api.SerializationError("m").code, "SERIALIZATION");
});

Deno.test("CommAuthError and SchedulerClosed extend CommClosed", () => {
  assertInstanceOf(new api.CommAuthError(ADDRESS, "m"), api.CommClosed);
  assertInstanceOf(new api.SchedulerClosed(ADDRESS, "m"), api.CommClosed);
});

Deno.test("KilledWorker extracts the last dead worker from the scheduler's message", () => {
  const info = { address: ADDRESS, name: "w", status: "running", nthreads: 1, memory_limit: null } as const;
  const { name, message } = new LastWorkerDied(KEY, info, 4);
  const error = taskError(KEY, { name, message });
  assertInstanceOf(error, api.KilledWorker);
  assertEquals([error.lastWorker, error.code, error.key], [ADDRESS, "KILLED_WORKER", KEY]);
  assertEquals(new api.KilledWorker(KEY, "from Python").lastWorker, undefined);
});

Deno.test("taskError uses this package's classes for errors that workers and schedulers raise", () => {
  const thrown = [
    new NoWorkerError(KEY, 5, null, null, "deno"),
    new ThreadEndedError("m"),
    new ProcessEndedError("m"),
    new FunctionLoadError("m"),
    new TaskPermissionError("m"),
  ];
  const errors = thrown.map((error) => taskError(KEY, errorInfo(error)));
  assertEquals(errors.map((error) => error instanceof api.TaskError && [error.constructor, error.code]), [
    [api.NoWorkerError, "NO_WORKER"],
    [api.ThreadEndedError, "THREAD_ENDED"],
    [api.ProcessEndedError, "PROCESS_ENDED"],
    [api.FunctionLoadError, "FUNCTION_LOAD"],
    [api.TaskPermissionError, "TASK_PERMISSION"],
  ]);
});

Deno.test("taskError has a code for each error that a scheduler raises", () => {
  const thrown = [
    new InputUnreachable(KEY, KEY, ADDRESS, "no"),
    new InputsTooLarge(KEY, 2, ADDRESS, 1),
    new TaskTooLarge(KEY, ADDRESS, "no"),
    new ActorLost(KEY),
  ];
  assertEquals(
    thrown.map((error) => Reflect.get(taskError(KEY, decodeError(encodeError(error))), "code")),
    ["INPUT_UNREACHABLE", "INPUTS_TOO_LARGE", "MESSAGE_TOO_LARGE", "ACTOR_LOST"],
  );
});

Deno.test("KilledWorker and NoWorkerError also match the errors of Dask's scheduler", () => {
  const killed = taskError(KEY, {
    name: "KilledWorker",
    message:
      "Attempted to run task 'x' on 4 different workers, but all those workers died while running it. " +
      "The last worker that attempt to run the task was tcp://127.0.0.1:45523. Inspecting worker logs is often a " +
      "good next step to diagnose what went wrong.",
  });
  assertEquals(killed instanceof api.KilledWorker && killed.lastWorker, "tcp://127.0.0.1:45523" as Address);
  assertInstanceOf(taskError(KEY, { name: "NoValidWorkerError", message: "m" }), api.NoWorkerError);
});

Deno.test("taskError prefers a registered class over this package's class of the same name", () => {
  class NoWorkerError extends RangeError {}
  api.registerErrorClass(NoWorkerError);
  const error = taskError(KEY, { name: "NoWorkerError", message: "m" });
  assert(error instanceof NoWorkerError && !(error instanceof api.NoWorkerError));
});

Deno.test("taskError returns an instance of both the remote class and TaskError, with a code", () => {
  const error = taskError(KEY, { name: "RangeError", message: "m" });
  assert(error instanceof RangeError && error instanceof api.TaskError);
  assertEquals((error as unknown as { code: string }).code, "TASK_ERROR");
});

Deno.test("taskError uses the nearest known base class, also for nested errors", () => {
  class GaveUp extends DOMException {}
  class TooFar extends RangeError {
    override readonly name = "TooFar";
  }
  class OddlyFar extends TooFar {}
  const cause = new GaveUp("stop", "NotReadableError");
  const rebuilt = (error: Error) => taskError(KEY, decodeError(encodeError(error)));
  const stopped = rebuilt(new GaveUp("stop", "AbortError"));
  assertEquals([stopped.name, stopped instanceof DOMException], ["AbortError", true]);
  const far = rebuilt(new OddlyFar("far", { cause }));
  assertEquals([far.name, far instanceof RangeError, far instanceof api.TaskError], ["TooFar", true, true]);
  assertInstanceOf(far.cause, DOMException);
  assertEquals([far.cause.name, far.cause.code], ["NotReadableError", 0]);
  api.registerErrorClass(TooFar);
  assertInstanceOf(rebuilt(new OddlyFar("far")), TooFar);
});

Deno.test("taskError ends its stack with the task, named as in Python", () => {
  const key = canonicalKey(["x", 0]) as Key;
  assertEquals(taskError(key, { name: "E", message: "m" }).stack, `E: m\n    at task "('x', 0)"`);
});

Deno.test("taskError does not treat fields that it added as own fields of a rethrown error", () => {
  const worker = new Error("an error as a field");
  const thrown = (key: string, error: Error) => taskError(key as Key, decodeError(encodeError(error)));
  const inner = thrown("inner", Object.assign(new Error("m"), { path: "/file", worker, attempt: undefined }));
  const outer = thrown("outer", thrown("middle", inner)) as api.TaskError;
  assertEquals<unknown>([outer.key, outer.path, outer.remoteTask.path], ["outer", "/file", ["outer"]]);
  assertInstanceOf(outer.worker, Error);
});

Deno.test("taskError keeps the fields that a task sets on an error before it throws it again", () => {
  const blame = { path: ["inner" as Key, "asked" as Key], worker: ADDRESS, attempt: 2 };
  const again = (fields: object) => {
    const inner = taskError("asked" as Key, errorInfo(Object.assign(new Error("m"), { first: 0 })), blame);
    return taskError(KEY, decodeError(encodeError(Object.assign(inner, fields)))) as api.TaskError;
  };
  assertEquals(again({}).remoteFields, { first: 0 });
  for (const path of ["/mine", ["inner"], ["inner", "other"]]) {
    const fields = { path, attempt: 7, code: "MINE", first: 1, extra: 1 };
    const error = again(fields);
    assertEquals(error.remoteFields, fields);
    assertEquals<unknown>([error.key, error.path, error.worker, error.attempt], [KEY, path, undefined, 7]);
  }
});

Deno.test("TaskError types as unknown the fields that a remote error can override", () => {
  const own = { key: 1, path: "/file", worker: 2, attempt: "last" };
  const error = taskError(KEY, errorInfo(Object.assign(new Error("m"), own))) as api.TaskError;
  const { key, path, worker, attempt } = error;
  assertEquals<Pick<api.TaskError, keyof RemoteTask>>({ key, path, worker, attempt }, own);
  const task: RemoteTask = { key: KEY, path: [KEY] };
  assertEquals(error.remoteTask, task);
});

Deno.test("taskError shows the key in an error of the scheduler as Python does", () => {
  const key = canonicalKey(["x", 0]) as Key;
  const error = taskError(key, errorInfo(new ActorLost(key))) as api.TaskError;
  assertEquals<unknown>([error.key, error.remoteTask.key], ["('x', 0)", "('x', 0)"]);
});
