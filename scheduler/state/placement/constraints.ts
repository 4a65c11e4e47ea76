/**
 * Answers "may this task run on that worker?" (`distributed/scheduler.py`, `valid_workers`). Every path that
 * gives a task to a worker asks {@linkcode mayRun}, and `validate` checks the answer at every placement.
 *
 * To add a constraint, add it to {@linkcode obstacleOf}. A task that no worker may run stays in the queue, or
 * in the state `no-worker`. The queue is tried after every stimulus, but `no-worker` tasks only when a worker
 * joins, resumes or gets resources. So if your constraint can end at another time, call `scheduleUnrunnable`
 * then.
 *
 * The other functions here narrow down the candidates by what a task declares: worker names and resources.
 */

import { assertTask } from "../../../internal/assert.ts";
import { StringSet } from "../../../internal/collections/string_map.ts";
import type { SchedulerMachine } from "../model/scheduler_machine.ts";
import type { WorkerPool } from "../model/records/worker_pool.ts";
import type { TaskState } from "../model/records/task_state.ts";
import { isRootish, poolOf } from "../model/records/task_classification.ts";
import type { WorkerState } from "../model/records/worker_state.ts";
import { fitsInMemory, isLarger, mayBeRefused } from "./memory_fit.ts";

/** A reason why a task may not be sent to a worker. */
export type Obstacle =
  /** The worker runs tasks of another language. */
  | "runtime"
  /** The worker is starting, paused or leaving. */
  | "status"
  /** The task names other workers. */
  | "restrictions"
  /** The worker does not declare the task's abstract resources. */
  | "resources"
  /** The task exceeds the worker's memory limit, or comes close to it while a larger worker exists. */
  | "memory"
  /** The worker's disk has had no room for the task, and another worker may run it. */
  | "disk"
  /** A task that may have crashed a worker would endanger other tasks. */
  | "suspect"
  /** The worker can't fetch one of the task's inputs. */
  | "unreachable";

/** Whether a task may be sent to a worker now. The task may still be waiting for an input. */
export function mayRun(m: SchedulerMachine, ts: TaskState, ws: WorkerState): boolean { // hot: per task
  return obstacleOf(m, ts, ws) === null;
}

/** Returns the first reason why a task may not be sent to a worker now; null if there is none. */
// hot: per task
export function obstacleOf(m: SchedulerMachine, ts: TaskState, ws: WorkerState): Obstacle | null {
  if (ws.pool !== ts.pool) return "runtime";
  if (ws.status !== "running") return "status";
  if (!isNamed(m, ts, ws)) return "restrictions";
  if (ts.resources !== null && !hasResources(ws, ts.resources)) return "resources";
  if (!fitsInMemory(ts, ws) || risksRefusal(m, ts, ws)) return "memory";
  if (ws.noDiskFor?.has(ts) && untriedDisks(m, ts, ws).some((other) => mayRun(m, ts, other))) return "disk";
  if (endangersOthers(m, ts, ws)) return "suspect";
  if (!canFetchInputs(m, ts, ws)) return "unreachable";
  return null;
}

/**
 * If validation is on, checks that a task may be sent to a worker.
 *
 * @throws {AssertionError} If it may not, which is a bug in the code that chose the worker.
 */
// hot: per task
export function validatePlacement(m: SchedulerMachine, ts: TaskState, ws: WorkerState): void {
  if (!m.validate) return;
  const obstacle = obstacleOf(m, ts, ws);
  assertTask(obstacle === null, ts, `is placed on ${ws.address}, against the constraint "${obstacle}"`);
}

/** Whether a task's hard restrictions, if it has any, match a worker. */
export function isNamed(m: SchedulerMachine, ts: TaskState, ws: WorkerState): boolean { // hot: per task
  const restrictions = hardRestrictions(ts);
  if (restrictions === null) return true;
  const names = nameSet(restrictions);
  return ws.aliases.some((name) => names.has(name) && m.workersByName.get(name)?.has(ws) === true);
}

/**
 * Whether a worker might refuse a task for lack of memory, while a larger one could run it now or later. Such
 * a task is not sent ahead either, because the worker needs the sizes of all inputs to decide.
 */
function risksRefusal(m: SchedulerMachine, ts: TaskState, ws: WorkerState): boolean { // hot: per task
  if (!mayBeRefused(ts, ws)) return false;
  return ts.waitingOn.size > 0 ||
    ws.pool.workers.some((other) =>
      isLarger(other, ws) && isPossibleWorker(m, ts, other) && canFetchInputs(m, ts, other)
    );
}

/**
 * If a task is too large for all its possible workers, paused ones included, returns the running one with
 * the highest memory limit. Otherwise returns null.
 */
export function largestIfTooSmall(m: SchedulerMachine, ts: TaskState): WorkerState | null {
  const { workers } = poolOf(ts);
  // Usually the task fits on a worker that is known to be possible, and no search is needed.
  const likely = hasHardConstraints(ts) ? possibleWorkers(m, ts)?.values().next().value : workers[0];
  if (likely === undefined || fitsInMemory(ts, likely)) return null;
  let largest: WorkerState | null = null;
  for (const ws of workers) {
    if (!isPossibleWorker(m, ts, ws)) continue;
    if (fitsInMemory(ts, ws)) return null;
    if (ws.status === "running" && ws.memoryLimit > (largest?.memoryLimit ?? 0)) largest = ws;
  }
  return largest;
}

/** Returns the workers, paused ones included, to which a task can move from the full disk of `ws`. */
export function untriedDisks(m: SchedulerMachine, ts: TaskState, ws: WorkerState): WorkerState[] {
  return ws.pool.workers.filter((other) =>
    !other.noDiskFor?.has(ts) && (other.status === "running" || other.status === "paused") &&
    isPossibleWorker(m, ts, other) && fitsInMemory(ts, other) && canFetchInputs(m, ts, other)
  );
}

/** Whether a task was on dying workers, and the next death would fail it (`suspects.ts`). */
export function mustRunAlone(m: SchedulerMachine, ts: TaskState): boolean { // hot: per task
  return ts.suspicious > 0 && ts.suspicious >= m.allowedFailures;
}

/**
 * Whether a task that was on a dying worker would share this worker with too many others. If it crashed this
 * one too, they would all be suspected, and eventually fail with it. So such a task is not sent beyond
 * `worker-saturation`, no part of its chain is sent ahead, and its last attempt runs alone.
 */
function endangersOthers(m: SchedulerMachine, ts: TaskState, ws: WorkerState): boolean { // hot: per task
  if (ws.pool.isolation.isIsolated(ws)) return true;
  if (ts.waitingOn.size > 0) return ts.suspicious > 0 || ts.waitingOn.list.some((dts) => dts.suspicious > 0);
  if (ts.suspicious === 0) return false;
  if (mustRunAlone(m, ts)) return ws.busy > 0 && !ws.pool.isolation.isOverdue(ts, m.now);
  return isRootish(ts) && ws.busy >= Math.ceil(m.workerSaturation * ws.nthreads);
}

/** Whether a worker holds or can fetch each finished input of a task, as far as known. */
function canFetchInputs(m: SchedulerMachine, ts: TaskState, ws: WorkerState): boolean { // hot: per task
  return m.features.reachability.isFullyConnected(m.now) ||
    ts.dependencies.list.every((dts) => dts.whoHas.size === 0 || m.features.reachability.canHave(ws, dts));
}

/** Returns the running workers that meet all constraints of a task, loose ones included; `null` for all. */
export function validWorkers(m: SchedulerMachine, ts: TaskState): ReadonlySet<WorkerState> | null {
  const { restrictions, resources } = ts;
  const valid = restrictions === null ? null : namedWorkers(m, ts, restrictions);
  if (resources === null) return valid;
  if (valid === null) return workersWith(poolOf(ts), resources);
  return new Set([...valid].filter((ws) => hasResources(ws, resources)));
}

/**
 * Returns the running workers that have these resources. The answer is cached, because consecutive tasks
 * usually need the same resources.
 */
function workersWith(pool: WorkerPool, needed: Readonly<Record<string, number>>): ReadonlySet<WorkerState> {
  if (pool.resourceWorkersCache === null || !isSameNeed(pool.resourceWorkersCache.needed, needed)) {
    const workers = new Set(pool.running.values().filter((ws) => hasResources(ws, needed)));
    pool.resourceWorkersCache = { needed, workers };
  }
  return pool.resourceWorkersCache.workers;
}

function isSameNeed(left: Readonly<Record<string, number>>, right: typeof left): boolean {
  if (left === right) return true;
  const names = Object.keys(left);
  return names.length === Object.keys(right).length && names.every((name) => left[name] === right[name]);
}

/** Like {@linkcode validWorkers}, but ignores loose restrictions, which are only a preference. */
export function possibleWorkers(m: SchedulerMachine, ts: TaskState): ReadonlySet<WorkerState> | null {
  if (!ts.looseRestrictions) return validWorkers(m, ts);
  const { resources } = ts;
  if (resources === null) return null;
  return workersWith(poolOf(ts), resources);
}

/** Whether a worker is among the {@linkcode possibleWorkers} of a task, whatever the worker's status. */
export function isPossibleWorker(m: SchedulerMachine, ts: TaskState, ws: WorkerState): boolean {
  return isNamed(m, ts, ws) && (ts.resources === null || hasResources(ws, ts.resources));
}

function namedWorkers(m: SchedulerMachine, ts: TaskState, restrictions: readonly string[]): Set<WorkerState> {
  const { running } = poolOf(ts);
  const named = new Set<WorkerState>();
  for (const name of matchableNames(m, restrictions)) {
    for (const ws of m.workersByName.get(name) ?? []) {
      if (running.has(ws)) named.add(ws);
    }
  }
  return named;
}

/**
 * Whether a worker declares enough of each abstract resource; the worker itself waits until they are free. A
 * resource must be declared even if a task needs 0 of it, because such a task would crash a Python worker.
 */
export function hasResources(ws: WorkerState, needed: Readonly<Record<string, number>>): boolean {
  for (const name in needed) {
    if (!Object.hasOwn(ws.resources, name) || (ws.resources[name] ?? 0) < (needed[name] ?? 0)) return false;
  }
  return true;
}

/** Restriction lists as sets. The tasks of a graph share a list. */
const nameSets = new WeakMap<readonly string[], ReadonlySet<string>>();

function nameSet(names: readonly string[]): ReadonlySet<string> {
  let found = nameSets.get(names);
  if (found === undefined) nameSets.set(names, found = new StringSet(names));
  return found;
}

/**
 * Returns the names in a restriction list that can match a worker. The cost per task is bounded by the number
 * of workers, however long the list is.
 */
function matchableNames(m: SchedulerMachine, names: readonly string[]): Iterable<string> {
  if (names.length <= m.workersByName.size) return names;
  const wanted = nameSet(names);
  const found: string[] = [];
  for (const name of m.workersByName.keys()) if (wanted.has(name)) found.push(name);
  return found;
}

/** Returns the names of the only workers that may run a task; null if it has no such list, or a loose one. */
function hardRestrictions(ts: TaskState): readonly string[] | null {
  return ts.looseRestrictions ? null : ts.restrictions;
}

/** Whether a task has constraints that can exclude workers, as opposed to mere preferences. */
function hasHardConstraints(ts: TaskState): boolean {
  return hardRestrictions(ts) !== null || ts.resources !== null;
}

/** Whether two tasks share their constraints. Compares by identity, which suffices for tasks of one graph. */
export function haveSameConstraints(left: TaskState, right: TaskState): boolean {
  return left.restrictions === right.restrictions && left.resources === right.resources &&
    left.looseRestrictions === right.looseRestrictions;
}
