/**
 * Enforces task timeouts (`client.with({ timeout })`). A timeout counts from the start of the run, which only
 * the executor knows, because the task may have been queued in a thread first. So once the timeout has
 * elapsed since submission, the executor is asked for the real run time. A task that has timed out is
 * interrupted, and abandoned after a grace period.
 */

import { assert, assertTask } from "../../internal/assert.ts";
import { parseTimedelta } from "../../internal/units.ts";
import type { ComputeTask } from "../../protocol/messages/streams/scheduler_to_worker.ts";
import { currentGrace } from "./grace_period.ts";
import type { WorkerMachine } from "./worker_machine.ts";
import type { ExecutionAge } from "./stimulus.ts";
import type { TaskState } from "./task_state.ts";

/** A running task that has a timeout. */
export interface TimedRun {
  /** Time of the next check or action, in the state machine's seconds. */
  dueAt: number;
  /** Time at which the task timed out and was interrupted; undefined before that. */
  timedOutAt: number | undefined;
  /** Seconds from the interrupt until the task is abandoned. */
  grace: number;
}

/** Returns a task's timeout in seconds. Python clients may give a string such as `"30s"`. */
export function timeoutOf({ annotations: { timeout } }: ComputeTask): number { // hot: per task
  if (timeout === undefined) return Infinity;
  const seconds = typeof timeout === "string" ? secondsOf(timeout) : Number(timeout);
  return seconds > 0 ? seconds : Infinity;
}

/**
 * Parses a duration. Returns NaN rather than throwing: a user's annotation may be named `timeout` by chance.
 */
function secondsOf(text: string): number {
  try {
    return parseTimedelta(text);
  } catch {
    return NaN;
  }
}

/** Starts tracking a task that was sent to the executor, if it has a timeout. */
export function beginTimedRun(m: WorkerMachine, ts: TaskState): void { // hot: per task
  const timeout = ts.run?.timeout ?? Infinity;
  if (timeout === Infinity) return;
  assertTask(ts.executingRunId !== null, ts, "starts its timeout, but is not in the executor");
  m.timedRuns.set(ts, { dueAt: m.now + timeout, timedOutAt: undefined, grace: m.cancelGrace });
}

/** For each due task, asks the executor for its run time, or abandons it if its grace period is over. */
export function endTimedRuns(m: WorkerMachine): void {
  let grace: number | undefined;
  for (const [ts, run] of m.timedRuns) {
    if (run.dueAt > m.now) continue;
    run.dueAt = Infinity;
    const { key } = ts;
    if (run.timedOutAt === undefined) {
      run.grace = grace ??= currentGrace(m);
      m.instructions.push({ op: "ask-age", key });
    } else {
      m.note(ts, "abandon");
      m.instructions.push({ op: "abandon", key, seconds: m.now - run.timedOutAt });
    }
  }
}

/** Handles the executor's report of a task's run time: interrupts the task, or reschedules the check. */
export function executionAge(m: WorkerMachine, { key, seconds }: ExecutionAge): void {
  const ts = m.tasks.get(key);
  const timed = ts === undefined ? undefined : m.timedRuns.get(ts);
  if (ts === undefined || timed === undefined || timed.timedOutAt !== undefined) return;
  const left = (ts.run?.timeout ?? Infinity) - (seconds ?? 0);
  assert(!Number.isNaN(left), "A task's remaining run time is NaN");
  if (left > 0) {
    timed.dueAt = m.now + left;
    return;
  }
  timed.timedOutAt = m.now;
  timed.dueAt = m.now + timed.grace;
  m.note(ts, "timeout");
  m.instructions.push({ op: "interrupt", key, reason: "timeout" });
}

/** Returns the earliest time at which a task with a timeout needs attention. */
export function timedRunsDeadline(m: WorkerMachine): number {
  let next = Infinity;
  for (const { dueAt } of m.timedRuns.values()) if (dueAt < next) next = dueAt;
  return next;
}
