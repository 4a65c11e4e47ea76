/**
 * Cancelled tasks that are still running. Each holds a thread until it ends. If it does not soon, it is told
 * to, and after its grace period the executor ends it and replaces the thread. The scheduler has forgotten
 * these tasks, so the worker reports how many threads are left.
 *
 * @module
 */

import { assert, assertTask } from "../../internal/assert.ts";
import { currentGrace } from "./grace.ts";
import type { WorkerMachine } from "./machine.ts";
import type { TaskState } from "./task_state.ts";
import { beginTimedRun } from "./timed_runs.ts";

/**
 * Seconds after which a cancelled task is told to end, and its thread no longer counts as free. Most tasks
 * end sooner, and some are wanted again at once.
 */
const TOLD_AFTER = 0.1;

/** A cancelled task that the executor still has. */
export interface CancelledRun {
  /** When it was cancelled, in the machine's time. */
  readonly since: number;
  /** Seconds from then until it is abandoned. */
  grace: number;
  /** Whether it was told to end, so that its result would not count. */
  isTold: boolean;
  /** Whether the executor was told to abandon it. */
  isAbandoned: boolean;
}

/** Notes that `ts` was cancelled while the executor has it. */
export function beginCancelledRun(m: WorkerMachine, ts: TaskState): void {
  assertTask(ts.executingRunId !== null, ts, "is a cancelled run, and the executor does not have it");
  m.timedRuns.delete(ts);
  // It may have been told before, and wanted again since.
  if (m.cancelledRuns.has(ts)) return;
  m.cancelledRuns.set(ts, { since: m.now, grace: m.cancelGrace, isTold: false, isAbandoned: false });
}

/**
 * `ts` is wanted again while the executor has it: it goes on as if nothing had happened. If it was told to
 * end, that stands, and it runs again afterwards.
 */
export function resumeCancelledRun(m: WorkerMachine, ts: TaskState): void {
  if (m.cancelledRuns.get(ts)?.isTold === true) return;
  m.cancelledRuns.delete(ts);
  beginTimedRun(m, ts);
}

/** Handles all deadlines that have passed. */
export function endCancelledRuns(m: WorkerMachine): void {
  let grace: number | undefined;
  for (const [ts, run] of m.cancelledRuns) {
    assertTask(ts.executingRunId !== null, ts, "is a cancelled run, and does not run");
    if (!run.isTold && run.since + Math.min(TOLD_AFTER, m.cancelGrace) <= m.now) {
      run.isTold = true;
      run.grace = grace ??= currentGrace(m);
      m.instructions.push({ op: "interrupt", key: ts.key, reason: "cancelled" });
    }
    if (run.isAbandoned || run.since + run.grace > m.now) continue;
    run.isAbandoned = true;
    m.note(ts, "abandon");
    m.instructions.push({ op: "abandon", key: ts.key, seconds: m.now - run.since });
  }
}

/** Returns the time of the next deadline. */
export function cancelledRunsDeadline(m: WorkerMachine): number {
  let next = Infinity;
  for (const { since, grace, isTold, isAbandoned } of m.cancelledRuns.values()) {
    if (!isTold) next = Math.min(next, since + Math.min(TOLD_AFTER, m.cancelGrace));
    if (!isAbandoned) next = Math.min(next, since + grace);
  }
  return next;
}

/** Tells the scheduler how many threads take tasks, if that has changed. */
export function tellThreads(m: WorkerMachine): void { // hot: per batch
  let nthreads = m.nthreads * m.tasksPerThread;
  if (m.cancelledRuns.size > 0) {
    for (const [ts, run] of m.cancelledRuns) if (holdsThread(m, ts, run) && nthreads > 0) nthreads--;
  }
  assert(
    m.cancelledRuns.size <= m.executing.size + m.longRunning.size,
    "More runs were cancelled than there are",
  );
  if (nthreads === m.toldThreads) return;
  m.toldThreads = nthreads;
  m.instructions.push({ op: "worker-threads", nthreads, stimulus_id: m.stimulusId });
}

/** Whether a cancelled task takes a thread from others; one that has seceded does not. */
function holdsThread(m: WorkerMachine, ts: TaskState, { isTold }: CancelledRun): boolean {
  return isTold && !m.longRunning.has(ts);
}

/** Cancelled tasks that hold threads at the time `now`, with the seconds since they were cancelled. */
export function heldThreads(m: WorkerMachine, now: number): Record<string, number> {
  const seconds: Record<string, number> = Object.create(null);
  for (const [key, since] of m.lostThreads) seconds[key] = now - since;
  for (const [ts, run] of m.cancelledRuns) if (holdsThread(m, ts, run)) seconds[ts.key] = now - run.since;
  return seconds;
}
