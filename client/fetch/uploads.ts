/**
 * Lets a few values at a time be on their way to a worker. Its time to take one must not run while that waits
 * behind thousands of others in this client.
 *
 * @module
 */

import { CommAuthError } from "../../comm/errors.ts";
import { TimeoutError } from "../../internal/errors.ts";
import { Gate } from "../../internal/gate.ts";
import type { Address } from "../../messages/common.ts";

/** Uploads at a time to one worker. */
export const UPLOADS_MAX = 16;

/** The uploads of one client. */
export class Uploads {
  /** By worker; `taken` counts the uploads that succeeded. */
  readonly #lines = new Map<Address, { readonly gate: Gate; taken: number }>();

  /**
   * Calls `upload` when it is its turn. If one times out or is refused, and the worker has taken no other
   * meanwhile, those that wait for that worker fail with it.
   */
  async inTurn<T>(worker: Address, upload: () => Promise<T>, signal: AbortSignal | undefined): Promise<T> {
    const line = this.#lines.get(worker) ?? { gate: new Gate(UPLOADS_MAX), taken: 0 };
    this.#lines.set(worker, line);
    const { gate } = line;
    const wait = gate.enter(signal);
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
      gate.leave();
      if (gate.inside === 0) this.#lines.delete(worker);
    }
  }
}
