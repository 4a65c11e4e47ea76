/** Leases of locks and semaphores: their renewal, and how the holder learns that a lease may be lost. */

import { DistributedError } from "../../internal/errors.ts";
import { giveBack, type SharedHost } from "./requests.ts";

/** Number of renewals per lease timeout. */
const RENEWALS = 5;

/**
 * A held lock or semaphore slot. It lasts until it is released, or its client closes or disconnects, even if
 * user code blocks the event loop for a long time.
 *
 * Dask's Python scheduler relies on renewals alone. There, a semaphore lease expires if user code blocks the
 * event loop for longer than `distributed.scheduler.locks.lease-timeout`, 30 s. The lease also outlives a
 * closed client by that long, and a multi-lock stays held.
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
   * Aborted when the lease is released, or when another client may acquire it. In the latter case the reason
   * is a `DistributedError` with the code `LEASE_LOST`; the lease must still be released.
   *
   * The lease is lost when the client closes, or the task that opened the client is stopped. A lock or
   * semaphore is also lost when the scheduler has confirmed no renewal for four fifths of
   * `distributed.scheduler.locks.lease-timeout`, which is before the scheduler expires the lease. The signal
   * can come too late if the process is blocked or suspended at that time, and for a multi-lock, which has no
   * renewals.
   */
  readonly signal: AbortSignal;
  /**
   * Releases the lease; during a reconnect, it waits for the connection. Idempotent; does nothing if the
   * client is closed or has lost its scheduler.
   */
  release(): Promise<void>;
}

/** How a lease is renewed and released. */
export interface LeaseOptions {
  /** The name of the leased resource, for error messages. */
  readonly what: string;
  /** Asks the scheduler to release the lease. */
  release(): Promise<unknown>;
  /** Undefined if the lease needs no renewals. */
  readonly renewal?: Renewal | undefined;
}

/** How a lease is renewed. */
export interface Renewal {
  /** Seconds after which the scheduler expires a lease that is not renewed. */
  readonly seconds: number;
  /** Renews the lease. Resolves to whether it had already expired. */
  ask(): Promise<boolean>;
}

/** Creates the `Lease` for a grant from the scheduler, and starts renewing it. */
export function holdLease(host: SharedHost, terms: LeaseOptions): Lease {
  const end = new AbortController();
  const lose = (why: string): void => {
    if (end.signal.aborted) return;
    end.abort(new DistributedError("LEASE_LOST", `Another client may hold ${terms.what} now: ${why}`));
  };
  const stop = terms.renewal === undefined ? () => {} : renewPeriodically(host, terms.renewal, lose);
  const disown = host.lifecycle.own({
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
 * Renews a lease until the returned function is called. Renewals continue after `lose`, because user code
 * that ignores the signal still relies on the lease.
 */
function renewPeriodically(
  host: SharedHost,
  { seconds, ask }: Renewal,
  lose: (why: string) => void,
): () => void {
  const { clock } = host.platform;
  const termMs = 1000 * seconds;
  let asked = 0;
  /** Number and send time of the latest renewal that the scheduler has confirmed. */
  let confirmed = { number: 0, at: clock.now() };
  return clock.every(Math.max(termMs / RENEWALS, 10), () => {
    const renewal = { number: ++asked, at: clock.now() };
    ask().then((hadEnded) => {
      if (hadEnded) lose("the lease had expired on the scheduler");
      else if (renewal.number > confirmed.number) confirmed = renewal;
    }, () => {}); // Ignore a failed renewal: it counts as unconfirmed in the check below.
    // Treat the lease as lost after too many unconfirmed renewals. Elapsed time alone is no reason, because
    // this package's scheduler keeps the lease of a client that is only busy. Dask's scheduler expires it, so
    // with Dask elapsed time counts too.
    const isLate = asked - confirmed.number >= RENEWALS - 1 ||
      (host.scheduler.isPython && renewal.at - confirmed.at >= termMs);
    if (isLate) {
      lose(`the scheduler has confirmed no renewal for ${Math.round(renewal.at - confirmed.at)} ms`);
    }
  });
}
