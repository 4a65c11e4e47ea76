/**
 * Keeps the last try of a task from workers on which its function fails.
 *
 * A worker that lacks a file fails its tasks at once. So it always has room, and would get all their retries
 * (`docs/decisions/0147-the-last-try-goes-elsewhere.md`).
 *
 * @module
 */

import type { SchedulerMachine } from "./machine.ts";
import { hasPlainInputs, mayMoveTasks, someWorkers } from "./movable.ts";
import { decideWorker, possibleWorkers, threadsInUse } from "./placement.ts";
import type { TaskPrefix } from "./task_prefix.ts";
import { inputBytes, secondsBetween, type TaskState, tickOf } from "./task_state.ts";
import type { WorkerState } from "./worker_state.ts";

/** Maximum seconds that a last try waits for a worker without failures, while its function has no result. */
const PATIENCE_MAX = 600;
/** The same if nothing shows that the function works anywhere. A program is to learn of its bugs soon. */
const UNPROVEN_PATIENCE_MAX = 4;

/** Notes a run that had a result. */
export function noteSuccess(m: SchedulerMachine, prefix: TaskPrefix, ws: WorkerState): void { // hot: per task
  prefix.resultAt = tickOf(m.now);
  ws.failureStreaks?.delete(prefix);
}

/** Notes a run that failed. */
export function noteFailure(prefix: TaskPrefix, ws: WorkerState): void {
  const streaks = ws.failureStreaks ??= new WeakMap();
  streaks.set(prefix, (streaks.get(prefix) ?? 0) + 1);
}

/** Whether a task has failed before, and will not run again if it fails now. */
export function isLastTry(ts: TaskState): boolean { // hot: per task
  return ts.failures > 0 && ts.retries === 0;
}

/** Whether the last try of a task had better wait on `other` than run on `ws`. */
export function avoids(m: SchedulerMachine, ts: TaskState, ws: WorkerState, other: WorkerState): boolean {
  const streak = streakOf(ts, ws);
  if (streak === 0 || streakOf(ts, other) > 0 || threadsInUse(other) === 0) return false;
  const { durationAverage, resultAt } = ts.group.prefix;
  const mayWork = resultAt !== null || other.processing.first?.group.prefix === ts.group.prefix;
  // One failure says little, and the tasks of the other worker may never end.
  const patience = Math.min(2 ** (streak - 1), mayWork ? PATIENCE_MAX : UNPROVEN_PATIENCE_MAX);
  const isRecent = (tick: number) =>
    secondsBetween(tick, tickOf(m.now)) < patience + 2 * Math.max(durationAverage, 0);
  return isRecent(ts.readyAt) || (resultAt !== null && isRecent(resultAt));
}

/** Returns the worker for a last try: `chosen`, unless the function fails there and not on another one. */
export function workerForLastTry(m: SchedulerMachine, ts: TaskState, chosen: WorkerState): WorkerState {
  if (streakOf(ts, chosen) === 0 || !mayMoveTasks(m) || ts.shunned !== null) return chosen;
  if (chosen.pool.runtime === "python" && !hasPlainInputs(m, ts)) return chosen;
  const nbytes = inputBytes(ts);
  const fits = (ws: WorkerState) =>
    (ws.memoryLimit === 0 || nbytes <= ws.memoryLimit) && avoids(m, ts, chosen, ws);
  const candidates = new Set([...possibleWorkers(m, ts) ?? someWorkers(chosen.pool)].filter(fits));
  return candidates.size === 0 ? chosen : decideWorker(m, ts, candidates) ?? chosen;
}

function streakOf({ group }: TaskState, ws: WorkerState): number {
  return ws.failureStreaks?.get(group.prefix) ?? 0;
}
