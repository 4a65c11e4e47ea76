/**
 * What locks, events, variables and queues need from their client.
 *
 * @module
 */

import { isLinkFailure } from "../../comm/core/errors.ts";
import type { Platform } from "../../comm/core/platform.ts";
import type { Config } from "../../runtime/config/config.ts";
import { Deadline, type DeadlineOptions, timeoutMs } from "../../internal/async/deadline.ts";
import { TimeoutError, wrongArgument } from "../../internal/errors.ts";
import type { Address, ClientId, Key } from "../../protocol/messages/types/common.ts";
import type { CoordinationMessage, TopicEvent } from "../../protocol/messages/requests/coordination.ts";
import type { FieldsOf, Operation } from "../../protocol/messages/types/operations.ts";
import { RpcError } from "../../comm/rpc/errors.ts";
import { SchedulerClosed } from "../futures/errors.ts";
import { type Future, keyOfFuture, whyUnusable } from "../futures/future.ts";
import type { KeyState } from "../state/key_state.ts";

/** Gets the events of a topic, or one that says why the client may not have them. */
export type TopicListener = (event: TopicEvent, isRefusal: boolean) => void;

/** A client's session, as far as this folder uses it. */
export interface SharedHost {
  /** Name of the client. */
  readonly id: ClientId;
  /** Whether the scheduler is Dask's own. */
  readonly isPython: boolean;
  /** Where the scheduler is. */
  readonly schedulerAddress: Address;
  /** Configuration. */
  readonly config: Config;
  /** Time and ids. */
  readonly platform: Pick<Platform, "clock" | "ids">;
  /** Notes when the program waits. */
  readonly use: { wait(): Disposable };
  /** Sends a request to the scheduler. */
  ask<Request, Reply>(
    operation: Operation<Request, Reply>,
    request: FieldsOf<Request>,
    options: DeadlineOptions | undefined,
    what: string,
  ): Promise<Reply>;
  /** Sends a message on the client's stream, after all that was said before. */
  say(message: CoordinationMessage): void;
  /**
   * Says a message that later requests wait for. They go by other links, and would overtake it behind a large
   * graph.
   */
  sayAhead(message: CoordinationMessage): void;
  /** Resolves when the scheduler has answered all that was said, or is gone. */
  answered(options: DeadlineOptions | undefined): Promise<void>;
  /** Registers a Future of a key that is on the cluster. */
  desire(key: Key): KeyState;
  /** Returns a Future of `state`. */
  future<T>(state: KeyState): Future<T>;
  /** Calls `listener` with each event of a topic, until the returned function is called. */
  listen(topic: string, listener: TopicListener): () => void;
  /** @throws {SchedulerClosed} If the session has ended. */
  checkOpen(): void;
  /** Disposes of something when the session ends, unless the returned function is called before. */
  own(resource: Disposable): () => void;
}

/**
 * Milliseconds after the time-out when a client stops waiting for the scheduler to say that time is over. It
 * may be busy, and what it says is better: some of its answers tell what was done within the time.
 */
const SILENCE_MS = 30_000;
/** The same for a wait that loses nothing without the answer. */
export const SHORT_SILENCE_MS = 2000;

/** Returns the client's own limits for a wait that the scheduler is to end. */
export function withPatience(options: DeadlineOptions | undefined): DeadlineOptions {
  return { signal: options?.signal, timeout: timeoutMs(options?.timeout) + SILENCE_MS };
}

/** Whether the scheduler ended a wait because its time was over. */
export function isTimeOver(error: unknown): error is RpcError {
  return error instanceof RpcError && error.remote.name === "TimeoutError";
}

/**
 * Asks for what may take long. The scheduler is told how long the wait may be: Dask's own does not notice
 * that nobody waits any more, and would give the answer away.
 *
 * @param patienceMs How long to wait for a silent scheduler after `timeout` has passed.
 * @throws {TimeoutError} If `timeout` passes first.
 */
export async function askWithin<Request extends { readonly timeout: number | null }, Reply>(
  host: SharedHost,
  operation: Operation<Request, Reply>,
  request: Omit<FieldsOf<Request>, "timeout">,
  options: DeadlineOptions | undefined,
  what: string,
  patienceMs = SILENCE_MS,
): Promise<Reply> {
  const milliseconds = timeoutMs(options?.timeout);
  const timeout = milliseconds === Infinity ? null : milliseconds / 1000;
  using limits = lastCall(host, options, what, patienceMs);
  try {
    return await host.ask(operation, { ...request, timeout } as unknown as FieldsOf<Request>, limits, what);
  } catch (cause) {
    if (!isTimeOver(cause)) throw cause;
    const why = timeout === null ? `: ${cause.remote.message}` : ` after ${milliseconds} ms`;
    throw new TimeoutError(`Gave up waiting for ${what}${why}`, { cause });
  }
}

/** Returns the error for a wait whose `timeout` has passed. */
export function gaveUp(what: string, options: DeadlineOptions | undefined): TimeoutError {
  return new TimeoutError(`Gave up waiting for ${what} after ${timeoutMs(options?.timeout)} ms`);
}

/** Begins the client's own limit for a wait that the scheduler is to end, in case that is silent. */
function lastCall(
  host: SharedHost,
  options: DeadlineOptions | undefined,
  what: string,
  patienceMs: number,
): Deadline {
  const { clock } = host.platform;
  // Two timers in a row: a single one would run out while the program computes, before the answer is read.
  const timer = (milliseconds: number, end: () => void) => {
    let cancel = clock.timer(milliseconds, () => cancel = clock.timer(patienceMs, end));
    return () => cancel();
  };
  return new Deadline(options, () => gaveUp(what, options), { timer });
}

/**
 * Returns the answer to a request for something that others wait for, too. If the wait fails, the scheduler
 * may have given it just then, and nothing else would end that: so it is given back. That has no time
 * limit, as an outage may last until the session ends.
 */
export async function orGiveBack<Reply>(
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

/** Times that a release is asked for if links break under it. */
const RELEASE_TRIES = 3;

/** Gives back what others wait for. A release names its lease, so a second one frees nothing else. */
export async function giveBack(ask: () => Promise<unknown>): Promise<void> {
  for (let tries = 1;; tries++) {
    try {
      return void await ask();
    } catch (error) {
      // Dask's own scheduler says so of a multi-lock that an earlier try has freed.
      if (tries > 1 && error instanceof RpcError && error.remote.name === "KeyError") return;
      if (!isLinkFailure(error) || tries === RELEASE_TRIES) return unlessClosed(error);
    }
  }
}

/** Throws an error again, unless it says that the session has ended: then nothing is left to give back. */
export function unlessClosed(error: unknown): void {
  if (!(error instanceof SchedulerClosed)) throw error;
}

/**
 * Returns the key of a Future that is to be shared.
 *
 * @throws {TypeError} If it was released, or belongs to another cluster.
 */
export function sharedKey({ schedulerAddress }: SharedHost, future: Future<unknown>): Key {
  const reason = whyUnusable(future, schedulerAddress);
  if (reason !== undefined) throw wrongArgument(`Cannot share the Future "${future.key}": ${reason}`);
  return keyOfFuture(future);
}

/**
 * Requests go by another link than what a client says. Returns the fields by which a request waits until the
 * scheduler has heard all that was said so far.
 */
export function said(host: SharedHost): { readonly client: ClientId; readonly uid: string } {
  const uid = host.platform.ids.uuid();
  host.say({ op: "publish_flush_batched_send", uid });
  return { client: host.id, uid };
}
