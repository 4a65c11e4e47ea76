/**
 * Limits the concurrent uploads to each worker. An upload's timeout must not run while it is queued behind
 * thousands of others in this client.
 */

import { CommAuthError } from "../../comm/core/errors.ts";
import { TimeoutError } from "../../internal/errors.ts";
import { ConcurrencyLimiter } from "../../internal/async/concurrency_limiter.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";

/** Maximum number of concurrent uploads to one worker. */
export const UPLOADS_MAX = 16;
/**
 * An upload counts against `UPLOADS_MAX` once per this number of bytes. Large uploads count several times
 * because a worker can't spill data to disk while the data is still arriving.
 */
const UPLOAD_BYTES = 8 * 2 ** 20;
/**
 * Maximum number of times that one upload counts against `UPLOADS_MAX`, so that it can't block all other
 * uploads.
 */
const WEIGHT_MAX = UPLOADS_MAX / 2;

/** The uploads of one client. */
export class UploadLimit {
  /** The upload queue of each worker; `taken` counts its successful uploads. */
  readonly #queues = new Map<Address, { readonly gate: ConcurrencyLimiter; taken: number }>();

  /**
   * Calls `upload` once the worker is below its limit of concurrent uploads. If an upload times out or is
   * refused, and the worker has accepted no other upload meanwhile, all uploads that are queued for that
   * worker fail with the same error.
   */
  async inTurn<T>(
    worker: Address,
    upload: () => Promise<T>,
    signal: AbortSignal | undefined,
    nbytes = 0,
  ): Promise<T> {
    const weight = Math.min(Math.ceil(nbytes / UPLOAD_BYTES) || 1, WEIGHT_MAX);
    const queue = this.#queues.get(worker) ?? { gate: new ConcurrencyLimiter(UPLOADS_MAX), taken: 0 };
    this.#queues.set(worker, queue);
    const { gate } = queue;
    const wait = gate.enter(signal, weight);
    if (wait !== undefined) await wait;
    const { taken } = queue;
    try {
      const reply = await upload();
      queue.taken++;
      return reply;
    } catch (error) {
      // Also fail the queued uploads, so that they don't each wait for their own timeout in turn. Don't do
      // that if the caller aborted, because an abort does not mean that the worker is at fault.
      const isSlowFailure = error instanceof TimeoutError || error instanceof CommAuthError;
      if (isSlowFailure && queue.taken === taken && signal?.aborted !== true) gate.rejectWaiters(error);
      throw error;
    } finally {
      gate.leave(weight);
      if (gate.inside === 0) this.#queues.delete(worker);
    }
  }
}
