/**
 * Tells callers that their requests are still being handled, so that a link on which nothing arrives for long
 * is known to be dead (`liveness.ts`). Only peers of this package are told.
 *
 * @module
 */

import type { Comm } from "../core/comm.ts";
import { isPython } from "../core/handshake.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { KEEP_ALIVE } from "../../protocol/messages/types/operations.ts";

/** Sends such messages on comms whose requests take long. It has a timer only while there are requests. */
export class KeepAlive {
  readonly #intervalMs: number;
  readonly #clock: Clock;
  /** Comms with a request, and the number of bytes that had been sent on them before it. */
  readonly #comms = new Map<Comm, number>();
  /** Comms that had a request at the last look. */
  #seen: ReadonlySet<Comm> = new Set();
  #stop: (() => void) | undefined;

  /** @param intervalMs Milliseconds between two messages; `Infinity` for none. */
  constructor(intervalMs: number, clock: Clock) {
    this.#intervalMs = intervalMs;
    this.#clock = clock;
  }

  /** A request came, whose answer will be the next message. */
  add(comm: Comm): void { // hot: per request
    if (this.#intervalMs === Infinity || comm.queuedBytes === undefined) return;
    if (isPython(comm.peerInfo)) return;
    this.#comms.set(comm, givenBytes(comm));
    this.#stop ??= this.#clock.every(this.#intervalMs, () => this.#look());
  }

  /** The request was answered. */
  delete(comm: Comm): void { // hot: per request
    this.#comms.delete(comm);
  }

  #look(): void {
    for (const [comm, given] of this.#comms) {
      if (comm.closed || givenBytes(comm) !== given) {
        this.#comms.delete(comm); // it is answered, and nothing may come between the answer and what follows
        continue;
      }
      if (!this.#seen.has(comm)) continue;
      comm.write(KEEP_ALIVE).catch(() => {}); // the reading half reports the end of the link
      this.#comms.set(comm, givenBytes(comm));
    }
    this.#seen = new Set(this.#comms.keys());
    if (this.#comms.size === 0) this.close();
  }

  /** Ends the timer. */
  close(): void {
    this.#stop?.();
    this.#stop = undefined;
  }
}

function givenBytes({ sentBytes = 0, queuedBytes = 0 }: Comm): number {
  return sentBytes + queuedBytes;
}
