/**
 * Pipelines chains of tasks. A task whose only missing input is being computed on a worker is sent ahead to
 * that worker, and so is the next task of the chain. The worker then runs one after the other without a round
 * trip to the scheduler.
 *
 * Such a task, called a follower, stays in the state `waiting`. It is taken back if its predecessor fails,
 * moves or is cancelled, or if another of its inputs is lost. Dask sends a task only when all its inputs are
 * ready.
 */

import { assert } from "../../../internal/assert.ts";
import type { SchedulerMachine } from "../model/scheduler_machine.ts";
import { addToProcessing } from "./worker_accounting.ts";
import { sendTask } from "./task_messages.ts";
import { mustNotBeBatched, State, type TaskState, tickOf } from "../model/records/task_state.ts";
import type { WorkerState } from "../model/records/worker_state.ts";
import { mayRun, validatePlacement } from "../placement/constraints.ts";
import { fetchTime } from "../placement/start_time.ts";
import { isUnconstrained } from "../model/records/task_classification.ts";

/**
 * Maximum seconds that a task may spend on fetching its other inputs if it is sent ahead. A task that needs
 * longer may be better placed on the worker that holds those inputs.
 */
const FETCH_SECONDS_MAX = 0.002;
/** Maximum number of inputs of a task that is sent ahead. They are scanned at each step of the chain. */
const INPUTS_MAX = 8;
/** Tasks shorter than `SHORT_SECONDS` are sent `SHORT_FACTOR` times as far ahead, to cover a round trip. */
const SHORT_SECONDS = 0.001;
const SHORT_FACTOR = 4;

/** Records a newly placed task whose only dependent may be sent ahead. */
export function notePlaced(m: SchedulerMachine, ts: TaskState): void { // hot: per task
  if (m.pipelineDepth > 0 && ts.dependents.size === 1 && ts.pool?.runtime !== "python") m.placed.push(ts);
}

/**
 * Sends ahead the tasks that follow each newly placed task in a chain. Called after all transitions have run.
 */
export function sendFollowers(m: SchedulerMachine): void {
  const { placed } = m;
  m.placed = [];
  for (const ts of placed) if (ts.processingOn !== null) sendChain(m, ts, ts.processingOn);
}

/** Sends the chain after `ts` to its worker, unless tasks of at least the same priority are waiting there. */
function sendChain(m: SchedulerMachine, ts: TaskState, ws: WorkerState): void {
  const { busy, nthreads, urgencyCounts } = ws;
  if (busy > nthreads && urgencyCounts.countUpTo(ts.urgency, nthreads + 1) > nthreads) return;
  if (!m.features.reachability.isFullyConnected(m.now)) return;
  let last = ts;
  // No task follows one that is recomputed, because it would start before the result has been compared.
  for (let i = 0; i < SHORT_FACTOR * m.pipelineDepth && last.checksum === null; i++) {
    const next = last.dependents.size === 1 ? last.dependents.list[0] : undefined;
    if (next === undefined || (i >= m.pipelineDepth && next.group.prefix.duration >= SHORT_SECONDS)) return;
    if (next.sentAheadTo === null) {
      if ((busy > nthreads && next.urgency !== ts.urgency) || !mayFollow(m, next, ws)) return;
      validatePlacement(m, next, ws);
      next.sentAheadTo = ws;
      m.followerCount++;
      if (next.dependencies.size > 1) ws.fetchingFollowers.add(next);
      sendTask(m, next, ws);
    }
    last = next;
  }
}

/** Whether a task may be sent ahead to the worker that is computing its only missing input. */
function mayFollow(m: SchedulerMachine, ts: TaskState, ws: WorkerState): boolean {
  if (ts.state !== State.WAITING || ts.waitingOn.size !== 1) return false;
  if (!mayRun(m, ts, ws) || mustNotBeBatched(ts)) return false;
  if (!isUnconstrained(ts) || m.features.holdBack.mayStop(ts)) return false;
  if (ts.dependencies.size === 1) return true;
  return ts.dependencies.size <= INPUTS_MAX && ts.unreachableHolders === null &&
    fetchTime(m, ts, ws) <= FETCH_SECONDS_MAX;
}

/**
 * Moves a follower (a task that was sent ahead to a worker) to the state `processing`, now that its input is
 * ready. Returns false if the task is not a follower or had to be taken back; it must then be placed
 * normally.
 */
export function promoteFollower(m: SchedulerMachine, ts: TaskState): boolean { // hot: per task
  const ws = ts.sentAheadTo;
  if (ws === null) return false;
  if (!mayRun(m, ts, ws)) {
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

/** Takes back a task that was sent ahead, and the rest of its chain. */
export function takeBack(m: SchedulerMachine, ts: TaskState): void {
  const ws = ts.sentAheadTo;
  if (ws === null) return;
  assert(ts.state === State.WAITING, "A task that was sent ahead is not in the state `waiting`");
  takeBackFollowers(m, ts); // later tasks first, so that none sees its input disappear
  removeFollower(m, ts, ws);
  if (!ws.hasLeft) m.outbox.freeKey(ws, ts.key, m.stimulusId);
}

/**
 * Takes back the dependents of `ts` that were sent ahead to a worker. Called when the result of `ts` is lost,
 * or will not be computed on the planned worker.
 */
export function takeBackFollowers(m: SchedulerMachine, ts: TaskState): void {
  if (m.followerCount === 0) return;
  for (const next of ts.dependents.list) takeBack(m, next);
  assert(
    ts.dependents.list.every((next) => next.sentAheadTo === null),
    "A task that was taken back is still marked as sent ahead",
  );
}
