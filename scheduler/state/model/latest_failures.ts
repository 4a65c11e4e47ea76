/**
 * The latest errors of tasks (`distributed/scheduler.py`, `erred_tasks`). They are kept when their tasks are
 * forgotten, or run again.
 *
 * @module
 */

import { Serialized } from "../../../protocol/msgpack/serialized.ts";
import type { TaskFailure } from "./task_details.ts";
import type { TaskState } from "./task_state.ts";

/** Maximum bytes of an error that is kept with its task. */
const BYTES_MAX = 100_000;

/** A ring of errors. */
export class LatestFailures {
  readonly #most: number;
  readonly #all: TaskFailure[] = [];

  /** @param most Number of errors that are kept. */
  constructor(most: number) {
    this.#most = most;
  }

  /** Notes why a task failed, unless that was the error of another task. */
  add({ key, failure }: TaskState): void {
    if (failure?.culprit !== key || this.#most === 0) return;
    const { exception } = failure;
    const isLarge = exception instanceof Serialized && exception.nbytes > BYTES_MAX;
    this.#all.push(isLarge ? { ...failure, exception: "The error was too large to be kept" } : failure);
    if (this.#all.length > this.#most) this.#all.shift();
  }

  /** Returns them, the latest first. */
  list(): TaskFailure[] {
    return this.#all.toReversed();
  }
}
