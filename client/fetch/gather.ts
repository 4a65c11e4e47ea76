/** Replaces Futures by their results (`Client.gather` in distributed/client.py). */

import { type Deadline, type DeadlineOptions, orAborted } from "../../internal/async/deadline.ts";
import { wrongArgument } from "../../internal/errors.ts";
import { BOOLEAN, oneOf } from "../../internal/options/validators.ts";
import type { Validators } from "../../runtime/options/options.ts";
import { WAIT_OPTIONS, type WaitOptions } from "../../runtime/options/wait_options.ts";
import { CancelledError, TaskError } from "../futures/errors.ts";
import {
  type Future,
  type FutureOwner,
  markRead,
  markReadFailed,
  ownerOf,
  stateOf,
} from "../futures/future.ts";
import { IterableReader } from "../streams/iterable_reader.ts";
import { replaceFutures, WITHOUT_PATHS } from "../submit/nested_futures.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import { keyText } from "../../protocol/msgpack/canonical_keys.ts";
import { decodeError } from "../../protocol/values/errors/remote_error.ts";
import type { KeyState } from "../state/key_state.ts";

const logger = getLogger("distributed.client");

/** Options of {@linkcode Client.gather}. */
export interface GatherOptions extends WaitOptions {
  /**
   * What happens if a task failed or was cancelled: `"raise"` rejects with its error; `"skip"` leaves it out
   * of the outermost array, and gives `undefined` in other places. Default: `"raise"`.
   */
  errors?: "raise" | "skip";
  /**
   * Whether to reject as soon as one task has failed or was cancelled, like `Promise.all`. The other tasks
   * are not cancelled. Default: false, which logs the first failure and waits for all tasks.
   */
  failFast?: boolean;
}

/** Validators for {@linkcode GatherOptions}. */
export const GATHER_OPTIONS: Validators<GatherOptions> = {
  ...WAIT_OPTIONS,
  errors: oneOf("raise", "skip"),
  failFast: BOOLEAN,
};

/** Returns `value` with every Future replaced by its result; see `Client.gather`. */
export async function gather(
  value: unknown,
  { errors = "raise", failFast = false }: GatherOptions,
  deadline: Deadline,
): Promise<unknown> {
  if (failFast && errors === "skip") {
    throw wrongArgument('Client.gather can\'t both skip failures and reject at the first: omit "failFast"');
  }
  let given = await listed(value, deadline.signal);
  const futures = futuresIn(given);
  const skipped = new Set<unknown>();
  const fetching = errors === "skip"
    ? valuesOfSuccessful(futures, skipped, deadline)
    : failFast
    ? valuesUntilFailure(futures, deadline)
    : valuesAfterAll(futures, deadline);
  const values = await fetching.catch((error) => {
    markReadFailed(futures);
    throw error;
  });
  if (errors === "skip" && Array.isArray(given)) given = given.filter((item) => !skipped.has(item));
  let next = 0;
  return replaceFutures(given, (future) => skipped.has(future) ? undefined : values[next++], WITHOUT_PATHS);
}

function futuresIn(value: unknown): Future<unknown>[] {
  const futures: Future<unknown>[] = [];
  replaceFutures(value, (future) => futures.push(future), WITHOUT_PATHS);
  return futures;
}

/** Fetches the results when all tasks have ended. The first failure is logged when it happens. */
async function valuesAfterAll(futures: readonly Future<unknown>[], deadline: Deadline): Promise<unknown[]> {
  using _watch = onFirstFailure(futures, (failed) => logFirstFailure(failed, futures));
  return await valuesOfAll(futures, deadline);
}

/** Fetches the results, or rejects as soon as a task has failed. */
async function valuesUntilFailure(
  futures: readonly Future<unknown>[],
  deadline: Deadline,
): Promise<unknown[]> {
  const failure = new AbortController();
  using _watch = onFirstFailure(futures, (failed) => failure.abort(ownerOf(failed).errorOf(stateOf(failed))));
  failure.signal.throwIfAborted();
  const signal = AbortSignal.any([failure.signal, ...deadline.signal === undefined ? [] : [deadline.signal]]);
  return await valuesOfAll(futures, { signal });
}

/** Fetches the results of the Futures that succeed, and adds the other Futures to `skipped`. */
async function valuesOfSuccessful(
  futures: readonly Future<unknown>[],
  skipped: Set<unknown>,
  deadline: Deadline,
): Promise<unknown[]> {
  const hasFailed = (future: Future<unknown>) => future.done() && future.status !== "finished";
  markRead(futures);
  await waitForAll(futures, deadline);
  for (;;) {
    for (const future of futures.filter(hasFailed)) {
      // Closing a client cancels its tasks; throw instead of skipping them.
      ownerOf(future).lifecycle.checkOpen();
      skipped.add(future);
    }
    const fine = futures.filter((future) => !skipped.has(future));
    try {
      return await valuesOfAll(fine, deadline);
    } catch (error) {
      // A result can be lost permanently during the fetch: skip it in the next round.
      const isOfTask = error instanceof TaskError || error instanceof CancelledError;
      if (!isOfTask || !fine.some(hasFailed)) throw error;
    }
  }
}

/** Converts iterators and async iterables to arrays. */
async function listed(value: unknown, signal: AbortSignal | undefined): Promise<unknown> {
  if (value instanceof Iterator) return [...value];
  if (typeof value !== "object" || value === null || !(Symbol.asyncIterator in value)) return value;
  signal?.throwIfAborted();
  const source = new IterableReader(value as AsyncIterable<unknown>);
  const items: unknown[] = [];
  let reading: Promise<IteratorResult<unknown>> | undefined;
  try {
    for (;;) {
      // Check before starting a read. After an abort nobody awaits the read, so its rejection would be
      // unhandled.
      signal?.throwIfAborted();
      const step = await orAborted(reading = Promise.resolve(source.next()), signal);
      if (step.done === true) return items;
      items.push(step.value);
    }
  } catch (error) {
    source.stop(error).catch(() => {}); // ignore a failure to stop: the caller gets `error`
    markReadFailed(futuresIn(items));
    reading?.then((step) => markReadFailed(futuresIn(step.value))).catch(() => {}); // it may lose the race
    throw error;
  }
}

/** Waits until all tasks have ended, each through the client that owns its Future. */
async function waitForAll(futures: readonly Future<unknown>[], deadline: Deadline): Promise<void> {
  for (const [owner, own] of Map.groupBy(futures, (future) => ownerOf(future))) {
    await owner.waitFor(own.map((future) => stateOf(future)), deadline);
  }
}

/** Fetches the results of `futures`, each through the client that owns it. */
async function valuesOfAll(
  futures: readonly Future<unknown>[],
  deadline: DeadlineOptions,
): Promise<unknown[]> {
  const byOwner = Map.groupBy(futures, (future) => ownerOf(future));
  const [only] = byOwner.keys();
  if (only === undefined) return [];
  if (byOwner.size === 1) return await only.fetch(futures.map((future) => stateOf(future)), deadline);
  const values = new Map<FutureOwner, unknown[]>();
  for (const [owner, own] of byOwner) {
    values.set(owner, (await owner.fetch(own.map((future) => stateOf(future)), deadline)).toReversed());
  }
  return futures.map((future) => values.get(ownerOf(future))?.pop());
}

/**
 * Calls `listener` once, with the first of `futures` that fails or is cancelled: immediately, if one already
 * has. Disposing of the result stops the watch.
 */
function onFirstFailure(
  futures: readonly Future<unknown>[],
  listener: (future: Future<unknown>) => void,
): Disposable {
  const watches = new DisposableStack();
  const failed = futures.find((future) => stateOf(future).ended && stateOf(future).status !== "finished");
  if (failed !== undefined) {
    listener(failed);
    return watches;
  }
  let byState: Map<KeyState, Future<unknown>> | undefined; // most calls see no failure, and never need it
  const check = (state: KeyState) => {
    byState ??= new Map(futures.map((future) => [stateOf(future), future]));
    const future = byState.get(state);
    if (future === undefined) return;
    watches.dispose();
    listener(future);
  };
  for (const owner of new Set(futures.map((future) => ownerOf(future)))) watches.use(owner.onFailure(check));
  return watches;
}

/** Logs the error of `failed`, if `gather` can't throw it yet because others of `futures` are pending. */
function logFirstFailure(failed: Future<unknown>, futures: readonly Future<unknown>[]): void {
  const { key, status, exception, blame } = stateOf(failed);
  const pending = futures.filter((future) => !stateOf(future).ended).length;
  if (status !== "error" || pending === 0) return;
  const { name, message } = decodeError(exception);
  logger.warning(
    `Task "${keyText(blame?.path[0] ?? key)}" failed with ${name}: ${
      message.split("\n", 1)[0]
    }. gather will ` +
      `reject when the other tasks have ended (${pending} left), or at once with { failFast: true }`,
  );
}
