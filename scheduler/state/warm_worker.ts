/**
 * A task that comes right after the end of another one goes to the same worker.
 *
 * Its processor's caches are warm, its thread still waits for tasks, and V8 has compiled its code
 * (`docs/decisions/0100-the-warm-worker.md`).
 *
 * @module
 */

import type { SchedulerMachine } from "./machine.ts";
import type { WorkerState } from "./worker_state.ts";

/** Seconds after its last result for which a worker counts as warm. */
const WARM_SECONDS = 0.1;

/** Returns the warm worker, if it has nothing to do; else `inTurn`. */
export function warmWorkerOr(m: SchedulerMachine, inTurn: WorkerState): WorkerState { // hot: per task
  const { pool } = inTurn;
  const ws = pool.lastToFinish;
  if (ws === null || pool.runtime === "python" || m.now - ws.progressAt > WARM_SECONDS) return inTurn;
  const isFree = pool.idle.has(ws) && ws.processing.size === 0 && ws.nthreads > 0;
  // Results that are kept must not pile up on one worker.
  return isFree && ws.nbytes <= inTurn.nbytes ? ws : inTurn;
}
