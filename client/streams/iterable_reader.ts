/**
 * Reads elements from a user's iterable or stream, in a way that can be stopped even if the next element
 * never arrives.
 */

import type { Clock } from "../../internal/async/clock.ts";
import type { Lifecycle } from "../connection/lifecycle.ts";

/**
 * Maximum milliseconds to wait for a source to close while a read from it is pending. The wait is limited
 * because that read may never finish.
 */
const GRACE_MS = 1000;

type Step<E> = IteratorResult<E, unknown>;

/** A common interface for iterators and stream readers. */
interface Reader<E> {
  next(): Step<E> | Promise<Step<E>>;
  stop(reason: unknown): unknown;
}

/** Reads an iterable, and can be stopped at any time. */
export class IterableReader<E> {
  readonly #reader: Reader<E>;
  #isReading = false;
  #isStopped = false;

  /**
   * Opens the iterable. If it has both an asynchronous and a synchronous iterator, the asynchronous one is
   * used.
   */
  constructor(iterable: Iterable<E> | AsyncIterable<E>) {
    this.#reader = isPlainStream(iterable) ? streamReader(iterable) : iteratorReader(iterable);
  }

  /** Returns the next element; without a promise if the iterable is synchronous. */
  next(): Step<E> | Promise<Step<E>> {
    const step = this.#reader.next();
    if (!(step instanceof Promise)) return step;
    this.#isReading = true;
    return step.finally(() => this.#isReading = false);
  }

  /**
   * Closes the iterable, and waits until it has cleaned up. Idempotent.
   *
   * @param clock Times the grace period if a read is pending. Without a clock, that case does not wait.
   */
  async stop(reason: unknown, clock?: Clock): Promise<void> {
    if (this.#isStopped) return;
    this.#isStopped = true;
    const stopping = Promise.try(() => this.#reader.stop(reason));
    if (!this.#isReading) return void await stopping;
    if (clock === undefined) return void stopping.catch(() => {});
    const late = Promise.withResolvers<void>();
    await Promise.race([stopping, late.promise]).finally(clock.timer(GRACE_MS, late.resolve));
  }
}

function isPlainStream<E>(iterable: Iterable<E> | AsyncIterable<E>): iterable is ReadableStream<E> {
  return iterable instanceof ReadableStream &&
    iterable[Symbol.asyncIterator] === ReadableStream.prototype[Symbol.asyncIterator];
}

/**
 * Reads a stream through its reader instead of its iterator, because only the reader can cancel a pending
 * read.
 */
function streamReader<E>(stream: ReadableStream<E>): Reader<E> {
  const reader = stream.getReader();
  let hasEnded = false;
  return {
    async next(): Promise<Step<E>> {
      const step = await reader.read();
      hasEnded = step.done;
      if (hasEnded) reader.releaseLock();
      return step as Step<E>;
    },
    stop: (reason) => hasEnded || reader.cancel(reason).finally(() => reader.releaseLock()),
  };
}

function iteratorReader<E>(iterable: Iterable<E> | AsyncIterable<E>): Reader<E> {
  // Check for an object first, because the `in` operator throws for a string.
  const isAsync = typeof iterable === "object" && Symbol.asyncIterator in iterable;
  const iterator = isAsync ? iterable[Symbol.asyncIterator]() : (iterable as Iterable<E>)[Symbol.iterator]();
  const stop = () => iterator.return?.();
  // Wrap async steps in a native promise, because `next` may return any thenable, as `for await` allows.
  return { next: isAsync ? () => Promise.resolve(iterator.next()) : () => iterator.next(), stop };
}

/** What a result stream needs from its client. */
export interface StreamHost {
  /** The clock for grace periods. */
  readonly platform: { readonly clock: Clock };
  readonly lifecycle: Pick<Lifecycle, "checkOpen" | "own">;
}

/** A condition variable: lets a loop wait until something has changed. */
export class Condition {
  #next: PromiseWithResolvers<void> = Promise.withResolvers();

  /** Resolves with the next change. */
  get next(): Promise<void> {
    return this.#next.promise;
  }

  /** Wakes all waiters. */
  notify(): void {
    this.#next.resolve();
    this.#next = Promise.withResolvers();
  }

  /**
   * Like `next`, but also resolves when the session ends. The session refers to the loop only during this
   * wait, so that an abandoned stream can be garbage collected.
   *
   * @throws {SchedulerClosed} If the session has already ended.
   */
  async orEndOf(host: StreamHost): Promise<void> {
    host.lifecycle.checkOpen();
    const { next } = this;
    const disown = host.lifecycle.own({ [Symbol.dispose]: () => this.notify() });
    await next;
    disown();
  }
}
