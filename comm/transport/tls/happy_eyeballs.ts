/**
 * Dials a host that has several IP addresses, with staggered parallel attempts ("Happy Eyeballs"). An address
 * may silently drop all packets, such as that of a dead machine or an unrouted IPv6 address, and the OS would
 * wait for it for minutes.
 */

import { type Clock, systemClock } from "../../../internal/async/clock.ts";
import { systemFaultOf } from "../../../internal/system_errors.ts";
import { TlsRefusedError } from "../../../security/tls_errors.ts";

/** Milliseconds without a connection after which the next address is tried as well, as in Dask. */
const HEAD_START_MS = 300;
/**
 * Once an address has failed and none is left to try, milliseconds to keep waiting for the addresses that
 * have not responded. After that the dial fails, so that the caller can retry.
 */
const LAST_CHANCE_MS = 2000;

/**
 * Dials one address. Calls `onConnect` once TCP is connected, which stops further addresses from being tried.
 */
export type DialOne<T> = (address: string, signal: AbortSignal, onConnect: () => void) => Promise<T>;

/**
 * Returns the first connection that succeeds. A TLS refusal fails the dial without trying further addresses.
 */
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
    else if (connected === 0 && systemFaultOf(failure) !== "unpermitted") {
      cancelTimer = clock.timer(LAST_CHANCE_MS, () => reject(failure));
    }
  };
  const attempt = async (address: string): Promise<void> => {
    let isConnected = false;
    dialling++;
    try {
      const connection = await dial(address, given, () => {
        isConnected = true;
        connected++;
        cancelTimer();
      });
      if (over.signal.aborted) return connection.abort();
      over.abort();
      resolve(connection);
    } catch (error) {
      if (over.signal.aborted) return;
      if (error instanceof TlsRefusedError || given.aborted) return reject(error);
      // Do not let a permission error replace another address's error. Callers never retry after a permission
      // error, so it should be reported only if every address fails with one.
      if (failure === undefined || systemFaultOf(error) !== "unpermitted") failure = error;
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
