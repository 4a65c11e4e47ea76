/**
 * Implements `Client.mapStream`: maps a function over a source with backpressure, so that only a limited
 * number of elements is in flight.
 */

import { onAbort } from "../../internal/async/abort.ts";
import { orAborted } from "../../internal/async/deadline.ts";
import { Fifo } from "../../internal/collections/fifo.ts";
import { BOOLEAN, SIGNAL, whole } from "../../internal/options/validators.ts";
import type { Validators } from "../../runtime/options/options.ts";
import { PrefetchWindow } from "../futures/prefetch_window.ts";
import { type Future, ownerOf, stateOf } from "../futures/future.ts";
import { Condition, IterableReader, type StreamHost } from "./iterable_reader.ts";
import type { UploadBackpressure } from "./upload_backpressure.ts";

/** Default maximum number of elements in flight. */
const CONCURRENCY = 100;

/** Options of {@linkcode Client.mapStream}. */
export interface MapStreamOptions {
  /**
   * Maximum number of elements in flight: read from the source, but with their results not yet consumed. It
   * should be a few times the number of threads in the cluster. Default: 100.
   */
  concurrency?: number;
  /**
   * Whether results are yielded in the order of the elements. If false, they are yielded in order of
   * completion. Default: true.
   */
  ordered?: boolean;
  /** Aborting it stops reading, cancels the tasks, and makes the loop throw the signal's reason. */
  signal?: AbortSignal;
}

/** Validators for {@linkcode MapStreamOptions}. */
export const MAP_STREAM_OPTIONS: Validators<MapStreamOptions> = {
  concurrency: whole(1, 1e6),
  ordered: BOOLEAN,
  signal: SIGNAL,
};

/** The results of `Client.mapStream`. Leaving the loop, or disposing of the stream, stops the work. */
export interface ResultStream<T> extends AsyncIterableIterator<T, undefined>, AsyncDisposable {}

/** A task whose result the consumer has not read yet. */
interface Unread<T> {
  readonly future: Future<T>;
  /** The task's result, once its fetch has started. */
  value?: Promise<T>;
}

/** The implementation of {@linkcode ResultStream}. */
export class BoundedResultStream<E, T> implements ResultStream<T> {
  readonly #host: StreamHost;
  readonly #source: IterableReader<E>;
  readonly #submit: (element: E) => Future<T>;
  readonly #backpressure: UploadBackpressure;
  readonly #options: MapStreamOptions;
  /** All tasks, in the order of their elements. */
  readonly #unread = new Set<Unread<T>>();
  /** The tasks whose results can be read next, in order. */
  readonly #next = new Fifo<Unread<T>>();
  /** Number of tasks in `#next` whose fetch has started. The other results stay on their workers. */
  #asked = 0;
  readonly #window = new PrefetchWindow();
  /** Set when no more tasks will be submitted. Its `error`, if present, is thrown after the last result. */
  #end: { readonly error?: unknown } | undefined;
  /** Whether an element could not be submitted. Then `#end` is set, but the source is still open. */
  #wasRefused = false;
  /** The signal's abort reason, until it has been thrown to the loop. */
  #reason: { readonly error: unknown } | undefined;
  /** Whether the stream has stopped. */
  #isOver = false;
  readonly #change = new Condition();
  /** The last call of `next`. Calls run one at a time. */
  #last: Promise<unknown> | undefined;
  #stopListening: (() => void) | undefined;

  /** Reading starts with the first call of `next`. */
  constructor(
    host: StreamHost,
    source: Iterable<E> | AsyncIterable<E>,
    submit: (element: E) => Future<T>,
    backpressure: UploadBackpressure,
    options: MapStreamOptions,
  ) {
    this.#host = host;
    this.#source = new IterableReader(source);
    this.#submit = submit;
    this.#backpressure = backpressure;
    this.#options = options;
  }

  next(): Promise<IteratorResult<T, undefined>> {
    if (this.#last === undefined) {
      const { signal } = this.#options;
      if (signal?.aborted === false && !this.#isOver) this.#stopListening = onAbort(signal, this.#onAbort);
      void this.#run();
    }
    const next = (this.#last ?? Promise.resolve()).then(() => this.#read());
    // Ignore the error in this chain, so that later calls still run. The caller of `next` gets it.
    this.#last = next.catch(() => {});
    return next;
  }

  async return(): Promise<IteratorResult<T, undefined>> {
    await this.#stop(undefined);
    return { done: true, value: undefined };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return();
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  async #read(): Promise<IteratorResult<T, undefined>> {
    const { signal } = this.#options;
    const reason = this.#reason;
    this.#reason = undefined;
    if (reason !== undefined) throw reason.error;
    if (this.#isOver) return { done: true, value: undefined };
    try {
      signal?.throwIfAborted();
      while (!this.#isOver) {
        const first = this.#next.at(0);
        if (first !== undefined) return { done: false, value: await this.#take(first) };
        if (this.#end !== undefined && this.#unread.size === 0) {
          if ("error" in this.#end) throw this.#end.error;
          await this.#stop(undefined);
          break;
        }
        await this.#change.orEndOf(this.#host);
        signal?.throwIfAborted(); // an abort also wakes this wait
      }
      return { done: true, value: undefined };
    } catch (error) {
      // If the consumer left the loop, the task that this read waited for was cancelled. End the stream
      // normally instead of throwing.
      if (this.#isOver && signal?.aborted !== true) return { done: true, value: undefined };
      await this.#stop(error);
      // Clear the stored abort reason, so that the next read does not throw it a second time.
      this.#reason = undefined;
      throw signal?.aborted === true ? signal.reason : error;
    }
  }

  /** Returns a result, and makes room for another element. */
  async #take(first: Unread<T>): Promise<T> {
    this.#fetch();
    const value = await orAborted(first.value as Promise<T>, this.#options.signal);
    this.#next.drop();
    this.#asked--;
    this.#unread.delete(first);
    first.future.release();
    this.#fetch();
    this.#change.notify();
    return value;
  }

  /** Fetches the results that are read next. */
  #fetch(): void {
    for (const one of this.#next.slice(this.#asked, this.#asked + this.#window.room(this.#asked))) {
      this.#asked++;
      const values = ownerOf(one.future).fetch([stateOf(one.future)], undefined, this.#window);
      one.value = values.then(([value]) => value as T);
      // Avoid an unhandled rejection. The error is thrown later, when the result is read.
      one.value.catch(() => {});
    }
  }

  /** Submits tasks while there is room for them. Never rejects. */
  async #run(): Promise<void> {
    const { concurrency = CONCURRENCY } = this.#options;
    try {
      while (!this.#isOver) {
        if (this.#unread.size >= concurrency) {
          await this.#change.next;
          continue;
        }
        const given = this.#source.next();
        // No `await` for a sync source, so that its elements are sent in one message.
        const step = given instanceof Promise ? await given : given;
        if (this.#isOver) return;
        if (step.done === true) break;
        this.#add(step.value);
        if (this.#backpressure.isAhead) await this.#backpressure.wait();
      }
      this.#end = {};
    } catch (error) {
      this.#end = { error };
    }
    this.#change.notify();
  }

  #add(element: E): void {
    let future: Future<T>;
    try {
      future = this.#submit(element);
    } catch (error) {
      this.#wasRefused = true;
      throw error;
    }
    const one: Unread<T> = { future };
    this.#unread.add(one);
    const isNext = () => {
      if (!this.#unread.has(one)) return;
      this.#next.push(one);
      this.#change.notify();
    };
    if (this.#options.ordered !== false || future.done()) isNext();
    else ownerOf(future).watch(stateOf(future), isNext);
  }

  readonly #onAbort = (): void => {
    const error: unknown = this.#options.signal?.reason;
    this.#reason = { error };
    this.#stop(error).catch(() => {}); // the loop gets the abort reason, not the source's cleanup error
  };

  /** Releases all tasks and stops the source. Idempotent. */
  async #stop(reason: unknown): Promise<void> {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#stopListening?.();
    for (const { future } of this.#unread) future.release();
    this.#unread.clear();
    this.#next.drop(Infinity);
    this.#change.notify();
    if (this.#end === undefined || this.#wasRefused) await this.#source.stop(reason);
  }
}
