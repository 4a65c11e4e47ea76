/**
 * A task that comes alone, right after the end of another one, goes to the same worker.
 *
 * Its processor's caches are warm, its thread still waits for tasks, and V8 has compiled its code
 * (`docs/decisions/0100-the-warm-worker.md`).
 *
 * @module
 */

import type { SchedulerMachine } from "./machine.ts";
import type { Pool } from "./pool.ts";
import type { WorkerState } from "./worker_state.ts";

/** Seconds after its last result for which a worker counts as warm. */
const WARM_SECONDS = 0.1;

/** Notes that a worker reports a result, which it does not hold yet. Python's workers always take turns. */
export function noteWarm(ws: WorkerState): void { // hot: per task
  const { pool } = ws;
  if (pool.runtime === "python") return;
  pool.warm = ws;
  pool.warmHeld = ws.hasWhat.size;
}

/** Returns the warm worker if it is to get the next task without inputs; else null. */
export function warmWorker(m: SchedulerMachine, pool: Pool): WorkerState | null { // hot: per task
  const ws = pool.warm;
  if (ws === null || m.now - ws.progressAt > WARM_SECONDS) return null;
  const isAlone = m.recommendations.depth === 0;
  const isFree = pool.idle.has(ws) && ws.processing.size === 0 && ws.nthreads > 0;
  // Results that are kept must not pile up on one worker.
  const wasFreed = ws.hasWhat.size <= pool.warmHeld;
  return isAlone && isFree && wasFreed ? ws : null;
}
