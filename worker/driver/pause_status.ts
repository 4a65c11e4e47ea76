/**
 * Tracks whether a worker is running or paused. The scheduler, low memory and an expired certificate can
 * pause it.
 */

import type { WorkerStatus } from "../../protocol/messages/types/field_validators.ts";

/**
 * A worker's status: the one that the scheduler requested, except that a running worker can pause itself.
 */
export class PauseStatus {
  readonly #onChange: (status: WorkerStatus) => void;
  /** The status that the scheduler requested. */
  #requested: WorkerStatus = "running";
  #isLowMemory = false;
  #isExpired = false;

  /** Calls `onChange` with each new status. */
  constructor(onChange: (status: WorkerStatus) => void) {
    this.#onChange = onChange;
  }

  /** The reason why the worker is paused; undefined if it is running. */
  get pause(): string | undefined {
    if (this.#requested !== "running") return "paused by the scheduler";
    if (this.#isExpired) return "paused, because its certificate has expired";
    return this.#isLowMemory ? "paused, because memory is scarce" : undefined;
  }

  /** Applies the scheduler's request, and always reports the resulting status. */
  setRequested(status: WorkerStatus): void {
    this.#requested = status;
    this.#onChange(status === "running" && this.pause !== undefined ? "paused" : status);
  }

  /** Sets whether memory is low. This changes the status only if the scheduler requested `running`. */
  setLowMemory(isLowMemory: boolean): void {
    if (isLowMemory === this.#isLowMemory) return;
    this.#isLowMemory = isLowMemory;
    if (this.#requested === "running") this.setRequested("running");
  }

  /**
   * Sets whether the certificate has expired. Reports the status even if it stays, as the expiry goes with
   * it.
   */
  setExpired(isExpired: boolean): void {
    this.#isExpired = isExpired;
    if (this.#requested === "running") this.setRequested("running");
  }
}
