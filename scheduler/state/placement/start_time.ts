/**
 * Estimates when a task would start on a worker. Placing, sending ahead and stealing all use this estimate:
 *
 *     start = max(wait for a thread, wait for resources) + time to fetch the missing inputs
 *
 * All times are seconds from now.
 */

import { Demand, roundsOf } from "../model/load/resource_demand.ts";
import { slowdownOf } from "../model/records/transfer_routes.ts";
import type { SchedulerMachine } from "../model/scheduler_machine.ts";
import type { TaskState } from "../model/records/task_state.ts";
import type { WorkerState } from "../model/records/worker_state.ts";
import { occupancy, threadsInUse } from "./worker_load.ts";

/** Assumed seconds of a fetch besides the transfer, by the runtime of the worker. */
const FETCH_LATENCY = { deno: 0.001, python: 0.005 } as const;
/**
 * A worker counts as stuck only after this number of seconds without progress. Shorter gaps are usually
 * delayed reports or garbage collection.
 */
const STUCK_SECONDS = 0.1;

/** How planned moves change the load of one worker. */
class LoadChange {
  tasks = 0;
  seconds = 0;
  /** Inputs that the worker will fetch in addition, and their bytes. */
  readonly inputs = new Set<TaskState>();
  networkBytes = 0;
  /** The worker's whole resource demand after the moves; undefined if it does not change. */
  demand: Demand | undefined;
}

const NO_CHANGE: Readonly<LoadChange> = new LoadChange();

/** Moves of tasks that have not happened yet, but that estimates should take into account. */
export class Plan {
  /** Bytes that all workers will fetch in addition. */
  networkBytes = 0;
  readonly #changes = new Map<WorkerState, LoadChange>();

  /** Returns how the load of a worker changes. */
  of(ws: WorkerState): Readonly<LoadChange> { // hot: per task
    return this.#changes.size === 0 ? NO_CHANGE : this.#changes.get(ws) ?? NO_CHANGE;
  }

  /** Counts a task as assigned to a worker. */
  add(ts: TaskState, ws: WorkerState): void {
    const change = this.#change(ts, ws, 1);
    for (const dts of ts.dependencies.list) {
      if (dts.whoHas.has(ws) || isComing(ts, dts, ws, change)) continue;
      const nbytes = ts.bytesTakenOf(dts);
      change.inputs.add(dts);
      change.networkBytes += nbytes;
      this.networkBytes += nbytes;
    }
  }

  /** Counts a task as no longer assigned to its worker. */
  remove(ts: TaskState, ws: WorkerState): void {
    this.#change(ts, ws, -1);
  }

  #change({ group, resources }: TaskState, ws: WorkerState, count: 1 | -1): LoadChange {
    let change = this.#changes.get(ws);
    if (change === undefined) this.#changes.set(ws, change = new LoadChange());
    change.tasks += count;
    change.seconds += count * group.prefix.duration;
    if (resources !== null) {
      change.demand ??= new Demand(ws.claims?.demand);
      if (count > 0) change.demand.add(resources);
      else change.demand.remove(resources);
    }
    return change;
  }
}

/** Whether a worker is fetching what a task takes of an input. Each task is taken to have its own range. */
// hot: per input
function isComing(ts: TaskState, input: TaskState, ws: WorkerState, change: Readonly<LoadChange>): boolean {
  if (ts.takesRangeOf(input)) return ts.processingOn === ws;
  return ws.needsWhat.has(input) || change.inputs.has(input);
}

/** The plan without any moves. It is never changed. */
export const NO_MOVES: Plan = new Plan();

/** Returns the seconds until a task would start if it were sent to a worker now; `Infinity` for never. */
// hot: per task
export function startTime(m: SchedulerMachine, ts: TaskState, ws: WorkerState, plan = NO_MOVES): number {
  const change = plan.of(ws);
  const wait = Math.max(waitForThread(m, ts, ws, change), waitForResources(m, ts, ws, change));
  return wait + fetchTime(m, ts, ws, plan);
}

/** Whether a worker has fewer tasks than threads. */
export function hasFreeThread(ws: WorkerState, plan = NO_MOVES): boolean { // hot: per task
  return ws.busy + plan.of(ws).tasks < ws.nthreads;
}

/** Whether a worker has tasks with a lower user priority than `ts`, which it would start after `ts`. */
export function overtakes(ts: TaskState, ws: WorkerState): boolean { // hot: per task
  return ts.urgency < ws.urgencyCounts.least;
}

/** A task waits for the running tasks, and for the waiting ones that are at least as urgent. */
// hot: per task
function waitForThread(m: SchedulerMachine, ts: TaskState, ws: WorkerState, change: LoadChange): number {
  const threads = threadsInUse(ws);
  if (threads === 0) return Infinity;
  if (ws.busy + change.tasks < threads) return 0;
  const average = Math.max(occupancy(m, ws) + change.seconds + change.networkBytes / m.bandwidth, 0) /
    threads;
  const all = average - ws.prefixCounts.leadOfFirstThread(threads, average);
  const elapsed = ws.busy < threads ? 0 : m.now - ws.progressAt;
  if (!overtakes(ts, ws)) return all + overdue(ws, elapsed);
  const { duration } = ts.group.prefix;
  const urgent = Math.max(ws.urgencyCounts.countUpTo(ts.urgency) + change.tasks, 0) * duration / threads;
  if (ws.urgencyAtProgress <= ts.urgency) return Math.max(urgent, elapsed < STUCK_SECONDS ? 0 : elapsed);
  return Math.min(Math.max(usualDuration(ws) - elapsed, 0) + urgent, all) + overdue(ws, elapsed);
}

/**
 * Returns the seconds by which a worker's running task is overdue. It is expected to need as long again. So
 * tasks leave a worker that is stuck, whatever their usual duration.
 */
function overdue(ws: WorkerState, elapsed: number): number { // hot: per task
  return elapsed < STUCK_SECONDS ? 0 : Math.max(elapsed - usualDuration(ws), 0);
}

/** Returns the usual duration of a worker's oldest task, which is the one most likely to be running. */
function usualDuration({ processing: { first }, longRunning, prefixCounts, busy }: WorkerState): number {
  if (first === undefined || longRunning.has(first)) return prefixCounts.seconds / Math.max(busy, 1);
  const { runs, duration } = first.group.prefix;
  // A single straggler raises `duration` so much that it would never appear overdue, but not the mean.
  return Math.min(runs.mean || Infinity, duration);
}

/**
 * The tasks that claim a resource are assumed to take as long as `ts`. A resource that has been held for
 * longer is expected to be held for as long again.
 */
// hot: per task
function waitForResources(m: SchedulerMachine, ts: TaskState, ws: WorkerState, change: LoadChange): number {
  const { resources } = ts;
  const demand = change.demand ?? ws.claims?.demand;
  if (resources === null || demand === undefined) return 0;
  const duration = Math.max(ts.group.prefix.duration, 1e-6);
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

/** Returns the seconds that a worker needs to fetch the finished inputs of a task that it lacks. */
// hot: per task
export function fetchTime(m: SchedulerMachine, ts: TaskState, ws: WorkerState, plan = NO_MOVES): number {
  if (ts.dependencies.size === 0) return 0;
  const { pool } = ws;
  const change = plan.of(ws);
  const isBusy = !hasFreeThread(ws, plan);
  const fetchedByOthers = pool.networkBytes + plan.networkBytes - ws.networkBytes - change.networkBytes;
  let nbytes = 0;
  let latency = 0;
  for (const dts of ts.dependencies.list) {
    if (dts.whoHas.size === 0 || dts.whoHas.has(ws)) continue;
    // A fetch that is under way is part of the worker's occupancy, and so of the wait for a thread.
    if (isBusy && isComing(ts, dts, ws, change)) continue;
    const size = ts.bytesTakenOf(dts);
    // Other workers may be fetching the same input over its holders' links. The scheduler does not count
    // them, so use an upper bound: all that other workers fetch, or one copy for each other dependent.
    const copies = Math.min(dts.waiters.size, pool.running.size) - 1;
    const shared = Math.max(Math.min(fetchedByOthers, copies * size), 0) / dts.whoHas.size;
    const slowdown = slowdownOf(dts);
    nbytes += slowdown * (size + shared);
    latency = Math.max(latency, slowdown * FETCH_LATENCY[pool.runtime]);
  }
  return latency + nbytes / m.bandwidth;
}

/**
 * Returns a task's share of the seconds that a worker would spend on new fetches. The cost of an input is
 * divided among the tasks that wait for it, because one fetch can serve them all; the bytes of a range are
 * not. The latency counts only for a busy worker, whose other tasks compete with the fetch.
 */
export function transferCost(m: SchedulerMachine, ts: TaskState, ws: WorkerState, plan: Plan): number {
  const latency = hasFreeThread(ws, plan) ? 0 : FETCH_LATENCY[ws.pool.runtime];
  let seconds = 0;
  for (const dts of ts.dependencies.list) {
    if (dts.whoHas.has(ws) || isComing(ts, dts, ws, NO_CHANGE)) continue;
    const waiters = Math.max(dts.waiters.size, 1);
    const share = ts.takesRangeOf(dts) ? ts.bytesTakenOf(dts) : dts.size / waiters;
    seconds += slowdownOf(dts) * (latency / waiters + share / m.bandwidth);
  }
  return seconds;
}
