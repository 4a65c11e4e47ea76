/**
 * What a worker says to a scheduler that is Dask's own, and hears from it, where that is not the same as with
 * a scheduler of this package.
 *
 * @module
 */

import { getLogger } from "../../runtime/config/logging.ts";
import { type Address, isRecord, type RawMessage } from "../../protocol/messages/types/common.ts";
import { REGISTER_DASK_PLUGIN } from "../../protocol/messages/requests/dask_requests.ts";
import type { Versions } from "../../protocol/messages/types/facts.ts";
import type { RegisterWorker } from "../../protocol/messages/requests/membership.ts";
import type { FieldsOf } from "../../protocol/messages/types/operations.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { RESTART, WORKER_COMMANDS } from "../../protocol/messages/streams/scheduler_worker.ts";
import type { WorkerStreamMessage } from "../../protocol/messages/streams/worker_scheduler.ts";
import { PyObject } from "../../protocol/pickle/pickle.ts";
import { EVAL } from "../../protocol/pickle/python_source.ts";
import { encodePickle } from "../../protocol/pickle/pickle_encode.ts";
import type { ConnectionPool } from "../../comm/rpc/pool.ts";
import { PLUGIN } from "./plugin_source.ts";

const logger = getLogger("distributed.worker");

/** Name of the plugin at the scheduler, which keeps one of each name. */
const PLUGIN_NAME = "deno-workers";
/** The resource that the plugin asks for on behalf of tasks for these workers. */
const RESOURCE = "deno";
/** Reason with which Dask removes a worker: to restart it, because it was silent, or because it retired. */
const REMOVED = "scheduler-remove-worker";

/**
 * Prepares Dask's scheduler for workers of this package. Returns a registration as it takes it.
 *
 * @throws {RpcError} If it does not take the plugin.
 */
export async function registrationForDask(
  registration: FieldsOf<RegisterWorker>,
  pool: Pick<ConnectionPool, "call">,
  scheduler: Address,
  signal: AbortSignal | undefined,
): Promise<FieldsOf<RegisterWorker>> {
  const plugin = encodePickle(new PyObject(EVAL, [PLUGIN]));
  const request = { plugin, name: PLUGIN_NAME, idempotent: true };
  await pool.call(scheduler, REGISTER_DASK_PLUGIN, request, signal);
  const { nthreads, resources } = registration;
  return {
    ...registration,
    // Dask warns each of its clients of workers that have other versions of Python's packages, or none.
    versions: await pool.call(scheduler, SCHEDULER_OPERATIONS.versions, { packages: [] }, signal) as Versions,
    resources: { ...resources, [RESOURCE]: nthreads },
  };
}

/**
 * Returns a message as Dask's scheduler takes it; undefined if it has no use for it. It ends the link of a
 * worker that says anything else.
 */
export function messageForDask(message: WorkerStreamMessage): RawMessage | undefined { // hot: per task
  switch (message.op) {
    case "worker-threads":
    case "check-data":
      return undefined;
    case "fetch-failed":
      logger.warning(message.reason); // the results are asked for again, as Dask's workers do
      return undefined;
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
  /** Whether the worker is being retired, so that its removal is no restart. */
  #isRetiring = false;

  /** Returns the commands of a batch. Those that this worker lacks are passed over, and logged. */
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
        // A thread has short tasks before it runs them. These come back as soon as that is sure.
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
        else logger.warning(`Ignoring "${String(op)}" of Dask's scheduler, which this worker lacks`);
    }
  }
}

/** Returns the resources of a task without the one that every task here needs. */
function ownResources(resources: unknown): unknown {
  if (!isRecord(resources)) return null;
  const { [RESOURCE]: _, ...own } = resources;
  return own;
}

function isKnown(op: unknown): boolean {
  const row = typeof op === "string" && Object.hasOwn(WORKER_COMMANDS, op)
    ? WORKER_COMMANDS[op as keyof typeof WORKER_COMMANDS]
    : undefined;
  return row !== undefined && !("isLacking" in row);
}
