/**
 * Inputs of which a task takes only a range of parts. Not in Dask.
 *
 * If the result is on this worker, or is being computed here, the task depends on it as usual. Otherwise the
 * range gets a record of its own under its `rangeKey`, and is fetched like a result. It belongs to the tasks
 * that take it: it is dropped when the last of them ends, and the scheduler never hears of it.
 */

import type { Input } from "../../protocol/messages/streams/scheduler_to_worker.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { rangeKey, rangesIn } from "../../protocol/messages/types/part_ranges.ts";
import { isNative } from "../../protocol/messages/types/run_spec.ts";
import { State, type TaskState } from "./task_state.ts";
import type { WorkerMachine } from "./worker_machine.ts";
import type { Assignment } from "./stimulus.ts";

/** Returns the value of {@linkcode TaskState.ranges} for an assignment. */
export function rangeKeysOf({ run_spec, references }: Assignment): TaskState["ranges"] { // hot: per task
  const given = isNative(run_spec) ? run_spec[2] : references;
  const ranges = given === undefined ? null : rangesIn(given);
  return ranges && new Map(Array.from(ranges, ([key, range]) => [key, rangeKey(key, range)]));
}

/** Adds the dependency for an input, of which `ts` takes the range that is stored under `name`. */
export function addRange(m: WorkerMachine, ts: TaskState, [key, nbytes, holders]: Input, name: Key): void {
  let dependency = m.tasks.get(key);
  if (dependency === undefined || !(dependency.state === State.MEMORY || dependency.isProcessing())) {
    dependency = m.ensureTask(name, ts.priority, ts.generation);
    m.ranges.set(dependency, key);
    if (dependency.state !== State.MEMORY) dependency.nbytes = nbytes;
  }
  ts.addDependency(dependency);
  m.updateHolders(dependency, holders);
}

/**
 * Unlinks a task that has ended from its inputs, and drops the ranges that no other task takes. If it is
 * assigned again, it may get its ranges in the other way.
 */
export function dropRanges(m: WorkerMachine, ts: TaskState): void {
  if (ts.ranges === null || ts.isProcessing()) return;
  const { dependencies } = ts;
  ts.ranges = null;
  ts.clearWaitingFor();
  ts.dependencies = [];
  for (const dependency of dependencies) {
    if (dependency.dependents.has(ts)) dependency.removeDependent(ts);
    if (dependency.dependents.size > 0 || dependency.state === State.FORGOTTEN) continue;
    if (dependency.state === State.RELEASED) m.recommend(dependency, State.FORGOTTEN);
    else if (m.ranges.has(dependency)) m.recommend(dependency, State.RELEASED);
  }
}

/**
 * If the whole result has come to this worker, for example from one that retires, lets the tasks that wait
 * for a missing range take it from there. Returns whether it has.
 */
export function takeRangeLocally(m: WorkerMachine, range: TaskState): boolean {
  const key = m.ranges.get(range);
  const whole = key === undefined ? undefined : m.tasks.get(key);
  if (whole?.state !== State.MEMORY) return false;
  for (const ts of [...range.dependents]) {
    ts.removeWaitingFor(range);
    range.removeDependent(ts);
    range.waiters = range.waiters.excluding(ts);
    ts.dependencies = ts.dependencies.filter((one) => one !== range);
    ts.addDependency(whole);
    if (ts.state === State.WAITING && ts.waitingForData.size === 0) m.recommend(ts, State.READY);
  }
  m.recommend(range, State.RELEASED);
  return true;
}

/** Returns the keys by which the scheduler knows some results or ranges, each once. */
export function taskKeysOf(m: WorkerMachine, tasks: readonly TaskState[]): Key[] {
  return [...new Set(tasks.map((ts) => m.ranges.get(ts) ?? ts.key))];
}
