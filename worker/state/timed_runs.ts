/**
 * Runs that may take only so long (`client.with({ timeout })`). The time counts from the begin of the run,
 * and only the executor knows when that was: a thread may have had other tasks to run first. So it is asked
 * when the time since the hand-over has passed. A run whose time is over is told to end, and has a grace
 * period for that.
 *
 * @module
 */

import { assert, assertTask } from "../../internal/assert.ts";
import { parseTimedelta } from "../../internal/units.ts";
import type { ComputeTask } from "../../protocol/messages/streams/scheduler_worker.ts";
import { currentGrace } from "./grace.ts";
import type { WorkerMachine } from "./machine.ts";
import type { ExecutionAge } from "./stimulus.ts";
import type { TaskState } from "./task_state.ts";

/** A run with a time-out. */
export interface TimedRun {
  /** When something is to be done about it, in the machine's time. */
  dueAt: number;
  /** When its time was over, and it was told to end. */
  overSince: number | undefined;
  /** Seconds that it has to end from then on. */
  grace: number;
}

/** Returns the seconds that a task may run. Clients of Python may write a text such as `"30s"`. */
export function timeoutOf({ annotations: { timeout } }: ComputeTask): number { // hot: per task
  if (timeout === undefined) return Infinity;
  const seconds = typeof timeout === "string" ? secondsOf(timeout) : Number(timeout);
  return seconds > 0 ? seconds : Infinity;
}

/** Returns NaN for a note of a program that has this name by chance. */
function secondsOf(text: string): number {
  try {
    return parseTimedelta(text);
  } catch {
    return NaN;
  }
}

/** The executor got a task. */
export function beginTimedRun(m: WorkerMachine, ts: TaskState): void { // hot: per task
  const timeout = ts.run?.timeout ?? Infinity;
  if (timeout === Infinity) return;
  assertTask(ts.executingRunId !== null, ts, "has a time-out, and the executor does not have it");
  m.timedRuns.set(ts, { dueAt: m.now + timeout, overSince: undefined, grace: m.cancelGrace });
}

/** Handles all deadlines that have passed. */
export function endTimedRuns(m: WorkerMachine): void {
  let grace: number | undefined;
  for (const [ts, run] of m.timedRuns) {
    if (run.dueAt > m.now) continue;
    run.dueAt = Infinity;
    const { key } = ts;
    if (run.overSince === undefined) {
      run.grace = grace ??= currentGrace(m);
      m.instructions.push({ op: "ask-age", key });
    } else {
      m.note(ts, "abandon");
      m.instructions.push({ op: "abandon", key, seconds: m.now - run.overSince });
    }
  }
}

/** The executor says for how long a task has been running; null if it has not begun. */
export function executionAge(m: WorkerMachine, { key, seconds }: ExecutionAge): void {
  const ts = m.tasks.get(key);
  const timed = ts === undefined ? undefined : m.timedRuns.get(ts);
  if (ts === undefined || timed === undefined || timed.overSince !== undefined) return;
  const left = (ts.run?.timeout ?? Infinity) - (seconds ?? 0);
  assert(!Number.isNaN(left), "A task has been running for no time that is a number");
  if (left > 0) {
    timed.dueAt = m.now + left;
    return;
  }
  timed.overSince = m.now;
  timed.dueAt = m.now + timed.grace;
  m.note(ts, "timeout");
  m.instructions.push({ op: "interrupt", key, reason: "timeout" });
}

/** Returns the time of the next deadline. */
export function timedRunsDeadline(m: WorkerMachine): number {
  let next = Infinity;
  for (const { dueAt } of m.timedRuns.values()) if (dueAt < next) next = dueAt;
  return next;
}
