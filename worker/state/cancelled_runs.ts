/**
 * Tracks cancelled tasks that are still running. Each occupies a thread until it finishes. A task that does
 * not finish promptly is interrupted; after a grace period, the executor abandons it and replaces its thread.
 * The scheduler has already forgotten these tasks, so the worker reports how many threads remain free.
 */

import { assert, assertTask } from "../../internal/assert.ts";
import { currentGrace } from "./grace_period.ts";
import type { WorkerMachine } from "./worker_machine.ts";
import type { TaskState } from "./task_state.ts";

/**
 * Seconds after which a cancelled task is interrupted, and its thread stops counting as free. The interrupt
 * is delayed because most tasks finish sooner.
 */
const INTERRUPT_AFTER = 0.1;

/** A cancelled task that is still in the executor. */
export interface CancelledRun {
  /** Time of the cancellation, in the state machine's seconds. */
  readonly since: number;
  /** Seconds from the cancellation until the task is abandoned. */
  grace: number;
  /** Whether the task was interrupted. If so, its result is discarded. */
  isInterrupted: boolean;
  /** Whether the `abandon` instruction was issued. */
  isAbandoned: boolean;
}

/** Starts tracking `ts`, which was cancelled while in the executor. */
export function beginCancelledRun(m: WorkerMachine, ts: TaskState): void {
  assertTask(ts.executingRunId !== null, ts, "is cancelled, but is not in the executor");
  m.timedRuns.delete(ts);
  // Keep an existing record. There is one if the task was requested again, and is now cancelled a second
  // time.
  if (m.cancelledRuns.has(ts)) return;
  m.cancelledRuns.set(ts, { since: m.now, grace: m.cancelGrace, isInterrupted: false, isAbandoned: false });
}

/**
 * Interrupts `tasks`, which are in the executor and about to be cancelled, and all tasks that were cancelled
 * before. A later request then starts them anew.
 */
export function interruptAtOnce(m: WorkerMachine, tasks: readonly TaskState[]): void {
  for (const ts of tasks) beginCancelledRun(m, ts);
  const grace = currentGrace(m);
  for (const [ts, run] of m.cancelledRuns) if (!run.isInterrupted) interrupt(m, ts, run, grace);
}

function interrupt(m: WorkerMachine, { key }: TaskState, run: CancelledRun, grace: number): void {
  run.isInterrupted = true;
  run.grace = grace;
  m.instructions.push({ op: "interrupt", key, reason: "cancelled" });
}

/** Interrupts or abandons the cancelled tasks whose deadlines have passed. */
export function endCancelledRuns(m: WorkerMachine): void {
  let grace: number | undefined;
  for (const [ts, run] of m.cancelledRuns) {
    assertTask(ts.executingRunId !== null, ts, "is tracked as a cancelled run, but is not in the executor");
    if (!run.isInterrupted && run.since + Math.min(INTERRUPT_AFTER, m.cancelGrace) <= m.now) {
      interrupt(m, ts, run, grace ??= currentGrace(m));
    }
    if (run.isAbandoned || run.since + run.grace > m.now) continue;
    run.isAbandoned = true;
    m.note(ts, "abandon");
    m.instructions.push({ op: "abandon", key: ts.key, seconds: m.now - run.since });
  }
}

/** Returns the earliest time at which a cancelled task must be interrupted or abandoned. */
export function cancelledRunsDeadline(m: WorkerMachine): number {
  let next = Infinity;
  for (const { since, grace, isInterrupted, isAbandoned } of m.cancelledRuns.values()) {
    if (!isInterrupted) next = Math.min(next, since + Math.min(INTERRUPT_AFTER, m.cancelGrace));
    if (!isAbandoned) next = Math.min(next, since + grace);
  }
  return next;
}

/** Reports the number of usable threads to the scheduler, if it has changed. */
export function reportThreads(m: WorkerMachine): void { // hot: per batch
  let nthreads = m.nthreads * m.tasksPerThread;
  if (m.cancelledRuns.size > 0) {
    for (const [ts, run] of m.cancelledRuns) if (holdsThread(m, ts, run) && nthreads > 0) nthreads--;
  }
  assert(
    m.cancelledRuns.size <= m.executing.size + m.longRunning.size,
    "There are more cancelled runs than running tasks",
  );
  if (nthreads === m.reportedThreads) return;
  m.reportedThreads = nthreads;
  m.instructions.push({ op: "worker-threads", nthreads, stimulus_id: m.stimulusId });
}

/** Whether a cancelled task blocks a thread. A task that has seceded does not. */
function holdsThread(m: WorkerMachine, ts: TaskState, { isInterrupted }: CancelledRun): boolean {
  return isInterrupted && !m.longRunning.has(ts);
}

/** Maps each cancelled task that still occupies a thread to the seconds since its cancellation. */
export function heldThreads(m: WorkerMachine, now: number): Record<string, number> {
  const seconds: Record<string, number> = Object.create(null);
  for (const [key, since] of m.lostThreads) seconds[key] = now - since;
  for (const [ts, run] of m.cancelledRuns) if (holdsThread(m, ts, run)) seconds[ts.key] = now - run.since;
  return seconds;
}
