/**
 * What becomes of tasks whose inputs are on workers that others can't reach (`reach.ts`). A task runs where
 * it can have all of its inputs. If there is no such place, the inputs are computed again elsewhere. If that
 * can't be, it fails, and says why: no task waits for ever.
 *
 * @module
 */

import { assert } from "../../../internal/assert.ts";
import { InputUnreachable } from "../model/errors.ts";
import type { SchedulerMachine } from "../model/machine.ts";
import { threadsInUse } from "./placement.ts";
import type { Reader } from "../model/reach.ts";
import type { Unreachable } from "../model/stimulus.ts";
import { State, type TaskState } from "../model/task_state.ts";
import { decideOtherWorker } from "./thieves.ts";
import type { WorkerState } from "../model/worker_state.ts";
import { poolOf } from "../model/task_traits.ts";
import { possibleWorkers } from "./constraints.ts";

/** How a task can run. */
export type Detour =
  /** On one of these workers. */
  | { readonly workers: Set<WorkerState> }
  /** When these inputs were computed again, elsewhere. */
  | { readonly again: readonly TaskState[] }
  /** Not at all: not even on this worker. */
  | { readonly worker: WorkerState; readonly error: InputUnreachable };

/** Returns how a ready task can run; null if nothing is in its way, or no worker may run it now. */
export function findDetour(m: SchedulerMachine, ts: TaskState): Detour | null {
  assert(ts.waitingOn.size === 0, "A task that waits for inputs looks for a way to them");
  const doubtful = [...ts.dependencies].filter((dts) => [...dts.whoHas].every((ws) => m.reach.isDoubted(ws)));
  if (doubtful.length === 0 && ts.shunned === null) return null;
  const allowed = makersOf(m, ts);
  const [first] = allowed;
  if (first === undefined) return null;
  const able = allowed.filter((ws) => [...ts.dependencies].every((dts) => m.reach.canHave(ws, dts)));
  const isOtherFree = allowed.some((ws) => !able.includes(ws) && hasFreeThread(ws));
  // The holder itself is the last choice: others could not fetch from it what is computed there next. But it
  // is better than to wait for others: they may never end what they do.
  const others = able.filter((ws) => !doubtful.some((dts) => dts.whoHas.has(ws)));
  if (others.some(hasFreeThread) || (others.length > 0 && !isOtherFree)) return { workers: new Set(others) };
  if (able.length > 0 && !isOtherFree) return { workers: new Set(able) };
  const again = inputsToComputeAgain(m, ts, allowed);
  assert(
    again === null || again.length > 0,
    "A task is to wait for inputs to be computed again, and none is",
  );
  // Others may have overtaken the task while it waited for an input. Then the order on its worker does not
  // tell what runs there, and only to ask for the task does.
  const seemsToRun = ts.processingOn !== null && mayRun(ts, ts.processingOn);
  if (again !== null && (seemsToRun || !again.some(isInUse))) return { again };
  if (able.length > 0) return { workers: new Set(others.length > 0 ? others : able) };
  return again === null ? { worker: first, error: errorOf(m, ts, first) } : { again };
}

/**
 * Returns the inputs that a worker lacks, if all of them can be computed where it can fetch them. Of several
 * workers, one with a free thread is chosen, and then one that lacks few.
 */
function inputsToComputeAgain(
  m: SchedulerMachine,
  ts: TaskState,
  allowed: readonly WorkerState[],
): readonly TaskState[] | null {
  assert(allowed.length > 0, "Inputs are to be computed for a task that nobody may run");
  const free = allowed.filter(hasFreeThread);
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
 * Whether a task may run with a result where that is. It would begin anew if the result was dropped. A task
 * that waits there behind others does not count: nobody knows when they end.
 */
function isInUse({ whoHas, waiters }: TaskState): boolean {
  for (const ts of waiters) {
    if (ts.processingOn !== null && whoHas.has(ts.processingOn) && mayRun(ts, ts.processingOn)) return true;
  }
  return false;
}

/** Whether a worker may have begun a task that it was given: it begins ready ones in their order. */
function mayRun(ts: TaskState, { processing, longRunning, nthreads }: WorkerState): boolean {
  assert(processing.has(ts), "A task may run on a worker that does not have it");
  if (longRunning.has(ts)) return true;
  let ahead = 0;
  for (const one of processing) {
    if (one === ts) break;
    if (!longRunning.has(one)) ahead++;
  }
  return ahead < nthreads;
}

/**
 * Whether a task that was given to a worker could run elsewhere, if need be with inputs that are computed
 * again.
 */
export function canRunElsewhere(m: SchedulerMachine, ts: TaskState, ws: WorkerState): boolean {
  if (decideOtherWorker(m, ts, ws) !== null) return true;
  const detour = findDetour(m, ts);
  if (detour === null || "error" in detour) return false;
  // A busy worker is better than one that begins nothing, but not than another busy one.
  return "again" in detour || (threadsInUse(ws) === 0 && detour.workers.difference(new Set([ws])).size > 0);
}

function hasFreeThread({ busy, nthreads }: WorkerState): boolean {
  return busy < nthreads;
}

/**
 * Returns the workers that may run a task now; if possible, none that could not give its result to others.
 */
function makersOf(m: SchedulerMachine, ts: TaskState): WorkerState[] {
  assert(!ts.isData, "Workers are looked for that could compute a value");
  const allowed = [...possibleWorkers(m, ts) ?? poolOf(ts).running];
  const others = allowed.filter(({ address }) => ts.shunned?.has(address) !== true);
  return others.length > 0 ? others : allowed;
}

function unreachableInputs(m: SchedulerMachine, ts: TaskState, ws: WorkerState): TaskState[] {
  return [...ts.dependencies].filter((dts) => !m.reach.canHave(ws, dts));
}

/** Whether a result can be computed on a worker from which `reader` can fetch it, with all that it needs. */
export function canComputeAgain(m: SchedulerMachine, ts: TaskState, reader: Reader): boolean {
  if (ts.isData) return false;
  const maker = makersOf(m, ts).find((ws) => isNew(ts, ws) && m.reach.failure(reader, ws) === undefined);
  if (maker === undefined) return false;
  const needed = new Set([ts]);
  for (const one of needed) { // grows
    const isPossible = !one.isData && !one.hasLostDependencies && one.state !== State.ERRED;
    if (!isPossible || !makersOf(m, one).some((ws) => isNew(one, ws))) return false;
    for (const dts of one.dependencies) if (!m.reach.canHave(maker, dts)) needed.add(dts);
  }
  return true;
}

function isNew({ whoHas, shunned }: TaskState, ws: WorkerState): boolean {
  return !whoHas.has(ws) && shunned?.has(ws.address) !== true;
}

/** Drops a result that others can't fetch from its holders, so that it is computed elsewhere. */
export function computeAgain(m: SchedulerMachine, ts: TaskState): void {
  assert(!ts.isData, "A value is to be computed again");
  assert(ts.state === State.MEMORY, "A result is to be computed again that is not there");
  ts.shunned ??= new Set();
  for (const { address } of ts.whoHas) ts.shunned.add(address);
  m.recommendations.add(ts, State.RELEASED);
}

/** The scheduler can't fetch results from a worker. Clients, which ask it to, could not, either. */
export function outOfReach(m: SchedulerMachine, ws: WorkerState, { keys, reason }: Unreachable): void {
  assert(!ws.hasLeft, "A worker is out of reach after it has left");
  if (m.reach.add(null, ws, reason, m.now)) {
    m.tell({ event: "worker-unreachable", worker: ws.address, reason });
  }
  for (const key of keys) {
    const ts = m.tasks.get(key);
    if (ts === undefined || ts.state !== State.MEMORY || m.reach.canHave(null, ts)) continue;
    if (canComputeAgain(m, ts, null)) computeAgain(m, ts);
  }
}

function errorOf(m: SchedulerMachine, ts: TaskState, ws: WorkerState): InputUnreachable {
  const [input] = unreachableInputs(m, ts, ws);
  assert(input !== undefined, "A task fails for want of an input, and its worker can have all of them");
  const [holder] = input.whoHas;
  assert(holder !== undefined, "An input is out of reach, and nowhere");
  const reason = m.reach.failure(ws, holder);
  assert(reason !== undefined, "An input is out of reach for no reason");
  return new InputUnreachable(ts.key, input.key, holder.address, reason);
}
