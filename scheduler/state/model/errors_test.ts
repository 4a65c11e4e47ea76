import { assert, assertEquals } from "@std/assert";
import type { Address, Key } from "../../../protocol/messages/types/field_validators.ts";
import { canonicalKey } from "../../../protocol/msgpack/canonical_keys.ts";
import { decodePickle, PyGlobal, PyObject, PyTuple } from "../../../protocol/pickle/decode.ts";
import { decodeError, encodeError, pickleError } from "../../../protocol/values/errors/remote_error.ts";
import { InputsTooLarge, KilledWorker, NoWorkerError } from "./errors.ts";
import type { WorkerInfo } from "./records/worker_state.ts";

function infoOf(address: Address): WorkerInfo {
  return { address, name: "7", isNumbered: true, status: "running", nthreads: 2, memory_limit: 1000, pid: 5 };
}

Deno.test("Errors of the scheduler have no stack frames, so that a replay sends identical messages", () => {
  const key = "x-1" as Key;
  const worker = "tls://10.0.0.1:1" as Address;
  for (const error of [new KilledWorker(key, infoOf(worker), 3), new InputsTooLarge(key, 10, worker, 5)]) {
    assertEquals(error.stack, `${error.name}: ${error.message}`);
  }
});

Deno.test("Python gets Dask's own classes for tasks that nobody could run", () => {
  const key = canonicalKey(["x", 1]) as Key;
  const worker = "tls://10.0.0.1:1" as Address;
  const seen = (error: Error) => {
    assertEquals(decodeError(encodeError(error)).name, error.name);
    const exception = decodePickle(pickleError(error));
    assert(exception instanceof PyObject && exception.callable instanceof PyGlobal);
    const [task, ...others] = exception.args;
    assertEquals(task, new PyTuple(["x", 1]));
    const last = others[0] instanceof PyObject ? [others[0].state, ...others.slice(1)] : others;
    return [`${exception.callable.module}.${exception.callable.name}`, ...last];
  };
  assertEquals(seen(new KilledWorker(key, infoOf(worker), 4)), [
    "distributed.scheduler.KilledWorker",
    new Map<string, unknown>([
      ["address", worker],
      ["name", 7],
      ["host", "10.0.0.1"],
      ["nthreads", 2],
      ["memory_limit", 1000],
      ["local_directory", ""],
      ["nanny", null],
      ["pid", 5],
      ["server_id", null],
    ]),
    3,
  ]);
  assertEquals(seen(new NoWorkerError(key, 5, null, null, "python")), [
    "distributed.scheduler.NoWorkerError",
    5,
  ]);
  const [name, , workers, resources, timeout] = seen(
    new NoWorkerError(key, 5, ["a", canonicalKey(7) as string], { GPU: 1 }, "deno"),
  );
  assertEquals(
    [name, resources, timeout],
    ["distributed.scheduler.NoValidWorkerError", new Map([["GPU", 1]]), 5],
  );
  assert(workers instanceof PyObject);
  assertEquals(workers.args, [["a", 7]]);
});

Deno.test("NoWorkerError says what the task needs, and which setting ended the wait", () => {
  assertEquals(
    new NoWorkerError("x" as Key, 5, ["a", "b"], { GPU: 1 }, "deno").message,
    'Task "x" could not run within 5 s: no worker meets its constraints. It needs one of the workers a, b, and the ' +
      'resources {"GPU":1} (distributed.scheduler.no-workers-timeout)',
  );
});

Deno.test("NoWorkerError names no workers to Python if the task only needs resources", () => {
  const exception = decodePickle(pickleError(new NoWorkerError("x" as Key, 5, null, { GPU: 1 }, "python")));
  assert(exception instanceof PyObject);
  const [, , workers] = exception.args;
  assert(workers instanceof PyObject);
  assertEquals(workers.args, [[]]);
});
