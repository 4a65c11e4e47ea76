/**
 * Retries connection attempts with back-off. Source: `connect` in `distributed/comm/core.py`, plus our own
 * rule for connections that close between the TLS handshake and the first message
 * (`docs/internals/architecture.md`).
 */

import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { TlsRefusedError } from "../../security/tls_errors.ts";
import { type Clock, systemClock } from "../../internal/async/clock.ts";
import { CommAuthError, CommClosed, CommTimeoutError } from "./errors.ts";
import { messageOf } from "../../internal/errors.ts";
import { systemFaultOf } from "../../internal/system_errors.ts";
import { exponentialBackoff, retry } from "../../internal/async/retry.ts";
import { ClosedBeforeHandshake, HandshakeError, SpeaksTlsError } from "./handshake.ts";

/**
 * Back-off from 10 ms, as in Dask. Dask has no maximum; with 2 s, a peer that starts late is found soon.
 * Delays are random, so a thousand workers that wait for a scheduler arrive spread over this time.
 */
const backoffMs = exponentialBackoff(10, 2000);
/**
 * Maximum number of attempts if the peer disconnects right after the TLS handshake. The peer may be
 * restarting, so it is retried; after this many attempts it is assumed to refuse our certificate.
 */
const CLOSED_AFTER_TLS_TRIES = 3;
/** Maximum delay in ms before retrying a peer that disconnected right after the TLS handshake. */
const CLOSED_AFTER_TLS_PAUSE_MS = 1000;

/** Limits of {@linkcode withRetries}. */
export interface RetryOptions {
  /** Total time, in milliseconds. */
  readonly timeoutMs: number;
  /** Maximum number of attempts. Default: as many as fit into the timeout. */
  readonly tries?: number | undefined;
  /** Cancels the retries and the current attempt. */
  readonly signal?: AbortSignal | undefined;
  /** Default: the system clock. */
  readonly clock?: Clock | undefined;
  /** Returns a random number in [0, 1) for jitter. Default: `Math.random`. */
  readonly random?: (() => number) | undefined;
  /** Called with the error of each failed attempt. */
  readonly onFailure?: ((error: unknown) => void) | undefined;
}

/**
 * One connection attempt. It drops the connection when `signal` is aborted, and calls `onConnected` once the
 * peer has accepted the connection and only its handshake is outstanding.
 */
export type Attempt<T> = (signal: AbortSignal, onConnected: () => void) => Promise<T>;

/**
 * Retries `attempt` until it succeeds, the timeout expires, or a failure is permanent. The first attempt gets
 * a fifth of the timeout, which spreads out peers that start together; later attempts get the remaining time,
 * after a random delay. If only one attempt is allowed and our event loop was blocked at its deadline, it
 * gets one more second.
 *
 * @throws {CommAuthError} If one end refused the other.
 * @throws {CommTimeoutError} If the timeout expires; `cause` is the last informative failure.
 * @throws {CommClosed} If the peer speaks another protocol.
 */
export async function withRetries<T>(
  address: Address,
  attempt: Attempt<T>,
  options: RetryOptions,
): Promise<T> {
  const { timeoutMs, signal, tries: most = Infinity, clock = systemClock, random = Math.random } = options;
  const end = clock.now() + timeoutMs;
  let closesAfterTls = 0;
  let cause: unknown;
  const leftMs = () => end - clock.now();
  let isLate = false;
  const timedAttempt = (failures: number) => {
    const left = leftMs();
    isLate = left <= 0;
    if (isLate) throw timedOut(address, timeoutMs, cause);
    const cap = failures === 0 && most > 1 ? timeoutMs / 5 : timeoutMs;
    return attemptWithTimeout(attempt, Math.min(cap, left), most === 1, signal, clock);
  };
  return await retry(timedAttempt, {
    clock,
    signal,
    shouldRetry(error, failures) {
      if (isLate) return false;
      signal?.throwIfAborted();
      cause = moreInformative(cause, error);
      options.onFailure?.(error);
      checkFinal(address, error);
      if (closedAfterTls(error) && ++closesAfterTls >= CLOSED_AFTER_TLS_TRIES) {
        throw probableRefusal(address, error);
      }
      if (failures < most) return true;
      const why = closedAfterTls(error) ? probableRefusalReason(closesAfterTls, error) : messageOf(cause);
      throw new CommTimeoutError(address, `Cannot connect to "${address}": ${why}`, { cause });
    },
    // Wait a random fraction of the delay ("full jitter"). If the peer disconnected right after TLS, it may
    // be restarting, so wait at least half of the delay.
    delayMs: (failures, error) =>
      closedAfterTls(error)
        ? Math.min(CLOSED_AFTER_TLS_PAUSE_MS, leftMs()) * (0.5 + random() / 2)
        : Math.min(backoffMs(failures), leftMs()) * random(),
  });
}

/** Milliseconds within which a running peer usually answers. */
const USUAL_RESPONSE_MS = 1000;
/**
 * If a timer fires this many milliseconds late, our event loop was blocked, and may have missed a response
 * that had already arrived.
 */
const LATE_MS = 250;

/** The peer did not respond within the timeout of one attempt. */
class NoAnswer extends Error {
  override readonly name = "NoAnswer";

  constructor(readonly waitedMs: number, readonly isConnected: boolean) {
    const what = isConnected ? "the peer accepted the connection, but sent nothing" : "no answer";
    const causes =
      ": it is busy, the network drops large packets (check its MTU), or another program listens " +
      "on that port";
    super(`${what} within ${seconds(waitedMs)}${isConnected ? causes : ""}`);
  }
}

/**
 * Returns the more informative of two failures: the later one, unless that attempt timed out too soon for the
 * peer to respond.
 */
export function moreInformative(earlier: unknown, later: unknown): unknown {
  if (earlier === undefined || !(later instanceof NoAnswer) || later.waitedMs >= USUAL_RESPONSE_MS) {
    return later;
  }
  return earlier instanceof NoAnswer && earlier.waitedMs < later.waitedMs ? later : earlier;
}

/** Whether a dial failed without any response from the peer. */
export function wasUnanswered(error: unknown): boolean {
  return error === undefined || (error instanceof NoAnswer && !error.isConnected);
}

/** Whether {@linkcode withRetries} failed because the peer never responded, as if it were stopped. */
export function wasIgnored(error: unknown): boolean {
  return error instanceof CommTimeoutError && error.cause instanceof NoAnswer;
}

async function attemptWithTimeout<T>(
  attempt: Attempt<T>,
  milliseconds: number,
  isOnlyTry: boolean,
  signal: AbortSignal | undefined,
  clock: Clock,
): Promise<T> {
  const controller = new AbortController();
  const onAbort = () => controller.abort(signal?.reason);
  let isConnected = false;
  const giveUp = () => controller.abort(new NoAnswer(milliseconds, isConnected));
  const due = clock.now() + milliseconds;
  let cancel = clock.timer(milliseconds, () => {
    if (isOnlyTry && clock.now() - due >= LATE_MS) cancel = clock.timer(USUAL_RESPONSE_MS, giveUp);
    else giveUp();
  });
  signal?.addEventListener("abort", onAbort, { once: true });
  try {
    signal?.throwIfAborted();
    return await attempt(controller.signal, () => isConnected = true);
  } catch (error) {
    // If the attempt was aborted, throw the abort reason, which explains more than the attempt's own error.
    throw controller.signal.aborted ? controller.signal.reason : error;
  } finally {
    cancel();
    signal?.removeEventListener("abort", onAbort);
  }
}

/** Whether the peer closed the connection between the TLS handshake and its first message. */
function closedAfterTls(error: unknown): boolean {
  return error instanceof TlsRefusedError || (error instanceof ClosedBeforeHandshake && error.afterTls);
}

/** Whether a dial failed because one end refuses the other, or seems to. */
export function looksRefused(error: Error): boolean {
  return error instanceof CommAuthError || closedAfterTls(error.cause);
}

function checkFinal(address: Address, error: unknown): void {
  if (error instanceof TypeError || error instanceof RangeError || systemFaultOf(error) === "unpermitted") {
    throw error; // a programming error or a missing permission
  }
  if (error instanceof CommAuthError) throw error; // from the relay, or from the worker behind it
  const message = `Cannot connect to "${address}": ${messageOf(error)}`;
  if ((error instanceof TlsRefusedError && error.final) || error instanceof SpeaksTlsError) {
    throw new CommAuthError(address, message, { cause: error });
  }
  if (error instanceof HandshakeError) throw new CommClosed(address, message, { cause: error });
}

function probableRefusal(address: Address, cause: unknown): CommAuthError {
  const message = `Cannot connect to "${address}": ${probableRefusalReason(CLOSED_AFTER_TLS_TRIES, cause)}`;
  return new CommAuthError(address, message, { cause });
}

function probableRefusalReason(tries: number, cause: unknown): string {
  return `the peer closed the connection ${
    tries === 1 ? "" : `${tries} times `
  }between TLS and its first message (${
    messageOf(cause)
  }). Most likely it refuses the certificate of this side: another CA, expired, revoked, not covered by its ` +
    `authorization rules, or X.509 v1; its log has the reason. Otherwise it is not a Dask peer, or fails to start`;
}

function timedOut(address: Address, timeoutMs: number, cause: unknown): CommTimeoutError {
  const why = cause === undefined ? "" : `: ${messageOf(cause)}`;
  return new CommTimeoutError(
    address,
    `Timed out trying to connect to "${address}" after ${seconds(timeoutMs)}${why}`,
    { cause },
  );
}

/** Formats milliseconds as seconds, for messages. */
export function seconds(milliseconds: number): string {
  return `${Number((milliseconds / 1000).toPrecision(3))} s`;
}
