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
/** Bytes of large uploads of about one size at a time. Their worker can't write them to disk yet. */
const UPLOAD_BYTES_MAX = 128 * 2 ** 20;

/** Returns how many uploads of this size may be under way: a power of two, so that there are few lines. */
function widthFor(nbytes: number): number {
  let width = UPLOADS_MAX;
  while (width > 1 && width * nbytes > UPLOAD_BYTES_MAX) width /= 2;
  return width;
}

/** The uploads of one client. */
export class Uploads {
  /** By width and worker; `taken` counts the uploads that succeeded. */
  readonly #lines = new Map<string, { readonly gate: Gate; taken: number }>();

  /**
   * Calls `upload` when it is its turn. If one times out or is refused, and the worker has taken no other
   * meanwhile, those that wait in its line fail with it.
   */
  async inTurn<T>(
    worker: Address,
    upload: () => Promise<T>,
    signal: AbortSignal | undefined,
    nbytes = 0,
  ): Promise<T> {
    const width = widthFor(nbytes);
    const name = `${width} ${worker}`;
    const line = this.#lines.get(name) ?? { gate: new Gate(width), taken: 0 };
    this.#lines.set(name, line);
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
      if (gate.inside === 0) this.#lines.delete(name);
    }
  }
}
