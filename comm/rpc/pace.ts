/**
 * Limits how slowly a peer may answer with results. `liveness.ts` finds peers that are gone. This is for
 * those that are there, and never answer, or send a byte now and then: others have the result, or can compute
 * it.
 *
 * @module
 */

import type { Comm } from "../core/comm.ts";
import { CommTimeoutError } from "../core/errors.ts";
import type { Clock } from "../../internal/async/clock.ts";

/** Bytes per millisecond that the slowest peer takes and gives. */
export const SLOWEST_RATE = 50;
/** Looks at the link within the limit. */
const LOOKS = 10;
/** Looks after which the peer is given up: before `liveness.ts` would take the link for dead. */
const ALLOWED = 7;

/** A peer took a request, and did not answer in time. */
export class UnansweredError extends CommTimeoutError {
  /** Programs and peers see this name. */
  static override readonly name = "CommTimeoutError";
  /**
   * Whether nothing at all came over the link since the request. Then the link may be dead, and its peer
   * well: a peer that is alive says so while it works.
   */
  readonly isLinkSilent: boolean;

  /** Made by {@linkcode Pace}. */
  constructor(comm: Comm, milliseconds: number, isLinkSilent: boolean) {
    const seconds = Math.round(milliseconds) / 1000;
    super(
      comm.peerAddress,
      `"${comm.peerAddress}" took a request, and did not answer it within ${seconds} s ` +
        "(distributed.comm.timeouts.tcp)",
    );
    this.isLinkSilent = isLinkSilent;
  }
}

/** Watches one request. */
export class Pace implements Disposable {
  readonly #tooSlow = new AbortController();
  readonly #stop: () => void;
  readonly #open: Set<Pace>;

  /**
   * Begins to count.
   *
   * @param limit Milliseconds without an answer after which a peer is given up. The time for the bytes of the
   * request and the answer does not count.
   * @param open The requests of this role that are watched. This one is among them until it is disposed of.
   */
  constructor(comm: Comm, limit: number, clock: Clock, open: Set<Pace>) {
    this.#open = open.add(this);
    const step = limit / LOOKS;
    const received = comm.receivedBytes ?? 0;
    let before = transferred(comm);
    let looks = 0;
    /** Looks by which the peer is behind the slowest one. */
    let behind = 0;
    // Counts looks and not time: while this process is stopped, nothing can arrive.
    this.#stop = clock.every(step, () => {
      looks++;
      const earned = (transferred(comm) - before) / SLOWEST_RATE / step;
      before = transferred(comm);
      behind += 1 - earned;
      // All requests share our own way to the network. A peer that fills its share catches up, but gets no
      // time in advance.
      if (behind > 0) behind = Math.max(behind - earned * (open.size - 1), 0);
      if (behind < ALLOWED) return;
      this.#tooSlow.abort(new UnansweredError(comm, looks * step, (comm.receivedBytes ?? 0) === received));
    });
  }

  /** Aborted when the peer is too slow. */
  get signal(): AbortSignal {
    return this.#tooSlow.signal;
  }

  /** Ends the timer. */
  [Symbol.dispose](): void {
    this.#stop();
    this.#open.delete(this);
  }
}

function transferred({ sentBytes = 0, receivedBytes = 0 }: Comm): number {
  return sentBytes + receivedBytes;
}
