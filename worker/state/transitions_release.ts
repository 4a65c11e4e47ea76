/**
 * Transitions that release and forget tasks. Mirrors `_transition_*` of distributed/worker_state_machine.py;
 * differences are noted on each function.
 */

import { assert, assertTask } from "../../internal/assert.ts";
import type { WorkerMachine } from "./worker_machine.ts";
import { State, type TaskState } from "./task_state.ts";

/**
 * Whether the task's execution or transfer has just ended, and the transition that was recommended as a
 * result has not run yet. Callers must not replace it with another recommendation.
 */
export function isEnding(ts: TaskState): boolean {
  return ts.done && ts.recommended !== State.NONE;
}

/** Resets a task, except for its key, dependencies and dependents. */
export function toReleased(m: WorkerMachine, ts: TaskState): void {
  m.purge(ts);
  for (const dependency of ts.dependencies) {
    if (dependency.waiters.size > 0 || isEnding(dependency)) continue;
    if (dependency.state !== State.MEMORY && !dependency.isProcessing()) {
      m.recommend(dependency, State.RELEASED);
    }
  }
  m.setState(ts, State.RELEASED);
  if (ts.waiters.size > 0) m.releasedNeeded.push(ts);
  if (ts.dependents.size === 0) m.recommend(ts, State.FORGOTTEN);
}

/** Forgets the task, and dependencies that no other task needs. */
export function releasedForgotten(m: WorkerMachine, ts: TaskState): void {
  m.clearHolders(ts);
  for (const dependency of ts.dependencies) {
    dependency.removeDependent(ts);
    if (dependency.state === State.RELEASED && dependency.dependents.size === 0) {
      m.recommend(dependency, State.FORGOTTEN);
    }
  }
  m.forget(ts);
}

/** Drops a result. Ready dependents go back to `WAITING`; Dask fails an assertion in that case. */
export function memoryReleased(m: WorkerMachine, ts: TaskState): void {
  assertTask(ts.nbytes <= m.nbytes, ts, "has a result that is larger than all results together");
  m.nbytes -= ts.nbytes;
  toReleased(m, ts);
  if ((!m.isQuiet || ts.wasAdded) && !m.ranges.has(ts)) {
    m.instructions.push({ op: "release-worker-data", key: ts.key, stimulus_id: m.stimulusId });
  }
  for (const dependent of ts.dependents.list) {
    if (dependent.isReady()) {
      const heap = dependent.state === State.READY ? m.ready : m.constrained;
      assert(heap.remove(dependent), "A ready task is not in its queue");
      m.setState(dependent, State.WAITING);
    }
    if (dependent.state === State.WAITING) dependent.addWaitingFor(ts);
  }
  if (ts.waiters.size > 0) m.releasedNeeded.push(ts);
}

/** Cancels a task. Its execution or transfer continues, and the result is dropped. */
export function toCancelled(m: WorkerMachine, ts: TaskState): void {
  assertTask(ts.previous !== State.NONE, ts, "is cancelled without a run or transfer in progress");
  assertTask(!ts.done, ts, "is cancelled after it has ended");
  m.setState(ts, State.CANCELLED);
  if (ts.waiters.size > 0) m.releasedNeeded.push(ts);
}
