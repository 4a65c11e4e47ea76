/**
 * Defers the placement of tasks that would move away from a large input until their siblings are placed.
 *
 * Tasks that become ready together are placed one by one. A worker looks idle until the tasks whose inputs it
 * holds are placed. If it took other tasks first, its own would have to move away in turn.
 *
 * @module
 */

import { NO_STATE } from "../../../internal/machine/recommendations.ts";
import { State, type TaskState } from "./task_state.ts";
import type { WorkerState } from "./worker_state.ts";
import { isMovable } from "./task_traits.ts";

/**
 * Minimum input bytes per waiting task at which a needless transfer costs far more than placing a task twice.
 */
const LARGE_SHARE_BYTES = 2 ** 16;

/** Deferred ready tasks of one group. They are placed before the transitions of the current stimulus end. */
export class DeferredPlacements {
  readonly #byHolder = new Map<WorkerState, TaskState[]>();
  #last: TaskState | null = null;
  #isPlacing = false;

  /** Whether no task is postponed. */
  get isEmpty(): boolean { // hot: per task
    return this.#last === null;
  }

  /**
   * Defers a task that may have to move away from `holder`, and returns whether it did. Only the first task
   * needs a large input; its siblings follow, because the holders of deferred tasks would look idle to them.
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
   * Whether the deferred tasks must be placed before the transition of `next`. Only siblings may go first.
   */
  areDueBefore(next: TaskState | undefined): boolean { // hot: per transition
    const last = this.#last;
    if (last === null) return false;
    if (next === undefined) return true;
    return next.recommended === State.PROCESSING &&
      (next.group !== last.group || next.urgency !== last.urgency);
  }

  /**
   * Places all deferred tasks, filling their holders evenly. A worker that falls behind has none of its own
   * left.
   */
  placeAll(place: (ts: TaskState) => void): void {
    const turns = Array.from(this.#byHolder).flatMap(([{ busy, nthreads }, tasks]) =>
      tasks.map((ts, i) => ({ ts, load: (busy + i) / Math.max(nthreads, 1) }))
    );
    this.#byHolder.clear();
    this.#last = null;
    this.#isPlacing = true;
    for (const { ts } of turns.sort((left, right) => left.load - right.load)) {
      // It may have been released meanwhile, or have lost an input.
      if (ts.state === State.WAITING && ts.waitingOn.size === 0 && ts.recommended === NO_STATE) place(ts);
    }
    this.#isPlacing = false;
  }
}

function hasLargeInput({ dependencies }: TaskState): boolean {
  return dependencies.list.some(({ size, waiters }) => size >= LARGE_SHARE_BYTES * waiters.size);
}
