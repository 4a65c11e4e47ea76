/**
 * Retries of connections. Source: `connect` in `distributed/comm/core.py`, and our rule for links that end
 * between TLS and the first message (`docs/architecture.md`).
 *
 * @module
 */

import type { Address } from "../../protocol/messages/types/common.ts";
import { TlsRefusedError } from "../../security/verdict.ts";
import { type Clock, systemClock } from "../../internal/async/clock.ts";
import { CommAuthError, CommClosed, CommTimeoutError } from "./errors.ts";
import { messageOf } from "../../internal/errors.ts";
import { runtime } from "../../internal/runtime.ts";
import { ClosedBeforeHandshake, HandshakeError, SpeaksTlsError } from "./handshake.ts";

/** Base of the back-off, doubled with each try, as in Dask. */
const BACKOFF_MS = 10;
/**
 * Longest pause, so that a peer that comes late is found soon. Dask has no limit. Pauses are random: a
 * thousand workers that wait for a scheduler arrive over this time, not at once.
 */
const BACKOFF_MAX_MS = 2000;
/** Number of tries for a peer that ends the link after TLS. It may be restarting, or it refused us: … */
const UNPROVEN_TRIES = 3;
/** … at most so far apart: about two seconds together. */
const UNPROVEN_PAUSE_MS = 1000;

/** Limits of {@linkcode withRetries}. */
export interface RetryOptions {
  /** Total time, in milliseconds. */
  readonly timeoutMs: number;
  /** Tries at most. Default: as many as fit. */
  readonly tries?: number | undefined;
  /** Gives up at once. */
  readonly signal?: AbortSignal | undefined;
  /** Default: the real one. */
  readonly clock?: Clock | undefined;
  /** From 0 to less than 1. Default: `Math.random`. */
  readonly random?: (() => number) | undefined;
  /** Called with the error of each try that fails. */
  readonly onFailure?: ((error: unknown) => void) | undefined;
}

/**
 * One try; the link is dropped when its signal is aborted. It calls `onLink` when somebody has taken the
 * link, and only the first message is missing.
 */
export type Attempt<T> = (signal: AbortSignal, onLink: () => void) => Promise<T>;

/**
 * Tries until it works, the budget is spent, or a failure is final. The first try gets a fifth of the budget,
 * which spreads many peers that start at once; later ones what is left, after a random pause. A single try
 * gets another second if this program was busy when its time ended.
 *
 * @throws {CommAuthError} If one end refused the other.
 * @throws {CommTimeoutError} If the budget is spent; `cause` is the last failure that tells something.
 * @throws {CommClosed} If the other end speaks another protocol.
 */
export async function withRetries<T>(
  address: Address,
  attempt: Attempt<T>,
  options: RetryOptions,
): Promise<T> {
  const { timeoutMs, signal, tries: most = Infinity, clock = systemClock, random = Math.random } = options;
  const end = clock.now() + timeoutMs;
  let cap = most > 1 ? timeoutMs / 5 : timeoutMs;
  let unproven = 0;
  let cause: unknown;
  for (let tries = 0;; tries++) {
    const left = end - clock.now();
    if (left <= 0) throw timedOut(address, timeoutMs, cause);
    let last: unknown;
    try {
      return await capped(attempt, Math.min(cap, left), most === 1, signal, clock);
    } catch (error) {
      if (signal?.aborted === true) throw signal.reason;
      last = error;
      cause = moreTelling(cause, error);
      cap = timeoutMs;
      options.onFailure?.(error);
    }
    checkFinal(address, last);
    if (isUnproven(last) && ++unproven >= UNPROVEN_TRIES) throw refusedPerhaps(address, last);
    if (tries + 1 >= most) {
      const why = isUnproven(last) ? suspicion(unproven, last) : messageOf(cause);
      throw new CommTimeoutError(address, `Cannot connect to "${address}": ${why}`, { cause });
    }
    const longest = isUnproven(last) ? UNPROVEN_PAUSE_MS : Math.min(BACKOFF_MS * 2 ** tries, BACKOFF_MAX_MS);
    // Full jitter; a peer that may be restarting gets at least half of the pause.
    const share = isUnproven(last) ? 0.5 + random() / 2 : random();
    await clock.sleep(Math.min(longest, Math.max(0, end - clock.now())) * share, signal);
  }
}

/** Milliseconds within which a running peer usually answers. */
const FAIR_TRY_MS = 1000;
/** A timer that is late by this much shows that this program was busy, and could not hear an answer. */
const LATE_MS = 250;

/** The peer did not answer within the time of one try. */
class NoAnswer extends Error {
  override readonly name = "NoAnswer";

  constructor(readonly waitedMs: number, readonly isLinked: boolean) {
    const what = isLinked ? "the other end took the link, but said nothing" : "no answer";
    super(`${what} within ${seconds(waitedMs)}${isLinked ? ": it is busy, or another program's port" : ""}`);
  }
}

/**
 * Returns the failure that tells more about the peer: the later one, unless that try had too little time to
 * be answered.
 */
export function moreTelling(earlier: unknown, later: unknown): unknown {
  if (earlier === undefined || !(later instanceof NoAnswer) || later.waitedMs >= FAIR_TRY_MS) return later;
  return earlier instanceof NoAnswer && earlier.waitedMs < later.waitedMs ? later : earlier;
}

/** Whether a dial failed without any sign of the other end. */
export function wasSilence(error: unknown): boolean {
  return error === undefined || (error instanceof NoAnswer && !error.isLinked);
}

async function capped<T>(
  attempt: Attempt<T>,
  milliseconds: number,
  isOnlyTry: boolean,
  signal: AbortSignal | undefined,
  clock: Clock,
): Promise<T> {
  const controller = new AbortController();
  const onAbort = () => controller.abort(signal?.reason);
  let isLinked = false;
  const giveUp = () => controller.abort(new NoAnswer(milliseconds, isLinked));
  const due = clock.now() + milliseconds;
  let cancel = clock.timer(milliseconds, () => {
    if (isOnlyTry && clock.now() - due >= LATE_MS) cancel = clock.timer(FAIR_TRY_MS, giveUp);
    else giveUp();
  });
  signal?.addEventListener("abort", onAbort, { once: true });
  try {
    signal?.throwIfAborted();
    return await attempt(controller.signal, () => isLinked = true);
  } catch (error) {
    // The reason of the signal explains the failure better than the attempt's own error.
    throw controller.signal.aborted ? controller.signal.reason : error;
  } finally {
    cancel();
    signal?.removeEventListener("abort", onAbort);
  }
}

/** Whether the peer ended the link after the TLS handshake and before its first message. */
function isUnproven(error: unknown): boolean {
  return error instanceof TlsRefusedError || (error instanceof ClosedBeforeHandshake && error.afterTls);
}

/** Whether a dial failed because one end refuses the other, or seems to. */
export function looksRefused(error: Error): boolean {
  return error instanceof CommAuthError || isUnproven(error.cause);
}

function checkFinal(address: Address, error: unknown): void {
  if (error instanceof TypeError || error instanceof RangeError || runtime.faultOf(error) === "unpermitted") {
    throw error; // a mistake of this program, or a permission that it lacks
  }
  const message = `Cannot connect to "${address}": ${messageOf(error)}`;
  if ((error instanceof TlsRefusedError && error.final) || error instanceof SpeaksTlsError) {
    throw new CommAuthError(address, message, { cause: error });
  }
  if (error instanceof HandshakeError) throw new CommClosed(address, message, { cause: error });
}

function refusedPerhaps(address: Address, cause: unknown): CommAuthError {
  const message = `Cannot connect to "${address}": ${suspicion(UNPROVEN_TRIES, cause)}`;
  return new CommAuthError(address, message, { cause });
}

function suspicion(tries: number, cause: unknown): string {
  return `the peer ended the link ${tries === 1 ? "" : `${tries} times `}between TLS and its first message (${
    messageOf(cause)
  }). Most likely it refuses the certificate of this side: another CA, expired, revoked, not covered by its ` +
    `authorization rules, or X.509 v1; its log tells. Or it is no Dask peer, or does not come up`;
}

function timedOut(address: Address, timeoutMs: number, cause: unknown): CommTimeoutError {
  const why = cause === undefined ? "" : `: ${messageOf(cause)}`;
  return new CommTimeoutError(
    address,
    `Timed out trying to connect to "${address}" after ${seconds(timeoutMs)}${why}`,
    { cause },
  );
}

/** Milliseconds as seconds, for messages. */
export function seconds(milliseconds: number): string {
  return `${Number((milliseconds / 1000).toPrecision(3))} s`;
}
