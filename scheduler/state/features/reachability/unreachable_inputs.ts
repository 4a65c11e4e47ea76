/**
 * Reroutes tasks whose inputs are on workers that others can't reach (`reachability.ts`). A task runs on a
 * worker that can get all of its inputs. If there is none, the inputs are recomputed elsewhere. If that is
 * impossible too, the task fails with the reason, so that no task waits forever.
 */

import { assert } from "../../../../internal/assert.ts";
import { InputUnreachable } from "../../model/errors.ts";
import type { Reader } from "../../model/feature_hooks.ts";
import type { SchedulerMachine } from "../../model/scheduler_machine.ts";
import { poolOf } from "../../model/records/task_classification.ts";
import { State, type TaskState } from "../../model/records/task_state.ts";
import { expiryText, type WorkerState } from "../../model/records/worker_state.ts";
import { possibleWorkers } from "../../placement/constraints.ts";
import { decideOtherWorker, decideWorker } from "../../placement/placement.ts";
import { hasFreeThread } from "../../placement/start_time.ts";
import { threadsInUse } from "../../placement/worker_load.ts";
import { place, refuse, stopWaitingForWorker } from "../../transitions/assign_and_finish.ts";

/** How a task with unreachable inputs can run. */
type Detour =
  /** The task can run on one of these workers. */
  | { readonly workers: Set<WorkerState> }
  /** The task can run after these inputs are recomputed elsewhere. */
  | { readonly again: readonly TaskState[] }
  /** The task can't run, and fails on this worker with this error. */
  | { readonly worker: WorkerState; readonly error: InputUnreachable };

/** Reroutes a ready task, if it needs that. Returns whether normal placement must be skipped. */
export function takeDetour(m: SchedulerMachine, ts: TaskState): boolean {
  // Don't place the task yet: one of its inputs is being recomputed for another task.
  if (ts.waitingOn.size > 0) return true;
  const detour = findDetour(m, ts);
  if (detour === null) return false;
  if ("again" in detour) {
    for (const input of detour.again) computeAgain(m, input);
    return true;
  }
  const ws = "workers" in detour ? decideWorker(m, ts, detour.workers) : detour.worker;
  if (ws === null) return false;
  stopWaitingForWorker(ts);
  if ("error" in detour) refuse(m, ts, ws, detour.error);
  else place(m, ts, ws);
  return true;
}

/** Returns how a ready task can run; null if it needs no rerouting, or no worker may run it now. */
function findDetour(m: SchedulerMachine, ts: TaskState): Detour | null {
  assert(ts.waitingOn.size === 0, "Cannot reroute a task that is still waiting for inputs");
  const doubtful = [...ts.dependencies].filter((dts) =>
    [...dts.whoHas].every((ws) => m.features.reachability.reason(ws) !== undefined)
  );
  if (doubtful.length === 0 && ts.unreachableHolders === null) return null;
  const allowed = allowedWorkers(m, ts);
  const [first] = allowed;
  if (first === undefined) return null;
  const able = allowed.filter((ws) =>
    [...ts.dependencies].every((dts) => m.features.reachability.canHave(ws, dts))
  );
  const isOtherFree = allowed.some((ws) => !able.includes(ws) && hasFreeThread(ws));
  // A worker that holds an unreachable input is the last choice, because other workers could not fetch the
  // new result from it either. But it is better than waiting for busy workers, whose tasks may never end.
  const others = able.filter((ws) => !doubtful.some((dts) => dts.whoHas.has(ws)));
  if (others.some((ws) => hasFreeThread(ws)) || (others.length > 0 && !isOtherFree)) {
    return { workers: new Set(others) };
  }
  if (able.length > 0 && !isOtherFree) return { workers: new Set(able) };
  const again = inputsToComputeAgain(m, ts, allowed);
  assert(
    again === null || again.length > 0,
    "A task must wait for recomputed inputs, but none is listed",
  );
  // Guess whether this task is running from the order of the tasks on its worker. The guess can be wrong,
  // because later tasks may have started while this one waited for an input. Only an attempt to recall the
  // task shows for certain.
  const seemsToRun = ts.processingOn !== null && mayHaveStarted(ts, ts.processingOn);
  if (again !== null && (seemsToRun || !again.some(isInUse))) return { again };
  if (able.length > 0) return { workers: new Set(others.length > 0 ? others : able) };
  return again === null ? { worker: first, error: errorOf(m, ts, first) } : { again };
}

/**
 * Returns the inputs that a candidate worker can't fetch, if all of them can be recomputed within its reach.
 * Prefers a worker with a free thread, and then the one that lacks the fewest inputs.
 */
function inputsToComputeAgain(
  m: SchedulerMachine,
  ts: TaskState,
  allowed: readonly WorkerState[],
): readonly TaskState[] | null {
  assert(allowed.length > 0, "Cannot recompute inputs for a task that no worker may run");
  const free = allowed.filter((ws) => hasFreeThread(ws));
  for (const workers of free.length > 0 ? [free, allowed] : [allowed]) {
    let fewest: readonly TaskState[] | null = null;
    for (const ws of workers) {
      const again = unreachableInputs(m, ts, ws);
      if (again.length === 0 || (fewest !== null && again.length >= fewest.length)) continue;
      if (again.every((dts) => canComputeAgain(m, dts, ws))) fewest = again;
    }
    if (fewest !== null) return fewest;
  }
  return null;
}

/**
 * Whether a running task may be using a result on one of its holders. Dropping the result would restart that
 * task. A task that is waiting there behind others does not count, because its start time is unknown.
 */
function isInUse({ whoHas, waiters }: TaskState): boolean {
  for (const ts of waiters) {
    if (ts.processingOn !== null && whoHas.has(ts.processingOn) && mayHaveStarted(ts, ts.processingOn)) {
      return true;
    }
  }
  return false;
}

/** Whether a worker may have started an assigned task, given that it starts ready tasks in order. */
function mayHaveStarted(ts: TaskState, { processing, longRunning, nthreads }: WorkerState): boolean {
  assert(processing.has(ts), "The task is not assigned to this worker");
  if (longRunning.has(ts)) return true;
  let ahead = 0;
  for (const one of processing) {
    if (one === ts) break;
    if (!longRunning.has(one)) ahead++;
  }
  return ahead < nthreads;
}

/** Whether an assigned task could run on another worker, if necessary after recomputing its inputs. */
export function canRunElsewhere(m: SchedulerMachine, ts: TaskState, ws: WorkerState): boolean {
  if (decideOtherWorker(m, ts, ws) !== null) return true;
  const detour = findDetour(m, ts);
  if (detour === null || "error" in detour) return false;
  // Moving to a busy worker helps only if the current worker starts no tasks at all.
  return "again" in detour || (threadsInUse(ws) === 0 && detour.workers.difference(new Set([ws])).size > 0);
}

/**
 * Returns the workers that may run a task now. Avoids, if possible, those from which its result could not be
 * fetched before.
 */
function allowedWorkers(m: SchedulerMachine, ts: TaskState): WorkerState[] {
  assert(!ts.isData, "Expected a task with a function, but got scattered data");
  const allowed = [...possibleWorkers(m, ts) ?? poolOf(ts).running];
  const others = allowed.filter(({ address }) => ts.unreachableHolders?.has(address) !== true);
  return others.length > 0 ? others : allowed;
}

function unreachableInputs(m: SchedulerMachine, ts: TaskState, ws: WorkerState): TaskState[] {
  return [...ts.dependencies].filter((dts) => !m.features.reachability.canHave(ws, dts));
}

/** Whether a result and the inputs that it needs can be recomputed on a worker that `reader` can reach. */
export function canComputeAgain(m: SchedulerMachine, ts: TaskState, reader: Reader): boolean {
  if (ts.isData) return false;
  const maker = allowedWorkers(m, ts).find((ws) =>
    isNew(ts, ws) && m.features.reachability.failure(reader, ws) === undefined
  );
  if (maker === undefined) return false;
  const needed = new Set([ts]);
  for (const one of needed) { // also visits tasks added during the loop
    const isPossible = !one.isData && !one.hasLostDependencies && one.state !== State.ERRED;
    if (!isPossible || !allowedWorkers(m, one).some((ws) => isNew(one, ws))) return false;
    for (const dts of one.dependencies) if (!m.features.reachability.canHave(maker, dts)) needed.add(dts);
  }
  return true;
}

function isNew({ whoHas, unreachableHolders }: TaskState, ws: WorkerState): boolean {
  return !whoHas.has(ws) && unreachableHolders?.has(ws.address) !== true;
}

/** Drops a result that others can't fetch from its holders, so that it is computed elsewhere. */
export function computeAgain(m: SchedulerMachine, ts: TaskState): void {
  assert(!ts.isData, "Scattered data cannot be recomputed");
  assert(ts.state === State.MEMORY, "Cannot recompute a result that is not in memory");
  ts.unreachableHolders ??= new Set();
  for (const { address } of ts.whoHas) ts.unreachableHolders.add(address);
  m.recommendations.add(ts, State.RELEASED);
}

function errorOf(m: SchedulerMachine, ts: TaskState, ws: WorkerState): InputUnreachable {
  const [input] = unreachableInputs(m, ts, ws);
  assert(input !== undefined, "A task fails for an unreachable input, but its worker can fetch all inputs");
  const [holder] = input.whoHas;
  assert(holder !== undefined, "An unreachable input has no holder");
  const reason = m.features.reachability.failure(ws, holder);
  assert(reason !== undefined, "An unreachable input has no recorded fetch failure");
  return new InputUnreachable(
    ts.key,
    input.key,
    holder.address,
    holder.isExpired ? expiryText(holder) : reason,
  );
}
