/**
 * Defers the placement of a task that would run on another worker than the one that holds its large input,
 * until the other ready tasks of its group (its siblings) are placed.
 *
 * Tasks that become ready together are placed one by one. A worker looks idle until the tasks whose inputs it
 * holds are placed. If it were given other tasks first, the tasks whose inputs it holds would have to run
 * elsewhere, too.
 *
 * @module
 */

import { NO_STATE } from "../../../internal/machine/recommendations.ts";
import { State, type TaskState } from "./task_state.ts";
import type { WorkerState } from "./worker_state.ts";
import { isMovable } from "./task_classification.ts";

/**
 * An input counts as large if it has at least this number of bytes for each task that waits for it. From this
 * size on, a needless transfer costs far more than placing a task twice.
 */
const LARGE_SHARE_BYTES = 2 ** 16;

/** Deferred ready tasks of one group. They are placed before the transitions of the current stimulus end. */
export class DeferredPlacements {
  readonly #byHolder = new Map<WorkerState, TaskState[]>();
  #last: TaskState | null = null;
  #isPlacing = false;

  /** Whether no task's placement is deferred. */
  get isEmpty(): boolean { // hot: per task
    return this.#last === null;
  }

  /**
   * Defers a task that may have to run on another worker than `holder`, which has its input. Returns whether
   * the task was deferred. Only the first deferred task needs to have a large input. Later siblings are
   * deferred regardless, because they would mistake the workers that the deferred tasks belong on for idle
   * ones.
   */
  offer(ts: TaskState, holder: WorkerState): boolean {
    if (this.#isPlacing || !isMovable(ts) || (this.isEmpty && !hasLargeInput(ts))) return false;
    const tasks = this.#byHolder.get(holder);
    if (tasks === undefined) this.#byHolder.set(holder, [ts]);
    else tasks.push(ts);
    this.#last = ts;
    return true;
  }

  /**
   * Whether the deferred tasks must be placed before the transition of `next`. The only tasks that may be
   * placed before them are their siblings, which have the same group and priority.
   */
  areDueBefore(next: TaskState | undefined): boolean { // hot: per transition
    const last = this.#last;
    if (last === null) return false;
    if (next === undefined) return true;
    return next.recommended === State.PROCESSING &&
      (next.group !== last.group || next.urgency !== last.urgency);
  }

  /**
   * Places all deferred tasks, in an order that fills the workers holding their inputs evenly. So a worker
   * gets other workers' tasks only when none is left whose input it holds itself.
   */
  placeAll(place: (ts: TaskState) => void): void {
    const turns = Array.from(this.#byHolder).flatMap(([{ busy, nthreads }, tasks]) =>
      tasks.map((ts, i) => ({ ts, load: (busy + i) / Math.max(nthreads, 1) }))
    );
    this.#byHolder.clear();
    this.#last = null;
    this.#isPlacing = true;
    for (const { ts } of turns.sort((left, right) => left.load - right.load)) {
      // Skip a task that was released meanwhile, or that has lost an input.
      if (ts.state === State.WAITING && ts.waitingOn.size === 0 && ts.recommended === NO_STATE) place(ts);
    }
    this.#isPlacing = false;
  }
}

function hasLargeInput({ dependencies }: TaskState): boolean {
  return dependencies.list.some(({ size, waiters }) => size >= LARGE_SHARE_BYTES * waiters.size);
}
