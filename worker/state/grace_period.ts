/** Computes the grace period: how long an interrupted task has to stop before its thread is replaced. */

import type { WorkerMachine } from "./worker_machine.ts";

/**
 * Number of interrupted tasks that can close their own `Client` connections within one grace period. Closing
 * this many takes 0.125 s on an idle machine.
 */
const CLIENTS_PER_GRACE = 200;

/**
 * Returns the grace period, in seconds, for tasks that are interrupted now. It is longer if many seceded
 * tasks are stopped together, because they close their clients one after another.
 */
export function currentGrace(m: WorkerMachine): number {
  if (m.longRunning.size <= CLIENTS_PER_GRACE) return m.cancelGrace;
  let count = 0;
  for (const ts of m.cancelledRuns.keys()) if (m.longRunning.has(ts)) count++;
  for (const [ts, { dueAt, timedOutAt }] of m.timedRuns) {
    const isAsked = dueAt === Infinity;
    const isEnding = isAsked || timedOutAt !== undefined || dueAt <= m.now + m.cancelGrace;
    if (isEnding && m.longRunning.has(ts)) count++;
  }
  return m.cancelGrace * Math.max(1, count / CLIENTS_PER_GRACE);
}
