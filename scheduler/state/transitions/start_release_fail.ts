/** Transitions that start a task, release it, fail it, or forget it. */

import { assert, assertTask } from "../../../internal/assert.ts";
import { NotRerun } from "../../../protocol/messages/types/not_rerun.ts";
import { ActorLost } from "../model/errors.ts";
import { takeBack, takeBackFollowers } from "../dispatch/chain_pipelining.ts";
import { reasonOfLoss } from "../model/lost_values.ts";
import type { SchedulerMachine } from "../model/scheduler_machine.ts";
import { NONE } from "../../../internal/collections/compact_sets.ts";
import { exitProcessing, freeReplicas, needLess } from "../dispatch/worker_accounting.ts";
import { erredReport, reportToWanters } from "../dispatch/task_messages.ts";
import type { TaskFailure } from "../model/records/task_details.ts";
import { State, type TaskState } from "../model/records/task_state.ts";
import { mayDefer, noteSeen, planRestoring } from "./lost_results.ts";
import { poolOf } from "../model/records/task_classification.ts";

/** Moves a released task to `waiting`, and starts its released dependencies. */
export function releasedWaiting(m: SchedulerMachine, ts: TaskState): void {
  if (ts.isDeferred || ts.hasOnlyCopy) {
    addWaiters(ts);
    if (!ts.needed) return;
    if (ts.hasOnlyCopy) return planRestoring(m, ts);
  }
  if (ts.mayHaveStarted) return refuseRerun(m, ts);
  if (ts.isData || ts.hasLostDependencies || hasErredDependency(ts)) {
    m.recommendations.add(ts, ts.isData || ts.hasLostDependencies ? State.FORGOTTEN : State.ERRED);
    return;
  }
  assert(ts.waitingOn.size === 0, "A released task is still waiting for inputs");
  assert(ts.whoHas.size === 0, "A released task still has holders");
  ts.setState(State.WAITING);
  let released: TaskState[] | null = null;
  for (const dts of ts.dependencies.list) {
    if (dts.whoHas.size === 0) ts.addWaitingOn(dts);
    // A released dependency gets its waiters when it becomes waiting itself.
    if (dts.state !== State.RELEASED) dts.addWaiter(ts);
    else if (released === null) released = [dts];
    else released.push(dts);
  }
  // Start the released dependencies in priority order. Dask starts them in an arbitrary order, so there the
  // inputs that are needed last may run first.
  if (released !== null) m.recommendAll(released, State.WAITING);
  addWaiters(ts);
  if (!ts.needed && !isAboutToBeNeeded(ts)) {
    m.recommendations.add(ts, ts.dependents.size > 0 ? State.RELEASED : State.FORGOTTEN);
  } else if (ts.waitingOn.size === 0) m.recommendations.add(ts, State.PROCESSING);
}

/** Fails a task that has used up its only start, if it is needed. Every way to a second run leads here. */
function refuseRerun(m: SchedulerMachine, ts: TaskState): void {
  addWaiters(ts);
  if (!ts.needed && !isAboutToBeNeeded(ts)) {
    if (ts.dependents.size === 0) m.recommendations.add(ts, State.FORGOTTEN);
    return dropDependencies(m, ts);
  }
  const what = ts.nbytes >= 0
    ? "it has finished, but its result was lost or freed"
    : "it may have started, but its end is unknown: it threw Reschedule, lost an input, or was on a worker " +
      "while the scheduler restarted";
  ts.failure = { culprit: ts.key, exception: m.encodeError(new NotRerun(ts.key, what)), traceback: null };
  ts.clearWaiters();
  releasedErred(m, ts);
}

function addWaiters(ts: TaskState): void { // hot: per task
  for (const dts of ts.dependents.list) {
    if (dts.state === State.WAITING) ts.addWaiter(dts);
  }
}

/**
 * Whether a dependent is about to start, and will then need this task's result. That happens when a failed
 * task is retried together with its dependents. If no dependent needs the result, the task does not run; Dask
 * runs it anyway.
 */
function isAboutToBeNeeded(ts: TaskState): boolean {
  for (const dts of ts.dependents) if (dts.recommended === State.WAITING) return true;
  return false;
}

/** Stops waiting for dependencies. */
export function waitingReleased(m: SchedulerMachine, ts: TaskState): void {
  takeBack(m, ts);
  dropDependencies(m, ts);
  ts.waitingOn = NONE;
  ts.setState(State.RELEASED);
  if (ts.hasLostDependencies) m.recommendations.add(ts, State.FORGOTTEN);
  else if (ts.needed && !hasErredDependency(ts)) m.recommendations.add(ts, State.WAITING);
  else ts.clearWaiters();
}

/** Takes a ready task out of the queue, or out of the tasks that no worker may run. */
export function unplacedReleased(m: SchedulerMachine, ts: TaskState): void {
  const pool = poolOf(ts);
  const isThere = ts.state === State.QUEUED ? pool.queued.remove(ts) : pool.unrunnable.delete(ts);
  assert(isThere, "A released task was in neither the queue nor the unrunnable set");
  released(m, ts);
}

/** Takes a task away from its worker. */
export function processingReleased(m: SchedulerMachine, ts: TaskState): void {
  assert(ts.whoHas.size === 0, "A processing task already has holders");
  takeBackFollowers(m, ts);
  const ws = exitProcessing(m, ts);
  if (ws !== null) m.outbox.freeKey(ws, ts.key, m.stimulusId);
  released(m, ts);
}

/** Releases a ready or processing task, and restarts it if it is still needed (`_propagate_released`). */
function released(m: SchedulerMachine, ts: TaskState): void {
  assert(ts.processingOn === null, "A task is released while a worker has it");
  ts.setState(State.RELEASED);
  if (ts.hasLostDependencies) {
    m.recommendations.add(ts, State.FORGOTTEN);
  } else if (ts.needed) {
    m.recommendations.add(ts, State.WAITING);
    return;
  }
  for (const dts of ts.dependencies.list) {
    dts.removeWaiter(ts);
    if (!dts.needed) m.recommendations.add(dts, State.RELEASED);
  }
  ts.clearWaiters();
}

/**
 * Removes the task from the waiters of its dependencies. A dependency that no other task needs is released.
 */
function dropDependencies(m: SchedulerMachine, ts: TaskState): void {
  for (const dts of ts.dependencies.list) {
    if (dts.removeWaiter(ts) && !dts.needed) m.recommendations.add(dts, State.RELEASED);
  }
}

/** Frees a result, or handles the loss of its last replica. */
export function memoryReleased(m: SchedulerMachine, ts: TaskState): void {
  if (ts.waiters.size > 0) takeBackFollowers(m, ts);
  const copy = ts.checksum !== null && ts.needed ? ts.smallResult : null;
  freeReplicas(m, ts);
  ts.setState(State.RELEASED);
  ts.smallResult = copy;
  ts.isDeferred = mayDefer(ts);
  if (ts.isActor && ts.needed) {
    ts.failure = { culprit: ts.key, exception: m.encodeError(new ActorLost(ts.key)), traceback: null };
    return releasedErred(m, ts);
  }
  const isData = ts.isData; // scattered values can't be recomputed
  if (!isData) reportToWanters(m, ts, { op: ts.isDeferred ? "key-finished" : "lost-data", key: ts.key });
  if (isData || (ts.hasLostDependencies && copy === null)) m.recommendations.add(ts, State.FORGOTTEN);
  // A result that is still needed is computed again. Dask skips this if a dependency has failed meanwhile,
  // which leaves the task's clients waiting forever.
  else if (ts.needed) m.recommendations.add(ts, State.WAITING);
  for (const dts of ts.waiters.list) {
    if (dts.state === State.NO_WORKER || dts.state === State.PROCESSING || dts.state === State.QUEUED) {
      m.recommendations.add(dts, State.WAITING);
    } else if (dts.state === State.WAITING) {
      dts.addWaitingOn(ts);
      m.features.holdBack.inputLost(dts);
    }
  }
}

function hasErredDependency(ts: TaskState): boolean {
  for (const dts of ts.dependencies.list) {
    if (dts.state === State.ERRED) return true;
  }
  return false;
}

/**
 * Fails a task because a dependency failed. The failed dependency is looked up here. Dask instead records the
 * dependency earlier, when it recommends the state `erred`; that record goes stale if another state is
 * recommended afterwards.
 */
export function releasedErred(m: SchedulerMachine, ts: TaskState): void {
  ts.failure ??= failureOfDependency(ts);
  assertTask(ts.failure !== null, ts, "is failing, but has no recorded failure");
  assert(ts.whoHas.size === 0, "A failing task has holders");
  ts.setState(State.ERRED);
  ts.isDeferred = false;
  m.failures.add(m, ts);
  for (const dts of ts.dependents.list) {
    const isFinished = dts.whoHas.size > 0 || dts.hasOnlyCopy ||
      (dts.isDeferred && dts.state === State.RELEASED);
    if (!isFinished) m.recommendations.add(dts, State.ERRED);
  }
  for (const dts of ts.dependencies.list) {
    dts.removeWaiter(ts);
    const isOut = dts.state === State.RELEASED || dts.state === State.ERRED;
    if (!isOut && !dts.needed && !isAboutToBeNeeded(dts)) m.recommendations.add(dts, State.RELEASED);
  }
  for (const cs of ts.whoWants.list) m.outbox.sendToClient(cs, erredReport(m, ts, cs));
  m.features.taskMemory.keepError(ts);
}

function failureOfDependency(ts: TaskState): TaskFailure | null {
  for (const dts of ts.dependencies.list) {
    if (dts.state === State.ERRED) return dts.failure;
  }
  return null;
}

/**
 * Fails a task that was sent to a worker. Either its error is already set, or a dependency was lost and then
 * failed.
 */
export function processingErred(m: SchedulerMachine, ts: TaskState): void {
  takeBackFollowers(m, ts);
  const ws = exitProcessing(m, ts);
  if (ws !== null && ts.failure === null) m.outbox.freeKey(ws, ts.key, m.stimulusId);
  ts.failure ??= failureOfDependency(ts);
  assertTask(ts.failure !== null, ts, "is failing, but has no recorded failure");
  assert(ts.whoHas.size === 0, "A task that failed on its worker has holders");
  ts.setState(State.ERRED);
  ts.isDeferred = false;
  m.failures.add(m, ts);
  m.features.fairShare.ended(ts);
  if (ts.failure.culprit === ts.key) m.extensions.taskFailed(m, ts);
  for (const dts of ts.waiters.list) m.recommendations.add(dts, State.ERRED);
  for (const dts of ts.dependencies.list) {
    dts.removeWaiter(ts);
    if (!dts.needed && dts.state !== State.ERRED) m.recommendations.add(dts, State.RELEASED);
  }
  ts.clearWaiters();
  for (const cs of ts.whoWants.list) m.outbox.sendToClient(cs, erredReport(m, ts, cs));
  m.features.taskMemory.keepError(ts);
}

/** Releases a failed task, so that it can run again. Tasks that failed because of it follow. */
export function erredReleased(m: SchedulerMachine, ts: TaskState): void {
  assert(ts.failure !== null, "An erred task has no recorded failure");
  assert(ts.whoHas.size === 0, "An erred task has holders");
  ts.failure = null;
  m.features.taskMemory.recount(ts);
  for (const dts of ts.dependents.list) {
    if (dts.state === State.ERRED) m.recommendations.add(dts, State.WAITING);
  }
  for (const address of ts.erredOn ?? []) {
    const ws = m.workers.get(address);
    if (ws !== undefined) m.outbox.freeKey(ws, ts.key, m.stimulusId);
  }
  ts.erredOn = null;
  reportToWanters(m, ts, { op: "task-retried", key: ts.key });
  ts.setState(State.RELEASED);
}

/** Forgets a task, the dependents that lose an input, and the dependencies that are no longer needed. */
export function forget(m: SchedulerMachine, ts: TaskState): void {
  assertTask(
    ts.isData || ts.hasLostDependencies || (!ts.needed && ts.dependents.size === 0),
    ts,
    "is being forgotten, but is still needed",
  );
  assert(ts.processingOn === null, "A task is forgotten while a worker has it");
  assert(ts.heapIndex === -1, "A task is forgotten while it is in a queue");
  // The links to its readers and dependents go, so a change of its inputs could no longer be checked.
  if (ts.dependents.size > 0 || ts.whoWants.size > 0) noteSeen(m, ts);
  ts.setState(State.FORGOTTEN);
  const lost = ts.lost ?? { key: ts.key, worker: null };
  for (const dts of ts.dependents.list) {
    dts.lost ??= lost;
    if (dts.processingOn !== null) needLess(ts, dts.processingOn, dts);
    dts.removeDependency(ts);
    m.journal?.inputsChanged(dts);
    dts.removeWaitingOn(ts);
    const hasOutcome = dts.state === State.MEMORY || dts.state === State.ERRED || dts.hasOnlyCopy;
    if (!hasOutcome) m.recommendations.add(dts, State.FORGOTTEN);
  }
  ts.dependents = NONE;
  ts.clearWaiters();
  for (const dts of ts.dependencies.list) {
    dts.removeDependent(ts);
    if (dts.removeWaiter(ts)) m.features.holdBack.demandChanged(dts);
    if (dts.dependents.size === 0 && dts.whoWants.size === 0) m.recommendations.add(dts, State.FORGOTTEN);
  }
  ts.dependencies = NONE;
  ts.waitingOn = NONE;
  freeReplicas(m, ts);
  removeTask(m, ts);
}

/** Removes a task (`_remove_key`), and tells the clients that still want it. */
function removeTask(m: SchedulerMachine, ts: TaskState): void {
  assert(ts.state === State.FORGOTTEN, "Cannot remove a task that is not in the state `forgotten`");
  if (ts.lost?.key === ts.key) m.lostValues.add(ts.lost);
  for (const cs of ts.whoWants.list) {
    assert(cs.wantsWhat.delete(ts), "A task lists a client in `whoWants` that does not want it");
    m.outbox.cancelKey(cs, ts.key, reasonOfLoss(ts));
  }
  ts.clearWanters();
  assertTask(m.tasks.delete(ts.key), ts, "is forgotten twice");
  m.features.taskMemory.remove(ts);
  const { group } = ts;
  if (group.taskCount > 0) return;
  m.groups.drop(group);
  m.extensions.groupEnded(m, group);
}
