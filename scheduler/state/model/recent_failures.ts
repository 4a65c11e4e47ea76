/**
 * The most recent task errors (`distributed/scheduler.py`, `erred_tasks`). They are kept even after their
 * tasks are forgotten or retried.
 */

import { Serialized } from "../../../protocol/msgpack/serialized.ts";
import type { TaskFailure } from "./records/task_details.ts";
import type { TaskState } from "./records/task_state.ts";
import { type Caller, mayAccess, type Owners, ownersOfError } from "./ownership.ts";
import type { SchedulerMachine } from "./scheduler_machine.ts";

/** Maximum size of a kept error, in bytes. A larger one is replaced by a placeholder. */
const BYTES_MAX = 100_000;

/** A bounded list of the most recent task failures. */
export class RecentFailures {
  readonly #most: number;
  readonly #all: { readonly failure: TaskFailure; readonly owners: Owners }[] = [];

  /** @param most Maximum number of failures to keep. */
  constructor(most: number) {
    this.#most = most;
  }

  /** Records a task's failure, unless it was inherited from a dependency. */
  add(m: SchedulerMachine, ts: TaskState): void {
    const { key, failure } = ts;
    if (failure?.culprit !== key || this.#most === 0) return;
    const { exception } = failure;
    const isLarge = exception instanceof Serialized && exception.nbytes > BYTES_MAX;
    const kept = isLarge ? { ...failure, exception: "The error was too large to be kept" } : failure;
    this.#all.push({ failure: kept, owners: ownersOfError(m, ts) });
    if (this.#all.length > this.#most) this.#all.shift();
  }

  /** Returns the failures that the caller may read, newest first. */
  list(caller: Caller): TaskFailure[] {
    return this.#all.filter(({ owners }) => mayAccess(caller, owners)).map(({ failure }) => failure)
      .reverse();
  }
}
