/**
 * Chooses a worker for a task (`distributed/scheduler.py`, `decide_worker*`, `check_idle_saturated`).
 * `constraints.ts` says which workers may run the task. If the chosen worker is busy,
 * `eager_load_balancing.ts` may choose another.
 *
 * @module
 */

import { assert } from "../../../internal/assert.ts";
import { delaysFold } from "./lagging_reductions.ts";
import type { SchedulerMachine } from "../model/state_machine_data.ts";
import { takeOwedTurn } from "./queue_starvation.ts";
import type { Pool } from "../model/worker_pool.ts";
import { roundsOf } from "../model/load/resource_demand.ts";
import { joinSiblings, leadSiblings, mayGoTogether } from "./sibling_batching.ts";
import { mustNotBeBatched, State, type TaskState } from "../model/task_state.ts";
import { warmWorker } from "./warm_worker.ts";
import type { WorkerState } from "../model/worker_state.ts";
import { isRootish, poolOf } from "../model/task_classification.ts";
import { mayRun, possibleWorkers, validWorkers } from "./constraints.ts";

/** Maximum number of workers that are compared for a task. In larger pools the candidates rotate. */
export const MANY_WORKERS = 20;

/** Maximum number of short tasks per thread of a worker. */
const MAX_SHORT_TASKS_PER_THREAD = 256;
/** Maximum number of short tasks per thread of a Python worker, whose shortest task takes about 0.5 ms. */
const MAX_PYTHON_TASKS_PER_THREAD = 32;
/**
 * Approximate cap on the argument bytes queued at a worker, estimated from the size of the next task. A
 * worker starts no task of a batch until it has read the whole batch. With more bytes it would look stuck,
 * and the tasks would be stolen by another worker, which would then look stuck, too.
 */
const QUEUED_ARGUMENT_BYTES_MAX = 4 * 2 ** 20;
/**
 * Size, in bytes, from which a result counts as large. Tasks with large results are placed on the same worker
 * as the other inputs of their dependent (`joinPartner`). Also, Python workers get no more of these tasks
 * than `worker-saturation` allows.
 */
const LARGE_BYTES = 2 ** 20;
/**
 * A Python worker gets a task beyond the `worker-saturation` limit only if the task has at most this number
 * of dependents, because the dependents are scanned often.
 */
const FEW_DEPENDENTS = 8;
/**
 * Maximum number of widely shared inputs that a task may have and still count as the next step of a chain. An
 * input is widely shared if it has more than `FEW_DEPENDENTS` dependents.
 */
const SHARED_INPUTS_MAX = 7;
/**
 * The inputs of a task are computed on one worker (`joinPartner`) only if there are at most this number of
 * them.
 */
const PARTNERS_MAX = 4;
/** Ignore the transfer cost of a result if computing it takes this many times longer than moving it. */
const COMPUTE_TO_TRANSFER_RATIO = 10;

/** Number of a worker's threads that start new tasks; 0 unless the worker is running. */
export function threadsInUse(ws: WorkerState): number {
  return ws.status === "running" ? ws.nthreads : 0;
}

/**
 * Seconds until a worker could start one more task; `Infinity` while cancelled tasks hold all its threads.
 */
function delayOf(m: SchedulerMachine, ws: WorkerState): number {
  return ws.nthreads === 0 ? Infinity : occupancy(m, ws) / ws.nthreads;
}

/** Seconds of work that a worker has, transfers included. */
export function occupancy(m: SchedulerMachine, ws: WorkerState): number {
  const { seconds } = ws.prefixCounts;
  assert(seconds >= 0, "A worker's occupancy is negative");
  assert(ws.networkBytes >= 0, "A worker's bytes to fetch are negative");
  return seconds + ws.networkBytes / m.bandwidth;
}

/** Seconds of work that all workers of a pool have. */
export function totalOccupancy(m: SchedulerMachine, pool: Pool): number {
  const { seconds } = pool.prefixCounts;
  assert(seconds >= 0, "A pool's occupancy is negative");
  assert(pool.networkBytes >= 0, "A pool's bytes to fetch are negative");
  return seconds + pool.networkBytes / m.bandwidth;
}

/**
 * Whether a worker takes no further root-ish task.
 *
 * Dask's rule is `ceil(saturation × nthreads)` tasks. But a round trip separates the end of one task from the
 * arrival of the next, so under that rule threads are mostly idle if tasks take 100 µs. So a worker may hold
 * more tasks if all of them are expected to finish within `workerQueueTime`. That is too short for the
 * reasons for queuing to matter: memory, workers that join, and more urgent tasks downstream. A task of
 * unknown or long duration fills one thread, so the first tasks are sent by Dask's rule until their duration
 * is learned.
 *
 * @param candidate The task that the worker would get, if known.
 */
export function isWorkerFull(m: SchedulerMachine, ws: WorkerState, candidate?: TaskState): boolean {
  if (ws.pool.isolation.isIsolated(ws) && (candidate !== undefined || ws.pool.queued.size > 0)) return true;
  if (m.workerSaturation === Infinity) return false;
  const { nthreads } = ws;
  const busy = ws.claims === null ? ws.busy : ws.busy - countBehindSeceded(ws);
  assert(busy >= 0, "A worker's number of busy tasks is negative");
  if (nthreads === 0) return true;
  const next = candidate ?? ws.pool.queued.peek();
  if (busy >= nthreads && next !== undefined && delaysFold(next, ws)) return true;
  if (busy < Math.max(Math.ceil(m.workerSaturation * nthreads), 1)) return false;
  const most = ws.pool.runtime === "python" ? pythonTasksPerThread(m, ws, next) : MAX_SHORT_TASKS_PER_THREAD;
  if (busy >= nthreads * most) return true;
  if (
    next !== undefined && (busy * next.argumentBytes >= QUEUED_ARGUMENT_BYTES_MAX || hasItsShare(ws, next))
  ) return true;
  return ws.prefixCounts.fills(nthreads, m.workerQueueTime);
}

/**
 * Whether a worker has its fair share of a group's tasks. Without this limit, the first worker to report
 * could get all of them, and then all later work on their results.
 */
function hasItsShare(ws: WorkerState, { group }: TaskState): boolean { // hot: per task
  const { pool } = ws;
  // Apply no limit while the queue is empty, because newly arriving tasks are distributed evenly anyway.
  if (pool.queued.size === 0) return false;
  const share = group.taskCount * ws.nthreads / pool.nthreads - 1; // minus the task that just ended
  // Compare the worker's count for the task prefix, because it keeps none per group. Testing `busy` first
  // saves most of these lookups.
  return ws.busy >= share && ws.prefixCounts.of(group.prefix) >= share;
}

/**
 * Returns the number of a worker's tasks that may be waiting for resources held by a seceded task. They must
 * not block queued tasks, because the seceded task may be waiting for those.
 */
function countBehindSeceded(ws: WorkerState): number {
  const { claims, pool } = ws;
  if (claims === null || claims.seceded.size === 0 || !pool.overclaimed.has(ws)) return 0;
  return claims.tasks.size - claims.seceded.size;
}

/**
 * Returns how many short tasks per thread a Python worker may hold, if `next` is the task that it would get.
 * Python code relies on queuing to save memory, and tasks with the same name can differ widely. So extra
 * tasks are allowed only if the group of `next` has already produced results, and all of them were small.
 */
// hot: per task
function pythonTasksPerThread(m: SchedulerMachine, ws: WorkerState, next: TaskState | undefined): number {
  if (next === undefined || m.allowedFailures === 0) return 0;
  const { group: { largestBytes, counts, hasSeceded }, dependents } = next;
  // Allow no extra tasks if tasks of this group secede. They appear to be short, but keep running: if a
  // worker got many of them, all would start before their subtasks arrive, each in its own thread.
  if (hasSeceded) return 0;
  if (counts[State.MEMORY] === 0 || largestBytes >= LARGE_BYTES || dependents.size > FEW_DEPENDENTS) return 0;
  // Allow no extra tasks if `next` starts a chain, so that, as in Dask, chains finish before new ones start.
  if (dependents.list.some((dependent) => isNextInChain(dependent, next))) return 0;
  // Refill a full worker only when half of its tasks are done, so that it gets adjacent tasks, whose results
  // are used together.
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
  if (pool.isolation.isIsolated(ws)) {
    pool.idle.delete(ws);
  } else if (tasks < ws.nthreads) {
    pool.idle.add(ws);
  } else {
    compareWithOthers(m, ws, tasks);
  }
  if (isWorkerFull(m, ws)) pool.notFull.delete(ws);
  else pool.notFull.add(ws);
  assert(!pool.idle.has(ws) || !pool.saturated.has(ws), "A worker is both idle and saturated");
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
 * Whether some worker may have tasks with a lower user priority than `ts`. Submission order does not count.
 */
// hot: per stimulus
export function mayOvertake({ priority }: TaskState, pool: Pool): boolean {
  return (priority[0] ?? 0) < pool.leastUrgent;
}

/**
 * Returns a worker for a task with a higher user priority than the tasks that fill the workers. It runs
 * before their unstarted tasks, so only tasks of equal or higher priority count towards a worker's limit.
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
    if (!hasWaiting || count / ws.nthreads >= load || !mayRun(m, ts, ws)) continue;
    best = ws;
    load = count / ws.nthreads;
  }
  return best;
}

/**
 * Returns a worker for a root-ish task; `null` if all are full. Workers without tasks are used round-robin.
 */
export function decideWorkerRootish(m: SchedulerMachine, ts: TaskState): WorkerState | null {
  if (m.workerSaturation === Infinity) return decideWorkerBySiblings(m, ts);
  const pool = poolOf(ts);
  const near = joinPartner(m, ts, pool) ?? joinSiblings(m, ts) ?? warmWorker(m, ts, pool);
  if (near !== null && mayRun(m, ts, near)) return near;
  const { notFull } = pool;
  let best: WorkerState | null = null;
  let load = Infinity;
  let compared = 0;
  for (const ws of notFull) {
    if (compared === MANY_WORKERS || load === 0) break;
    if (!mayRun(m, ts, ws)) continue;
    const own = ws.processing.size / ws.nthreads;
    // Check again whether the worker is full, because expected task durations may have grown since.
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
    notFull.delete(best); // move to the end, so that the others are tried first next time
    notFull.add(best);
  }
  if (best === null) return decideWorkerOvertaking(m, ts) ?? takeOwedTurn(m, ts, pool);
  assert(pool.running.has(best), "The worker chosen for a task is not running");
  leadSiblings(m, ts, best);
  return best;
}

/**
 * Returns the worker that has a partner of `ts`, if `ts` should run there too; else null. Partners are
 * root-ish tasks that feed the same single dependent. If they were distributed one by one, most of their
 * results would have to be transferred. The worker may be full: the first partner found room there, and only
 * a few follow it.
 */
// hot: per task
function joinPartner(m: SchedulerMachine, ts: TaskState, pool: Pool): WorkerState | null {
  const { largestBytes, prefix } = ts.group;
  if (largestBytes < LARGE_BYTES || ts.dependents.size !== 1 || mustNotBeBatched(ts)) return null;
  if (prefix.duration > COMPUTE_TO_TRANSFER_RATIO * largestBytes / m.bandwidth || !mayGoTogether(m, pool)) {
    return null;
  }
  // Don't add to one worker's load if the queue is short, because other threads could be left without work.
  if (pool.queued.size <= pool.nthreads) return null;
  const inputs = ts.dependents.list[0]?.dependencies.list;
  if (inputs === undefined || inputs.length > PARTNERS_MAX) return null;
  for (const other of inputs) {
    const ws = other.processingOn;
    if (ws === null || !pool.running.has(ws) || ws.nthreads === 0) continue;
    if (other.dependents.size === 1 && isRootish(other) && !mustNotBeBatched(other)) return ws;
  }
  return null;
}

/** Without queuing, siblings go to the same worker (`decide_worker_rootish_queuing_disabled`). */
function decideWorkerBySiblings(m: SchedulerMachine, ts: TaskState): WorkerState | null {
  const pool = poolOf(ts);
  const candidates = pool.idle.size > 0 ? pool.idle : pool.running;
  const { group } = ts;
  let ws = group.lastWorker;
  if (ws === null || group.lastWorkerTasksLeft === 0 || !mayRun(m, ts, ws) || ws.nthreads === 0) {
    ws = best(m, ts, candidates) ?? best(m, ts, pool.running);
    if (ws === null) return null;
    group.lastWorkerTasksLeft = Math.floor(group.size / Math.max(pool.nthreads, 1) * ws.nthreads);
  }
  const left = (group.counts[State.RELEASED] ?? 0) + (group.counts[State.WAITING] ?? 0);
  group.lastWorker = left > 1 ? ws : null;
  group.lastWorkerTasksLeft--;
  assert(pool.running.has(ws), "The worker chosen for a task's siblings is not running");
  return ws;
}

/** Returns a worker for a task that is not root-ish; `null` if no worker may run it. */
export function decideWorkerNonRootish(m: SchedulerMachine, ts: TaskState): WorkerState | null {
  const pool = poolOf(ts);
  if (pool.running.size === 0) return null;
  let valid = validWorkers(m, ts);
  if (valid === null && pool.running.size < pool.workers.length) valid = pool.running;
  if (ts.dependencies.size > 0 || valid !== null || ts.isActor) return decideWorker(m, ts, valid);
  const next = nextInTurn(m, ts, pool);
  return next !== null && mayRun(m, ts, next) ? next : decideWorker(m, ts, null);
}

/** Proposes a worker for a task without inputs. */
function nextInTurn(m: SchedulerMachine, ts: TaskState, pool: Pool): WorkerState | null {
  const warm = warmWorker(m, ts, pool);
  if (warm !== null) return warm;
  if (pool.workers.length < MANY_WORKERS) return leastOccupied(m, pool);
  const joined = joinSiblings(m, ts);
  if (joined !== null) return joined;
  const ws = roundRobin(pool);
  if (ws !== null) leadSiblings(m, ts, ws);
  return ws;
}

/**
 * Estimates the seconds that a task would wait for resources on a worker, behind `demand`. Other tasks are
 * assumed to take as long as this one. A resource that has been held for longer is expected to be held for as
 * long again.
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

/** Updates whether a worker's tasks need more resources than it has. Call after either has changed. */
export function updateOverclaimed(ws: WorkerState): void {
  if (ws.claims?.tasks.size === 0) ws.claims = null; // also discards accumulated rounding errors
  if (!ws.hasLeft && ws.claims?.demand.exceeds(ws.resources) === true) ws.pool.overclaimed.add(ws);
  else ws.pool.overclaimed.delete(ws);
}

/**
 * Returns a worker among `valid` (null for all), preferring holders of the task's inputs. Of several
 * candidates, takes the one that can start the task first.
 */
export function decideWorker(
  m: SchedulerMachine,
  ts: TaskState,
  valid: ReadonlySet<WorkerState> | null,
): WorkerState | null {
  const { running, placements } = poolOf(ts);
  // Actors never move after creation, so spread them regardless of where their inputs are.
  if (ts.isActor && valid?.size !== 0) {
    return fewestActors((valid ?? running).values().filter((ws) => mayRun(m, ts, ws)));
  }
  let only: WorkerState | null = null;
  let several: Set<WorkerState> | null = null;
  for (const dts of ts.dependencies.list) {
    const { list } = dts.whoHas;
    // If there are many holders, as after a broadcast, compare only a rotating subset of them.
    const begin = list.length > MANY_WORKERS ? placements : 0;
    for (let i = 0; i < Math.min(list.length, MANY_WORKERS); i++) {
      const ws = list[(begin + i) % list.length] as WorkerState;
      if (ws === only || !mayRun(m, ts, ws) || (valid !== null && !valid.has(ws))) continue;
      if (only === null) only = ws;
      else (several ??= new Set([only])).add(ws);
    }
  }
  if (several !== null) return best(m, ts, several);
  if (only !== null) return only;
  if (valid === null) return best(m, ts, running);
  const found = best(m, ts, valid);
  if (found !== null || !ts.looseRestrictions) return found;
  const others = possibleWorkers(m, ts);
  return others === valid ? null : decideWorker(m, ts, others);
}

/** Returns the worker with the fewest actors, preferring those with threads. Ties go to the least busy. */
function fewestActors(candidates: Iterable<WorkerState>): WorkerState | null {
  const actorsOf = (ws: WorkerState) => ws.nthreads === 0 ? Number.MAX_SAFE_INTEGER : ws.actors.size;
  let found: WorkerState | null = null;
  for (const ws of candidates) {
    if (found === null || (actorsOf(ws) - actorsOf(found) || ws.busy - found.busy) < 0) found = ws;
  }
  return found;
}

/**
 * Returns the worker that can start a task first. Ties go to the one holding fewer bytes
 * (`worker_objective`).
 */
function best(m: SchedulerMachine, ts: TaskState, candidates: ReadonlySet<WorkerState>): WorkerState | null {
  let found: WorkerState | null = null;
  let foundStart = Infinity;
  for (const ws of candidates) {
    if (!mayRun(m, ts, ws)) continue;
    const start = candidates.size === 1
      ? 0
      : Math.max(delayOf(m, ws), secondsForResources(m, ts, ws)) + communicationCost(m, ts, ws);
    assert(start >= 0, "A task's estimated start time is negative or NaN");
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
  assert(nbytes >= 0, "The total size of a task's inputs is negative");
  return nbytes / m.bandwidth;
}

/** Returns the idle worker with the least work. Workers without any work are used round-robin. */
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

/** Returns the next idle worker in round-robin order; if none is idle, the next worker with a thread. */
function roundRobin({ idle, workers, placements, joined }: Pool): WorkerState | null {
  for (let i = 0; i < workers.length; i++) {
    const ws = workers[(i + placements - joined) % workers.length];
    if (ws !== undefined && (idle.size === 0 ? ws.nthreads > 0 : idle.has(ws))) return ws;
  }
  return workers[0] ?? null;
}
