/**
 * Detects peers that have stopped reading although data is queued for them. Their kernels keep the connection
 * alive, so the data would otherwise stay in memory forever.
 */

import type { Comm } from "../../core/comm.ts";
import type { Clock } from "../../../internal/async/clock.ts";

/** Number of times that the comms are checked within one stall timeout. */
const CHECKS = 4;

/**
 * A comm's last observed progress: the number of bytes sent so far, and the time (ms) at which that number
 * was first observed.
 */
interface Progress {
  readonly sentBytes: number;
  readonly since: number;
}

/** Watches comms for peers that do not read. It has a timer only while there are comms. */
export class StalledReaders {
  readonly #timeoutMs: number;
  readonly #onStalled: (comm: Comm, queuedBytes: number) => void;
  readonly #comms = new Map<Comm, Progress | undefined>();
  readonly #clock: Clock;
  /** Stops the timer. */
  #stop: (() => void) | undefined;

  /**
   * @param timeoutMs Milliseconds for which a peer may read nothing.
   * @param onStalled Called with a comm whose peer read nothing for that time; the comm is no longer watched.
   * @param clock Runs the periodic check.
   */
  constructor(timeoutMs: number, onStalled: (comm: Comm, queuedBytes: number) => void, clock: Clock) {
    this.#clock = clock;
    this.#timeoutMs = timeoutMs;
    this.#onStalled = onStalled;
  }

  /** Starts watching a comm. */
  add(comm: Comm): void {
    if (comm.queuedBytes === undefined) return; // an in-process comm
    this.#comms.set(comm, undefined);
    this.#stop ??= this.#clock.every(this.#timeoutMs / CHECKS, () => this.check(this.#clock.now()));
  }

  /** Stops watching a comm. */
  delete(comm: Comm): void {
    this.#comms.delete(comm);
    if (this.#comms.size > 0) return;
    this.#stop?.();
    this.#stop = undefined;
  }

  /** Checks all comms at `now`, in milliseconds. */
  check(now: number): void {
    for (const [comm, progress] of this.#comms) {
      const { queuedBytes = 0, sentBytes = 0 } = comm;
      if (queuedBytes === 0) {
        if (progress !== undefined) this.#comms.set(comm, undefined);
      } else if (progress?.sentBytes !== sentBytes) {
        this.#comms.set(comm, { sentBytes, since: now });
      } else if (now - progress.since >= this.#timeoutMs) {
        this.delete(comm);
        this.#onStalled(comm, queuedBytes);
      }
    }
  }
}
