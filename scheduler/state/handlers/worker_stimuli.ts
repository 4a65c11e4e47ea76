/**
 * Workers' messages (`distributed/scheduler.py`, `stimulus_task_finished`, `handle_*`).
 *
 * A message can be late: the task may be forgotten, or assigned to another worker. Such a message changes
 * nothing, and the worker is told to drop the result.
 *
 * @module
 */

import {
  type Address,
  isRecord,
  type Key,
  type WorkerStatus,
} from "../../../protocol/messages/types/common.ts";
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
} from "../../../protocol/messages/streams/worker_scheduler.ts";
import { assert, unreachable } from "../../../internal/assert.ts";
import { canCarry, isBeforeHandOver } from "../placement/carried_inputs.ts";
import { checkData } from "./data.ts";
import { canComputeAgain, computeAgain } from "../placement/detour.ts";
import { isEmptied, mustRunElsewhere } from "./emptied.ts";
import { TaskTooLarge } from "../model/errors.ts";
import type { SchedulerMachine } from "../model/machine.ts";
import { noteMissedTurn } from "../placement/missed_turns.ts";
import { COUNT_OF_FREES } from "../model/outbox.ts";
import { promisedWorker } from "../placement/overtaking.ts";
import { checkIdleSaturated } from "../placement/placement.ts";
import { decideOtherWorker } from "../placement/thieves.ts";
import {
  addReplica,
  addToLongRunning,
  dropReplicas,
  exitProcessing,
  freeValue,
  isConfirmed,
  isFreeing,
  isToFetch,
  noteTakenOver,
  removeReplica,
} from "../placement/replicas.ts";
import { takeBack, takeBackFollowers } from "../placement/followers.ts";
import { holders } from "../placement/reports.ts";
import { mayRetry } from "../model/retries.ts";
import type { Unsendable } from "../model/stimulus.ts";
import { State, type TaskState } from "../model/task_state.ts";
import { transition } from "../transitions/transitions.ts";
import { place } from "../transitions/transitions_up.ts";
import { heartbeatInterval, scheduleUnrunnable } from "./membership.ts";
import type { WorkerState } from "../model/worker_state.ts";

/** Number of heartbeats' times after which a worker is late with the next one. */
const LATE = 1.5;

/** Handles a message from a registered worker. */
export function handleWorker(m: SchedulerMachine, ws: WorkerState, message: WorkerStreamMessage): void {
  assert(!ws.hasLeft, "A worker is heard after it has left");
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
      return heardStatus(m, ws, message.status);
    case "worker-threads":
      ws.pool.setThreads(ws, Math.min(message.nthreads, ws.info.nthreads));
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
  m.extensions.logEvent(m, topic, isRecord(msg) && !isOwn ? { ...msg, worker: ws.address } : msg);
}

function taskFinished(m: SchedulerMachine, ws: WorkerState, message: TaskFinished): void {
  m.hasReplicaNews = true;
  const ts = m.find(message.key, ws.processing.first);
  if (
    ts === undefined ||
    (ts.state !== State.PROCESSING && ts.state !== State.MEMORY && ts.state !== State.WAITING)
  ) {
    m.outbox.freeKey(ws, message.key, m.stimulusId);
    return;
  }
  if (ts.sentAheadTo === ws) return takeBack(m, ts); // about an earlier run, which took its place there
  if (ts.runId !== message.run_id) {
    // From its worker, but about an earlier run: it is unknown what the worker holds, so the task starts
    // again.
    if (ts.processingOn === ws) m.recommendations.add(ts, State.RELEASED);
    else m.outbox.freeKey(ws, message.key, m.stimulusId);
  } else if (ts.processingOn === ws && isEmptied(m, ws) && mustRunElsewhere(m, ts)) {
    m.recommendations.add(ts, State.RELEASED);
  } else if (ts.processingOn === ws) {
    transition(m, ts, State.MEMORY, message);
    m.extensions.taskRan(m, ts, ws, message);
  } else if (ts.state !== State.WAITING && !ts.whoHas.has(ws)) {
    // In the state "waiting" it was released meanwhile, and the message to free it was already sent.
    m.outbox.freeKey(ws, message.key, m.stimulusId);
  }
}

function taskErred(m: SchedulerMachine, ws: WorkerState, message: TaskErred): void {
  const ts = m.tasks.get(message.key);
  const wasFetched = message.run_id === FETCHED && ts?.state === State.MEMORY && !ts.whoHas.has(ws);
  if (wasFetched) return inputUnreadable(m, ts, ws, message);
  if (ts?.sentAheadTo === ws) return takeBack(m, ts);
  if (ts === undefined || ts.state !== State.PROCESSING || ts.processingOn !== ws) return;
  ws.progressAt = m.now;
  ws.pool.warm = null;
  if (ts.runId !== message.run_id) {
    transition(m, ts, State.RELEASED);
    return;
  }
  failTask(m, ts, ws, message);
}

/** Python's workers give this as the run of a task that they were not told to run (`RUN_ID_SENTINEL`). */
const FETCHED = -1;

/**
 * A Python worker says so of a result that it fetched and can't read. Dask's scheduler ignores that, and the
 * tasks that need it wait for ever.
 */
function inputUnreadable(m: SchedulerMachine, ts: TaskState, ws: WorkerState, message: TaskErred): void {
  assert(!ws.hasWhat.has(ts), "A worker can't read a result that it made");
  for (const dts of [...ts.waiters]) {
    if (dts.processingOn !== ws) continue;
    m.outbox.freeKey(ws, dts.key, m.stimulusId);
    failTask(m, dts, ws, message);
  }
  m.outbox.freeKey(ws, ts.key, m.stimulusId);
}

function failTask(m: SchedulerMachine, ts: TaskState, ws: WorkerState, message: TaskErred): void {
  assert(ts.processingOn === ws, "A task fails on a worker that does not run it");
  ts.failures++;
  if (mayRetry(m, ts, message)) transition(m, ts, State.WAITING);
  else {
    // Unchecked fields: missing ones become null.
    const { exception = null, traceback = null } = message;
    const attempt = ts.failures;
    ts.failure = { culprit: ts.key, exception, traceback, worker: ws.address, attempt };
    (ts.erredOn ??= []).push(ws.address);
    transition(m, ts, State.ERRED);
    noteMissedTurn(ts, ws);
    m.extensions.taskRan(m, ts, ws, message);
  }
}

/** A task fails that can't be sent to its worker. */
export function refuseTask(m: SchedulerMachine, { worker, key, runId, reason }: Unsendable): void {
  const ts = m.tasks.get(key);
  if (ts === undefined || ts.runId !== runId) return;
  if (ts.sentAheadTo?.address === worker) return takeBack(m, ts); // it is refused when it is to run
  if (ts.processingOn?.address !== worker) return;
  assert(ts.state === State.PROCESSING, "A task was to be sent that is not to run");
  if (canCarry(m, ts)) { // it may fit without its inputs
    ts.mayCarry = false;
    return m.recommendations.add(ts, State.RELEASED);
  }
  const exception = m.encodeError(new TaskTooLarge(key, worker, reason));
  ts.failure = { culprit: key, exception, traceback: null };
  m.recommendations.add(ts, State.ERRED);
}

function addKeys(m: SchedulerMachine, ws: WorkerState, { keys, stimulus_id }: AboutKeys): void {
  const redundant: Key[] = [];
  m.hasReplicaNews = true;
  for (const key of keys) {
    if (isBeforeHandOver(ws, key, stimulus_id)) continue;
    const ts = m.tasks.get(key);
    const isHeld = ts !== undefined && ts.state === State.MEMORY;
    if (isHeld && ts.whoHas.has(ws)) continue;
    // It may have said so before an order to free the value came, whose confirmation takes no copy away.
    const mayBeGone = ts?.isData !== false && isFreeing(m, ws, key);
    // Python's was asked right after the order, and has not answered: the order is still to drop this copy.
    if (mayBeGone && ws.pool.runtime !== "deno") continue;
    // The order that follows may find nothing and stay unconfirmed, which would cost the next copy, too.
    if (mayBeGone) ws.isToCountFrees = true;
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
 * Whether an `add-keys` is of a value that a worker of Python was given, by `update_data` or `gather`, while
 * it fetched it. The giver will tell of it. If that worker drops it before the transfer has ended, it dies.
 */
function isGivenInFlight(ws: WorkerState, stimulusId: string): boolean {
  return ws.pool.runtime === "python" && /^(update-data|gather)-\d/.test(stimulusId);
}

/** A worker has dropped a result. */
function releaseWorkerData(
  m: SchedulerMachine,
  ws: WorkerState,
  { key, stimulus_id }: ReleaseWorkerData,
): void {
  // Only a value can have come again by another link. Of a computed result, this is the latest news.
  const mayBeBack = isConfirmed(ws, key, stimulus_id) && m.tasks.get(key)?.isData !== false;
  if (!mayBeBack && !isBeforeHandOver(ws, key, stimulus_id)) loseCopy(m, ws, key);
}

/** A worker no longer holds a result. */
export function loseCopy(m: SchedulerMachine, ws: WorkerState, key: Key): void {
  const ts = m.tasks.get(key);
  if (ts === undefined || !ts.whoHas.has(ws)) return;
  assert(ts.state === State.MEMORY, "A worker had a result that was not there");
  removeReplica(ts, ws);
  m.hasReplicaNews = true;
  if (ts.whoHas.size > 0) {
    needAgain(m, ts, ws);
    return;
  }
  m.recommendations.add(ts, State.RELEASED);
}

/** Tasks on the worker that use the result must fetch it now. */
function needAgain(m: SchedulerMachine, ts: TaskState, ws: WorkerState): void {
  assert(ts.whoHas.size > 0, "A worker is to fetch a result that nobody has");
  let needed = 0;
  for (const dts of ts.waiters) if (dts.processingOn === ws) needed++;
  if (needed === 0) return;
  assert(!ws.hasWhat.has(ts), "A worker is to fetch a result that it has");
  assert(!ws.needsWhat.has(ts), "A worker needs a result that it had until now");
  ws.setNeeded(ts, needed);
  ws.networkBytes += ts.size;
  ws.pool.networkBytes += ts.size;
  checkIdleSaturated(m, ws);
}

/** A worker gives a task back: the task wanted that, or it was recalled because a thread idles elsewhere. */
function reschedule(m: SchedulerMachine, ws: WorkerState, message: Reschedule): void {
  const ts = m.tasks.get(message.key);
  if (ts?.sentAheadTo === ws) return takeBack(m, ts);
  if (ts === undefined || ts.processingOn !== ws) return;
  assert(ts.state === State.PROCESSING, "A worker gives back a task that it has, and that is not to run");
  const isRecalled = message.run_id !== undefined;
  if (isRecalled && message.run_id !== ts.runId) return;
  const other = isRecalled ? promisedWorker(m, ts, ws) ?? decideOtherWorker(m, ts, ws) : null;
  if (other === null) {
    m.recommendations.add(ts, State.RELEASED);
    return;
  }
  assert(other !== ws, "A task goes to the worker that gave it back");
  ws.returnedTasks++;
  takeBackFollowers(m, ts);
  exitProcessing(m, ts);
  place(m, ts, other);
}

/** States in which a Python worker gives a task back. */
const NOT_BEGUN: readonly (string | null)[] = ["waiting", "ready", "constrained"];
/** States of a task that its worker does not have. */
const UNKNOWN: readonly (string | null)[] = ["released", null];

function stealResponse(
  m: SchedulerMachine,
  ws: WorkerState,
  { key, state, stimulus_id }: StealResponse,
): void {
  if (key === COUNT_OF_FREES) ws.freesDone = Math.min(Number(stimulus_id) || 0, ws.frees);
  const ts = m.tasks.get(key);
  if (ts === undefined || !ws.recalled.has(ts)) return;
  assert(ts.processingOn === ws, "A worker was asked for a task that it does not have");
  if (UNKNOWN.includes(state)) m.recommendations.add(ts, State.RELEASED);
  if (!NOT_BEGUN.includes(state)) {
    ws.addRecalled(ts, { to: null, look: m.looks });
    return;
  }
  reschedule(m, ws, { op: "reschedule", key, run_id: ts.runId, stimulus_id });
}

function longRunning(m: SchedulerMachine, ws: WorkerState, message: LongRunning): void {
  const ts = m.tasks.get(message.key);
  if (ts === undefined || ts.processingOn !== ws || ts.runId !== message.run_id) return;
  assert(ts.state === State.PROCESSING, "A task leaves the thread pool of its worker, and is not to run");
  if (message.compute_duration !== null) ts.group.prefix.addDuration(message.compute_duration);
  ts.group.hasSeceded = true;
  addToLongRunning(m, ts, ws);
}

/** Whether a worker should have given a sign of life by now. */
export function isLate(m: SchedulerMachine, { lastSeen }: WorkerState, now: number): boolean {
  return now - lastSeen > LATE * heartbeatInterval(m.workers.size);
}

/**
 * A worker can't get results from another one. It is believed only for results that it was told to fetch, so
 * that it can't speak ill of all others.
 */
function fetchFailed(m: SchedulerMachine, ws: WorkerState, { worker, keys, reason }: FetchFailed): void {
  const holder = m.workers.get(worker);
  const missing: Key[] = [];
  for (const key of keys) {
    const ts = m.tasks.get(key);
    if (ts === undefined) continue;
    if (isToFetch(m, ts, ws)) missing.push(key);
    // It was once to make a copy, and would try for ever. A value is left alone: a client may bring it now.
    else if (ts.state === State.MEMORY && !ts.isData && !ts.whoHas.has(ws)) {
      m.outbox.freeKey(ws, key, m.stimulusId);
    }
  }
  if (missing.length === 0) return;
  // One that is busy or gone is no fault of the network. The reader asks again, and then more is known.
  if (holder !== undefined && isLate(m, holder, m.now)) return;
  const isHolder = holder !== undefined && missing.some((key) => m.tasks.get(key)?.whoHas.has(holder));
  if (isHolder && holder !== ws && m.reach.add(ws, holder, reason, m.now)) {
    m.tell({ event: "worker-unreachable", worker: holder.address, reason });
  }
  for (const key of missing) {
    const ts = m.tasks.get(key);
    if (ts !== undefined) m.extensions.notFetched(ts, ws);
  }
  m.hasReplicaNews = true;
  refreshWhoHas(m, ws, missing, true);
}

/**
 * Names the holders of results. If the worker can't reach any, its tasks that need them are taken back.
 *
 * @param hasGivenUp Whether it has failed to fetch these very results. Until then it may go on trying for a
 * copy that it was asked to take: what failed before may have been the fault of another result.
 */
function refreshWhoHas(
  m: SchedulerMachine,
  ws: WorkerState,
  keys: readonly Key[],
  hasGivenUp: boolean,
): void {
  const whoHas: Record<string, readonly Address[]> = Object.create(null);
  const isWhole = m.reach.isWhole(m.now);
  let known = false;
  for (const key of keys) {
    const ts = m.tasks.get(key);
    if (ts === undefined) {
      freeValue(m, key, ws); // it may be a value that a client brings again
      continue;
    }
    const isCutOff = !isWhole && ts.whoHas.size > 0 && !m.reach.canHave(ws, ts);
    if (isCutOff && (hasGivenUp || !m.extensions.isToFetch(ts, ws))) {
      moveDependents(m, ts, ws);
    } else {
      whoHas[key] = isWhole || isCutOff ? holders(ts) : m.reach.holders(ws, ts);
      known = true;
    }
  }
  if (known) m.outbox.tellWorker(ws, { op: "refresh-who-has", who_has: whoHas, stimulus_id: m.stimulusId });
}

/** A worker can't have a result: tasks that need it go elsewhere, and so does a copy that it was to take. */
function moveDependents(m: SchedulerMachine, ts: TaskState, ws: WorkerState): void {
  assert(!ts.whoHas.has(ws), "A worker is cut off from a result that it has");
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
 * A worker tells its status. One that is being emptied says that it runs or pauses only if it has not heard
 * of that yet: it must neither get tasks nor count as a holder that stays.
 */
function heardStatus(m: SchedulerMachine, ws: WorkerState, status: WorkerStatus): void {
  const retirement = m.retirements.get(ws);
  if (retirement === undefined || (status !== "running" && status !== "paused")) changeStatus(m, ws, status);
  else retirement.previous = status;
}

/** A worker pauses, resumes, or is about to leave (`handle_worker_status_change`). */
export function changeStatus(m: SchedulerMachine, ws: WorkerState, status: WorkerStatus): void {
  if (ws.status === status) return;
  assert(!ws.hasLeft, "A worker changes its status after it has left");
  assert(
    (ws.status === "running") === ws.pool.running.has(ws),
    "A worker has another status than its pool knows",
  );
  assert(status !== "running" || !m.retirements.has(ws), "A worker resumes while it is being emptied");
  m.extensions.logEvent(m, [ws.address], {
    "action": "worker-status-change",
    "prev-status": ws.status,
    "status": status,
    "stimulus_id": m.stimulusId,
  });
  ws.status = status;
  ws.pool.lastSuppliers = null;
  m.hasReplicaNews = true;
  if (status !== "running") {
    ws.pool.running.delete(ws);
    checkIdleSaturated(m, ws);
    return;
  }
  m.hasWorkerNews = true;
  ws.pool.running.add(ws);
  checkIdleSaturated(m, ws);
  scheduleUnrunnable(m, ws);
}
