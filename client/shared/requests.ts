/** The session interface and the request helpers that locks, events, variables and queues share. */

import { isConnectionFailure } from "../../comm/core/errors.ts";
import type { Platform } from "../../comm/core/injected_dependencies.ts";
import type { Config } from "../../runtime/config/config.ts";
import { Deadline, type DeadlineOptions, timeoutMs } from "../../internal/async/deadline.ts";
import { codeOf, TimeoutError, wrongArgument } from "../../internal/errors.ts";
import type { Address, ClientId, Key } from "../../protocol/messages/types/field_validators.ts";
import type { FieldsOf, Operation } from "../../protocol/messages/types/operation_table.ts";
import { RpcError } from "../../comm/rpc/errors.ts";
import { SchedulerClosed } from "../futures/errors.ts";
import { type Future, keyOfFuture, ownerOf, stateOf, whyUnusable } from "../futures/future.ts";
import type { Lifecycle } from "../connection/lifecycle.ts";
import type { CoordinationMessage } from "../../protocol/messages/requests/coordination.ts";
import type { TopicListener } from "../connection/topic_listeners.ts";
import type { KeyState } from "../state/key_state.ts";

/**
 * The parts of a session that this folder uses. Public classes take it, so it must not name `SchedulerClient`
 * or `TaskRegistry`, which document these members: JSR would refuse the inferred message types behind them.
 */
export interface SharedHost {
  readonly config: Config;
  readonly platform: Pick<Platform, "clock" | "ids">;
  readonly lifecycle: Lifecycle;
  readonly scheduler: {
    readonly clientId: ClientId;
    readonly address: Address;
    readonly isPython: boolean;
    readonly isJournaled: boolean;
    ask<Request, Reply>(
      operation: Operation<Request, Reply>,
      request: FieldsOf<Request>,
      options: DeadlineOptions | undefined,
      what: string,
    ): Promise<Reply>;
    send(message: CoordinationMessage): void;
    sendAhead(message: CoordinationMessage): void;
    holdRequests(): void;
    sendDurably(message: CoordinationMessage): Promise<void>;
    acknowledged(options: DeadlineOptions | undefined): Promise<void>;
    listen(topic: string, listener: TopicListener): () => void;
  };
  readonly tasks: { desire(key: Key): KeyState; future<T>(state: KeyState): Future<T> };
}

/**
 * Milliseconds after a timeout for which the client keeps waiting for the scheduler's own timeout reply. The
 * scheduler may only be busy, and its reply is more useful than a local timeout, because some replies say
 * which part of the work was finished.
 */
const REPLY_GRACE_MS = 30_000;
/** A shorter grace period in milliseconds, for waits that lose nothing without the scheduler's reply. */
export const SHORT_REPLY_GRACE_MS = 2000;

/**
 * Returns the client-side limits for a wait that the scheduler times out: the timeout plus the grace period.
 */
export function withGracePeriod(options: DeadlineOptions | undefined): DeadlineOptions {
  return { signal: options?.signal, timeout: timeoutMs(options?.timeout) + REPLY_GRACE_MS };
}

/** Whether `error` is a timeout reported by the scheduler. */
export function isSchedulerTimeout(error: unknown): error is RpcError {
  return error instanceof RpcError && error.remote.name === "TimeoutError";
}

/**
 * Sends a request that may block on the scheduler. The timeout is sent with the request, because Dask's
 * scheduler does not notice when a caller stops waiting. It would otherwise hand a lock or a queue item to a
 * caller that is gone.
 *
 * @param graceMs How long to wait for an unresponsive scheduler after `timeout` has passed.
 * @throws {TimeoutError} If `timeout` passes first.
 */
export async function askWithTimeout<Request extends { readonly timeout: number | null }, Reply>(
  host: SharedHost,
  operation: Operation<Request, Reply>,
  request: Omit<FieldsOf<Request>, "timeout">,
  options: DeadlineOptions | undefined,
  what: string,
  graceMs = REPLY_GRACE_MS,
): Promise<Reply> {
  const milliseconds = timeoutMs(options?.timeout);
  const timeout = milliseconds === Infinity ? null : milliseconds / 1000;
  using limits = fallbackDeadline(host, options, what, graceMs);
  try {
    return await host.scheduler.ask(
      operation,
      { ...request, timeout } as unknown as FieldsOf<Request>,
      limits,
      what,
    );
  } catch (cause) {
    if (!isSchedulerTimeout(cause)) throw cause;
    const why = timeout === null ? `: ${cause.remote.message}` : ` after ${milliseconds} ms`;
    throw new TimeoutError(`Gave up waiting for ${what}${why}`, { cause });
  }
}

/** Returns the error for a wait whose `timeout` has passed. */
export function gaveUp(what: string, options: DeadlineOptions | undefined): TimeoutError {
  return new TimeoutError(`Gave up waiting for ${what} after ${timeoutMs(options?.timeout)} ms`);
}

/** Starts the client-side fallback deadline for a wait, in case the scheduler does not reply. */
function fallbackDeadline(
  host: SharedHost,
  options: DeadlineOptions | undefined,
  what: string,
  graceMs: number,
): Deadline {
  const { clock } = host.platform;
  // Start the grace period only after the timeout's timer has fired. With a single timer for both, user code
  // that blocks the event loop could let it expire before the scheduler's reply is read.
  const timer = (milliseconds: number, end: () => void) => {
    let cancel = clock.timer(milliseconds, () => cancel = clock.timer(graceMs, end));
    return () => cancel();
  };
  return new Deadline(options, () => gaveUp(what, options), { timer });
}

/**
 * Awaits a request that acquires a shared resource, and releases the resource if the wait fails: the
 * scheduler may have granted it at that moment, and nothing else would free it. The release has no timeout,
 * because an outage may last until the session ends.
 */
export async function orRelease<Reply>(
  asking: Promise<Reply>,
  release: () => Promise<unknown>,
): Promise<Reply> {
  try {
    return await asking;
  } catch (error) {
    giveBack(release).catch(() => {});
    throw error;
  }
}

/** Maximum number of attempts to release a lock or lease when the connection keeps breaking. */
const RELEASE_TRIES = 3;

/**
 * Releases a lock or lease, and retries if the connection breaks. Retrying is safe, because the request names
 * one specific lease and can't free another.
 */
export async function giveBack(ask: () => Promise<unknown>): Promise<void> {
  for (let tries = 1;; tries++) {
    try {
      return void await ask();
    } catch (error) {
      // Treat `KeyError` on a retry as success: Dask's scheduler raises it if an earlier attempt freed the
      // multi-lock.
      if (tries > 1 && error instanceof RpcError && error.remote.name === "KeyError") return;
      if (!isConnectionFailure(error) || tries === RELEASE_TRIES) return unlessClosed(error);
    }
  }
}

/** Rethrows an error, unless it means that the session has ended: nothing is left to release then. */
export function unlessClosed(error: unknown): void {
  if (!(error instanceof SchedulerClosed || codeOf(error) === "JOB_CANCELLED")) throw error;
}

/**
 * Returns the key of a Future that is about to be shared, and hands its outcome over to the readers.
 *
 * @throws {TypeError} If the Future was released, or belongs to another cluster.
 */
export function sharedKey({ scheduler }: SharedHost, future: Future<unknown>): Key {
  const reason = whyUnusable(future, scheduler.address);
  if (reason !== undefined) throw wrongArgument(`Cannot share the Future "${future.key}": ${reason}`);
  ownerOf(future).failures.markRead([stateOf(future)]);
  ownerOf(future).unawaited.markShared(stateOf(future));
  return keyOfFuture(future);
}

/**
 * Returns the fields that make a request wait until the scheduler has handled all earlier stream messages.
 * Requests use a different connection than the stream, and could overtake them.
 */
export function afterEarlierMessages(host: SharedHost): { readonly client: ClientId; readonly uid: string } {
  const uid = host.platform.ids.uuid();
  // A restarted scheduler no longer knows the id, so with a journal the client itself waits for its arrival.
  host.scheduler[host.scheduler.isJournaled ? "sendAhead" : "send"]({
    op: "publish_flush_batched_send",
    uid,
  });
  return { client: host.scheduler.clientId, uid };
}
