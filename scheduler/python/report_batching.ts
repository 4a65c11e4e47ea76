/**
 * Decides when reports to a Python client are delayed to form larger batches. Such a client has a high fixed
 * cost per batch, and with `as_completed` it sends one gather request per batch.
 */

import type { Clock } from "../../internal/async/clock.ts";
import type { ClientStreamMessage } from "../../protocol/messages/streams/client_to_scheduler.ts";
import { LINGER_MS, type LingerPolicy } from "../../comm/rpc/batched.ts";

/**
 * Number of batches in a burst that are sent without delay, so that a small graph's results are never late.
 */
export const PROMPT_BATCHES = 64;

/** Delays `key-in-memory` reports during a long burst, as long as the client submits nothing new. */
export class ReportBatching implements LingerPolicy<{ readonly op: string }> {
  readonly clock: Clock;
  /** Number of batches in the current burst that were sent without delay. */
  #batches = 0;
  #lastReport = -Infinity;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /** Counts a report; see {@linkcode LingerPolicy.mayLinger}. */
  mayLinger({ op }: { readonly op: string }): boolean { // hot: per message
    if (op !== "key-in-memory") return false;
    const now = this.clock.now();
    if (now - this.#lastReport > LINGER_MS) this.#batches = 0;
    this.#lastReport = now;
    if (this.#batches === PROMPT_BATCHES) return true;
    this.#batches++;
    return false;
  }

  /**
   * Ends the current burst when the client submits new work. Such a client may be waiting for each result
   * before it submits more, so its reports must not be delayed.
   */
  onClientMessages(messages: readonly Pick<ClientStreamMessage, "op">[]): void {
    if (messages.some(({ op }) => op !== "client-releases-keys" && op !== "heartbeat-client")) {
      this.#batches = 0;
    }
  }
}
