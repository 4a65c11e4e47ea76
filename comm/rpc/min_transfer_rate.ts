/**
 * Enforces a minimum transfer rate on requests for results. `liveness.ts` detects dead peers; this module
 * detects live peers that never reply, or only trickle bytes. Waiting for them is pointless, because other
 * workers may have the result, or can recompute it.
 */

import type { Comm } from "../core/comm.ts";
import { CommTimeoutError } from "../core/errors.ts";
import type { Clock } from "../../internal/async/clock.ts";

/** Minimum transfer rate in bytes per millisecond (50 kB/s), for both directions together. */
export const MIN_TRANSFER_RATE = 50;
/** Number of progress checks per timeout. */
const CHECKS = 10;
/**
 * Number of check intervals by which a peer may lag behind the minimum rate before its request fails. It is
 * low enough that the request fails before the timeout of `liveness.ts` expires.
 */
const ALLOWED = 7;

/** A peer accepted a request, but did not reply in time. */
export class UnansweredError extends CommTimeoutError {
  /** Reports the name of the public base class, because this subclass is internal. */
  static override readonly name = "CommTimeoutError";
  /**
   * Whether nothing at all was received since the request. A live peer sends keep-alives while it works, so
   * the connection may be dead although the peer is healthy.
   */
  readonly isConnectionSilent: boolean;

  /** Created by {@linkcode MinRateMonitor}. */
  constructor(comm: Comm, milliseconds: number, isConnectionSilent: boolean) {
    const seconds = Math.round(milliseconds) / 1000;
    super(
      comm.peerAddress,
      `"${comm.peerAddress}" accepted a request, but did not answer it within ${seconds} s ` +
        "(distributed.comm.timeouts.tcp)",
    );
    this.isConnectionSilent = isConnectionSilent;
  }
}

/** Monitors the transfer rate of one request. */
export class MinRateMonitor implements Disposable {
  readonly #tooSlow = new AbortController();
  readonly #stop: () => void;
  readonly #open: Set<MinRateMonitor>;

  /**
   * Starts monitoring.
   *
   * @param limit Timeout for the reply, in milliseconds. The time needed to transfer the request and the
   * reply at the minimum rate does not count.
   * @param open All monitored requests of this role. This request is in the set until it is disposed of.
   */
  constructor(comm: Comm, limit: number, clock: Clock, open: Set<MinRateMonitor>) {
    this.#open = open.add(this);
    const step = limit / CHECKS;
    const received = comm.receivedBytes ?? 0;
    let before = transferred(comm);
    let checks = 0;
    /** Number of check intervals by which the peer lags behind the minimum rate. */
    let behind = 0;
    // Count checks rather than clock time, because nothing can arrive while this process is suspended.
    this.#stop = clock.every(step, () => {
      checks++;
      const earned = (transferred(comm) - before) / MIN_TRANSFER_RATE / step;
      before = transferred(comm);
      behind += 1 - earned;
      // Reduce the lag as if the peer's progress were multiplied by the number of open requests, because they
      // all share our bandwidth. This correction stops at a lag of zero; it never puts the peer ahead.
      if (behind > 0) behind = Math.max(behind - earned * (open.size - 1), 0);
      if (behind < ALLOWED) return;
      this.#tooSlow.abort(new UnansweredError(comm, checks * step, (comm.receivedBytes ?? 0) === received));
    });
  }

  /** Aborted when the peer is too slow. */
  get signal(): AbortSignal {
    return this.#tooSlow.signal;
  }

  /** Stops monitoring. */
  [Symbol.dispose](): void {
    this.#stop();
    this.#open.delete(this);
  }
}

function transferred({ sentBytes = 0, receivedBytes = 0 }: Comm): number {
  return sentBytes + receivedBytes;
}
