/**
 * Whether a worker begins tasks. The scheduler may tell it to stop, and so may a lack of memory.
 *
 * @module
 */

import type { WorkerStatus } from "../../protocol/messages/types/common.ts";

/** The status of a running worker: what the scheduler wants, unless memory is scarce. */
export class Status {
  readonly #onChange: (status: WorkerStatus) => void;
  /** What the scheduler wants. */
  #wished: WorkerStatus = "running";
  #isShort = false;

  /** Calls `onChange` with each new status. */
  constructor(onChange: (status: WorkerStatus) => void) {
    this.#onChange = onChange;
  }

  /** Why no tasks begin; undefined if they do. */
  get pause(): string | undefined {
    if (this.#wished !== "running") return "paused by the scheduler";
    return this.#isShort ? "paused, because memory is scarce" : undefined;
  }

  /** The scheduler wants a status. It is told what became of that. */
  setWished(status: WorkerStatus): void {
    this.#wished = status;
    this.#onChange(status === "running" && this.#isShort ? "paused" : status);
  }

  /** Memory became scarce, or there is enough again. Counts only while the scheduler wants tasks to begin. */
  setShort(isShort: boolean): void {
    if (isShort === this.#isShort) return;
    this.#isShort = isShort;
    if (this.#wished === "running") this.#onChange(isShort ? "paused" : "running");
  }
}
