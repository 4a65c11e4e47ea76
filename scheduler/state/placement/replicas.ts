/**
 * Accounting between tasks and workers: which worker holds and needs which results, and processes which tasks
 * (`distributed/scheduler.py`, `WorkerState.add_to_processing` and similar methods).
 *
 * @module
 */

import { assert } from "../../../internal/assert.ts";
import type { Key } from "../../../protocol/messages/types/common.ts";
import type { SchedulerMachine } from "../model/machine.ts";
import { checkIdleSaturated, updateOverclaimed } from "./placement.ts";
import { Claims } from "../model/resource_demand.ts";
import type { TaskState } from "../model/task_state.ts";
import type { WorkerState } from "../model/worker_state.ts";

/**
 * Seconds for which an order to free a value is remembered. Whoever takes longer to say something that was
 * true before it, is taken for dead.
 */
export const FREED_SECONDS = 30;

/** A worker got a copy of a result. */
export function addReplica(m: SchedulerMachine, ts: TaskState, ws: WorkerState): void {
  if (ts.whoHas.has(ws)) return;
  if (ws.needsWhat.size > 0 && ws.needsWhat.delete(ts)) subtractNetwork(ws, ts.size);
  assert(!ws.hasLeft, "A worker has a copy after it has left");
  ts.addHolder(ws);
  if (ts.whoHas.size === 2) m.copied.add(ts);
  ws.nbytes += ts.size;
  const count = ws.hasWhat.size;
  ws.hasWhat.add(ts);
  if (ts.isActor) ws.actors.add(ts);
  assert(ws.hasWhat.size > count, "A worker has a copy that the task does not know of");
}

/** A worker no longer has a copy. */
export function removeReplica(ts: TaskState, ws: WorkerState): void {
  assert(ws.hasWhat.delete(ts), "A worker lost a copy that it did not have");
  if (ws.actors.size > 0) ws.actors.delete(ts);
  ws.nbytes -= ts.size;
  assert(ts.removeHolder(ws), "A worker lost a copy that the task did not know of");
  if (ts.isData && ts.whoHas.size === 0) ts.lost = { key: ts.key, worker: ws.address };
}

/**
 * Whether a worker was told to fetch a copy: one of its tasks needs it, it takes over from a worker that
 * leaves, or somebody asked for more copies. A worker is not believed to hold anything else: it could then
 * send wrong results to others.
 */
export function isToFetch(m: SchedulerMachine, ts: TaskState, ws: WorkerState): boolean {
  if (ws.needsWhat.has(ts)) return true;
  for (const { dependencies } of ws.fetchingFollowers) if (dependencies.has(ts)) return true;
  if (m.retirements.size > 0) {
    for (const holder of ts.whoHas) if (m.retirements.get(holder)?.asked.receiverOf(ts) === ws) return true;
  }
  return m.extensions.isToFetch(ts, ws);
}

/** A worker has fetched a copy, so that is no longer on its way from workers that leave. */
export function noteTakenOver(m: SchedulerMachine, ts: TaskState, ws: WorkerState): void {
  for (const holder of ts.whoHas) {
    const asked = m.retirements.get(holder)?.asked;
    if (asked?.receiverOf(ts) === ws) asked.delete(ts);
  }
}

/** Tells all holders to free a result. They count as having done so at once. */
export function freeReplicas(m: SchedulerMachine, ts: TaskState): void {
  for (const ws of ts.whoHas.list) {
    if (ts.isData) freeValue(m, ts.key, ws);
    else m.outbox.freeKey(ws, ts.key, m.stimulusId, ws.pool.runtime === "deno");
    ws.nbytes -= ts.size;
    assert(ws.hasWhat.delete(ts), "A task frees a copy that its holder does not know of");
    if (ws.actors.size > 0) ws.actors.delete(ts);
  }
  ts.clearHolders();
  if (m.copied.size > 0) m.copied.delete(ts);
}

/** Tells a worker to free a scattered value. The value may be given again before the order is carried out. */
export function freeValue(m: SchedulerMachine, key: Key, ws: WorkerState, isUnannounced = false): void {
  m.outbox.freeKey(ws, key, m.stimulusId);
  noteOrder(m, key, ws, isUnannounced);
}

/**
 * Tells a worker to drop copies. That counts as an order to free them: else one that is being scattered there
 * would be believed in, and the last real copy could be dropped for it.
 */
export function dropReplicas(m: SchedulerMachine, ws: WorkerState, keys: Key[]): void {
  m.outbox.tellWorker(ws, { op: "remove-replicas", keys, stimulus_id: m.stimulusId });
  for (const key of keys) {
    ws.frees++;
    if (m.tasks.get(key)?.isData !== false) noteOrder(m, key, ws, false);
  }
}

/** Remembers the last order that a worker was given. */
function noteOrder(m: SchedulerMachine, key: Key, ws: WorkerState, isUnannounced: boolean): void {
  forgetOldOrders(m, ws);
  ws.isToCountFrees ||= ws.pool.runtime === "python";
  const before = ws.freeing.get(key);
  ws.freeing.delete(key);
  ws.freeing.set(key, {
    number: ws.frees,
    time: m.now,
    unconfirmed: [...before?.unconfirmed ?? [], m.stimulusId],
    isUnannounced: isUnannounced || before?.isUnannounced === true,
  });
}

/** Forgets the orders to free values that a worker must have got by now. */
export function forgetOldOrders(m: SchedulerMachine, ws: WorkerState): void {
  for (const [key, { time, number, isUnannounced }] of ws.freeing) {
    if (m.now - time <= FREED_SECONDS) break;
    if (isUnannounced) ws.doubtfulBefore = number;
    ws.freeing.delete(key);
  }
}

/**
 * Whether a worker frees a value that it took after `frees` orders to free a key. Values come by another link
 * than orders, so the order to free the value that was released before can reach the worker later.
 */
export function willFree(ws: WorkerState, key: Key, frees: number): boolean {
  const order = ws.freeing.get(key);
  return order !== undefined && order.number > frees;
}

/** Whether a forgotten order may have freed a value that a worker took after `frees` orders. */
export function mayHaveFreed(ws: WorkerState, frees: number): boolean {
  return frees < ws.doubtfulBefore;
}

/** Whether a worker was told to free a value, and has not confirmed that yet. */
export function isFreeing(m: SchedulerMachine, ws: WorkerState, key: Key): boolean {
  const order = ws.freeing.get(key);
  if (order === undefined || order.number <= ws.freesDone) return false;
  return order.unconfirmed.length > 0 && m.now - order.time <= FREED_SECONDS;
}

/**
 * Whether a worker that no longer has a value says so because it was told to free it. It may have been given
 * the value again since.
 */
export function isConfirmed(ws: WorkerState, key: Key, stimulusId: string): boolean { // hot: per task
  const order = ws.freeing.get(key);
  if (order === undefined) return false;
  const at = order.unconfirmed.indexOf(stimulusId);
  order.unconfirmed.splice(0, at + 1); // earlier orders that found nothing to free are never confirmed
  return at >= 0;
}

/** A worker is about to be told to run a task. */
export function addToProcessing(m: SchedulerMachine, ts: TaskState, ws: WorkerState): void {
  assert(!ws.hasLeft, "A task is placed on a worker that has left");
  assert(ts.processingOn === null, "A task is placed twice");
  assert(ts.pool === ws.pool, "A task is placed on a worker that can't run it");
  ws.processing.add(ts);
  if (ts.isActor) ws.actors.add(ts);
  ts.processingOn = ws;
  if (ws.busy <= ws.nthreads) ws.progressAt = m.now;
  countTask(ts, ws);
  if (ts.resources !== null) {
    (ws.claims ??= new Claims()).add(ts, ts.resources, m.now);
    updateOverclaimed(ws);
  }
  for (const dts of ts.dependencies.list) {
    if (dts.whoHas.has(ws)) continue;
    const needed = ws.needsWhat.get(dts) ?? 0;
    ws.setNeeded(dts, needed + 1);
    if (needed === 0) {
      ws.networkBytes += dts.size;
      ws.pool.networkBytes += dts.size;
    }
  }
  checkIdleSaturated(m, ws);
}

/** A task left the thread pool of its worker, and keeps running. */
export function addToLongRunning(m: SchedulerMachine, ts: TaskState, ws: WorkerState): void {
  if (ws.longRunning.has(ts)) return;
  assert(ws.processing.has(ts), "A task goes on running where it does not run");
  ws.addLongRunning(ts);
  if (ws.claims?.tasks.has(ts) === true) ws.claims.seceded.add(ts);
  discountTask(ts, ws);
  checkIdleSaturated(m, ws);
}

/** A task's worker is no longer busy with it. Returns the worker, or `null` if it is gone. */
export function exitProcessing(m: SchedulerMachine, ts: TaskState): WorkerState | null {
  const ws = ts.processingOn;
  assert(ws !== null, "A task leaves its worker, and has none");
  ts.processingOn = null;
  assert(ws.processing.delete(ts), "A task leaves a worker that does not know of it");
  if (ws.actors.size > 0) ws.actors.delete(ts);
  if (ws.longRunning.size === 0 || !ws.longRunning.delete(ts)) discountTask(ts, ws);
  const wasRecalled = ws.recalled.size > 0 && ws.recalled.delete(ts);
  if (ws.claims !== null) {
    ws.claims.delete(ts, wasRecalled ? undefined : m.now);
    updateOverclaimed(ws);
  }
  if (ws.needsWhat.size > 0) { for (const dts of ts.dependencies.list) needLess(dts, ws); }
  if (ws.hasLeft) return null;
  checkIdleSaturated(m, ws);
  return ws;
}

/** One task less on a worker needs a result. */
export function needLess(ts: TaskState, ws: WorkerState): void {
  const needed = ws.needsWhat.get(ts);
  if (needed === undefined) return;
  assert(needed > 0, "A result is needed by no task, and is to be fetched");
  if (needed > 1) {
    ws.setNeeded(ts, needed - 1);
  } else {
    ws.needsWhat.delete(ts);
    subtractNetwork(ws, ts.size);
  }
}

function countTask(ts: TaskState, ws: WorkerState): void {
  const { prefix } = ts.group;
  prefix.processing++;
  ws.prefixCounts.add(prefix, ws.pool.workers.length);
  ws.pool.prefixCounts.add(prefix);
  const { urgency } = ts;
  ws.urgencyCounts.add(urgency);
  if (urgency > ws.pool.leastUrgent) ws.pool.leastUrgent = urgency;
}

function discountTask(ts: TaskState, ws: WorkerState): void {
  const { prefix } = ts.group;
  assert(prefix.processing > 0, "A task is done that no worker was busy with");
  prefix.processing--;
  ws.prefixCounts.remove(prefix);
  ws.pool.prefixCounts.remove(prefix);
  ws.urgencyCounts.remove(ts.urgency);
}

/**
 * Sizes may have changed since they were added, so the sum is at least zero, and zero if no result is needed.
 * The pool's sum of sizes can exceed what numbers hold exactly, because peers report the sizes.
 */
function subtractNetwork(ws: WorkerState, nbytes: number): void {
  const amount = ws.needsWhat.size === 0 ? ws.networkBytes : Math.min(nbytes, ws.networkBytes);
  assert(amount >= 0, "A worker needs fewer bytes than none");
  ws.networkBytes -= amount;
  assert(ws.networkBytes >= 0, "A worker fetches less than nothing");
  ws.pool.networkBytes = Math.max(ws.pool.networkBytes - amount, 0);
}
