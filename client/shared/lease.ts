/**
 * What the holder of a lock has, and how it learns that the lock may be lost
 * (`docs/decisions/0110-leases-last-while-connected.md`).
 *
 * @module
 */

import { DistributedError } from "../../internal/errors.ts";
import { giveBack, type SharedHost } from "./host.ts";

/** Renewals within the time after which the scheduler ends a lease. */
const RENEWALS = 5;

/**
 * The right to go on, until it is given back. It lasts while its client is connected, also if the program
 * computes for long, and is given back when the client is closed.
 *
 * Dask's own scheduler only knows of renewals. There a lease of a semaphore ends if the program computes
 * without a pause for longer than `distributed.scheduler.locks.lease-timeout`, 30 s. It lasts that long after
 * the client was closed, and a multi-lock stays taken.
 *
 * ```ts
 * import { Client, type Lease } from "jsr:@dask/distributed";
 *
 * await using client = await Client.connect();
 * await using lease: Lease = await client.lock("report").acquire();
 * const { signal } = lease; // the wait fails if another program may have the lock
 * console.log(await client.submit(() => "written").result({ signal })); // written
 * ```
 */
export interface Lease extends AsyncDisposable {
  /**
   * Aborted when the lease is given back, or when another program may get it. In the latter case its reason
   * is a `DistributedError` with the code `LEASE_LOST`; the lease must still be given back.
   *
   * It is lost when the client ends, or the task that has the client is stopped. A lock or semaphore is also
   * lost when the scheduler has confirmed no renewal for four fifths of
   * `distributed.scheduler.locks.lease-timeout`, which is before the scheduler ends the lease. The signal can
   * come too late for a program that computes or is halted at that time, and for a multi-lock, which has no
   * renewals.
   */
  readonly signal: AbortSignal;
  /**
   * Gives it back, and waits for that while the client looks for its scheduler. Idempotent; does nothing if
   * the client is closed, or has lost its scheduler.
   */
  release(): Promise<void>;
}

/** How a lease is kept and given back. */
export interface LeaseTerms {
  /** What it is a lease of, for errors. */
  readonly what: string;
  /** Asks the scheduler to end it. */
  release(): Promise<unknown>;
  /** Undefined if it needs no renewals. */
  readonly renewal?: Renewal | undefined;
}

/** How a lease is renewed. */
export interface Renewal {
  /** Seconds after which the scheduler ends a lease that is not renewed. */
  readonly seconds: number;
  /** Asks for another term. Resolves to whether the lease had ended. */
  ask(): Promise<boolean>;
}

/** Keeps a lease that the scheduler has just given. */
export function holdLease(host: SharedHost, terms: LeaseTerms): Lease {
  const end = new AbortController();
  const lose = (why: string): void => {
    if (end.signal.aborted) return;
    end.abort(new DistributedError("LEASE_LOST", `Another program may have ${terms.what} now: ${why}`));
  };
  const stop = terms.renewal === undefined ? () => {} : renewOften(host, terms.renewal, lose);
  const disown = host.own({
    [Symbol.dispose]: () => {
      stop();
      lose("this client is closed, or has lost its scheduler");
    },
  });
  let released: Promise<void> | undefined;
  const release = async (): Promise<void> => {
    stop();
    disown();
    end.abort();
    await (released ??= giveBack(terms.release));
  };
  return { signal: end.signal, release, [Symbol.asyncDispose]: release };
}

/**
 * Renews a lease until the returned function is called. That goes on after `lose`: a program that does not
 * look at the signal still works under the lease.
 */
function renewOften(host: SharedHost, { seconds, ask }: Renewal, lose: (why: string) => void): () => void {
  const { clock } = host.platform;
  const termMs = 1000 * seconds;
  let asked = 0;
  /** Number of the latest renewal that the scheduler has answered, and when it was sent. */
  let confirmed = { number: 0, at: clock.now() };
  return clock.every(Math.max(termMs / RENEWALS, 10), () => {
    const renewal = { number: ++asked, at: clock.now() };
    ask().then((hadEnded) => {
      if (hadEnded) lose("the scheduler had ended the lease");
      else if (renewal.number > confirmed.number) confirmed = renewal;
    }, () => {}); // it stays unconfirmed
    // Renewals count, not time: this package's scheduler waits for a client that computes.
    const isLate = asked - confirmed.number >= RENEWALS - 1 ||
      (host.isPython && renewal.at - confirmed.at >= termMs);
    if (isLate) {
      lose(`the scheduler has confirmed no renewal for ${Math.round(renewal.at - confirmed.at)} ms`);
    }
  });
}
