/**
 * Handles worker messages (`distributed/scheduler.py`, `stimulus_task_finished`, `handle_*`).
 *
 * A message can be stale: the task may be forgotten, or assigned to another worker. Such a message changes
 * nothing, and the worker is told to drop the result.
 */

import { isRecord, type Key, type WorkerStatus } from "../../../protocol/messages/types/field_validators.ts";
import type {
  AboutKeys,
  LogEvent,
  LongRunning,
  ReleaseWorkerData,
  Reschedule,
  StealResponse,
  TaskErred,
  TaskFinished,
} from "../../../protocol/messages/streams/worker_to_scheduler.ts";
import { isDiskFull } from "../../../protocol/messages/types/disk_full.ts";
import { mayRun, untriedDisks } from "../placement/constraints.ts";
import { assert } from "../../../internal/assert.ts";
import { canInlineInputs, isBeforeHandOver } from "../dispatch/inlined_inputs.ts";
import { recordRun } from "./run_accounting.ts";
import { computeSkippedInputs } from "./skipped_inputs.ts";
import { TaskTooLarge } from "../model/errors.ts";
import type { SchedulerMachine } from "../model/scheduler_machine.ts";
import { noteMissedTurn } from "../placement/queue_starvation.ts";
import { COUNT_OF_FREES } from "../model/outbox.ts";
import { checkIdleSaturated } from "../placement/worker_load.ts";
import { decideOtherWorker } from "../placement/placement.ts";
import {
  addReplica,
  addToLongRunning,
  dropReplicas,
  exitProcessing,
  isConfirmed,
  isFreeing,
  isToFetch,
  noteProgress,
  removeReplica,
} from "../dispatch/worker_accounting.ts";
import { takeBack, takeBackFollowers } from "../dispatch/chain_pipelining.ts";
import type { Unsendable } from "../model/stimulus.ts";
import { State, type TaskState } from "../model/records/task_state.ts";
import { transition } from "../transitions/transitions.ts";
import { noteSeen } from "../transitions/lost_results.ts";
import { place } from "../transitions/assign_and_finish.ts";
import { scheduleUnrunnable } from "./worker_membership.ts";
import type { WorkerState } from "../model/records/worker_state.ts";
import { type Owners, ownersOfTask } from "../model/ownership.ts";
import { isTaskOutputTopic } from "../../../protocol/messages/streams/scheduler_to_worker.ts";

/** Passes a worker's event on to the subscribers of its topics. */
export function logEvent(m: SchedulerMachine, ws: WorkerState, { topic, msg }: LogEvent): void {
  const owners = topic.some(isTaskOutputTopic) ? ownersOfAllTasks(m, ws) : undefined;
  const isOwn = topic.length === 1 && topic[0] === ws.address;
  m.extensions.logEvent(m, topic, isOwn ? msg : withWorker(msg, ws), owners);
}

/** Returns who owns all tasks on a worker. What a Python task prints does not name the task. */
function ownersOfAllTasks(m: SchedulerMachine, ws: WorkerState): Owners {
  let common: Owners | undefined;
  for (const ts of ws.processing) {
    const owners = ownersOfTask(m, ts);
    common = common?.filter((owner) => owners.includes(owner)) ?? owners;
    if (common.length === 0) break;
  }
  return common ?? [];
}

function withWorker(msg: unknown, { address }: WorkerState): unknown {
  if (msg instanceof Map) return new Map(msg).set("worker", address);
  return isRecord(msg) ? { ...msg, worker: address } : msg;
}

/** Handles a worker's report that a task has finished. */
export function taskFinished(m: SchedulerMachine, ws: WorkerState, message: TaskFinished): void {
  m.replicasChanged = true;
  const ts = m.find(message.key, ws.processing.first);
  if (
    ts === undefined ||
    (ts.state !== State.PROCESSING && ts.state !== State.MEMORY && ts.state !== State.WAITING)
  ) {
    m.outbox.freeKey(ws, message.key, m.stimulusId);
    return;
  }
  // The task was sent ahead to this worker and can't have run yet, so the report is about an earlier run. On
  // the worker, that run has replaced the task that was sent ahead.
  if (ts.sentAheadTo === ws) return takeBack(m, ts);
  if (ts.runId !== message.run_id) {
    // The report is about an earlier run. If it comes from the worker that the task is assigned to now, the
    // task's state on that worker is unknown, so the task starts again.
    if (ts.processingOn === ws) m.recommendations.add(ts, State.RELEASED);
    else m.outbox.freeKey(ws, message.key, m.stimulusId);
  } else if (ts.processingOn === ws) {
    const mayDiffer = ts.checksum !== null || message.omissions !== undefined;
    if (!mayDiffer || !m.features.changedResults.intercepts(ts, message)) finishRun(m, ts, ws, message);
  } else if (ts.state !== State.WAITING && !ts.whoHas.has(ws)) {
    // Tell the worker to free the stray result. A task in the state `waiting` is skipped, because `free-keys`
    // was already sent when that task was released.
    m.outbox.freeKey(ws, message.key, m.stimulusId);
  }
}

/** Takes the result of a task's current run, unless it would be lost with its drained worker. */
// hot: per task
export function finishRun(m: SchedulerMachine, ts: TaskState, ws: WorkerState, message: TaskFinished): void {
  if (m.features.retirements.mustRunElsewhere(ts, ws) && ts.mayRerun) {
    return m.recommendations.add(ts, State.RELEASED);
  }
  if (ts.limit !== null) noteRunStart(m, ts, message);
  if (message.cached === true) m.features.jobs.cacheHit(ts);
  transition(m, ts, State.MEMORY, message);
  if (ts.mayHaveStarted) noteSeen(m, ts); // its side effects are a trace of its inputs
  recordRun(m, ts, ws, message);
}

/** Tells a task's limit when the run that has just ended started. No two clocks are compared. */
function noteRunStart(
  m: SchedulerMachine,
  ts: TaskState,
  { startstops }: TaskFinished | TaskErred,
): void {
  const run = startstops.findLast(({ action }) => action === "compute");
  if (run !== undefined) m.features.holdBack.taskStarted(ts, m.now - Math.max(run.stop - run.start, 0));
}

/** Handles a worker's report that a task has failed. */
export function taskErred(m: SchedulerMachine, ws: WorkerState, message: TaskErred): void {
  const ts = m.tasks.get(message.key);
  const wasFetched = message.run_id === FETCHED_RUN_ID && ts?.state === State.MEMORY && !ts.whoHas.has(ws);
  if (wasFetched) return inputUnreadable(m, ts, ws, message);
  if (ts?.sentAheadTo === ws) return takeBack(m, ts);
  if (ts === undefined || ts.state !== State.PROCESSING || ts.processingOn !== ws) return;
  if (ts.runId === message.run_id) failTask(m, ts, ws, message);
  else transition(m, ts, State.RELEASED);
  noteProgress(m, ws);
}

/** Run id that Python workers report for a key that they fetched rather than ran (`RUN_ID_SENTINEL`). */
const FETCHED_RUN_ID = -1;

/**
 * Fails the tasks that need an input which their Python worker fetched but can't deserialize. Dask's
 * scheduler ignores this report, and the tasks wait forever.
 */
function inputUnreadable(m: SchedulerMachine, ts: TaskState, ws: WorkerState, message: TaskErred): void {
  assert(!ws.hasWhat.has(ts), "A worker reports an unreadable input that it holds itself");
  for (const dts of [...ts.waiters]) {
    if (dts.processingOn !== ws) continue;
    m.outbox.freeKey(ws, dts.key, m.stimulusId);
    failTask(m, dts, ws, message);
  }
  m.outbox.freeKey(ws, ts.key, m.stimulusId);
}

function failTask(m: SchedulerMachine, ts: TaskState, ws: WorkerState, message: TaskErred): void {
  assert(ts.processingOn === ws, "A task failed on a worker that it is not assigned to");
  ts.failures++;
  if (ts.limit !== null) noteRunStart(m, ts, message);
  if (movesFromFullDisk(m, ts, ws, message) || m.features.retries.mayRetry(ts, message)) {
    transition(m, ts, State.WAITING);
  } else {
    // The parser does not validate these fields; missing ones become null.
    const { exception = null, traceback = null } = message;
    const attempt = ts.failures;
    ts.failure = { culprit: ts.key, exception, traceback, worker: ws.address, attempt };
    (ts.erredOn ??= []).push(ws.address);
    transition(m, ts, State.ERRED);
    noteMissedTurn(ts, ws);
  }
  recordRun(m, ts, ws, message);
}

/** Seconds after which a task is tried again, if no worker that it could move to takes tasks now. */
const FULL_DISK_SECONDS = 1;

/** Whether a task has failed for lack of disk space, and has another worker left to try. It uses no retry. */
function movesFromFullDisk(m: SchedulerMachine, ts: TaskState, ws: WorkerState, message: TaskErred): boolean {
  if (!isDiskFull(message.exception_text) || !ts.mayRerun) return false;
  if (ws.noDiskFor === null) m.emit({ event: "disk-full", worker: ws.address, name: ws.name });
  (ws.noDiskFor ??= new WeakSet()).add(ts);
  const others = untriedDisks(m, ts, ws);
  if (others.length === 0) return false;
  if (!others.some((other) => mayRun(m, ts, other))) m.features.retries.delay(ts, m.now + FULL_DISK_SECONDS);
  return true;
}

/** Fails a task that can't be sent to its worker. */
export function refuseTask(m: SchedulerMachine, { worker, key, runId, reason }: Unsendable): void {
  const ts = m.tasks.get(key);
  if (ts === undefined || ts.runId !== runId) return;
  // A task that was sent ahead of its input is only taken back. It fails later, when it is sent normally.
  if (ts.sentAheadTo?.address === worker) return takeBack(m, ts);
  if (ts.processingOn?.address !== worker) return;
  assert(ts.state === State.PROCESSING, "An unsendable task is not in the state `processing`");
  ts.mayHaveStarted = false;
  if (canInlineInputs(m, ts)) { // the message may fit without inlined inputs
    ts.mayInline = false;
    return m.recommendations.add(ts, State.RELEASED);
  }
  const exception = m.encodeError(new TaskTooLarge(key, worker, reason));
  ts.failure = { culprit: key, exception, traceback: null };
  m.recommendations.add(ts, State.ERRED);
}

/** Handles a worker's report that it holds further results. */
export function addKeys(m: SchedulerMachine, ws: WorkerState, { keys, stimulus_id }: AboutKeys): void {
  const redundant: Key[] = [];
  m.replicasChanged = true;
  for (const key of keys) {
    if (isBeforeHandOver(ws, key, stimulus_id)) continue;
    const ts = m.tasks.get(key);
    const isHeld = ts !== undefined && ts.state === State.MEMORY;
    if (isHeld && ts.whoHas.has(ws)) {
      m.journal?.taskChanged(ts); // this report may confirm a result that the scheduler sent
      continue;
    }
    // The worker may have sent this report before it received an order to free the value. The replica must
    // not be recorded then, because the worker's confirmation of the order would not remove it from the
    // records.
    const mayBeGone = ts?.isData !== false && isFreeing(m, ws, key);
    // Ignore the report of a Python worker that has not yet processed the order to free this value, because
    // the order will drop this replica anyway.
    if (mayBeGone && ws.pool.runtime !== "deno") continue;
    // Ask the worker how many orders to free keys it has processed. An order that finds nothing to free is
    // never confirmed, so without that count the worker's next report of this replica would be distrusted,
    // too.
    if (mayBeGone) ws.needsFreeCount = true;
    if (isHeld && !mayBeGone && isToFetch(m, ts, ws)) {
      addReplica(m, ts, ws);
      ws.fetchedBytes += ts.size;
      m.features.retirements.fetched(ts, ws);
      m.features.directCopies.fetched(ts, ws);
      m.extensions.fetched(m, ts, ws);
    } else if (!isGivenInFlight(ws, stimulus_id)) redundant.push(key);
  }
  if (redundant.length > 0) dropReplicas(m, ws, redundant);
  checkIdleSaturated(m, ws);
}

/**
 * Whether an `add-keys` is for a value that a Python worker received through `update_data` or `gather` while
 * it was also fetching it. The sender will register the value. The worker crashes if it is told to drop the
 * value before its fetch has finished.
 */
function isGivenInFlight(ws: WorkerState, stimulusId: string): boolean {
  return ws.pool.runtime === "python" && /^(update-data|gather)-\d/.test(stimulusId);
}

/** Handles a worker's report that it dropped a result. */
export function releaseWorkerData(
  m: SchedulerMachine,
  ws: WorkerState,
  { key, stimulus_id }: ReleaseWorkerData,
): void {
  // Only a scattered value can have reached the worker again, on another connection, since it sent this
  // report. For a computed result, the report is always up to date.
  const mayBeBack = isConfirmed(ws, key, stimulus_id) && m.tasks.get(key)?.isData !== false;
  if (!mayBeBack && !isBeforeHandOver(ws, key, stimulus_id)) loseCopy(m, ws, key);
}

/** Records that a worker no longer holds a result. If that was the last replica, the task is released. */
export function loseCopy(m: SchedulerMachine, ws: WorkerState, key: Key): void {
  const ts = m.tasks.get(key);
  if (ts === undefined || !ts.whoHas.has(ws)) return;
  assert(ts.state === State.MEMORY, "A task with a holder is not in the state `memory`");
  removeReplica(m, ts, ws);
  m.replicasChanged = true;
  if (ts.whoHas.size > 0) {
    needAgain(m, ts, ws);
    return;
  }
  m.recommendations.add(ts, State.RELEASED);
}

/** Records that the worker must fetch a result again for its tasks that use it. */
function needAgain(m: SchedulerMachine, ts: TaskState, ws: WorkerState): void {
  assert(ts.whoHas.size > 0, "A worker must fetch a result that has no holder");
  let needed = 0;
  for (const dts of ts.waiters) if (dts.processingOn === ws) needed++;
  if (needed === 0) return;
  assert(!ws.hasWhat.has(ts), "A worker must fetch a result that it already holds");
  assert(!ws.needsWhat.has(ts), "A worker was already fetching a result that it held until now");
  ws.setNeeded(ts, needed);
  ws.networkBytes += ts.size;
  ws.pool.networkBytes += ts.size;
  checkIdleSaturated(m, ws);
}

/** Handles a task that a worker gives back: it asked for that, was stolen, or lacks skipped inputs. */
export function reschedule(m: SchedulerMachine, ws: WorkerState, message: Reschedule): void {
  const ts = m.tasks.get(message.key);
  if (ts?.sentAheadTo === ws) return takeBack(m, ts);
  if (ts === undefined || ts.processingOn !== ws) return;
  assert(ts.state === State.PROCESSING, "A rescheduled task is not in the state `processing`");
  if (message.skipped !== undefined) {
    m.recommendations.add(ts, State.RELEASED);
    // An earlier run may have seen results that have been replaced since.
    if (message.run_id === ts.runId) computeSkippedInputs(m, ts, message.skipped);
    return;
  }
  const isRecalled = message.run_id !== undefined;
  if (isRecalled && message.run_id !== ts.runId) return;
  if (isRecalled && message.recalled === true) ts.mayHaveStarted = false;
  const mayMove = isRecalled && !ts.mayHaveStarted && m.features.holdBack.mayMove(ts);
  const other = mayMove ? decideOtherWorker(m, ts, ws) : null;
  if (other === null) {
    m.recommendations.add(ts, State.RELEASED);
    return;
  }
  assert(other !== ws, "A stolen task was placed on the worker that gave it back");
  ws.returnedTasks++;
  takeBackFollowers(m, ts);
  exitProcessing(m, ts);
  place(m, ts, other);
}

/** Task states in which a Python worker gives up a task in reply to `steal-request`. */
const NOT_STARTED: readonly (string | null)[] = ["waiting", "ready", "constrained"];
/** Task states which mean that the worker does not have the task. */
const UNKNOWN: readonly (string | null)[] = ["released", null];

/** Handles a Python worker's answer to a `steal-request`. */
export function stealResponse(
  m: SchedulerMachine,
  ws: WorkerState,
  { key, state, stimulus_id }: StealResponse,
): void {
  if (key === COUNT_OF_FREES) ws.freesDone = Math.min(Number(stimulus_id) || 0, ws.frees);
  const ts = m.tasks.get(key);
  if (ts === undefined || !ws.recalled.has(ts)) return;
  assert(ts.processingOn === ws, "A recalled task is not assigned to the worker that was asked for it");
  if (UNKNOWN.includes(state)) m.recommendations.add(ts, State.RELEASED);
  if (!NOT_STARTED.includes(state)) {
    ws.addRecalled(ts, null);
    return;
  }
  reschedule(m, ws, { op: "reschedule", key, run_id: ts.runId, recalled: true, stimulus_id });
}

/** Handles a task that has seceded. */
export function longRunning(m: SchedulerMachine, ws: WorkerState, message: LongRunning): void {
  const ts = m.tasks.get(message.key);
  if (ts === undefined || ts.processingOn !== ws || ts.runId !== message.run_id) return;
  assert(ts.state === State.PROCESSING, "A seceding task is not in the state `processing`");
  if (message.compute_duration !== null) ts.group.prefix.addDuration(message.compute_duration);
  ts.group.hasSeceded = true;
  addToLongRunning(m, ts, ws);
}

/** Handles a worker's report of how many of its threads cancelled tasks leave free. */
export function changeThreads(m: SchedulerMachine, ws: WorkerState, nthreads: number): void {
  ws.pool.setThreads(ws, Math.min(nthreads, ws.info.nthreads));
  if (ws.nthreads === 0) m.features.stallWarnings.scheduleCheck();
  checkIdleSaturated(m, ws);
}

/**
 * Changes a worker's status when it pauses, resumes, or is about to leave (`handle_worker_status_change`).
 */
export function changeStatus(m: SchedulerMachine, ws: WorkerState, status: WorkerStatus): void {
  if (ws.status === status) return;
  assert(!ws.hasLeft, "A worker changes its status after it has left");
  assert(
    (ws.status === "running") === ws.pool.running.has(ws),
    "A worker's status disagrees with its pool's running set",
  );
  assert(
    status !== "running" || !m.features.retirements.has(ws),
    "A worker resumed while it is being drained",
  );
  m.extensions.logEvent(m, [ws.address], {
    "action": "worker-status-change",
    "prev-status": ws.status,
    "status": status,
    "stimulus_id": m.stimulusId,
  });
  ws.status = status;
  if (status === "paused") {
    ws.pausedAt = m.now;
    m.features.stallWarnings.scheduleCheck();
  }
  ws.pool.resourceWorkersCache = null;
  m.replicasChanged = true;
  if (status !== "running") {
    ws.pool.running.delete(ws);
    checkIdleSaturated(m, ws);
    return;
  }
  m.features.workerWaits.workerStarted();
  ws.pool.running.add(ws);
  checkIdleSaturated(m, ws);
  scheduleUnrunnable(m, ws);
}
