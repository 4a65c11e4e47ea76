/**
 * Keeps less urgent tasks from being fed ahead between two steps of a chain, which would lose its thread to
 * them (`docs/decisions/0145-urgent-tasks-find-a-thread.md`).
 *
 * @module
 */

import type { Key } from "../../protocol/messages/types/common.ts";
import { AHEAD_SECONDS, NEXT_SECONDS } from "./feed_ahead.ts";
import { State, type TaskState, urgencyOf } from "./task_state.ts";

/** The tasks of a worker, by key. */
type Tasks = Pick<ReadonlyMap<Key, TaskState>, "get">;

/** The last task that was handed to the executor, and for which another waits on this worker. */
export class UrgentChain {
  readonly #tasks: Tasks;
  /** By its key, so that a task that is forgotten can be collected. */
  #step: Key | undefined = undefined;
  #urgency = Infinity;
  /** From then on the step counts as long. */
  #until = -Infinity;
  /** Whether the last task that was less urgent would not have held the chain up. */
  #areOthersShort = false;

  constructor(tasks: Tasks) {
    this.#tasks = tasks;
  }

  /** Notes a task that the executor gets. */
  handedOut(ts: TaskState, now: number): void { // hot: per task
    if (ts.dependents.size === 0 || this.wouldBreak(ts, now)) return;
    this.#step = ts.key;
    this.#urgency = urgencyOf(ts);
    this.#until = now + NEXT_SECONDS;
  }

  /** Notes the seconds that a task took. */
  ended(ts: TaskState, seconds: number): void { // hot: per task
    if (urgencyOf(ts) > this.#urgency) this.#areOthersShort = seconds < AHEAD_SECONDS;
  }

  /** Whether `ts`, if it waited in a thread, could begin there before the next step. */
  wouldBreak(ts: TaskState, now: number): boolean { // hot: per task
    if (this.#step === undefined || this.#areOthersShort || urgencyOf(ts) <= this.#urgency) return false;
    return now < this.#until && this.#tasks.get(this.#step)?.state === State.EXECUTING;
  }
}
