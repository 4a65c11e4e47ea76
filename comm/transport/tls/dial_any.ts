/**
 * Dials a name that has several addresses. One of them may swallow all packets, as that of a lost machine or
 * of IPv6 without a route does, and the system would wait for it for minutes.
 *
 * @module
 */

import { type Clock, systemClock } from "../../../internal/async/clock.ts";
import { runtime } from "../../../internal/runtime.ts";
import { TlsRefusedError } from "../../../security/verdict.ts";

/** Milliseconds without a connection after which the next address is tried as well, as in Dask. */
const HEAD_START_MS = 300;
/** Milliseconds that silent addresses still have when all others failed: those may work at the next try. */
const LAST_CHANCE_MS = 2000;

/** Dials one address. Calls `onConnect` when its machine has answered: then it may take its time. */
export type DialOne<T> = (address: string, signal: AbortSignal, onConnect: () => void) => Promise<T>;

/** Returns the first link that comes about. The next address is not tried if a peer refuses us. */
export async function dialAny<T extends { abort(): void }>(
  addresses: readonly string[],
  dial: DialOne<T>,
  signal: AbortSignal | undefined,
  clock: Pick<Clock, "timer"> = systemClock,
  headStartMs: number = HEAD_START_MS,
): Promise<T> {
  const { promise, resolve, reject } = Promise.withResolvers<T>();
  const left = [...addresses];
  const over = new AbortController();
  const given = signal === undefined ? over.signal : AbortSignal.any([signal, over.signal]);
  let cancelTimer = () => {};
  let dialling = 0;
  let connected = 0;
  let failure: unknown;
  const next = (): void => {
    cancelTimer();
    const address = left.shift();
    if (address !== undefined) {
      if (left.length > 0) cancelTimer = clock.timer(headStartMs, next);
      void attempt(address);
    } else if (dialling === 0) reject(failure);
    else if (connected === 0 && runtime.faultOf(failure) !== "unpermitted") {
      cancelTimer = clock.timer(LAST_CHANCE_MS, () => reject(failure));
    }
  };
  const attempt = async (address: string): Promise<void> => {
    let isConnected = false;
    dialling++;
    try {
      const link = await dial(address, given, () => {
        isConnected = true;
        connected++;
        cancelTimer();
      });
      if (over.signal.aborted) return link.abort();
      over.abort();
      resolve(link);
    } catch (error) {
      if (over.signal.aborted) return;
      if (error instanceof TlsRefusedError || given.aborted) return reject(error);
      // For want of a permission nobody tries again, so that counts only if it is so for all addresses.
      if (failure === undefined || runtime.faultOf(error) !== "unpermitted") failure = error;
      dialling--;
      if (isConnected) connected--;
      next();
    }
  };
  next();
  try {
    return await promise;
  } finally {
    cancelTimer();
    over.abort();
  }
}
