/**
 * Avoids running a finished task again, unless it is pure. This applies to the tasks with a checksum.
 *
 * - If its result is lost, the task is *deferred*: it stays `released` although clients want it, and counts
 *   as finished for them. It runs again when a dependent must run, or a client fetches the result.
 * - Even then it does not run if the result was small enough to reach the scheduler, whose copy goes to a
 *   worker instead. That happens as late as possible: until then, the copy does not keep the inputs of its
 *   task from changing (`changed_results.ts`).
 */

import { assert } from "../../../internal/assert.ts";
import { HINT, stepsOf } from "../../../protocol/messages/types/collection_tasks.ts";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import { frameFromString } from "../../../protocol/framing/frame_strings.ts";
import { handOver } from "../dispatch/inlined_inputs.ts";
import { reportResult, reportTask } from "../dispatch/task_messages.ts";
import type { ClientState } from "../model/records/client_state.ts";
import type { SchedulerMachine } from "../model/scheduler_machine.ts";
import { Exposure, State, type TaskState } from "../model/records/task_state.ts";
import { poolOf } from "../model/records/task_classification.ts";
import { recommendDependents } from "./assign_and_finish.ts";

/**
 * Whether the recomputation of a result that was just lost can wait until its value is needed. It can't if it
 * takes a scattered value, which the program may have released by then.
 */
export function mayDefer(ts: TaskState): boolean { // hot: per task
  if (ts.checksum === null || ts.whoWants.size === 0) return false;
  return (ts.hasOnlyCopy || !(ts.hasLostDependencies || ts.needsScattered)) &&
    ts.whoWants.list.every((cs) => cs.reportsReads);
}

/** Stops deferring a task, because a client needs its value. */
export function stopDeferring(m: SchedulerMachine, ts: TaskState): void {
  if (!ts.isDeferred) return;
  ts.isDeferred = false;
  m.journal?.taskChanged(ts);
  m.features.holdBack.demandChanged(ts);
  if (ts.state === State.RELEASED) m.recommendations.add(ts, State.WAITING);
}

/** Whether the task may run again although its result exists, because an input has changed. */
export function isRepeatable(ts: TaskState): boolean {
  return stepsOf(ts.annotations) !== undefined;
}

/**
 * Notes that a program may have read the task's result, if it has finished, and so has seen its inputs. Such
 * results must not change. A hint shows nothing of its inputs.
 */
export function noteSeen(m: SchedulerMachine, ts: TaskState): void { // hot: per task
  if (ts.exposure !== Exposure.COMPUTED || ts.annotations[HINT] === true) return;
  ts.exposure = Exposure.SEEN;
  const stack = [ts];
  for (let next = stack.pop(); next !== undefined; next = stack.pop()) {
    m.journal?.taskChanged(next);
    for (const dts of next.dependencies.list) {
      if (dts.exposure === Exposure.SEEN) continue;
      dts.exposure = Exposure.SEEN;
      stack.push(dts);
    }
  }
}

/** Forgets a result that no worker holds, so that the task's next result may be any. */
export function discardResult(m: SchedulerMachine, ts: TaskState): void {
  if (ts.hasOnlyCopy && ts.needed) m.recommendations.add(ts, State.WAITING);
  ts.checksum = ts.smallResult = null;
  ts.exposure = Exposure.NONE;
  m.journal?.taskChanged(ts);
}

/** Handles `client-needs-keys`. */
export function needKeys(m: SchedulerMachine, cs: ClientState, keys: readonly Key[]): void {
  for (const key of keys) {
    const ts = m.tasks.get(key);
    if (ts?.whoWants.has(cs) !== true) continue;
    stopDeferring(m, ts);
    reportTask(m, ts, cs); // the client may have missed a report while it was disconnected
  }
}

/** Plans to use the scheduler's copy of a needed result. The task stays `released` until then. */
export function planRestoring(m: SchedulerMachine, ts: TaskState): void {
  m.restoring.add(ts);
  for (const dts of ts.waiters.list) {
    dts.waitsForCopies = true;
    m.restoring.add(dts);
  }
}

/**
 * Recommends sending the copies to workers that a client waits for, or that are the last missing inputs of a
 * task. Returns whether there are any. No other recommendation may be pending.
 */
export function restoreCopies(m: SchedulerMachine): boolean {
  let isAny = false;
  for (const ts of m.restoring) {
    const copies = copiesDueFor(ts);
    if (copies.some((copy) => poolOf(copy).running.size === 0)) continue;
    m.restoring.delete(ts);
    for (const copy of copies) m.recommendations.add(copy, State.MEMORY);
    isAny ||= copies.length > 0;
  }
  return isAny;
}

function copiesDueFor(ts: TaskState): readonly TaskState[] {
  if (ts.hasOnlyCopy) return ts.whoWants.size > 0 && !ts.isDeferred ? [ts] : [];
  return ts.waitingOn.values().every((dts) => dts.hasOnlyCopy) ? ts.waitingOn.list : [];
}

/** Sends the scheduler's copy of a result to a worker. */
export function releasedMemory(m: SchedulerMachine, ts: TaskState): void {
  if (!ts.needed) return; // an earlier copy has let the task's only waiter fail
  const { running } = poolOf(ts);
  const ws = running.values().find(({ address }) => ts.unreachableHolders?.has(address) !== true) ??
    running.values().next().value;
  assert(ws !== undefined && ts.smallResult !== null, "A result is restored without a copy or a worker");
  m.journal?.valueReplaced(ts.key, ws.addresses);
  ts.isDeferred = false;
  ts.setState(State.MEMORY);
  handOver(m, ws, [ts]);
  // It may reach a client that has already said that it has not read it. A repeatable task has lost its copy
  // by then.
  if (!isRepeatable(ts)) noteSeen(m, ts);
  recommendDependents(m, ts);
  reportResult(m, ts, frameFromString(ts.smallResult));
}
