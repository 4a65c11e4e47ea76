/** Errors with which the scheduler itself fails a task. */

import { bytesText } from "../../../internal/units.ts";
import { keyText } from "../../../protocol/msgpack/canonical_keys.ts";
import { PyGlobal, PyObject } from "../../../protocol/pickle/decode.ts";
import { pythonKey } from "../../../protocol/values/python/convert.ts";
import { TO_PYTHON } from "../../../protocol/values/errors/remote_error.ts";
import type { Address, Key } from "../../../protocol/messages/types/field_validators.ts";
import { type Runtime, WORKER_FOR } from "../../../protocol/messages/types/run_spec.ts";
import { hostOf } from "../../../protocol/messages/types/address.ts";
import type { WorkerInfo } from "./records/worker_state.ts";

/** Python module that defines Dask's equivalents of these classes. */
const MODULE = "distributed.scheduler";

/** What to do about tasks whose workers are killed for memory. */
export const MEMORY_CURE =
  "Split the data into smaller parts (in a Bag: a lower blockSize, or more partitions), " +
  "run fewer tasks at once with --nthreads, or start workers with a higher --memory-limit";

/** Too many workers died while they ran the task. */
export class KilledWorker extends Error {
  /** Class name. */
  override readonly name = "KilledWorker";
  /** Key of the task. */
  readonly key: Key;
  /** The worker that died last. */
  readonly lastWorker: Address;
  readonly #deaths: number;
  readonly #info: WorkerInfo;

  /**
   * @param deaths Number of workers that died while running the task.
   * @param wasForMemory Whether the last one was killed for exceeding its memory limit.
   */
  constructor(key: Key, last: WorkerInfo, deaths: number, wasForMemory = false) {
    const why = wasForMemory
      ? `, which exceeded its memory limit of ${bytesText(last.memory_limit ?? 0)}. ${MEMORY_CURE}`
      : ". Its log may tell what went wrong";
    super(
      `Attempted to run task "${
        keyText(key)
      }" on ${deaths} workers, but all of them died while running it. ` +
        `The last one was ${last.address}${why}`,
    );
    this.stack = stackOf(this);
    this.key = key;
    this.lastWorker = last.address;
    this.#info = last;
    this.#deaths = deaths;
  }

  /** Returns Dask's exception. A `SimpleNamespace` with the same fields stands in for its `WorkerState`. */
  [TO_PYTHON](): PyObject {
    const info = this.#info;
    const worker = new PyObject(new PyGlobal("types", "SimpleNamespace"), [], {
      address: info.address,
      name: info.isNumbered === true ? Number(info.name) : info.name,
      host: hostOf(info.address),
      nthreads: info.nthreads,
      memory_limit: info.memory_limit,
      local_directory: info.local_directory ?? "",
      nanny: info.nanny ?? null,
      pid: info.pid ?? 0,
      server_id: info.server_id ?? null,
    });
    const { key } = this;
    return new PyObject(new PyGlobal(MODULE, "KilledWorker"), [
      pythonKey(key),
      worker,
      this.#deaths - 1,
    ]);
  }
}

/** No worker could run a task in time. */
export class NoWorkerError extends Error {
  /** Class name, the same as in Dask. */
  override readonly name = "NoWorkerError";
  /** Key of the task. */
  readonly key: Key;
  readonly #python: PyObject;

  /** Builds a message that lists the workers and resources that the task needs. */
  constructor(
    key: Key,
    timeout: number,
    workers: readonly string[] | null,
    resources: Readonly<Record<string, number>> | null,
    runtime: Runtime,
  ) {
    const needs = [
      ...workers === null ? [] : [`one of the workers ${workers.slice(0, 10).map(keyText).join(", ")}`],
      ...resources === null ? [] : [`the resources ${JSON.stringify(resources)}`],
    ].join(", and ");
    super(
      `Task "${keyText(key)}" could not run within ${timeout} s: ${
        needs === ""
          ? `no ${WORKER_FOR[runtime]} was available`
          : `no worker meets its constraints. It needs ${needs}`
      } (distributed.scheduler.no-workers-timeout)`,
    );
    this.stack = stackOf(this);
    this.key = key;
    const names = new PyObject(new PyGlobal("builtins", "set"), [(workers ?? []).map(pythonKey)]);
    const hosts = new PyObject(new PyGlobal("builtins", "set"), []);
    this.#python = needs === ""
      ? new PyObject(new PyGlobal(MODULE, "NoWorkerError"), [pythonKey(key), timeout])
      : new PyObject(new PyGlobal(MODULE, "NoValidWorkerError"), [
        pythonKey(key),
        hosts,
        names,
        resources ?? {},
        timeout,
      ]);
  }

  /** Returns Dask's `NoWorkerError`, or `NoValidWorkerError` if the task has constraints. */
  [TO_PYTHON](): PyObject {
    return this.#python;
  }
}

/** The worker that hosted an actor is gone. An actor has mutable state, so it can't be recomputed. */
export class ActorLost extends Error {
  /** Name of the error: that of the corresponding Python exception. */
  override readonly name = "RuntimeError";
  /** Stable error code. */
  readonly code = "ACTOR_LOST";
  /** Key of the task that created the actor. */
  readonly key: Key;

  /** @param key Key of the task that created the actor. */
  constructor(key: Key) {
    super(`Worker holding Actor was lost: "${keyText(key)}"`);
    this.stack = stackOf(this);
    this.key = key;
  }
}

/** A lost result was recomputed and came out different, although the earlier one has been used. */
export class ResultChanged extends Error {
  /** Name of the error: that of the corresponding Python exception. */
  override readonly name = "RuntimeError";
  /** Stable error code. */
  readonly code = "RESULT_CHANGED";
  /** Key of the task. */
  readonly key: Key;

  /**
   * @param fn Name of the task's function.
   * @param steps For a task of a Bag or a Table: the user's steps that it runs.
   */
  constructor(key: Key, fn: string, steps?: string) {
    const cause = steps === undefined
      ? `its function "${fn}" returned a different one when it ran again. The first result has been used, ` +
        "so the two would contradict each other. Make the result depend only on the arguments (pass in a " +
        "seed, an id or the time; the order of properties counts too), keep more copies with " +
        "client.replicate(), or accept a new result with retry()"
      : `${steps || fn} gave different rows when it ran again. Rows that came from the first run have been ` +
        "read or written, so the two would contradict each other. Run the job again. To prevent this, " +
        "write the rows that vary to files, and read them in a second job; or compute random numbers and " +
        "times from a seed or a value that you pass in";
    super(`The result of task "${keyText(key)}" was lost or freed, and ${cause}`);
    this.stack = stackOf(this);
    this.key = key;
  }
}

/** The inputs and arguments of a task don't fit into the worker's memory. */
export class InputsTooLarge extends Error {
  /** Name of the error: that of the corresponding Python exception. */
  override readonly name = "MemoryError";
  /** Stable error code. */
  readonly code = "INPUTS_TOO_LARGE";
  /** Key of the task. */
  readonly key: Key;

  /** Builds a message with the size of the inputs and the worker's memory limit. */
  constructor(key: Key, nbytes: number, worker: Address, memoryLimit: number) {
    super(
      `Cannot run task "${
        keyText(key)
      }": it has ${nbytes} bytes worth of input dependencies, but worker ${worker} ` +
        `has memory_limit set to ${memoryLimit} bytes. ${
          key.startsWith("finalize")
            ? "It seems that you called client.compute() on a large collection. "
            : ""
        }Pass smaller inputs and arguments, or start workers with a higher --memory-limit`,
    );
    this.stack = stackOf(this);
    this.key = key;
  }
}

/** No worker that may run a task can fetch one of its inputs, and the input can't be computed elsewhere. */
export class InputUnreachable extends Error {
  /** Class name. */
  override readonly name = "InputUnreachable";
  /** Stable error code. */
  readonly code = "INPUT_UNREACHABLE";
  /** Key of the task. */
  readonly key: Key;

  /** @param reason Why the input can't be fetched from `holder`. */
  constructor(key: Key, input: Key, holder: Address, reason: string) {
    super(
      `Cannot run task "${keyText(key)}": its input "${
        keyText(input)
      }" is on worker ${holder}, and can't be fetched from there: ` +
        `${reason}. The input can't be recomputed on another worker, either`,
    );
    this.stack = stackOf(this);
    this.key = key;
  }
}

/** All workers that may run a task have expired certificates. */
export class CertificateExpired extends Error {
  /** Class name. */
  override readonly name = "CertificateExpired";
  /** Stable error code. */
  readonly code = "CERTIFICATE_EXPIRED";
  /** Key of the task. */
  readonly key: Key;

  /** @param reason Names one of the workers, and the cure. */
  constructor(key: Key, reason: string) {
    super(`Cannot run task "${keyText(key)}": no worker with a valid certificate may run it, and ${reason}`);
    this.stack = stackOf(this);
    this.key = key;
  }
}

/** A task needs a Python worker, and the scheduler admits none. */
export class PythonWorkersRefused extends Error {
  /** Class name. */
  override readonly name = "PermissionError";
  /** Stable error code. */
  readonly code = "PYTHON_WORKERS_REFUSED";
  /** Key of the task. */
  readonly key: Key;

  /** @param reason Sentences with the cause and the cure. */
  constructor(key: Key, reason: string) {
    super(`Cannot run task "${keyText(key)}": it needs a Python worker. ${reason}`);
    this.stack = stackOf(this);
    this.key = key;
  }
}

/** A task exceeds the message size limit of its worker. */
export class TaskTooLarge extends Error {
  /** Class name. */
  override readonly name = "RangeError";
  /** Stable error code. */
  readonly code = "MESSAGE_TOO_LARGE";
  /** Key of the task. */
  readonly key: Key;

  /** @param reason Which limit the task exceeds. */
  constructor(key: Key, worker: Address, reason: string) {
    super(`Cannot send task "${keyText(key)}" to worker ${worker}: ${reason}`);
    this.stack = stackOf(this);
    this.key = key;
  }
}

/**
 * Returns a stack trace without frames. The scheduler's frames say nothing about the task, and would differ
 * when a recording is replayed.
 */
function stackOf({ name, message }: Error): string {
  return `${name}: ${message}`;
}
