/**
 * Lets a few values at a time be on their way to a worker. Its time to take one must not run while that waits
 * behind thousands of others in this client.
 *
 * @module
 */

import { CommAuthError } from "../../comm/core/errors.ts";
import { TimeoutError } from "../../internal/errors.ts";
import { Gate } from "../../internal/async/gate.ts";
import type { Address } from "../../protocol/messages/types/common.ts";

/** Uploads at a time to one worker. */
export const UPLOADS_MAX = 16;
/** An upload counts once for so many of its bytes: a worker can't write to disk what is still arriving. */
const UPLOAD_BYTES = 8 * 2 ** 20;
/** But at most so often, so that one alone holds up no other. */
const WEIGHT_MAX = UPLOADS_MAX / 2;

/** The uploads of one client. */
export class Uploads {
  /** By worker; `taken` counts the uploads that succeeded. */
  readonly #lines = new Map<Address, { readonly gate: Gate; taken: number }>();

  /**
   * Calls `upload` when it is its turn. If one times out or is refused, and the worker has taken no other
   * meanwhile, those that wait for that worker fail with it.
   */
  async inTurn<T>(
    worker: Address,
    upload: () => Promise<T>,
    signal: AbortSignal | undefined,
    nbytes = 0,
  ): Promise<T> {
    const weight = Math.min(Math.ceil(nbytes / UPLOAD_BYTES) || 1, WEIGHT_MAX);
    const line = this.#lines.get(worker) ?? { gate: new Gate(UPLOADS_MAX), taken: 0 };
    this.#lines.set(worker, line);
    const { gate } = line;
    const wait = gate.enter(signal, weight);
    if (wait !== undefined) await wait;
    const { taken } = line;
    try {
      const reply = await upload();
      line.taken++;
      return reply;
    } catch (error) {
      // Else the times of the failures would add up. The time-out of a caller says nothing about the worker.
      const isSlowFailure = error instanceof TimeoutError || error instanceof CommAuthError;
      if (isSlowFailure && line.taken === taken && signal?.aborted !== true) gate.turnAway(error);
      throw error;
    } finally {
      gate.leave(weight);
      if (gate.inside === 0) this.#lines.delete(worker);
    }
  }
}
