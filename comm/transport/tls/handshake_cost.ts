/** Measures the CPU time that a peer's TLS handshake costs the listener. */

import { cpuUsage } from "node:process";

/**
 * Fixed charge in milliseconds for each KiB that the peer sent. It covers reading the bytes, which cannot be
 * timed.
 */
const LEAST_MS_PER_KIB = 0.02;
/**
 * Maximum measured time that is charged, in milliseconds per KiB that the peer sent. Even deliberately
 * expensive certificates cost less. A longer measurement means that other threads had the CPU, which is not
 * the peer's fault.
 */
const MOST_MS_PER_KIB = 10;

/** A reading of the wall clock and of the process's CPU time, in milliseconds. */
interface Moment {
  readonly wall: number;
  readonly processor: number;
}

/** Accumulates the CPU time of one peer's handshake. */
export class HandshakeCost {
  #spentMs = 0;
  /** Start of the work that is currently being measured, if any. */
  #since: Moment | undefined;

  /** Runs `work`, and adds its duration to the cost. Calls may be nested. */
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

  /**
   * Returns the cost so far in milliseconds. `bytes` is the number of bytes that the peer sent, or 0 if
   * unknown.
   */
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

/**
 * Estimates the milliseconds of CPU time that this thread has used since `then`. Wall time also includes
 * other processes, and the process's CPU time also includes other threads, so the smaller of the two is used.
 */
function msSince(then: Moment): number {
  const now = moment();
  return Math.min(now.wall - then.wall, now.processor - then.processor);
}
