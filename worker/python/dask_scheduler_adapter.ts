/**
 * The adapter through which a worker talks to Dask's Python scheduler. It covers every difference from this
 * package's scheduler on the worker's stream.
 */

import type { Comm } from "../../comm/core/comm.ts";
import { isPython } from "../../comm/core/handshake.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import { type Address, isRecord, type RawMessage } from "../../protocol/messages/types/field_validators.ts";
import { REGISTER_DASK_PLUGIN } from "../../protocol/messages/requests/dask_scheduler_requests.ts";
import type { Versions } from "../../protocol/messages/monitoring/cluster_info.ts";
import type { RegisterWorker } from "../../protocol/messages/requests/membership.ts";
import type { FieldsOf } from "../../protocol/messages/types/operation_table.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { RESTART, WORKER_COMMANDS } from "../../protocol/messages/streams/scheduler_to_worker.ts";
import type { WorkerStreamMessage } from "../../protocol/messages/streams/worker_to_scheduler.ts";
import { PyObject } from "../../protocol/pickle/decode.ts";
import { EVAL, pythonConstants } from "../../protocol/pickle/function_from_source.ts";
import { encodePickle } from "../../protocol/pickle/encode.ts";
import type { ConnectionPool } from "../../comm/rpc/pool.ts";
import type { NativeSpec, OpaqueSpec } from "../../protocol/messages/types/run_spec.ts";
import type { Executor } from "../executor/executor.ts";
import { DENO_TASK_PY } from "../../protocol/messages/types/embedded.generated.ts";
import { LOOSE_ANNOTATION } from "../../protocol/messages/types/opaque_deno_task.ts";
import { DaskTaskDecoder } from "./dask_task_decoder.ts";
import { SCHEDULER_PLUGIN_PY } from "./embedded.generated.ts";

const logger = getLogger("distributed.worker");

const SOURCE = pythonConstants({ LOOSE_ANNOTATION }) + DENO_TASK_PY + SCHEDULER_PLUGIN_PY;

/**
 * A Python expression that evaluates to the plugin of `scheduler_plugin.py`. The source is sent with the
 * request, so nothing has to be installed on Dask's scheduler.
 */
const PLUGIN = `(lambda source, names: (exec(source, names), names["DenoWorkers"])[1]())(${
  JSON.stringify(SOURCE)
}, {"__name__": "deno_workers"})`;

/** Name of the scheduler plugin. The scheduler keeps one plugin per name. */
const PLUGIN_NAME = "deno-workers";
/** The abstract resource by which the plugin restricts JavaScript tasks to Deno workers. */
const RESOURCE = "deno";
/**
 * The close reason that Dask's scheduler sends whenever it removes a worker: for a restart, after missed
 * heartbeats, or for retirement.
 */
const REMOVED = "scheduler-remove-worker";

/** Adapts one worker's scheduler stream to Dask's Python scheduler. */
export class DaskSchedulerAdapter {
  /** Converts an outgoing message; see {@linkcode messageForDask}. */
  readonly toScheduler = messageForDask;
  /** Converts a batch of incoming commands; see {@linkcode DaskCommands}. */
  readonly fromScheduler = new DaskCommands().translate;
  readonly #address: Address;

  private constructor(address: Address) {
    this.#address = address;
  }

  /** Returns an adapter if `comm` leads to Dask's Python scheduler; undefined for any other. */
  static ifNeeded(comm: Comm): DaskSchedulerAdapter | undefined {
    return isPython(comm.peerInfo) ? new DaskSchedulerAdapter(comm.peerAddress) : undefined;
  }

  /**
   * Installs the scheduler plugin for Deno workers, and returns `registration` in the form that Dask expects.
   *
   * @throws {RpcError} If the scheduler rejects the plugin.
   */
  async prepareRegistration(
    registration: FieldsOf<RegisterWorker>,
    pool: Pick<ConnectionPool, "call">,
    signal: AbortSignal | undefined,
  ): Promise<FieldsOf<RegisterWorker>> {
    const plugin = encodePickle(new PyObject(EVAL, [PLUGIN]));
    const request = { plugin, name: PLUGIN_NAME, idempotent: true };
    await pool.call(this.#address, REGISTER_DASK_PLUGIN, request, signal);
    // Echo the scheduler's own versions, or Dask would warn every client of a version mismatch.
    const versions = await pool.call(this.#address, SCHEDULER_OPERATIONS.versions, { packages: [] }, signal);
    const { nthreads, resources } = registration;
    return {
      ...registration,
      versions: versions as Versions,
      resources: { ...resources, [RESOURCE]: nthreads },
    };
  }

  /** Returns a function that decodes this scheduler's tasks for `executor`. */
  taskDecoder(executor: Executor): (spec: OpaqueSpec) => NativeSpec {
    return new DaskTaskDecoder(executor).read;
  }
}

/**
 * Converts a message for Dask's scheduler, or returns undefined to drop it. That scheduler disconnects a
 * worker that sends an unknown operation or field.
 */
export function messageForDask(message: WorkerStreamMessage): RawMessage | undefined { // hot: per task
  switch (message.op) {
    case "worker-threads":
    case "check-data":
    case "task-output":
    case "pending-work":
    case "rows-counted":
    case "permits-used":
    case "retry-after":
      return undefined;
    case "fetch-failed":
      logger.warning(message.reason); // the fetch is retried, as on Dask's workers
      return undefined;
    case "task-finished": {
      const { checksum: _, omissions: __, cached: ___, parts, ...known } = message;
      // Dask counts all bytes of an input for each task, and fails one whose inputs exceed a worker's memory.
      // A task usually takes one part.
      if (parts !== undefined) known.nbytes = Math.ceil(known.nbytes / Math.max(parts.length, 1));
      return known as unknown as RawMessage;
    }
    case "reschedule": {
      const { op, key, stimulus_id } = message;
      return { op, key, stimulus_id };
    }
    default:
      return message as unknown as RawMessage;
  }
}

/** Translates the commands of Dask's scheduler. */
export class DaskCommands {
  /** Whether the worker is retiring, in which case its removal is not a restart. */
  #isRetiring = false;

  /** Translates a batch of commands. Unsupported ones are logged and skipped. */
  readonly translate = (batch: readonly RawMessage[]): readonly RawMessage[] => { // hot: per batch
    const commands: RawMessage[] = [];
    for (const message of batch) this.#add(message, commands);
    return commands;
  };

  #add(message: RawMessage, commands: RawMessage[]): void { // hot: per task
    const { op, key, stimulus_id } = message;
    switch (op) {
      case "compute-task":
        commands.push({ ...message, resource_restrictions: ownResources(message["resource_restrictions"]) });
        break;
      case "steal-request":
        // Also send `recall-tasks`, because `steal-request` can't take back a task that is queued in a
        // thread.
        commands.push(message, { op: "recall-tasks", keys: [key], stimulus_id });
        break;
      case "worker-status-change":
        this.#isRetiring = message["status"] === "closing_gracefully";
        commands.push(message);
        break;
      case "close": {
        const isRestart = message["reason"] === REMOVED && !this.#isRetiring;
        commands.push(isRestart ? { ...message, reason: RESTART } : message);
        break;
      }
      default:
        if (isKnown(op)) commands.push(message);
        else {
          logger.warning(
            `Ignoring "${String(op)}" from Dask's scheduler: this worker does not support it`,
          );
        }
    }
  }
}

/** Returns a task's resource restrictions without the `deno` resource that the plugin added. */
function ownResources(resources: unknown): unknown {
  if (!isRecord(resources)) return null;
  const { [RESOURCE]: _, ...own } = resources;
  return own;
}

function isKnown(op: unknown): boolean {
  const row = typeof op === "string" && Object.hasOwn(WORKER_COMMANDS, op)
    ? WORKER_COMMANDS[op as keyof typeof WORKER_COMMANDS]
    : undefined;
  return row !== undefined && !("isUnimplemented" in row);
}
