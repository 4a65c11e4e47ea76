/**
 * When reports to a Python client wait for others. A batch costs such a client more than its reports, and
 * with `as_completed` it asks for the results of each batch.
 *
 * @module
 */

import type { Clock } from "../../internal/async/clock.ts";
import type { ClientStreamMessage } from "../../protocol/messages/streams/client_scheduler.ts";
import { type Patience, PATIENCE_MS } from "../../comm/rpc/batched.ts";

/** Batches in quick succession that are sent at once. So the end of a small graph is never late. */
export const PROMPT_BATCHES = 64;

/** Lets news of results wait while there is a flood of it, and the client asks for nothing new. */
export class ReportPatience implements Patience<{ readonly op: string }> {
  /** See {@linkcode Patience.clock}. */
  readonly clock: Clock;
  /** Batches of the present flood that were sent at once. */
  #batches = 0;
  #lastReport = -Infinity;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /** Counts a report; see {@linkcode Patience.isPatient}. */
  isPatient({ op }: { readonly op: string }): boolean { // hot: per message
    if (op !== "key-in-memory") return false;
    const now = this.clock.now();
    if (now - this.#lastReport > PATIENCE_MS) this.#batches = 0;
    this.#lastReport = now;
    if (this.#batches === PROMPT_BATCHES) return true;
    this.#batches++;
    return false;
  }

  /** Notes what the client said. One that submits may wait for each result before it goes on. */
  hear(messages: readonly Pick<ClientStreamMessage, "op">[]): void {
    if (messages.some(({ op }) => op !== "client-releases-keys" && op !== "heartbeat-client")) {
      this.#batches = 0;
    }
  }
}
