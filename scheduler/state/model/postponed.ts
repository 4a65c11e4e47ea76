/**
 * Tasks that would leave a large input are placed after their siblings.
 *
 * Tasks that become ready together are placed one by one. A worker looks idle until those come whose inputs
 * it holds. If it took others before, its own would have to leave in turn
 * (`docs/decisions/0152-holders-come-first.md`).
 *
 * @module
 */

import { NO_STATE } from "../../../internal/machine/recommendations.ts";
import { State, type TaskState } from "./task_state.ts";
import type { WorkerState } from "./worker_state.ts";
import { isMovable } from "./task_traits.ts";

/** A task's share of an input from which on a needless copy costs much more than to place it twice. */
const LARGE_SHARE_BYTES = 2 ** 16;

/** Ready tasks of one group, which are placed before the transitions of this stimulus end. */
export class Postponed {
  readonly #byHolder = new Map<WorkerState, TaskState[]>();
  #last: TaskState | null = null;
  #isPlacing = false;

  /** Whether no task is postponed. */
  get isEmpty(): boolean { // hot: per task
    return this.#last === null;
  }

  /**
   * Takes a task that may have to leave `holder`, and returns whether it did. Only the first needs a large
   * input: to its siblings, the holders of postponed tasks would look idle.
   */
  offer(ts: TaskState, holder: WorkerState): boolean {
    if (this.#isPlacing || !isMovable(ts) || (this.isEmpty && !hasLargeInput(ts))) return false;
    const tasks = this.#byHolder.get(holder);
    if (tasks === undefined) this.#byHolder.set(holder, [ts]);
    else tasks.push(ts);
    this.#last = ts;
    return true;
  }

  /** Whether tasks must be placed before the next transition, if any. Only siblings may pass them. */
  areDueBefore(next: TaskState | undefined): boolean { // hot: per transition
    const last = this.#last;
    if (last === null) return false;
    if (next === undefined) return true;
    return next.recommended === State.PROCESSING &&
      (next.group !== last.group || next.urgency !== last.urgency);
  }

  /** Places all, so that their holders fill evenly. A worker that falls behind has no more of its own. */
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
