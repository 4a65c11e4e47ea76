/**
 * Handles worker messages (`distributed/scheduler.py`, `stimulus_task_finished`, `handle_*`).
 *
 * A message can be stale: the task may be forgotten, or assigned to another worker. Such a message changes
 * nothing, and the worker is told to drop the result.
 */

import {
  type Address,
  isRecord,
  type Key,
  type WorkerStatus,
} from "../../../protocol/messages/types/field_validators.ts";
import type {
  AboutKeys,
  FetchFailed,
  LogEvent,
  LongRunning,
  ReleaseWorkerData,
  Reschedule,
  StealResponse,
  TaskErred,
  TaskFinished,
  WorkerStreamMessage,
} from "../../../protocol/messages/streams/worker_to_scheduler.ts";
import { assert, unreachable } from "../../../internal/assert.ts";
import { noteCertificate } from "./expired_workers.ts";
import { canInlineInputs, isBeforeHandOver } from "../dispatch/inlined_inputs.ts";
import { checkData } from "./scattered_data.ts";
import { canComputeAgain, computeAgain } from "../features/reachability/unreachable_inputs.ts";
import { hasChanged, reviewChange } from "../features/changed_results/changed_results.ts";
import { finishRun, noteRunStart } from "./finished_runs.ts";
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
  freeValue,
  isConfirmed,
  isFreeing,
  isToFetch,
  noteProgress,
  noteTakenOver,
  removeReplica,
} from "../dispatch/worker_accounting.ts";
import { takeBack, takeBackFollowers } from "../dispatch/chain_pipelining.ts";
import { holders } from "../dispatch/task_messages.ts";
import { mayRetry } from "../features/retries/retries.ts";
import type { Unsendable } from "../model/stimulus.ts";
import { State, type TaskState } from "../model/task_state.ts";
import { transition } from "../transitions/transitions.ts";
import { place } from "../transitions/assign_and_finish.ts";
import { heartbeatInterval, scheduleUnrunnable } from "./worker_membership.ts";
import type { WorkerState } from "../model/worker_state.ts";

/** Number of heartbeat intervals without a message after which a worker counts as late. */
const LATE_HEARTBEATS = 1.5;

/** Handles a message from a registered worker. */
export function handleWorker(m: SchedulerMachine, ws: WorkerState, message: WorkerStreamMessage): void {
  assert(!ws.hasLeft, "Received a message from a removed worker");
  switch (message.op) {
    case "task-finished":
      return taskFinished(m, ws, message);
    case "task-erred":
      return taskErred(m, ws, message);
    case "add-keys":
      return addKeys(m, ws, message);
    case "check-data":
      return checkData(m, ws, message.keys);
    case "release-worker-data":
      return releaseWorkerData(m, ws, message);
    case "reschedule":
      return reschedule(m, ws, message);
    case "steal-response":
      return stealResponse(m, ws, message);
    case "long-running":
      return longRunning(m, ws, message);
    case "request-refresh-who-has":
      return refreshWhoHas(m, ws, message.keys, false);
    case "fetch-failed":
      return fetchFailed(m, ws, message);
    case "worker-status-change":
      noteCertificate(m, ws, message);
      return handleStatusReport(
        m,
        ws,
        ws.isExpired && message.status === "running" ? "paused" : message.status,
      );
    case "worker-threads":
      ws.pool.setThreads(ws, Math.min(message.nthreads, ws.info.nthreads));
      if (ws.nthreads === 0) m.stranded.hasChanged = true;
      return checkIdleSaturated(m, ws);
    case "log-event":
      return logEvent(m, ws, message);
    case "keep-alive":
    case "close-stream":
      return;
    default:
      return unreachable(message);
  }
}

function logEvent(m: SchedulerMachine, ws: WorkerState, { topic, msg }: LogEvent): void {
  const isOwn = topic.length === 1 && topic[0] === ws.address;
  m.extensions.logEvent(m, topic, isOwn ? msg : withWorker(msg, ws));
}

function withWorker(msg: unknown, { address }: WorkerState): unknown {
  if (msg instanceof Map) return new Map(msg).set("worker", address);
  return isRecord(msg) ? { ...msg, worker: address } : msg;
}

function taskFinished(m: SchedulerMachine, ws: WorkerState, message: TaskFinished): void {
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
    if (hasChanged(ts, message)) reviewChange(m, ts, message);
    else finishRun(m, ts, ws, message);
  } else if (ts.state !== State.WAITING && !ts.whoHas.has(ws)) {
    // Tell the worker to free the stray result. A task in the state `waiting` is skipped, because `free-keys`
    // was already sent when that task was released.
    m.outbox.freeKey(ws, message.key, m.stimulusId);
  }
}

function taskErred(m: SchedulerMachine, ws: WorkerState, message: TaskErred): void {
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
  if (mayRetry(m, ts, message)) {
    transition(m, ts, State.WAITING);
    m.extensions.taskRetried(m, ts, ws, message);
  } else {
    // The parser does not validate these fields; missing ones become null.
    const { exception = null, traceback = null } = message;
    const attempt = ts.failures;
    ts.failure = { culprit: ts.key, exception, traceback, worker: ws.address, attempt };
    (ts.erredOn ??= []).push(ws.address);
    transition(m, ts, State.ERRED);
    noteMissedTurn(ts, ws);
    m.extensions.taskRan(m, ts, ws, message);
  }
}

/** Fails a task that can't be sent to its worker. */
export function refuseTask(m: SchedulerMachine, { worker, key, runId, reason }: Unsendable): void {
  const ts = m.tasks.get(key);
  if (ts === undefined || ts.runId !== runId) return;
  // A task that was sent ahead of its input is only taken back. It fails later, when it is sent normally.
  if (ts.sentAheadTo?.address === worker) return takeBack(m, ts);
  if (ts.processingOn?.address !== worker) return;
  assert(ts.state === State.PROCESSING, "An unsendable task is not in the state `processing`");
  if (canInlineInputs(m, ts)) { // the message may fit without inlined inputs
    ts.mayInline = false;
    return m.recommendations.add(ts, State.RELEASED);
  }
  const exception = m.encodeError(new TaskTooLarge(key, worker, reason));
  ts.failure = { culprit: key, exception, traceback: null };
  m.recommendations.add(ts, State.ERRED);
}

function addKeys(m: SchedulerMachine, ws: WorkerState, { keys, stimulus_id }: AboutKeys): void {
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
      if (m.retirements.size > 0) noteTakenOver(m, ts, ws);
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
function releaseWorkerData(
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
function reschedule(m: SchedulerMachine, ws: WorkerState, message: Reschedule): void {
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
  // A task keeps its permit as it moves, so it must not have used that yet.
  const mayMove = isRecalled && !m.suspended.has(ts) && m.limiters.of(ts)?.isRestored(ts) !== true;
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

function stealResponse(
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
    ws.addRecalled(ts, { to: null, scan: m.stealing.scans });
    return;
  }
  reschedule(m, ws, { op: "reschedule", key, run_id: ts.runId, stimulus_id });
}

function longRunning(m: SchedulerMachine, ws: WorkerState, message: LongRunning): void {
  const ts = m.tasks.get(message.key);
  if (ts === undefined || ts.processingOn !== ws || ts.runId !== message.run_id) return;
  assert(ts.state === State.PROCESSING, "A seceding task is not in the state `processing`");
  if (message.compute_duration !== null) ts.group.prefix.addDuration(message.compute_duration);
  ts.group.hasSeceded = true;
  addToLongRunning(m, ts, ws);
}

/** Whether a worker's next heartbeat is overdue. */
export function isLate(m: SchedulerMachine, { lastSeen }: WorkerState, now: number): boolean {
  return now - lastSeen > LATE_HEARTBEATS * heartbeatInterval(m.workers.size);
}

/**
 * Handles a worker's report that it can't fetch results from a peer. The report counts only for results that
 * the worker was told to fetch, so that one worker can't mark all others as unreachable.
 */
function fetchFailed(m: SchedulerMachine, ws: WorkerState, { worker, keys, reason }: FetchFailed): void {
  const holder = m.workers.get(worker);
  const missing: Key[] = [];
  for (const key of keys) {
    const ts = m.tasks.get(key);
    if (ts === undefined) continue;
    if (isToFetch(m, ts, ws)) missing.push(key);
    // Cancel an obsolete replica request, which would be retried forever. Skip scattered values: a client may
    // be sending one right now.
    else if (ts.state === State.MEMORY && !ts.isData && !ts.whoHas.has(ws)) {
      m.outbox.freeKey(ws, key, m.stimulusId);
    }
  }
  if (missing.length === 0) return;
  // If the holder's heartbeat is overdue, or it has not rejoined after a restart, the holder is probably busy
  // or dead, so don't record a network fault. The fetching worker will report the failure again later.
  if (holder !== undefined && (holder.backlog !== null || isLate(m, holder, m.now))) return;
  const isHolder = holder !== undefined && missing.some((key) => m.tasks.get(key)?.whoHas.has(holder));
  if (isHolder && holder !== ws && m.reach.add(ws, holder, reason, m.now)) {
    m.emit({ event: "worker-unreachable", worker: holder.address, reason });
  }
  for (const key of missing) {
    const ts = m.tasks.get(key);
    if (ts !== undefined) m.extensions.notFetched(ts, ws);
  }
  m.replicasChanged = true;
  refreshWhoHas(m, ws, missing, true);
}

/**
 * Sends a worker the current holders of results. If it can reach no holder of a result, its tasks that need
 * the result are taken back.
 *
 * @param hasGivenUp Whether the worker has failed to fetch these specific results. If false, the worker may
 * keep trying to fetch a replica that it was asked to take, even from a holder that is recorded as
 * unreachable. That record may have been caused by a different result.
 */
function refreshWhoHas(
  m: SchedulerMachine,
  ws: WorkerState,
  keys: readonly Key[],
  hasGivenUp: boolean,
): void {
  const whoHas: Record<string, readonly Address[]> = Object.create(null);
  const isFullyConnected = m.reach.isFullyConnected(m.now);
  let known = false;
  for (const key of keys) {
    const ts = m.tasks.get(key);
    if (ts === undefined) {
      // Use `freeValue`, which records the order: the key may be a scattered value that a client sends again.
      freeValue(m, key, ws);
      continue;
    }
    const isCutOff = !isFullyConnected && ts.whoHas.size > 0 && !m.reach.canHave(ws, ts);
    if (isCutOff && (hasGivenUp || !m.extensions.isToFetch(ts, ws))) {
      moveDependents(m, ts, ws);
    } else {
      whoHas[key] = isFullyConnected || isCutOff ? holders(ts) : m.reach.holders(ws, ts);
      known = true;
    }
  }
  if (known) m.outbox.sendToWorker(ws, { op: "refresh-who-has", who_has: whoHas, stimulus_id: m.stimulusId });
}

/** Moves the tasks that need a result off a worker that can't fetch it, and cancels that worker's fetch. */
function moveDependents(m: SchedulerMachine, ts: TaskState, ws: WorkerState): void {
  assert(!ts.whoHas.has(ws), "A result counts as unreachable for a worker that holds it");
  for (const dts of ts.waiters) {
    if (dts.processingOn === ws) m.recommendations.add(dts, State.RELEASED);
    else if (dts.sentAheadTo === ws) takeBack(m, dts);
  }
  m.outbox.freeKey(ws, ts.key, m.stimulusId);
  const isLeaving = [...ts.whoHas].every((holder) => m.retirements.has(holder));
  if (!isLeaving || [...ws.pool.running].some((other) => m.reach.canHave(other, ts))) return;
  if (canComputeAgain(m, ts, ws)) computeAgain(m, ts);
}

/**
 * Handles a worker's status report. A draining worker reports "running" or "paused" only if it has not yet
 * received the retirement notice. Such a status is only remembered, because the worker must not get tasks,
 * and its replicas must not count as safe.
 */
function handleStatusReport(m: SchedulerMachine, ws: WorkerState, status: WorkerStatus): void {
  const retirement = m.retirements.get(ws);
  if (retirement === undefined || (status !== "running" && status !== "paused")) changeStatus(m, ws, status);
  else retirement.previous = status;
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
  assert(status !== "running" || !m.retirements.has(ws), "A worker resumed while it is being drained");
  m.extensions.logEvent(m, [ws.address], {
    "action": "worker-status-change",
    "prev-status": ws.status,
    "status": status,
    "stimulus_id": m.stimulusId,
  });
  ws.status = status;
  if (status === "paused") m.stranded.hasChanged = true;
  ws.pool.resourceWorkersCache = null;
  m.replicasChanged = true;
  if (status !== "running") {
    ws.pool.running.delete(ws);
    checkIdleSaturated(m, ws);
    return;
  }
  m.hasNewRunningWorker = true;
  ws.pool.running.add(ws);
  checkIdleSaturated(m, ws);
  scheduleUnrunnable(m, ws);
}
