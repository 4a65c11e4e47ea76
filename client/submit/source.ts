/**
 * Elements that a program gives one by one, and that may never come: those of an iterable or of a stream.
 *
 * @module
 */

import type { Clock } from "../../internal/async/clock.ts";

/** Milliseconds for which a source that is being read gets to clean up. It may never go on. */
const GRACE_MS = 1000;

type Step<E> = IteratorResult<E, unknown>;

/** What iterators and streams have in common. */
interface Reader<E> {
  next(): Step<E> | Promise<Step<E>>;
  stop(reason: unknown): unknown;
}

/** Reads an iterable, and can stop that at any time. */
export class Source<E> {
  readonly #reader: Reader<E>;
  #isReading = false;
  #isStopped = false;

  /** Prefers the asynchronous iterator, if there are both. */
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
   * Tells the iterable that no more elements are wanted, and waits until it has cleaned up. Idempotent.
   *
   * @param clock Limits the wait if a read has not ended. Without it there is no wait then.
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

/** Unlike the iterator of a stream, its reader can end a read that waits. */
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
  const isAsync = typeof iterable === "object" && Symbol.asyncIterator in iterable; // a text is no object
  const iterator = isAsync ? iterable[Symbol.asyncIterator]() : (iterable as Iterable<E>)[Symbol.iterator]();
  const stop = () => iterator.return?.();
  // As in `for await`, a step can be any thenable: a promise of a library, or of another realm.
  return { next: isAsync ? () => Promise.resolve(iterator.next()) : () => iterator.next(), stop };
}

/** What a loop over results needs from its client. */
export interface StreamHost {
  /** Time. */
  readonly platform: { readonly clock: Clock };
  /** @throws {SchedulerClosed} If the session has ended. */
  checkOpen(): void;
  /** Disposes of something when the session ends, unless the returned function is called before. */
  own(resource: Disposable): () => void;
}

/** Lets a loop wait until something has changed. */
export class Change {
  #next: PromiseWithResolvers<void> = Promise.withResolvers();

  /** Resolves with the next change. */
  get next(): Promise<void> {
    return this.#next.promise;
  }

  /** Ends all waits. */
  tell(): void {
    this.#next.resolve();
    this.#next = Promise.withResolvers();
  }

  /**
   * Like `next`, but the end of the session counts as a change. The session knows of the loop only meanwhile,
   * so that one which the program has dropped can be collected.
   *
   * @throws {SchedulerClosed} If the session has ended before.
   */
  async orEndOf(host: StreamHost): Promise<void> {
    host.checkOpen();
    const { next } = this;
    const disown = host.own({ [Symbol.dispose]: () => this.tell() });
    await next;
    disown();
  }
}
