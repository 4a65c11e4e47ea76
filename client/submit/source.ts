/**
 * Elements that a program gives one by one, and that may never come: those of an iterable or of a stream.
 *
 * @module
 */

type Step<E> = IteratorResult<E, unknown>;

/** Reads an iterable, and can stop that at any time. */
export class Source<E> {
  readonly #iterator: { next(): Step<E> | Promise<Step<E>>; stop(reason: unknown): unknown };
  #isReading = false;
  /** Whether it has ended, has failed, or was stopped. */
  #isOver = false;

  /** Prefers the asynchronous iterator, if there are both. */
  constructor(iterable: Iterable<E> | AsyncIterable<E>) {
    if (iterable instanceof ReadableStream) {
      const reader = iterable.getReader() as ReadableStreamDefaultReader<E>;
      this.#iterator = {
        next: () => reader.read() as Promise<Step<E>>,
        stop: (reason) => reader.cancel(reason), // unlike its iterator, this ends a read that waits
      };
      return;
    }
    const isAsync = typeof iterable === "object" && Symbol.asyncIterator in iterable; // a text is no object
    const iterator = isAsync
      ? iterable[Symbol.asyncIterator]()
      : (iterable as Iterable<E>)[Symbol.iterator]();
    this.#iterator = { next: () => iterator.next(), stop: () => iterator.return?.() };
  }

  /** Returns the next element; without a promise if the iterable is synchronous. */
  next(): Step<E> | Promise<Step<E>> {
    if (this.#isOver) return { done: true, value: undefined };
    const step = this.#iterator.next();
    return step instanceof Promise ? this.#awaited(step) : this.#noted(step);
  }

  /** Tells the iterable that no more elements are wanted. Idempotent. */
  async stop(reason?: unknown): Promise<void> {
    if (this.#isOver) return;
    this.#isOver = true;
    const stopping = Promise.try(() => this.#iterator.stop(reason));
    // One that is being waited for may never go on.
    if (this.#isReading) stopping.catch(() => {});
    else await stopping;
  }

  async #awaited(step: Promise<Step<E>>): Promise<Step<E>> {
    this.#isReading = true;
    try {
      return this.#noted(await step);
    } catch (error) {
      this.#isOver = true;
      throw error;
    } finally {
      this.#isReading = false;
    }
  }

  #noted(step: Step<E>): Step<E> {
    if (step.done === true) this.#isOver = true;
    return step;
  }
}

/** What a loop over results needs from its client. */
export interface StreamHost {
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
