/**
 * Chooses a worker for a task (`distributed/scheduler.py`, `decide_worker*`, `check_idle_saturated`). If that
 * one is busy, `spreading.ts` may choose another.
 *
 * @module
 */

import { assert } from "../../../internal/assert.ts";
import { delaysFold } from "./folds.ts";
import type { SchedulerMachine } from "../model/machine.ts";
import { takeOwedTurn } from "./missed_turns.ts";
import type { Pool } from "../model/pool.ts";
import { roundsOf } from "../model/resource_demand.ts";
import { joinSiblings, leadSiblings, mayGoTogether } from "./siblings.ts";
import { goesAlone, State, type TaskState } from "../model/task_state.ts";
import { warmWorker } from "./warm_worker.ts";
import type { WorkerState } from "../model/worker_state.ts";
import { isRootish, poolOf } from "../model/task_traits.ts";
import { possibleWorkers, validWorkers } from "./constraints.ts";

/** Maximum number of workers that are compared for a task; with more, they take turns. */
export const MANY_WORKERS = 20;

/** Maximum number of short tasks per thread of a worker. */
const MAX_SHORT_TASKS_PER_THREAD = 256;
/** The same for a Python worker, which needs half a millisecond for the shortest task. */
const MAX_PYTHON_TASKS_PER_THREAD = 32;
/**
 * About the most bytes of arguments that a worker gets ahead; its tasks count as large as the next one. It
 * begins no task of a batch until it has read them all. With more it would look stuck, and they would be
 * stolen for another worker, which would then look stuck, too.
 */
const AHEAD_BYTES = 4 * 2 ** 20;
/**
 * After a result of so many bytes, tasks of its group join their partners, and Python workers get them by
 * Dask's rule.
 */
const LARGE_BYTES = 2 ** 20;
/** That rule also holds for a task with more dependents: these would be looked through again and again. */
const FEW_DEPENDENTS = 8;
/** Inputs with more dependents than that which a task can have, and still count as a link of a chain. */
const SHARED_INPUTS_MAX = 7;
/** Maximum number of inputs of a task that count as partners. */
const PARTNERS_MAX = 4;
/** If it takes so many times as long to make a result as to move it, the move does not matter. */
const MAKING_FACTOR = 10;

/** Number of threads of a worker that begin new tasks; a worker that pauses begins none. */
export function threadsInUse(ws: WorkerState): number {
  return ws.status === "running" ? ws.nthreads : 0;
}

/**
 * Seconds until a worker could begin one more task; `Infinity` while cancelled tasks hold all its threads.
 */
function delayOf(m: SchedulerMachine, ws: WorkerState): number {
  return ws.nthreads === 0 ? Infinity : occupancy(m, ws) / ws.nthreads;
}

/** Seconds of work that a worker has, transfers included. */
export function occupancy(m: SchedulerMachine, ws: WorkerState): number {
  const { seconds } = ws.prefixCounts;
  assert(seconds >= 0, "A worker has less than no work");
  assert(ws.networkBytes >= 0, "A worker fetches less than nothing");
  return seconds + ws.networkBytes / m.bandwidth;
}

/** Seconds of work that all workers of a pool have. */
export function totalOccupancy(m: SchedulerMachine, pool: Pool): number {
  const { seconds } = pool.prefixCounts;
  assert(seconds >= 0, "All workers together have less than no work");
  assert(pool.networkBytes >= 0, "All workers together fetch less than nothing");
  return seconds + pool.networkBytes / m.bandwidth;
}

/**
 * Whether a worker takes no further root-ish task. Dask's rule is `ceil(saturation × nthreads)` tasks. A
 * round trip lies between the end of a short task and the arrival of the next, so by that rule the threads
 * mostly wait if tasks take 100 µs. So a worker may hold more tasks, if all of them are known to be done
 * within `workerQueueTime`. That time is too short for the reasons to hold tasks back: memory, workers that
 * join, more urgent tasks downstream. A task of unknown or long duration fills one thread, so the first tasks
 * are sent by Dask's rule, and their durations are learned.
 *
 * @param candidate The task that it would get, if that is known.
 */
export function isWorkerFull(m: SchedulerMachine, ws: WorkerState, candidate?: TaskState): boolean {
  if (m.workerSaturation === Infinity) return false;
  const { nthreads } = ws;
  const busy = ws.claims === null ? ws.busy : ws.busy - countBehindSeceded(ws);
  assert(busy >= 0, "A worker has more tasks that left their threads than tasks");
  if (nthreads === 0) return true;
  const next = candidate ?? ws.pool.queued.peek();
  if (busy >= nthreads && next !== undefined && delaysFold(next, ws)) return true;
  if (busy < Math.max(Math.ceil(m.workerSaturation * nthreads), 1)) return false;
  // All tasks of a worker that died are suspects. If they stayed together, all would fail for one.
  if (candidate !== undefined && candidate.suspicious > 0) return true;
  const most = ws.pool.runtime === "python" ? pythonTasksPerThread(m, ws, next) : MAX_SHORT_TASKS_PER_THREAD;
  if (busy >= nthreads * most) return true;
  if (next !== undefined && (busy * next.argumentBytes >= AHEAD_BYTES || hasItsShare(ws, next))) return true;
  return ws.prefixCounts.fills(nthreads, m.workerQueueTime);
}

/**
 * Whether a worker has its share of the tasks of a group. Else the first one that reports could get them
 * all, and with their results all later work on these.
 */
function hasItsShare(ws: WorkerState, { group }: TaskState): boolean { // hot: per task
  const { pool } = ws;
  if (pool.queued.size === 0) return false; // tasks that arrive are dealt out evenly
  const share = group.taskCount * ws.nthreads / pool.nthreads - 1; // without the task whose end made room
  // Workers count their tasks only by prefix. `busy` saves most of these look-ups.
  return ws.busy >= share && ws.prefixCounts.of(group.prefix) >= share;
}

/**
 * Returns the number of tasks that may wait for the resources of one that has seceded. They must not keep
 * queued tasks out: that one may be waiting for these.
 */
function countBehindSeceded(ws: WorkerState): number {
  const { claims, pool } = ws;
  if (claims === null || claims.seceded.size === 0 || !pool.overclaimed.has(ws)) return 0;
  return claims.tasks.size - claims.seceded.size;
}

/**
 * Returns how many short tasks a Python worker may have per thread, if it is to take `next`. Programs in
 * Python count on queuing to save memory, and tasks of one name can be unlike. So results of the very group
 * must have shown that they are small (`docs/decisions/0099-python-workers-are-fed-ahead.md`).
 */
// hot: per task
function pythonTasksPerThread(m: SchedulerMachine, ws: WorkerState, next: TaskState | undefined): number {
  if (next === undefined || m.allowedFailures === 0) return 0;
  const { group: { largestBytes, counts, hasSeceded }, dependents } = next;
  // They only look short. All would begin before their subtasks arrive, each in a thread of its own.
  if (hasSeceded) return 0;
  if (counts[State.MEMORY] === 0 || largestBytes >= LARGE_BYTES || dependents.size > FEW_DEPENDENTS) return 0;
  // As in Dask, chains end before further ones begin.
  if (dependents.list.some((dependent) => isNextInChain(dependent, next))) return 0;
  // One that was full gets many tasks at once later. They are neighbours, whose results are used together.
  return ws.pool.notFull.has(ws) ? MAX_PYTHON_TASKS_PER_THREAD : MAX_PYTHON_TASKS_PER_THREAD / 2;
}

/** Whether a task needs only `input`, and perhaps a few results that many tasks share, such as settings. */
function isNextInChain({ dependencies }: TaskState, input: TaskState): boolean { // hot: per task
  return dependencies.size <= 1 + SHARED_INPUTS_MAX &&
    dependencies.list.every((other) => other === input || other.dependents.size > FEW_DEPENDENTS);
}

/** Updates whether a worker is idle, saturated, full or crowded. Called after its load changed. */
export function checkIdleSaturated(m: SchedulerMachine, ws: WorkerState): void {
  const { pool } = ws;
  const isCrowded = ws.busy > threadsInUse(ws) && ws.status !== "closed";
  if (isCrowded) pool.crowded.add(ws);
  else pool.crowded.delete(ws);
  pool.saturated.delete(ws);
  if (ws.status !== "running" || !pool.running.has(ws)) {
    pool.idle.delete(ws);
    pool.notFull.delete(ws);
    return;
  }
  const tasks = ws.processing.size;
  if (tasks < ws.nthreads) {
    pool.idle.add(ws);
  } else {
    compareWithOthers(m, ws, tasks);
  }
  if (isWorkerFull(m, ws)) pool.notFull.delete(ws);
  else pool.notFull.add(ws);
  assert(!pool.idle.has(ws) || !pool.saturated.has(ws), "A worker is idle, and has more than its share");
}

function compareWithOthers(m: SchedulerMachine, ws: WorkerState, tasks: number): void {
  const { pool } = ws;
  assert(pool.nthreads >= ws.nthreads, "A worker has more threads than its whole pool");
  const own = occupancy(m, ws);
  const average = totalOccupancy(m, pool) / pool.nthreads;
  if (own < ws.nthreads * average / 2) {
    pool.idle.add(ws);
    return;
  }
  pool.idle.delete(ws);
  if (tasks > ws.nthreads) {
    const pending = own * (tasks - ws.nthreads) / (tasks * ws.nthreads);
    if (pending > 0.4 && pending > 1.9 * average) pool.saturated.add(ws);
  }
}

/**
 * Whether some worker may have tasks that are less urgent than `ts`. Less urgent is what the program gave a
 * lower priority, not what it submitted later.
 */
// hot: per stimulus
export function mayOvertake({ priority }: TaskState, pool: Pool): boolean {
  return (priority[0] ?? 0) < pool.leastUrgent;
}

/**
 * Returns a worker for a task that is more urgent than what fills the workers: what they have not begun waits
 * until it is done. A worker is full for it only by tasks that are as urgent.
 */
function decideWorkerOvertaking(m: SchedulerMachine, ts: TaskState): WorkerState | null {
  const pool = poolOf(ts);
  if (!mayOvertake(ts, pool)) return null;
  const { urgency } = ts;
  let best: WorkerState | null = null;
  let load = m.workerSaturation;
  pool.leastUrgent = urgency;
  for (const ws of pool.running) {
    pool.leastUrgent = Math.max(pool.leastUrgent, ws.urgencyCounts.least);
    const count = ws.urgencyCounts.countUpTo(urgency, Math.ceil(load) * ws.nthreads);
    const hasWaiting = ws.busy > ws.nthreads && ws.nthreads > 0;
    if (!hasWaiting || count / ws.nthreads >= load) continue;
    best = ws;
    load = count / ws.nthreads;
  }
  return best;
}

/** Returns a worker for a root-ish task; `null` if all are full. Workers without work take turns. */
export function decideWorkerRootish(m: SchedulerMachine, ts: TaskState): WorkerState | null {
  if (m.workerSaturation === Infinity) return decideWorkerBySiblings(m, ts);
  const pool = poolOf(ts);
  const near = joinPartner(m, ts, pool) ?? joinSiblings(m, ts) ?? warmWorker(m, ts, pool);
  if (near !== null) return near;
  const { notFull } = pool;
  let best: WorkerState | null = null;
  let load = Infinity;
  let compared = 0;
  for (const ws of notFull) {
    if (compared === MANY_WORKERS || load === 0) break;
    const own = ws.processing.size / ws.nthreads;
    // Durations may have grown since this worker was last checked.
    if (own < load && isWorkerFull(m, ws, ts)) {
      notFull.delete(ws);
      continue;
    }
    compared++;
    if (own >= load) continue;
    best = ws;
    load = own;
  }
  if (best !== null && (load === 0 || notFull.size > MANY_WORKERS)) {
    notFull.delete(best); // the others come first next time
    notFull.add(best);
  }
  if (best === null) return decideWorkerOvertaking(m, ts) ?? takeOwedTurn(ts, pool);
  assert(pool.running.has(best), "A task is to go to a worker that takes none");
  leadSiblings(m, ts, best);
  return best;
}

/**
 * Returns the worker that has a partner of `ts`, if `ts` is to join it; else null. Partners are root-ish
 * tasks whose results only one task takes. Dealt out one by one, most of these results would have to be
 * moved. The worker may be full: the first of the partners found room there, and brings only a few.
 */
// hot: per task
function joinPartner(m: SchedulerMachine, ts: TaskState, pool: Pool): WorkerState | null {
  const { largestBytes, prefix } = ts.group;
  if (largestBytes < LARGE_BYTES || ts.dependents.size !== 1 || goesAlone(ts)) return null;
  if (prefix.duration > MAKING_FACTOR * largestBytes / m.bandwidth || !mayGoTogether(m, pool)) return null;
  if (pool.queued.size <= pool.nthreads) return null; // other threads could be left without work
  const inputs = ts.dependents.list[0]?.dependencies.list;
  if (inputs === undefined || inputs.length > PARTNERS_MAX) return null;
  for (const other of inputs) {
    const ws = other.processingOn;
    if (ws === null || !pool.running.has(ws) || ws.nthreads === 0) continue;
    if (other.dependents.size === 1 && isRootish(other) && !goesAlone(other)) return ws;
  }
  return null;
}

/** Without queuing, siblings go to the same worker (`decide_worker_rootish_queuing_disabled`). */
function decideWorkerBySiblings(m: SchedulerMachine, ts: TaskState): WorkerState | null {
  const pool = poolOf(ts);
  const candidates = pool.idle.size > 0 ? pool.idle : pool.running;
  const { group } = ts;
  let ws = group.lastWorker;
  if (ws === null || group.lastWorkerTasksLeft === 0 || !pool.running.has(ws) || ws.nthreads === 0) {
    ws = best(m, ts, candidates);
    if (ws === null) return null;
    group.lastWorkerTasksLeft = Math.floor(group.size / Math.max(pool.nthreads, 1) * ws.nthreads);
  }
  const left = (group.counts[State.RELEASED] ?? 0) + (group.counts[State.WAITING] ?? 0);
  group.lastWorker = left > 1 ? ws : null;
  group.lastWorkerTasksLeft--;
  assert(pool.running.has(ws), "Siblings follow each other to a worker that takes no tasks");
  return ws;
}

/** Returns a worker for a task that is not root-ish; `null` if no worker may run it. */
export function decideWorkerNonRootish(m: SchedulerMachine, ts: TaskState): WorkerState | null {
  const pool = poolOf(ts);
  if (pool.running.size === 0) return null;
  let valid = validWorkers(m, ts);
  if (valid === null && pool.running.size < pool.workers.length) valid = pool.running;
  if (ts.dependencies.size > 0 || valid !== null || ts.isActor) return decideWorker(m, ts, valid);
  const warm = warmWorker(m, ts, pool);
  if (warm !== null) return warm;
  if (pool.workers.length < MANY_WORKERS) return leastOccupied(m, pool);
  const joined = joinSiblings(m, ts);
  if (joined !== null) return joined;
  const ws = byTurns(pool);
  if (ws !== null) leadSiblings(m, ts, ws);
  return ws;
}

/**
 * Estimates how long a task would wait for resources on a worker, behind `demand`. Other tasks count as long
 * as this one. A resource that has been held for longer is expected to be held as long again.
 */
// hot: per task
export function secondsForResources(
  m: SchedulerMachine,
  { resources, group }: TaskState,
  ws: WorkerState,
  demand = ws.claims?.demand,
): number {
  if (demand === undefined) return 0;
  const duration = Math.max(group.prefix.duration, 1e-6);
  let seconds = 0;
  for (const name in resources) {
    const need = resources[name] ?? 0;
    const rounds = need === 0 ? 0 : roundsOf(demand.of(name) + need, ws.resources[name] ?? 0);
    if (rounds === 0) continue;
    const held = ws.claims?.secondsHeld(name, need, m.now) ?? 0;
    seconds = Math.max(seconds, rounds * duration + Math.max(held - duration, 0));
  }
  return seconds;
}

/** Updates whether tasks of a worker wait for resources. Called after these or the tasks have changed. */
export function updateOverclaimed(ws: WorkerState): void {
  if (ws.claims?.tasks.size === 0) ws.claims = null; // with it go the errors of rounding
  if (!ws.hasLeft && ws.claims?.demand.exceeds(ws.resources) === true) ws.pool.overclaimed.add(ws);
  else ws.pool.overclaimed.delete(ws);
}

/**
 * Returns a holder of dependencies if possible. Of several candidates it takes the one that can start first.
 */
export function decideWorker(
  m: SchedulerMachine,
  ts: TaskState,
  valid: ReadonlySet<WorkerState> | null,
): WorkerState | null {
  const { running, placements } = poolOf(ts);
  // An actor stays where it is made, so they are spread, wherever their inputs are.
  if (ts.isActor && valid?.size !== 0) return fewestActors(valid ?? running);
  let only: WorkerState | null = null;
  let several: Set<WorkerState> | null = null;
  for (const dts of ts.dependencies.list) {
    const { list } = dts.whoHas;
    const begin = list.length > MANY_WORKERS ? placements : 0; // such as of a value that all workers have
    for (let i = 0; i < Math.min(list.length, MANY_WORKERS); i++) {
      const ws = list[(begin + i) % list.length] as WorkerState;
      if (ws === only || !running.has(ws) || (valid !== null && !valid.has(ws))) continue;
      if (only === null) only = ws;
      else (several ??= new Set([only])).add(ws);
    }
  }
  if (several !== null) return best(m, ts, several);
  if (only !== null) return only;
  if (valid === null) return best(m, ts, running);
  if (valid.size > 0) return best(m, ts, valid);
  if (!ts.looseRestrictions) return null;
  const others = possibleWorkers(m, ts);
  return others?.size === 0 ? null : decideWorker(m, ts, others);
}

/** Returns the worker with a thread that has the fewest actors; of equal ones the one with least to do. */
function fewestActors(candidates: Iterable<WorkerState>): WorkerState | null {
  const actorsOf = (ws: WorkerState) => ws.nthreads === 0 ? Number.MAX_SAFE_INTEGER : ws.actors.size;
  let found: WorkerState | null = null;
  for (const ws of candidates) {
    if (found === null || (actorsOf(ws) - actorsOf(found) || ws.busy - found.busy) < 0) found = ws;
  }
  return found;
}

/** Returns the worker that can start first; of equal ones the one that holds least (`worker_objective`). */
function best(m: SchedulerMachine, ts: TaskState, candidates: ReadonlySet<WorkerState>): WorkerState | null {
  let found: WorkerState | null = null;
  let foundStart = Infinity;
  for (const ws of candidates) {
    const start = candidates.size === 1
      ? 0
      : Math.max(delayOf(m, ws), secondsForResources(m, ts, ws)) + communicationCost(m, ts, ws);
    assert(start >= 0, "A task would begin in the past, or at no time");
    if (found === null || start < foundStart || (start === foundStart && ws.nbytes < found.nbytes)) {
      found = ws;
      foundStart = start;
    }
  }
  return found;
}

/** Returns the seconds to fetch the dependencies that the worker lacks. */
function communicationCost(m: SchedulerMachine, ts: TaskState, ws: WorkerState): number {
  let nbytes = 0;
  for (const dts of ts.dependencies.list) {
    if (!dts.whoHas.has(ws)) nbytes += dts.size;
  }
  assert(nbytes >= 0, "Inputs have less than no bytes");
  return nbytes / m.bandwidth;
}

/** Returns the idle worker with least work. Workers without work take turns. */
function leastOccupied(m: SchedulerMachine, pool: Pool): WorkerState | null {
  const { idle, workers, placements } = pool;
  let turn = placements % (idle.size > 0 ? idle.size : workers.length);
  let earlier: WorkerState | null = null;
  let found: WorkerState | null = null;
  let least = Infinity;
  for (const ws of workers) {
    if (idle.size > 0 && !idle.has(ws)) continue;
    const own = ws.nthreads === 0 ? Infinity : occupancy(m, ws);
    if (own === 0) {
      if (turn <= 0) return ws;
      earlier ??= ws;
    }
    turn--;
    if (found === null || own < least) {
      found = ws;
      least = own;
    }
  }
  return earlier ?? found;
}

/** Returns the next idle worker in turn; if none is idle, the next worker with a thread. */
function byTurns({ idle, workers, placements, joined }: Pool): WorkerState | null {
  for (let i = 0; i < workers.length; i++) {
    const ws = workers[(i + placements - joined) % workers.length];
    if (ws !== undefined && (idle.size === 0 ? ws.nthreads > 0 : idle.has(ws))) return ws;
  }
  return workers[0] ?? null;
}
