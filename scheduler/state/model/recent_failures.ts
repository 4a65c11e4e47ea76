/**
 * The most recent task errors (`distributed/scheduler.py`, `erred_tasks`). They are kept even after their
 * tasks are forgotten or retried.
 */

import { Serialized } from "../../../protocol/msgpack/serialized.ts";
import type { TaskFailure } from "./task_details.ts";
import type { TaskState } from "./task_state.ts";

/** Maximum size of a kept error, in bytes. A larger one is replaced by a placeholder. */
const BYTES_MAX = 100_000;

/** A bounded list of the most recent task failures. */
export class RecentFailures {
  readonly #most: number;
  readonly #all: TaskFailure[] = [];

  /** @param most Maximum number of failures to keep. */
  constructor(most: number) {
    this.#most = most;
  }

  /** Records a task's failure, unless it was inherited from a dependency. */
  add({ key, failure }: TaskState): void {
    if (failure?.culprit !== key || this.#most === 0) return;
    const { exception } = failure;
    const isLarge = exception instanceof Serialized && exception.nbytes > BYTES_MAX;
    this.#all.push(isLarge ? { ...failure, exception: "The error was too large to be kept" } : failure);
    if (this.#all.length > this.#most) this.#all.shift();
  }

  /** Returns the failures, newest first. */
  list(): TaskFailure[] {
    return this.#all.toReversed();
  }
}
