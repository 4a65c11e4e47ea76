/**
 * Losses of threads that only a new process mends: tasks that can't be stopped keep cores busy, or no thread
 * can be started.
 *
 * @module
 */

import { getLogger } from "../../runtime/config/logging.ts";
import { DistributedError } from "../../internal/errors.ts";
import type { Threads } from "../executor/executor.ts";

const logger = getLogger("distributed.worker");

/** Number of tasks that are named. */
const NAMED = 10;

let isForWorkers = false;

/** Says that this process is there for workers alone, and not also for a user's program. */
export function announceOwnProcess(): void {
  isForWorkers = true;
}

/**
 * Returns why a worker of `nthreads` threads has to end, so that a supervisor starts another one: more cores
 * were lost than it has threads, or it can start no thread, and would fail all tasks that it gets. Else
 * `undefined`, also in a user's program: the cores would still be busy there, and no other worker comes.
 */
export function reasonToEnd({ lost, lostCount, failure }: Threads, nthreads: number): Error | undefined {
  if (!isForWorkers) return undefined;
  if (failure !== undefined) {
    logger.error(`Closing: ${failure.message}`);
    return failure;
  }
  if (lostCount <= nthreads) return undefined;
  const keys = [...lost.keys()].slice(0, NAMED).join(", ");
  const text = `${lostCount} cores are kept busy by tasks that can't be stopped (${keys}), and this worker ` +
    `has ${nthreads} threads`;
  logger.error(`Closing: ${text}. They are free when this process has ended`);
  return new DistributedError("CORES_LOST", text);
}
