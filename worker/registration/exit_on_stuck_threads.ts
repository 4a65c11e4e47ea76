/**
 * Decides when a worker must exit because only a new process can restore its threads: either unstoppable
 * tasks occupy too many cores, or no new thread can be started.
 */

import { getLogger } from "../../runtime/config/logging.ts";
import { DistributedError } from "../../internal/errors.ts";
import type { Threads } from "../executor/executor.ts";

const logger = getLogger("distributed.worker");

/** Maximum number of task keys listed in the error message. */
const KEYS_LISTED_MAX = 10;

let isDedicatedProcess = false;

/** Declares that this process runs only workers, and no user code that an exit would interrupt. */
export function announceOwnProcess(): void {
  isDedicatedProcess = true;
}

/**
 * Returns the error with which a worker should exit so that a supervisor restarts it, or `undefined` to keep
 * running. A worker exits if unstoppable tasks occupy more than `nthreads` cores, or if it cannot start
 * threads and would fail every task. A worker that runs inside a user's program never exits. Closing it would
 * not free the cores, because the process keeps running, and no supervisor would replace it.
 */
export function reasonToExit({ lost, lostCount, failure }: Threads, nthreads: number): Error | undefined {
  if (!isDedicatedProcess) return undefined;
  if (failure !== undefined) {
    logger.error(`Closing: ${failure.message}`);
    return failure;
  }
  if (lostCount <= nthreads) return undefined;
  const keys = [...lost.keys()].slice(0, KEYS_LISTED_MAX).join(", ");
  const text = `${lostCount} cores are kept busy by tasks that can't be stopped (${keys}), and this worker ` +
    `has ${nthreads} threads`;
  logger.error(`Closing: ${text}. Exiting the process frees them`);
  return new DistributedError("CORES_LOST", text);
}
