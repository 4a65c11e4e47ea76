/**
 * Backpressure that keeps a stream from reading its source faster than the scheduler receives the tasks. A
 * file is read faster than it is sent, and a connection is closed if 1 GiB is queued for it.
 *
 * @module
 */

/**
 * Unacknowledged argument bytes at which a stream waits. Sending them takes much longer than a round trip.
 */
const UNACKED_BYTES = 64 * 2 ** 20;

/** What an {@linkcode UploadBackpressure} needs from its client. */
export interface UploadHost {
  /** Whether the scheduler is Dask's Python scheduler. */
  readonly isPython: boolean;
  /** Resolves when the scheduler has acknowledged all messages sent so far, or is gone. */
  answered(options: undefined): Promise<void>;
}

/** Counts the unacknowledged argument bytes of one stream. */
export class UploadBackpressure {
  readonly #host: UploadHost;
  #unacked = 0;

  constructor(host: UploadHost) {
    this.#host = host;
  }

  /** Whether the stream has to wait. Never for Dask's scheduler: some versions would not answer. */
  get isAhead(): boolean { // hot: per task
    return this.#unacked >= UNACKED_BYTES && !this.#host.isPython;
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
    await this.#host.answered(undefined).catch(() => {});
  }
}
