/**
 * Tracks whether a worker is running or paused. Both the scheduler and low memory can pause it.
 *
 * @module
 */

import type { WorkerStatus } from "../../protocol/messages/types/common.ts";

/**
 * A worker's status: the one that the scheduler requested, except that low memory pauses a running worker.
 */
export class Status {
  readonly #onChange: (status: WorkerStatus) => void;
  /** The status that the scheduler requested. */
  #wished: WorkerStatus = "running";
  #isShort = false;

  /** Calls `onChange` with each new status. */
  constructor(onChange: (status: WorkerStatus) => void) {
    this.#onChange = onChange;
  }

  /** The reason why the worker is paused; undefined if it is running. */
  get pause(): string | undefined {
    if (this.#wished !== "running") return "paused by the scheduler";
    return this.#isShort ? "paused, because memory is scarce" : undefined;
  }

  /** Applies the scheduler's request, and always reports the resulting status. */
  setWished(status: WorkerStatus): void {
    this.#wished = status;
    this.#onChange(status === "running" && this.#isShort ? "paused" : status);
  }

  /** Sets whether memory is low. This changes the status only if the scheduler requested `running`. */
  setShort(isShort: boolean): void {
    if (isShort === this.#isShort) return;
    this.#isShort = isShort;
    if (this.#wished === "running") this.#onChange(isShort ? "paused" : "running");
  }
}
