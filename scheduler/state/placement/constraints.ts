/**
 * Placement constraints: which workers may run a task (`distributed/scheduler.py`, `valid_workers`). A task
 * can be restricted to named workers, and can require abstract resources.
 *
 * To add a constraint:
 *
 * 1. Add its field to `TaskDetails`, and set it in `detailsOf`, for both native and Python graphs.
 * 2. Test the field in `isUnconstrained` (`model/task_traits.ts`), so that no shortcut ignores it.
 * 3. Apply it in this file: in {@linkcode validWorkers}, {@linkcode possibleWorkers} and
 *    {@linkcode isPossibleWorker}, and in the comparisons of {@linkcode hasHardConstraints},
 *    {@linkcode haveSameConstraints} and {@linkcode ConstraintCache}.
 *
 * @module
 */

import { StringSet } from "../../../internal/collections/string_map.ts";
import type { SchedulerMachine } from "../model/state_machine_data.ts";
import type { Pool } from "../model/worker_pool.ts";
import type { TaskState } from "../model/task_state.ts";
import { poolOf } from "../model/task_classification.ts";
import type { WorkerState } from "../model/worker_state.ts";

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
function workersWith(pool: Pool, needed: Readonly<Record<string, number>>): ReadonlySet<WorkerState> {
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
  const { restrictions, resources } = ts;
  if (resources !== null && !hasResources(ws, resources)) return false;
  if (restrictions === null || ts.looseRestrictions) return true;
  for (const name of matchableNames(m, restrictions)) {
    for (const named of m.workersByName.get(name) ?? []) if (named === ws) return true;
  }
  return false;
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

/**
 * Cache of restriction lists with more names than the cluster has workers. The tasks of a graph share a list.
 */
const longLists = new WeakMap<readonly string[], ReadonlySet<string>>();

/**
 * Returns the names in a restriction list that can match a worker. The cost per task is bounded by the number
 * of workers, however long the list is.
 */
function matchableNames(m: SchedulerMachine, names: readonly string[]): Iterable<string> {
  if (names.length <= m.workersByName.size) return names;
  let wanted = longLists.get(names);
  if (wanted === undefined) longLists.set(names, wanted = new StringSet(names));
  const found: string[] = [];
  for (const name of m.workersByName.keys()) if (wanted.has(name)) found.push(name);
  return found;
}

/** Returns the names of the only workers that may run a task; null if it has no such list, or a loose one. */
export function hardRestrictions(ts: TaskState): readonly string[] | null {
  return ts.looseRestrictions ? null : ts.restrictions;
}

/** Whether a task has constraints that can exclude workers, as opposed to mere preferences. */
export function hasHardConstraints(ts: TaskState): boolean {
  return hardRestrictions(ts) !== null || ts.resources !== null;
}

/** Whether two tasks share their constraints. Compares by identity, which suffices for tasks of one graph. */
export function haveSameConstraints(left: TaskState, right: TaskState): boolean {
  return left.restrictions === right.restrictions && left.resources === right.resources &&
    left.looseRestrictions === right.looseRestrictions;
}

/** Caches one value for all tasks that share their hard constraints, as the tasks of a graph do. */
export class ConstraintCache<Value> {
  readonly #values = new Map<TaskState["restrictions"], Map<TaskState["resources"], Value>>();

  /** Returns the value for the constraints of a task; undefined if none is cached. */
  get(ts: TaskState): Value | undefined {
    return this.#values.get(hardRestrictions(ts))?.get(ts.resources);
  }

  /** Caches a value for the constraints of a task. */
  set(ts: TaskState, value: Value): void {
    const restrictions = hardRestrictions(ts);
    const byResources = this.#values.get(restrictions) ?? new Map<TaskState["resources"], Value>();
    this.#values.set(restrictions, byResources.set(ts.resources, value));
  }
}
