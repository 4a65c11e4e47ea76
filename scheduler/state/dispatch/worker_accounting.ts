/**
 * Accounting between tasks and workers: which worker holds and needs which results, and processes which tasks
 * (`distributed/scheduler.py`, `WorkerState.add_to_processing` and similar methods).
 */

import { assert } from "../../../internal/assert.ts";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import type { SchedulerMachine } from "../model/scheduler_machine.ts";
import { checkIdleSaturated, updateOverclaimed } from "../placement/worker_load.ts";
import { Claims } from "../model/load/resource_demand.ts";
import type { TaskState } from "../model/records/task_state.ts";
import type { WorkerState } from "../model/records/worker_state.ts";

/**
 * Seconds for which the scheduler remembers that it told a worker to free a scattered value (a "free order").
 * A peer whose messages take longer than this to arrive is assumed to be dead.
 */
export const FREED_SECONDS = 30;

/** Records that a worker holds a replica of a result. */
export function addReplica(m: SchedulerMachine, ts: TaskState, ws: WorkerState): void {
  if (ts.whoHas.has(ws)) return;
  if (ws.needsWhat.size > 0 && ws.needsWhat.delete(ts)) subtractNetwork(ws, ts.size);
  assert(!ws.hasLeft, "Cannot add a replica to a removed worker");
  ts.addHolder(ws);
  m.journal?.taskChanged(ts);
  if (ts.whoHas.size === 2) m.copied.add(ts);
  ws.nbytes += ts.size;
  const count = ws.hasWhat.size;
  ws.hasWhat.add(ts);
  if (ts.isActor) ws.actors.add(ts);
  assert(ws.hasWhat.size > count, "A worker already held a result that did not list it as a holder");
}

/** Records that a worker no longer holds a replica. */
export function removeReplica(m: SchedulerMachine, ts: TaskState, ws: WorkerState): void {
  m.journal?.taskChanged(ts);
  assert(ws.hasWhat.delete(ts), "The replica to remove is not in the worker's `hasWhat`");
  if (ws.actors.size > 0) ws.actors.delete(ts);
  ws.nbytes -= ts.size;
  assert(ts.removeHolder(ws), "The replica to remove is not in the task's `whoHas`");
  if (ts.isData && ts.whoHas.size === 0) ts.lost = { key: ts.key, worker: ws.address };
}

/**
 * Whether a worker was told to fetch a replica: one of its tasks needs it, it is taking over from a retiring
 * worker, or more replicas were requested. A worker's claim to hold any other result is not trusted, because
 * it could then serve wrong results to others.
 */
export function isToFetch(m: SchedulerMachine, ts: TaskState, ws: WorkerState): boolean {
  if (ws.needsWhat.has(ts)) return true;
  for (const { dependencies } of ws.fetchingFollowers) if (dependencies.has(ts)) return true;
  return m.features.retirements.isToFetch(ts, ws) || m.extensions.isToFetch(ts, ws) ||
    m.features.directCopies.isToFetch(ts, ws);
}

/** Tells all holders to free a result. The replicas count as gone immediately. */
export function freeReplicas(m: SchedulerMachine, ts: TaskState): void {
  for (const ws of ts.whoHas.list) {
    if (m.journal?.freesLater(ts, ws) !== true) freeResult(m, ts, ws);
    ws.nbytes -= ts.size;
    assert(ws.hasWhat.delete(ts), "The replica to free is not in its holder's `hasWhat`");
    if (ws.actors.size > 0) ws.actors.delete(ts);
  }
  ts.clearHolders();
  if (m.copied.size > 0) m.copied.delete(ts);
}

/** Tells a worker to free a result that it no longer counts as holding. */
export function freeResult(m: SchedulerMachine, ts: TaskState, ws: WorkerState): void { // hot: per task
  if (ts.isData) freeValue(m, ts.key, ws);
  else m.outbox.freeKey(ws, ts.key, m.stimulusId, ws.pool.runtime === "deno");
}

/** Tells a worker to free a scattered value. The value may be scattered again before the order arrives. */
export function freeValue(m: SchedulerMachine, key: Key, ws: WorkerState, isUnannounced = false): void {
  m.outbox.freeKey(ws, key, m.stimulusId);
  noteOrder(m, key, ws, isUnannounced);
}

/**
 * Tells a worker to drop replicas. For scattered values, the command is recorded as an order to free them.
 * The same value may be on its way from a client to this worker, and be deleted by the command. Without the
 * record, the scheduler would count it as a replica, and could drop the last real one.
 */
export function dropReplicas(m: SchedulerMachine, ws: WorkerState, keys: Key[]): void {
  m.outbox.sendToWorker(ws, { op: "remove-replicas", keys, stimulus_id: m.stimulusId });
  for (const key of keys) {
    ws.frees++;
    if (m.tasks.get(key)?.isData !== false) noteOrder(m, key, ws, false);
  }
}

/** Records that a worker was just told to free a scattered value. */
function noteOrder(m: SchedulerMachine, key: Key, ws: WorkerState, isUnannounced: boolean): void {
  forgetOldOrders(m, ws);
  ws.needsFreeCount ||= ws.pool.runtime === "python";
  const before = ws.freeing.get(key);
  ws.freeing.delete(key);
  ws.freeing.set(key, {
    number: ws.frees,
    time: m.now,
    unconfirmed: [...before?.unconfirmed ?? [], m.stimulusId],
    isUnannounced: isUnannounced || before?.isUnannounced === true,
  });
}

/** Forgets the orders to free scattered values that were sent more than `FREED_SECONDS` ago. */
export function forgetOldOrders(m: SchedulerMachine, ws: WorkerState): void {
  for (const [key, { time, number, isUnannounced }] of ws.freeing) {
    if (m.now - time <= FREED_SECONDS) break;
    if (isUnannounced) ws.doubtfulBefore = number;
    ws.freeing.delete(key);
  }
}

/**
 * Whether a `free-keys` message that is in flight will delete a value that the worker has just received.
 * `frees` is the number of free orders that the worker had processed when the value arrived. Values and
 * orders use different connections, so an order to free an earlier value can arrive after a new value with
 * that key.
 */
export function willFree(ws: WorkerState, key: Key, frees: number): boolean {
  const order = ws.freeing.get(key);
  return order !== undefined && order.number > frees;
}

/**
 * Whether a scattered value may have been deleted by an old `free-keys` order that the scheduler no longer
 * tracks. `frees` is the number of such orders that the worker had processed when the value arrived.
 */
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
 * Whether a worker's report that it dropped a value is its reply to an order to free that value. If so, the
 * value may have been scattered to the worker again since.
 */
export function isConfirmed(ws: WorkerState, key: Key, stimulusId: string): boolean { // hot: per task
  const order = ws.freeing.get(key);
  if (order === undefined) return false;
  const at = order.unconfirmed.indexOf(stimulusId);
  // Remove the earlier orders too: a worker never confirms an order that found nothing to free.
  order.unconfirmed.splice(0, at + 1);
  return at >= 0;
}

/** Records that a task is assigned to a worker. */
export function addToProcessing(m: SchedulerMachine, ts: TaskState, ws: WorkerState): void {
  assert(!ws.hasLeft, "A task is placed on a worker that has left");
  assert(ts.processingOn === null, "A task is placed twice");
  assert(ts.pool === ws.pool, "A task is placed on a worker that can't run it");
  ws.processing.add(ts);
  if (ts.isActor) ws.actors.add(ts);
  ts.processingOn = ws;
  m.journal?.taskChanged(ts);
  countTask(ts, ws);
  if (ws.busy <= ws.nthreads) noteProgress(m, ws);
  if (ts.resources !== null) {
    (ws.claims ??= new Claims()).add(ts, ts.resources, m.now);
    updateOverclaimed(ws);
  }
  for (const dts of ts.dependencies.list) {
    if (dts.whoHas.has(ws)) continue;
    const needed = ws.needsWhat.get(dts) ?? 0;
    ws.setNeeded(dts, needed + 1);
    if (needed === 0 || ts.takesRangeOf(dts)) {
      const nbytes = ts.bytesTakenOf(dts);
      ws.networkBytes += nbytes;
      ws.pool.networkBytes += nbytes;
    }
  }
  checkIdleSaturated(m, ws);
}

/** Records that a thread of a worker has just become free, or has got a task. */
export function noteProgress(m: SchedulerMachine, ws: WorkerState): void { // hot: per task
  ws.progressAt = m.now;
  ws.urgencyAtProgress = ws.urgencyCounts.most;
}

/** Records that a task has seceded: it left its worker's thread pool, and keeps running. */
export function addToLongRunning(m: SchedulerMachine, ts: TaskState, ws: WorkerState): void {
  if (ws.longRunning.has(ts)) return;
  assert(ws.processing.has(ts), "A seceding task is not assigned to this worker");
  ws.addLongRunning(ts);
  if (ws.claims?.tasks.has(ts) === true) ws.claims.seceded.add(ts);
  discountTask(ts, ws);
  checkIdleSaturated(m, ws);
}

/** Removes a task from its worker's assigned tasks. Returns the worker, or `null` if it has left. */
export function exitProcessing(m: SchedulerMachine, ts: TaskState): WorkerState | null {
  const ws = ts.processingOn;
  assert(ws !== null, "The task to unassign has no worker");
  ts.processingOn = null;
  assert(ws.processing.delete(ts), "The task to unassign is not in its worker's `processing`");
  if (ws.actors.size > 0) ws.actors.delete(ts);
  if (ws.longRunning.size === 0 || !ws.longRunning.delete(ts)) discountTask(ts, ws);
  const wasRecalled = ws.recalled.size > 0 && ws.recalled.delete(ts);
  if (ws.claims !== null) {
    ws.claims.delete(ts, wasRecalled ? undefined : m.now);
    updateOverclaimed(ws);
  }
  if (ws.needsWhat.size > 0) { for (const dts of ts.dependencies.list) needLess(dts, ws, ts); }
  if (ws.hasLeft) return null;
  checkIdleSaturated(m, ws);
  return ws;
}

/** Decrements the number of a worker's tasks that need it to fetch a result, which `taker` took. */
export function needLess(ts: TaskState, ws: WorkerState, taker: TaskState): void {
  const needed = ws.needsWhat.get(ts);
  if (needed === undefined) return;
  assert(needed > 0, "A result is in `needsWhat`, but no task needs it");
  if (needed > 1) ws.setNeeded(ts, needed - 1);
  else ws.needsWhat.delete(ts);
  if (needed === 1 || taker.takesRangeOf(ts)) subtractNetwork(ws, taker.bytesTakenOf(ts));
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
  assert(prefix.processing > 0, "A prefix's count of processing tasks would become negative");
  prefix.processing--;
  ws.prefixCounts.remove(prefix);
  ws.pool.prefixCounts.remove(prefix);
  ws.urgencyCounts.remove(ts.urgency);
}

/**
 * Subtracts from the bytes that a worker must fetch. Sizes may have changed since they were added, so the
 * worker's total is clamped at zero, and reset when nothing is left to fetch. The pool's total is clamped,
 * too: peers can report huge sizes, which cause rounding errors.
 */
function subtractNetwork(ws: WorkerState, nbytes: number): void {
  const amount = ws.needsWhat.size === 0 ? ws.networkBytes : Math.min(nbytes, ws.networkBytes);
  assert(amount >= 0, "The number of bytes to subtract is negative");
  ws.networkBytes -= amount;
  assert(ws.networkBytes >= 0, "A worker's bytes to fetch are negative");
  ws.pool.networkBytes = Math.max(ws.pool.networkBytes - amount, 0);
}
