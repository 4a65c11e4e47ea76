/**
 * Chains of tasks. A task whose only missing input is being made on a worker is sent there before that is
 * done, and so is the one that follows it. The worker goes from one to the next by itself, where a round trip
 * would lie between them.
 *
 * Such a task still waits: its worker has it for the case that all goes well. If what it follows fails, moves
 * or is cancelled, or if another of its inputs is lost, it is taken back. Dask sends a task when its inputs
 * are there.
 *
 * @module
 */

import { assert } from "../../../internal/assert.ts";
import type { SchedulerMachine } from "../model/machine.ts";
import { addToProcessing } from "./replicas.ts";
import { sendTask } from "./reports.ts";
import { goesAlone, inputBytes, State, type TaskState, tickOf } from "../model/task_state.ts";
import type { WorkerState } from "../model/worker_state.ts";
import { isUnconstrained } from "../model/task_traits.ts";

/** A task that would fetch more bytes is not sent ahead: it may run better where these are. */
const FETCH_BYTES_MAX = 64 * 1024;
/** Nor is one with more inputs: they would be looked through at each step of the chain. */
const INPUTS_MAX = 8;
/** Tasks shorter than `SHORT_SECONDS` are sent `SHORT_FACTOR` times as far ahead, to last a round trip. */
const SHORT_SECONDS = 0.001;
const SHORT_FACTOR = 4;

/** Notes a task that was placed, if something may follow it. */
export function notePlaced(m: SchedulerMachine, ts: TaskState): void { // hot: per task
  if (m.followersMax > 0 && ts.dependents.size === 1 && ts.pool?.runtime !== "python") m.placed.push(ts);
}

/** Sends what follows the tasks that were placed. Called when all transitions were made. */
export function sendFollowers(m: SchedulerMachine): void {
  const { placed } = m;
  m.placed = [];
  for (const ts of placed) if (ts.processingOn !== null) sendChain(m, ts, ts.processingOn);
}

/** Sends the tasks that follow `ts` in a chain to its worker, unless others as urgent wait there. */
function sendChain(m: SchedulerMachine, ts: TaskState, ws: WorkerState): void {
  const { busy, nthreads, urgencyCounts } = ws;
  if (busy > nthreads && urgencyCounts.countUpTo(ts.urgency, nthreads + 1) > nthreads) return;
  if (!m.reach.isWhole(m.now)) return;
  if (ts.suspicious > 0) return; // if its worker dies again, it must be clear by which task
  let last = ts;
  for (let i = 0; i < SHORT_FACTOR * m.followersMax; i++) {
    const next = last.dependents.size === 1 ? last.dependents.list[0] : undefined;
    if (next === undefined || (i >= m.followersMax && next.group.prefix.duration >= SHORT_SECONDS)) return;
    if (next.sentAheadTo === null) {
      if ((busy > nthreads && next.urgency !== ts.urgency) || !mayFollow(m, next, ws)) return;
      next.sentAheadTo = ws;
      m.followerCount++;
      if (next.dependencies.size > 1) ws.fetchingFollowers.add(next);
      sendTask(m, next, ws);
    }
    last = next;
  }
}

/** Whether a task would run on the worker that makes one of its inputs, as soon as that is made. */
function mayFollow(m: SchedulerMachine, ts: TaskState, ws: WorkerState): boolean {
  if (ts.state !== State.WAITING || ts.waitingOn.size !== 1) return false;
  if (ts.pool !== ws.pool || goesAlone(ts)) return false;
  if (!isUnconstrained(ts) || m.pauses.has(ts)) return false;
  return ts.dependencies.size === 1 || hasLittleToFetch(ts, ws);
}

/** Whether a worker has those inputs of a task that exist, or gets them cheaply. */
function hasLittleToFetch(ts: TaskState, ws: WorkerState): boolean {
  if (ts.dependencies.size > INPUTS_MAX || ts.shunned !== null) return false;
  let nbytes = 0;
  for (const dts of ts.dependencies.list) if (dts.whoHas.size > 0 && !dts.whoHas.has(ws)) nbytes += dts.size;
  return nbytes <= FETCH_BYTES_MAX;
}

/**
 * A task that was sent ahead has its input: it runs now. Returns whether that is so; it has to be placed
 * otherwise.
 */
export function promoteFollower(m: SchedulerMachine, ts: TaskState): boolean { // hot: per task
  const ws = ts.sentAheadTo;
  if (ws === null) return false;
  const isTooLarge = ws.memoryLimit > 0 && inputBytes(ts) > ws.memoryLimit;
  if (isTooLarge || !ws.pool.running.has(ws)) {
    takeBack(m, ts);
    return false;
  }
  removeFollower(m, ts, ws);
  ts.readyAt = tickOf(m.now);
  ts.setState(State.PROCESSING);
  addToProcessing(m, ts, ws);
  notePlaced(m, ts);
  return true;
}

function removeFollower(m: SchedulerMachine, ts: TaskState, ws: WorkerState): void { // hot: per task
  ts.sentAheadTo = null;
  m.followerCount--;
  if (ws.fetchingFollowers.size > 0) ws.fetchingFollowers.delete(ts);
}

/** Takes back a task that was sent ahead, and those that follow it. */
export function takeBack(m: SchedulerMachine, ts: TaskState): void {
  const ws = ts.sentAheadTo;
  if (ws === null) return;
  assert(ts.state === State.WAITING, "A task counts as sent ahead, and does not wait");
  takeBackFollowers(m, ts); // before it, so that none of them misses its input
  removeFollower(m, ts, ws);
  if (!ws.hasLeft) m.outbox.freeKey(ws, ts.key, m.stimulusId);
}

/** A result is lost, or will not be made where it was to be: what was sent ahead for it is taken back. */
export function takeBackFollowers(m: SchedulerMachine, ts: TaskState): void {
  if (m.followerCount === 0) return;
  for (const next of ts.dependents.list) takeBack(m, next);
  assert(
    ts.dependents.list.every((next) => next.sentAheadTo === null),
    "A task that was taken back is still sent ahead",
  );
}
