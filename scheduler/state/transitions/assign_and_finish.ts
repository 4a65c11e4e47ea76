/** Transitions towards a result: placing a task, and registering its result. */

import type { TaskFinished } from "../../../protocol/messages/streams/worker_to_scheduler.ts";
import { assert, assertTask } from "../../../internal/assert.ts";
import { noteSmallResult } from "../dispatch/inlined_inputs.ts";
import { InputsTooLarge } from "../model/errors.ts";
import type { SchedulerMachine } from "../model/scheduler_machine.ts";
import { notePlaced, promoteFollower } from "../dispatch/chain_pipelining.ts";
import { largestIfTooSmall, validatePlacement } from "../placement/constraints.ts";
import { noteMissedTurn } from "../placement/queue_starvation.ts";
import { decideWorkerNonRootish } from "../placement/placement.ts";
import { decideWorkerRootish } from "../placement/root_tasks.ts";
import { addReplica, addToProcessing, exitProcessing, noteProgress } from "../dispatch/worker_accounting.ts";
import { reportResult, sendTask } from "../dispatch/task_messages.ts";
import {
  Exposure,
  runsBefore,
  secondsBetween,
  State,
  type TaskState,
  tickOf,
} from "../model/records/task_state.ts";
import { bytesOn } from "../placement/memory_fit.ts";
import { noteIsolated, noteUnplaced } from "../placement/suspects.ts";
import type { WorkerState } from "../model/records/worker_state.ts";
import { isRootish, poolOf } from "../model/records/task_classification.ts";

/** Sends a ready task to a worker, or recommends the state in which it waits for one. */
export function waitingProcessing(m: SchedulerMachine, ts: TaskState): void {
  if (promoteFollower(m, ts) || m.features.holdBack.stops(ts)) return;
  ts.readyAt = tickOf(m.now);
  if (failsForSize(m, ts) || m.features.reachability.reroutes(ts)) return;
  if (isRootish(ts)) {
    // If a queued task has a higher priority, queue this task too, even if a worker has room: that room may
    // not have been offered to the queued tasks yet.
    const first = poolOf(ts).queued.peek();
    const ws = first !== undefined && runsBefore(first, ts) ? null : decideWorkerRootish(m, ts);
    if (ws !== null) place(m, ts, ws);
    else m.recommendations.add(ts, m.workerSaturation === Infinity ? State.NO_WORKER : State.QUEUED);
  } else {
    const ws = decideWorkerNonRootish(m, ts);
    if (ws === null) m.recommendations.add(ts, State.NO_WORKER);
    else place(m, ts, ws);
  }
}

/** Queues a ready task until a worker has room. */
export function waitingQueued(m: SchedulerMachine, ts: TaskState): void {
  assert(ts.restrictions === null, "A task with worker restrictions is being queued");
  assert(ts.waitingOn.size === 0, "A task is queued before its inputs are ready");
  ts.setState(State.QUEUED);
  const { queued, workers } = poolOf(ts);
  queued.push(ts);
  noteUnplaced(m, ts);
  if (workers.length === 0) m.features.stallWarnings.scheduleCheck();
}

/** Sets a ready task aside until a worker joins that may run it. */
export function waitingNoWorker(m: SchedulerMachine, ts: TaskState): void {
  assert(ts.waitingOn.size === 0, "A task is marked as `no-worker` before its inputs are ready");
  ts.setState(State.NO_WORKER);
  m.features.stallWarnings.scheduleCheck();
  poolOf(ts).unrunnable.add(ts);
  noteUnplaced(m, ts);
}

/** Sends a queued task if a worker has room. */
export function queuedProcessing(m: SchedulerMachine, ts: TaskState): void {
  if (m.features.holdBack.stops(ts)) return;
  if (failsForSize(m, ts) || m.features.reachability.reroutes(ts)) return;
  const ws = decideWorkerRootish(m, ts);
  if (ws === null) return;
  assert(poolOf(ts).queued.remove(ts), "A queued task is not in the queue");
  place(m, ts, ws);
}

/** Sends a task if a worker may run it now. */
export function noWorkerProcessing(m: SchedulerMachine, ts: TaskState): void {
  if (m.features.holdBack.stops(ts)) return;
  if (failsForSize(m, ts) || m.features.reachability.reroutes(ts)) return;
  const ws = decideWorkerNonRootish(m, ts);
  if (ws === null) return noteUnplaced(m, ts);
  assert(poolOf(ts).unrunnable.delete(ts), "A `no-worker` task is not in the unrunnable set");
  place(m, ts, ws);
}

/** Fails a task that is too large for all workers that could run it. Returns whether it did. */
function failsForSize(m: SchedulerMachine, ts: TaskState): boolean { // hot: per task
  const ws = ts.waitingOn.size > 0 ? null : largestIfTooSmall(m, ts);
  if (ws === null) return false;
  stopWaitingForWorker(ts);
  ws.pool.placements++;
  refuse(m, ts, ws, new InputsTooLarge(ts.key, bytesOn(ts, ws), ws.address, ws.memoryLimit));
  return true;
}

/** Takes a task out of the queue or the unrunnable set, if it is in one of them. */
export function stopWaitingForWorker(ts: TaskState): void {
  if (ts.state === State.QUEUED) assert(poolOf(ts).queued.remove(ts), "A queued task is not in the queue");
  else if (ts.state === State.NO_WORKER) {
    assert(poolOf(ts).unrunnable.delete(ts), "A `no-worker` task is not in the unrunnable set");
  }
}

/** Fails a task instead of sending it to a worker. */
export function refuse(m: SchedulerMachine, ts: TaskState, ws: WorkerState, error: Error): void {
  assert(ts.failure === null, "A refused task already has a failure");
  ts.setState(State.PROCESSING);
  addToProcessing(m, ts, ws);
  ts.failure = { culprit: ts.key, exception: m.encodeError(error), traceback: null };
  m.recommendations.add(ts, State.ERRED);
}

/** Assigns a task to a worker that may run it, and sends it. */
export function place(m: SchedulerMachine, ts: TaskState, ws: WorkerState): void {
  assert(ws.pool.running.has(ws), "A task is placed on a worker that is not running");
  assert(ts.waitingOn.size === 0, "A task is placed before its inputs are ready");
  if (m.validate) {
    assertTask(m.features.holdBack.causeOf(ts) === undefined, ts, "is placed although it is held back");
  }
  assertTask(!ts.mayHaveStarted, ts, "is placed again although it may not rerun");
  validatePlacement(m, ts, ws);
  noteIsolated(m, ts, ws);
  ws.pool.placements++;
  ts.setState(State.PROCESSING);
  addToProcessing(m, ts, ws);
  // A restarted scheduler must know of every run that counts against a limit.
  if (ts.limit !== null) m.journal?.holdCommands();
  if (!ts.mayRerun) {
    ts.mayHaveStarted = true;
    m.journal?.holdCommandsUntilStored();
  }
  sendTask(m, ts, ws);
  notePlaced(m, ts);
}

/** Registers the result of a task (`_transition_processing_memory`, `_add_to_memory`). */
export function processingMemory(m: SchedulerMachine, ts: TaskState, finished: TaskFinished | null): void {
  const ws = ts.processingOn;
  assertTask(ws !== null, ts, "finished, but is not assigned to a worker");
  assertTask(finished !== null, ts, "finished without a `task-finished` message");
  assertTask(ts.runId === finished.run_id, ts, "finished with a run id other than its current one");
  const { prefix } = ts.group;
  for (const { action, start, stop } of finished.startstops) {
    if (action !== "compute") continue;
    prefix.addDuration(stop - start);
    prefix.runs.add(stop - start);
    // The wait is the scheduler's elapsed time minus the worker's run time. This avoids comparing timestamps
    // from two different clocks.
    prefix.waits.add(secondsBetween(ts.readyAt, tickOf(m.now)) - (stop - start));
  }
  m.features.fairShare.ended(ts);
  ts.setNbytes(Math.max(finished.nbytes, 0));
  // A worker that has only fetched the result reports neither a checksum nor its parts.
  if (finished.checksum !== undefined) ts.parts = finished.parts ?? null;
  exitProcessing(m, ts);
  noteProgress(m, ws);
  noteMissedTurn(ts, ws);
  assert(ts.waitingOn.size === 0, "A task finished before its inputs were ready");
  assert(ts.whoHas.size === 0, "A task that just finished already has holders");
  addReplica(m, ts, ws);
  if (ts.isPure) ts.checksum = finished.omissions ?? null;
  else if (!ts.isActor) ts.checksum = finished.checksum ?? ts.checksum;
  if (ts.exposure === Exposure.NONE) ts.exposure = Exposure.COMPUTED;
  ts.isDeferred = false;
  noteSmallResult(m, ts, finished.result);
  recommendDependents(m, ts);
  for (const dts of ts.dependencies.list) {
    ts.needsScattered ||= dts.isData || dts.needsScattered;
    if (ts.takesRangeOf(dts) && !dts.whoHas.has(ws)) ws.fetchedBytes += ts.bytesTakenOf(dts);
    dts.removeWaiter(ts);
    if (!dts.needed) m.recommendations.add(dts, State.RELEASED);
  }
  ts.type = m.typeOf(finished.typename, finished.type);
  ts.setState(State.MEMORY);
  assert(ts.needed, "A finished task is needed by no client or dependent");
  reportResult(m, ts, finished.result);
}

/** Recommends the dependents that are ready now. */
export function recommendDependents(m: SchedulerMachine, ts: TaskState): void {
  let ready: TaskState | null = null;
  let several: TaskState[] | null = null;
  for (const dts of ts.dependents.list) {
    if (!dts.removeWaitingOn(ts)) continue;
    if (dts.waitingOn.size > 0) {
      if (dts.waitsForCopies) m.restoring.add(dts);
      continue;
    }
    assert(dts.state === State.WAITING, "A task that waited for an input is not in the state `waiting`");
    if (ready === null) ready = dts;
    else (several ??= [ready]).push(dts);
  }
  if (several !== null) m.recommendAll(several, State.PROCESSING);
  else if (ready !== null) m.recommendations.add(ready, State.PROCESSING);
}
