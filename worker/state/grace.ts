/**
 * How long a task that is stopped has to end by itself, before its thread is replaced.
 *
 * @module
 */

import type { WorkerMachine } from "./machine.ts";

/** Tasks with a client that can end within one grace. On an idle machine they need an eighth of a second. */
const CLIENTS_PER_GRACE = 200;

/**
 * Returns the seconds of grace for tasks that are stopped now. There are more if many that have seceded are
 * stopped together: they close their clients one after the other.
 */
export function currentGrace(m: WorkerMachine): number {
  if (m.longRunning.size <= CLIENTS_PER_GRACE) return m.cancelGrace;
  let count = 0;
  for (const ts of m.cancelledRuns.keys()) if (m.longRunning.has(ts)) count++;
  for (const [ts, { dueAt, overSince }] of m.timedRuns) {
    const isAsked = dueAt === Infinity;
    const isEnding = isAsked || overSince !== undefined || dueAt <= m.now + m.cancelGrace;
    if (isEnding && m.longRunning.has(ts)) count++;
  }
  return m.cancelGrace * Math.max(1, count / CLIENTS_PER_GRACE);
}
