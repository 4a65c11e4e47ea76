/**
 * Sends keep-alive messages while a request is being handled, so that the caller can treat a silent
 * connection as dead (`liveness.ts`). Python peers get none.
 */

import type { Comm } from "../core/comm.ts";
import { isPython } from "../core/handshake.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { KEEP_ALIVE } from "../../protocol/messages/types/operation_table.ts";

/** Sends keep-alives on comms with a slow request. Its timer runs only while there are requests. */
export class KeepAlive {
  readonly #intervalMs: number;
  readonly #clock: Clock;
  /** Comms with a request in progress, and the number of bytes written to each before that request. */
  readonly #comms = new Map<Comm, number>();
  /** Comms that already had a request in progress the last time that the keep-alive timer fired. */
  #seen: ReadonlySet<Comm> = new Set();
  #stop: (() => void) | undefined;

  /** @param intervalMs Milliseconds between two keep-alive messages; `Infinity` to send none. */
  constructor(intervalMs: number, clock: Clock) {
    this.#intervalMs = intervalMs;
    this.#clock = clock;
  }

  /** Starts keep-alives for a request; they stop when anything else is written to the comm. */
  add(comm: Comm): void { // hot: per request
    if (this.#intervalMs === Infinity || comm.queuedBytes === undefined) return;
    if (isPython(comm.peerInfo)) return;
    this.#comms.set(comm, writtenBytes(comm));
    this.#stop ??= this.#clock.every(this.#intervalMs, () => this.#check());
  }

  /** Stops keep-alives, because the request was answered. */
  delete(comm: Comm): void { // hot: per request
    this.#comms.delete(comm);
  }

  #check(): void {
    for (const [comm, given] of this.#comms) {
      if (comm.closed || writtenBytes(comm) !== given) {
        this.#comms.delete(comm); // the reply was written, and no keep-alive may follow it
        continue;
      }
      if (!this.#seen.has(comm)) continue;
      comm.write(KEEP_ALIVE).catch(() => {}); // a closed connection is reported by the next read
      this.#comms.set(comm, writtenBytes(comm));
    }
    this.#seen = new Set(this.#comms.keys());
    if (this.#comms.size === 0) this.close();
  }

  /** Stops the timer. */
  close(): void {
    this.#stop?.();
    this.#stop = undefined;
  }
}

function writtenBytes({ sentBytes = 0, queuedBytes = 0 }: Comm): number {
  return sentBytes + queuedBytes;
}
