/**
 * Whether a worker begins tasks. The scheduler may tell it to stop, and so may a lack of memory.
 *
 * @module
 */

import type { WorkerStatus } from "../messages/common.ts";

/** The status of a running worker: what the scheduler wants, unless memory is scarce. */
export class Status {
  readonly #onChange: (status: WorkerStatus) => void;
  readonly #onMayBegin: (mayBegin: boolean) => void;
  /** What the scheduler wants. */
  #wished: WorkerStatus = "running";
  #isShort = false;
  #isWaiting = false;

  /** Calls `onChange` with each new status. Before that, `onMayBegin` is told whether tasks may begin. */
  constructor(onChange: (status: WorkerStatus) => void, onMayBegin: (mayBegin: boolean) => void) {
    this.#onChange = onChange;
    this.#onMayBegin = onMayBegin;
  }

  /** Why the worker is paused; undefined if it is not. */
  get pause(): string | undefined {
    if (this.#wished !== "running") return "paused by the scheduler";
    return this.#isShort ? "paused, because memory is scarce" : undefined;
  }

  /** The scheduler wants a status. It is told what became of that. */
  setWished(status: WorkerStatus): void {
    this.#wished = status;
    this.#tellMayBegin();
    this.#onChange(status === "running" && this.#isShort ? "paused" : status);
  }

  /** Memory became scarce, or there is enough again. Counts only while the scheduler wants tasks to begin. */
  setShort(isShort: boolean): void {
    if (isShort === this.#isShort) return;
    this.#isShort = isShort;
    this.#tellMayBegin();
    if (this.#wished === "running") this.#onChange(isShort ? "paused" : "running");
  }

  /** Tasks wait a moment for memory, or go on. The status stays, or they would be sent to other workers. */
  setWaiting(isWaiting: boolean): void {
    this.#isWaiting = isWaiting;
    this.#tellMayBegin();
  }

  #tellMayBegin(): void {
    this.#onMayBegin(this.pause === undefined && !this.#isWaiting);
  }
}
