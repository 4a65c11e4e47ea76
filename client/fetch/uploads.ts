/**
 * Lets a few values at a time be on their way to a worker. Its time to take one must not run while that waits
 * behind thousands of others in this client.
 *
 * @module
 */

import { TimeoutError } from "../../internal/errors.ts";
import { Gate } from "../../internal/gate.ts";
import type { Address } from "../../messages/common.ts";

/** Uploads at a time to one worker. */
export const UPLOADS_MAX = 16;

/** The uploads of one client. */
export class Uploads {
  readonly #gates = new Map<Address, Gate>();

  /** Calls `upload` when it is its turn. If one times out, those that wait for that worker fail with it. */
  async inTurn<T>(worker: Address, upload: () => Promise<T>, signal: AbortSignal | undefined): Promise<T> {
    const gate = this.#gates.get(worker) ?? new Gate(UPLOADS_MAX);
    this.#gates.set(worker, gate);
    const wait = gate.enter(signal);
    if (wait !== undefined) await wait;
    try {
      return await upload();
    } catch (error) {
      // Else the time-outs would add up. That of a caller says nothing about the worker.
      if (error instanceof TimeoutError && signal?.aborted !== true) gate.turnAway(error);
      throw error;
    } finally {
      gate.leave();
      if (gate.inside === 0) this.#gates.delete(worker);
    }
  }
}
