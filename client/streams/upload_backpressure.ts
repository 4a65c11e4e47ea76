/**
 * Backpressure that keeps a stream from reading its source faster than the scheduler receives the tasks.
 * Without it, a fast source such as a file would fill the connection's send queue, and a connection is closed
 * once 1 GiB is queued for it.
 */

import type { SchedulerClient } from "../connection/scheduler_client.ts";

/**
 * Number of unacknowledged argument bytes at which a stream pauses. Sending this much takes far longer than a
 * round trip, so the pause costs little throughput.
 */
const UNACKED_BYTES = 64 * 2 ** 20;

/** Counts the unacknowledged argument bytes of one stream. */
export class UploadBackpressure {
  readonly #scheduler: Pick<SchedulerClient, "isPython" | "acknowledged">;
  #unacked = 0;

  constructor(scheduler: Pick<SchedulerClient, "isPython" | "acknowledged">) {
    this.#scheduler = scheduler;
  }

  /**
   * Whether the stream must pause until the scheduler has acknowledged its tasks. Always false with Dask's
   * scheduler, because some of its versions would never send the acknowledgement.
   */
  get isAhead(): boolean { // hot: per task
    return this.#unacked >= UNACKED_BYTES && !this.#scheduler.isPython;
  }

  /** Records the size of a task's arguments. */
  note(nbytes: number): void { // hot: per task
    this.#unacked += nbytes;
  }

  /**
   * Waits until the scheduler has acknowledged all tasks. Never rejects: the next submit reports a closed
   * client.
   */
  async wait(): Promise<void> {
    this.#unacked = 0;
    await this.#scheduler.acknowledged(undefined).catch(() => {});
  }
}
