/** The options and the idempotence that `close` has on clients and clusters. */

import { DistributedError } from "../../internal/errors.ts";
import { checkOptions, type Validators } from "../../runtime/options/options.ts";
import { BOOLEAN } from "../../internal/options/validators.ts";
import { revealIfSuppressing } from "../exit/suppressed_errors.ts";

/** Options of {@linkcode Client.close} and {@linkcode Cluster.close}. */
export interface CloseOptions {
  /**
   * Whether to cancel unfinished tasks instead of waiting for them, and not to reject for failed ones. It
   * also ends the wait of an earlier `close`. Default: false.
   */
  cancel?: boolean;
}

const CLOSE_OPTIONS: Validators<CloseOptions> = { cancel: BOOLEAN };

/** Runs the steps of closing once, however often `close` is called. */
export class Closer {
  readonly #method: string;
  readonly #steps: (cancel: AbortSignal) => Promise<void>;
  readonly #cancel = new AbortController();
  #closing: Promise<void> | undefined;

  /**
   * @param method Names the public method in errors.
   * @param steps Closes the object. Its signal is aborted when a call has the option `cancel`.
   */
  constructor(method: string, steps: (cancel: AbortSignal) => Promise<void>) {
    this.#method = method;
    this.#steps = steps;
  }

  /** Whether `close` has been called. */
  get hasBegun(): boolean {
    return this.#closing !== undefined;
  }

  /**
   * Starts closing, or joins the first call. Only the first call gets the error about lost work, so that
   * a program can catch it inside of an `await using` block.
   */
  async close(options: CloseOptions | undefined): Promise<void> {
    checkOptions(this.#method, options, CLOSE_OPTIONS);
    if (options?.cancel === true) this.#cancel.abort();
    const isFirst = this.#closing === undefined;
    await (this.#closing ??= this.#steps(this.#cancel.signal)).catch((error) => {
      if (!isFirst && error instanceof DistributedError && error.code === "UNAWAITED_TASK") return;
      if (error instanceof Error) revealIfSuppressing(error);
      throw error;
    });
  }
}
