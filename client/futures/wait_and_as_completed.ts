/** Waits for many Futures: for all, for the first, or for each in order of completion. */

import { type Clock, systemClock } from "../../internal/async/clock.ts";
import { TimeoutError, wrongArgument } from "../../internal/errors.ts";
import { Fifo } from "../../internal/collections/fifo.ts";
import { Deadline, orAborted, timeoutMs } from "../../internal/async/deadline.ts";
import { oneOf } from "../../internal/options/validators.ts";
import { checkOptions, type Validators } from "../../runtime/options/options.ts";
import { WAIT_OPTIONS, type WaitOptions } from "../../runtime/options/wait_options.ts";
import {
  type Future,
  futuresOf,
  isFuture,
  isReleased,
  markRead,
  markWaitFailed,
  ownerOf,
  stateOf,
  whenDone,
} from "./future.ts";

/** Options of {@linkcode wait}. */
export interface WaitForManyOptions extends WaitOptions {
  /** When to return: after all tasks have ended, or as soon as one has. Default: `"all-completed"`. */
  returnWhen?: "all-completed" | "first-completed";
}

const OPTIONS: Validators<WaitForManyOptions> = {
  ...WAIT_OPTIONS,
  returnWhen: oneOf("all-completed", "first-completed"),
};

/** The result of {@linkcode wait}. */
export interface DoneAndNotDone<T> {
  /** Futures whose tasks have ended, in success or failure, in the given order. */
  done: Future<T>[];
  /** The other Futures, in the given order. */
  notDone: Future<T>[];
}

/**
 * Waits until all of `futures` have ended, or the first of them. A failed task counts as ended; read its
 * error, or {@linkcode Client.close} rejects. Results stay on the cluster; a result that is lost meanwhile is
 * waited for again. Each call scans all Futures: to handle thousands as they end, use
 * {@linkcode asCompleted}. Source:
 * https://distributed.dask.org/en/stable/api.html#distributed.wait
 *
 * ```ts
 * import { Client, wait } from "jsr:@dask/distributed";
 *
 * await using client = await Client.connect();
 * const futures = client.map((x: number) => x * x, [1, 2, 3]);
 * const { done, notDone } = await wait(futures);
 * console.log(done.length, notDone.length); // 3 0
 * ```
 *
 * @throws {CancelledError} If one of the tasks that ended was cancelled, as in Dask.
 * @throws {TimeoutError} If `timeout` passes first.
 */
export async function wait<F extends Future<unknown>>(
  futures: Iterable<F>,
  options: WaitForManyOptions = {},
): Promise<DoneAndNotDone<ResultOf<F>>> {
  checkOptions("wait", options, OPTIONS);
  const all = futuresOf("wait", futures as Iterable<Future<ResultOf<F>>>);
  try {
    return await waitForEnough(all, options);
  } catch (error) {
    markWaitFailed(all);
    throw error;
  }
}

async function waitForEnough<T>(all: Future<T>[], options: WaitForManyOptions): Promise<DoneAndNotDone<T>> {
  using deadline = new Deadline(options, (ms) => gaveUp(all.length, ms), clockOf(all));
  const enough = options.returnWhen === "first-completed" ? Math.min(1, all.length) : all.length;
  let done: Future<T>[];
  do { // Repeat if a task that had ended is running again, after a retry or a lost result.
    using ends = new Ends(all);
    while (ends.count < enough) await ends.next(deadline.signal);
    done = all.filter((future) => future.done());
  } while (done.length < enough);
  // Not `future.status`, which would count as reading a failure.
  const cancelled = done.filter((future) => isReleased(future) || stateOf(future).status === "cancelled");
  if (cancelled[0] !== undefined) {
    markRead(cancelled);
    throw ownerOf(cancelled[0]).errorOf(stateOf(cancelled[0]));
  }
  return { done, notDone: all.filter((future) => !future.done()) };
}

/**
 * The type of a Future's result.
 *
 * @internal
 */
export type ResultOf<F> = F extends Future<infer R> ? R : never;

/** Futures in the order in which their tasks end; the result of {@linkcode asCompleted}. */
export interface AsCompleted<T> extends AsyncIterableIterator<Future<T>> {
  /**
   * Adds more Futures to wait for. Source:
   * https://distributed.dask.org/en/stable/api.html#distributed.as_completed.add
   *
   * @throws {TypeError} If an item is not a Future, or the loop has already ended because no Future was left.
   */
  add(futures: Future<T> | Iterable<Future<T>>): void;
  /**
   * Yields all Futures that have ended since the last step, and waits if there is none. Gathering a batch
   * takes one request per worker, where `result()` takes one for each result over 1 KiB. A batch includes
   * Futures that failed or were cancelled. Source:
   * https://distributed.dask.org/en/stable/api.html#distributed.as_completed.batches
   *
   * ```ts
   * import { asCompleted, Client } from "jsr:@dask/distributed";
   *
   * await using client = await Client.connect();
   * const futures = client.map((n: number) => new Uint8Array(n), [2000, 3000, 4000]);
   * let nbytes = 0;
   * for await (const batch of asCompleted(futures).batches()) {
   *   for (const bytes of await client.gather(batch)) nbytes += bytes.length;
   * }
   * console.log(nbytes); // 9000
   * ```
   */
  batches(): AsyncIterableIterator<Future<T>[]>;
}

/**
 * Yields `futures` in the order in which their tasks end, including tasks that fail or are cancelled. Leaving
 * the loop does not stop the tasks. Source:
 * https://distributed.dask.org/en/stable/api.html#distributed.as_completed
 *
 * ```ts
 * import { asCompleted, Client } from "jsr:@dask/distributed";
 *
 * await using client = await Client.connect();
 * const futures = client.map((x: number) => x * x, [1, 2, 3]);
 * let sum = 0;
 * for await (const future of asCompleted(futures)) sum += await future.result();
 * console.log(sum); // 14
 * ```
 *
 * @throws {TimeoutError} If `timeout` has passed since the call and the next task has not ended.
 */
export function asCompleted<F extends Future<unknown>>(
  futures: Iterable<F>,
  options: WaitOptions = {},
): AsCompleted<ResultOf<F>> {
  checkOptions("asCompleted", options, WAIT_OPTIONS);
  type T = ResultOf<F>;
  const all = futuresOf("asCompleted", futures as Iterable<Future<T>>);
  const clock = clockOf(all);
  const until = clock.now() + timeoutMs(options.timeout);
  const ends = new Ends(all);
  const loop = <Step>(take: () => Step | undefined) =>
    disposingOf(ends, yieldEnded(ends, take, options.signal, until, clock));
  return {
    ...loop(() => ends.take()),
    batches: () => loop(() => ends.takeAll()),
    add(more): void {
      if (ends.isExhausted) {
        throw wrongArgument(
          "asCompleted.add can't take more Futures: its loop has ended, because no Futures were left. Add them inside " +
            "the loop, or call asCompleted again",
        );
      }
      ends.add(futuresOf("asCompleted.add", isFuture(more) ? [more] : more));
    },
  };
}

/** Wraps `steps` in an iterator that disposes of `ends` when the loop is left. */
function disposingOf<Step>(
  ends: Disposable,
  steps: AsyncGenerator<Step, undefined>,
): AsyncIterableIterator<Step> {
  return {
    next: () => steps.next(),
    return(): Promise<IteratorResult<Step>> {
      // Dispose of `ends` here, because the generator's own cleanup does not run if it never started.
      ends[Symbol.dispose]();
      return steps.return(undefined);
    },
    [Symbol.asyncIterator]() {
      return this;
    },
  };
}

async function* yieldEnded<T, Step>(
  ends: Ends<T>,
  take: () => Step | undefined,
  signal: AbortSignal | undefined,
  until: number,
  clock: Clock,
): AsyncGenerator<Step, undefined> {
  using watched = ends;
  try {
    while (watched.left > 0) {
      signal?.throwIfAborted();
      const step = take();
      if (step !== undefined) {
        yield step;
        continue;
      }
      const timeout = Math.max(until - clock.now(), 0);
      using deadline = new Deadline({ signal, timeout }, () => gaveUp(watched.left, undefined), clock);
      await watched.next(deadline.signal);
    }
  } catch (error) {
    markWaitFailed(watched.pending);
    throw error;
  }
  watched.isExhausted ||= !watched.isDisposed;
  return undefined;
}

/** The subscription to one Future. */
interface Watch {
  /** Number of times that the Future was added. */
  times: number;
  readonly unwatch: () => void;
}

/** A queue of Futures in order of completion. */
class Ends<T> implements Disposable {
  /** Number of Futures that have ended. */
  count = 0;
  /** Whether a loop finished because it had taken all Futures. */
  isExhausted = false;
  /** Whether the queue has stopped watching its Futures. */
  isDisposed = false;
  readonly #queue = new Fifo<Future<T>>();
  #taken = 0;
  #change: PromiseWithResolvers<void> | undefined;
  readonly #watches = new Map<Future<T>, Watch>();
  #total = 0;

  constructor(futures: readonly Future<T>[]) {
    this.add(futures);
  }

  /** Number of Futures that were not taken yet. */
  get left(): number {
    return this.#total - this.#taken;
  }

  /** The Futures that have not ended. */
  get pending(): Future<T>[] {
    return [...this.#watches.keys()];
  }

  /** Adds Futures to watch. A Future can be added more than once. */
  add(futures: readonly Future<T>[]): void {
    if (this.isDisposed) return;
    this.#total += futures.length;
    for (const future of futures) {
      ownerOf(future).unawaited.markAwaited([stateOf(future)]);
      if (future.done()) this.#end(future);
      else this.#watch(future).times++;
    }
  }

  #watch(future: Future<T>): Watch {
    const known = this.#watches.get(future);
    if (known !== undefined) return known;
    const watch: Watch = {
      times: 0,
      unwatch: whenDone(future, () => {
        this.#watches.delete(future);
        for (let i = 0; i < watch.times; i++) this.#end(future);
      }),
    };
    this.#watches.set(future, watch);
    return watch;
  }

  /** Returns the next completed Future, if there is one. */
  take(): Future<T> | undefined {
    const future = this.#queue.shift();
    if (future !== undefined) this.#taken++;
    return future;
  }

  /** Returns all completed Futures that were not taken yet, if there are any. */
  takeAll(): Future<T>[] | undefined {
    const futures = [...this.#queue];
    this.#queue.drop(futures.length);
    this.#taken += futures.length;
    return futures.length > 0 ? futures : undefined;
  }

  /** Waits until another Future has ended. */
  async next(signal: AbortSignal | undefined): Promise<void> {
    this.#change ??= Promise.withResolvers();
    await orAborted(this.#change.promise, signal);
  }

  /** Stops watching all Futures. */
  [Symbol.dispose](): void {
    this.isDisposed = true;
    this.#total = this.#taken;
    this.#change?.resolve();
    for (const { unwatch } of this.#watches.values()) unwatch();
    this.#watches.clear();
  }

  #end(future: Future<T>): void {
    this.count++;
    this.#queue.push(future);
    this.#change?.resolve();
    this.#change = undefined;
  }
}

/** Returns the clock of the client that the Futures came from. */
function clockOf(futures: readonly Future<unknown>[]): Clock {
  const [first] = futures;
  return first === undefined ? systemClock : ownerOf(first).platform.clock;
}

function gaveUp(count: number, ms: number | undefined): TimeoutError {
  const tasks = count === 1 ? "a task" : `${count} tasks`;
  return new TimeoutError(
    `Gave up waiting for ${tasks}${ms === undefined ? ": the timeout has passed" : ` after ${ms} ms`}`,
  );
}
