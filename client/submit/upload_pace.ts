/**
 * Keeps a stream from reading its source faster than the scheduler takes the tasks. A file is read faster
 * than it is sent, and a link ends if a GiB waits for it.
 *
 * @module
 */

/** Bytes of arguments after which a stream waits. They take much longer to send than a round trip. */
const UNHEARD_BYTES = 64 * 2 ** 20;

/** What an {@linkcode UploadPace} needs from its client. */
export interface UploadHost {
  /** Whether the scheduler is Dask's own. */
  readonly isPython: boolean;
  /** Resolves when the scheduler has answered all that was said, or is gone. */
  answered(options: undefined): Promise<void>;
}

/** Counts the arguments of one stream. */
export class UploadPace {
  readonly #host: UploadHost;
  #unheard = 0;

  constructor(host: UploadHost) {
    this.#host = host;
  }

  /** Whether the stream has to wait. Never for Dask's scheduler: some versions would not answer. */
  get isAhead(): boolean { // hot: per task
    return this.#unheard >= UNHEARD_BYTES && !this.#host.isPython;
  }

  /** Notes the arguments of a task. */
  note(nbytes: number): void { // hot: per task
    this.#unheard += nbytes;
  }

  /** Waits until the scheduler has them all. Never rejects: the next submit tells of a closed client. */
  async wait(): Promise<void> {
    this.#unheard = 0;
    await this.#host.answered(undefined).catch(() => {});
  }
}
