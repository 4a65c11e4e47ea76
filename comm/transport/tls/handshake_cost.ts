/**
 * Measures how much of a listener's thread a peer takes with its handshake.
 *
 * @module
 */

import { cpuUsage } from "node:process";

/** Milliseconds that a KiB of a handshake takes at the least. Reading it can't be timed. */
const LEAST_MS_PER_KIB = 0.02;
/**
 * And at the most, with certificates that are made to be checked in vain. What takes longer is not the peer's
 * doing: others had the processor.
 */
const MOST_MS_PER_KIB = 10;

/** A reading of both clocks, in milliseconds. */
interface Moment {
  readonly wall: number;
  readonly processor: number;
}

/** The time that one peer has taken. */
export class HandshakeCost {
  #spentMs = 0;
  /** When the work began that is being done now. */
  #since: Moment | undefined;

  /** Runs a part of the work that the peer causes, and adds its duration. It may be a part of another. */
  spend<T>(work: () => T): T {
    if (this.#since !== undefined) return work();
    const since = this.#since = moment();
    try {
      return work();
    } finally {
      this.#spentMs += msSince(since);
      this.#since = undefined;
    }
  }

  /** Milliseconds until now, of a peer that has sent `bytes`; 0 if their number is unknown. */
  total(bytes: number): number {
    const kib = bytes / 1024;
    const spentMs = this.#spentMs + (this.#since === undefined ? 0 : msSince(this.#since));
    return Math.min(spentMs, Math.max(kib, 1) * MOST_MS_PER_KIB) + kib * LEAST_MS_PER_KIB;
  }
}

function moment(): Moment {
  const { user, system } = cpuUsage();
  return { wall: performance.now(), processor: (user + system) / 1000 };
}

/** One clock also counts other processes, the other one other threads. So the smaller time is nearer. */
function msSince(then: Moment): number {
  const now = moment();
  return Math.min(now.wall - then.wall, now.processor - then.processor);
}
