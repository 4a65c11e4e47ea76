/**
 * Holds back ready tasks that may not start yet. Every task passes this check before it is placed. A task is
 * held back for one of three reasons:
 *
 * - It is waiting out its retry delay (`model/retries.ts`).
 * - It is suspended: only disconnected clients need it (`model/suspended_tasks.ts`).
 * - Its limit has no room (`model/limiter.ts`).
 *
 * Such a task is in the state `waiting`, and no worker has it.
 */

import type { Key } from "../../../../protocol/messages/types/field_validators.ts";
import type { Check } from "../../model/extension.ts";
import type { SchedulerMachine } from "../../model/scheduler_machine.ts";
import { State, type TaskState } from "../../model/task_state.ts";
import type { WorkerState } from "../../model/worker_state.ts";

/** Holds back a ready task if it may not start now. Returns whether it did. */
export function holdBack(m: SchedulerMachine, ts: TaskState): boolean { // hot: per task
  if (!m.mayBeHeldBack(ts)) return false;
  const isStopped = m.pauses.has(ts) || m.suspended.has(ts) || ts.waitingOn.size > 0;
  if (!isStopped && m.limiters.of(ts)?.holders.has(ts) === true) return false;
  // A task that waits for a worker returns to the state `waiting`, and so comes here again.
  if (ts.state !== State.WAITING) m.recommendations.add(ts, State.WAITING);
  else if (isStopped) m.limiters.remove(ts);
  else if (ts.limit !== null) m.limiters.add(ts, ts.limit);
  return true;
}

/** Updates the limiters and the suspended tasks after a task has left the state `start`. */
export function noteStateChange(m: SchedulerMachine, ts: TaskState, start: State): void {
  const isUnderway = ts.state === State.WAITING || ts.state === State.QUEUED || ts.state === State.PROCESSING;
  if (ts.limit !== null && !isUnderway) {
    // If no start was reported, as for a cancelled task or a lost worker, the task may have just started.
    if (start === State.PROCESSING) m.limiters.noteStart(ts, m.now);
    // A task that no worker can run gives up its permit too, or it would block the others.
    m.limiters.remove(ts);
  }
  if (m.suspended.isActive && (start === State.RELEASED || !isUnderway)) {
    m.suspended.touch(ts);
    for (const dts of ts.dependencies) m.suspended.touch(dts);
  }
}

/** Whether {@linkcode reviewHeldBack} has something to do. */
export function isReviewDue(m: SchedulerMachine, now: number): boolean { // hot: per task
  return m.suspended.hasChanges || m.limiters.deadline <= now;
}

/**
 * Stops the tasks that were suspended, and recommends placing those that may start now. No other
 * recommendation may be pending.
 */
export function reviewHeldBack(m: SchedulerMachine): void {
  const ready: TaskState[] = [];
  const sent: TaskState[] = [];
  for (const ts of m.suspended.takeChanged()) {
    if (ts.processingOn !== null || ts.sentAheadTo !== null) {
      if (m.suspended.has(ts)) sent.push(ts);
    } else if (ts.state > State.RELEASED && ts.state < State.PROCESSING && ts.waitingOn.size === 0) {
      if (m.suspended.has(ts)) m.limiters.remove(ts);
      ready.push(ts); // `holdBack` decides anew
    }
  }
  for (const [ws, tasks] of Map.groupBy(sent, (ts) => ts.processingOn ?? ts.sentAheadTo as WorkerState)) {
    recall(m, ws, tasks);
  }
  m.recommendAll(ready.length > 0 ? ready : m.limiters.grant(m.now), State.PROCESSING);
}

/** Asks a worker to give back those of `tasks` that it has not started. The others run to their end. */
function recall(m: SchedulerMachine, ws: WorkerState, tasks: readonly TaskState[]): void {
  const { stimulusId: stimulus_id, outbox } = m;
  if (ws.pool.runtime === "deno") {
    const keys: Key[] = tasks.map(({ key }) => key);
    return outbox.sendToWorker(ws, { op: "recall-tasks", keys, stimulus_id });
  }
  for (const ts of tasks) {
    if (!ws.recalled.has(ts)) ws.addRecalled(ts, { to: null, scan: m.stealing.scans });
    outbox.sendToWorker(ws, { op: "steal-request", key: ts.key, stimulus_id });
  }
}

/** Whether a ready task in the state `waiting` has a reason to be there. */
export function isHeldBack(m: SchedulerMachine, ts: TaskState): boolean {
  return m.pauses.has(ts) || m.suspended.has(ts) || m.limiters.of(ts)?.waiting.has(ts) === true;
}

/** Checks that exactly the right tasks are held back. */
export function checkHeldBack(check: Check, m: SchedulerMachine): void {
  check(!m.suspended.hasChanges, "changes of the suspended tasks are still pending");
  let suspended = 0;
  for (const ts of m.tasks.values()) {
    const isSuspended = m.suspended.has(ts);
    const isPlaceable = ts.state === State.QUEUED || ts.state === State.NO_WORKER;
    const limiter = m.limiters.of(ts);
    if (isSuspended) suspended++;
    check(isSuspended === m.suspended.qualifies(ts), `"${ts.key}" is wrongly suspended, or wrongly not`);
    check(!isSuspended || !isPlaceable, `"${ts.key}" is suspended, but waits for a worker`);
    if (ts.limit === null) continue;
    check(ts.sentAheadTo === null, `"${ts.key}" was sent ahead of its limit`);
    check(
      (limiter?.holders.has(ts) ?? false) === (ts.state === State.QUEUED || ts.state === State.PROCESSING),
      `"${ts.key}" must have a permit if and only if it is queued or processing`,
    );
  }
  check(suspended === m.suspended.size, "a forgotten task is suspended");
  for (const { id, waiting, holders, opensAt, dueAt } of m.limiters) {
    for (const ts of holders.keys()) check(m.tasks.get(ts.key) === ts, `forgotten "${ts.key}" has a permit`);
    for (const ts of waiting.values()) {
      const isReady = ts.state === State.WAITING && ts.waitingOn.size === 0;
      check(isReady && !m.suspended.has(ts), `"${ts.key}" waits for a permit that it could not use`);
    }
    check(waiting.size === 0 || dueAt <= opensAt + 1e-6, `limit "${id}" is not woken when it has room`);
  }
}
