/**
 * Stops lower-priority tasks from being prefetched between two steps of a high-priority chain, where they
 * would take the thread that the next step needs.
 */

import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { AHEAD_SECONDS, NEXT_SECONDS } from "./prefetch_depth.ts";
import { State, type TaskState, urgencyOf } from "./task_state.ts";

/** The tasks of a worker, by key. */
type Tasks = Pick<ReadonlyMap<Key, TaskState>, "get">;

/** Tracks the current chain step: the last task sent to the executor that has a dependent on this worker. */
export class PrefetchPriorityGuard {
  readonly #tasks: Tasks;
  /**
   * Key of the current step. The key is stored instead of the task, so that the task can be
   * garbage-collected.
   */
  #step: Key | undefined = undefined;
  #urgency = Infinity;
  /** Time after which the current step is considered a long task, and no longer blocks prefetching. */
  #until = -Infinity;
  /** Whether the last lower-priority task was too short to delay the chain. */
  #areOthersShort = false;

  constructor(tasks: Tasks) {
    this.#tasks = tasks;
  }

  /** Records a task that is sent to the executor. */
  handedOut(ts: TaskState, now: number): void { // hot: per task
    if (ts.dependents.size === 0 || this.wouldBreak(ts, now)) return;
    this.#step = ts.key;
    this.#urgency = urgencyOf(ts);
    this.#until = now + NEXT_SECONDS;
  }

  /** Records the duration of a finished task. */
  ended(ts: TaskState, seconds: number): void { // hot: per task
    if (urgencyOf(ts) > this.#urgency) this.#areOthersShort = seconds < AHEAD_SECONDS;
  }

  /** Whether prefetching `ts` could let it start before the chain's next step. */
  wouldBreak(ts: TaskState, now: number): boolean { // hot: per task
    if (this.#step === undefined || this.#areOthersShort || urgencyOf(ts) <= this.#urgency) return false;
    return now < this.#until && this.#tasks.get(this.#step)?.state === State.EXECUTING;
  }
}
