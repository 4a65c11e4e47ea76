/** `map` over async iterables: each task is submitted as soon as its arguments arrive. */

import { onAbort } from "../../internal/async/abort.ts";
import { ConcurrencyLimiter } from "../../internal/async/concurrency_limiter.ts";
import type { Future } from "../futures/future.ts";
import { Condition, IterableReader, type StreamHost } from "./iterable_reader.ts";
import type { UploadBackpressure } from "./upload_backpressure.ts";
import { checkUsedUp } from "./zip.ts";

/** Maximum number of tasks that are submitted ahead of the loop over their Futures. */
const AHEAD = 1000;

type Iterables = readonly (Iterable<unknown> | AsyncIterable<unknown>)[];

/** Marks the end of the stream. `error`, if present, is thrown after the last Future. */
interface End {
  readonly error?: unknown;
}

/** An async `map` whose Futures the program has not asked for, so that no loop gets its error. */
export interface UnreadMap {
  /** Returns why not all of its elements have become tasks. */
  whyIncomplete(): unknown;
}

/** What a {@linkcode MapStream} needs from its client. */
interface MapHost extends StreamHost {
  /** The maps that closing reports, because they have failed or still read their sources. */
  readonly unreadMaps: Set<UnreadMap>;
}

/** Futures of tasks, in the order of their arguments. */
export class MapStream<T> implements AsyncIterableIterator<Future<T>, undefined>, UnreadMap {
  readonly #host: MapHost;
  readonly #sources: IterableReader<unknown>[] = [];
  readonly #submit: (row: readonly unknown[]) => Future<T>;
  readonly #backpressure: UploadBackpressure;
  readonly #change = new Condition();
  /** Lets only one `next` call wait at a time. Otherwise each new element would wake all waiting calls. */
  readonly #readers = new ConcurrencyLimiter(1);
  #ready: Future<T>[] = [];
  #end: End | undefined = undefined;
  #stopListening: (() => void) | undefined;

  /**
   * Starts reading immediately. Each task gets one element of each iterable, as in `zip.ts`.
   *
   * @param signal Fails the stream with its reason, even while the stream waits for arguments.
   */
  constructor(
    host: MapHost,
    iterables: Iterables,
    submit: (row: readonly unknown[]) => Future<T>,
    backpressure: UploadBackpressure,
    signal: AbortSignal | undefined,
  ) {
    this.#host = host;
    this.#submit = submit;
    this.#backpressure = backpressure;
    host.unreadMaps.add(this);
    void this.#run(iterables, signal);
  }

  whyIncomplete(): unknown {
    return this.#end?.error ?? new Error("its source had not ended when the client began to close");
  }

  async next(): Promise<IteratorResult<Future<T>, undefined>> {
    this.#host.unreadMaps.delete(this);
    const turn = this.#readers.enter();
    if (turn !== undefined) await turn;
    while (this.#ready.length === 0 && this.#end === undefined) {
      await this.#change.orEndOf(this.#host).catch((error) => this.#fail(error));
    }
    this.#readers.leave();
    const value = this.#ready.shift();
    if (value !== undefined) {
      this.#change.notify();
      return { done: false, value };
    }
    const end = this.#end ?? {};
    this.#end = {};
    if ("error" in end) throw end.error;
    return { done: true, value: undefined };
  }

  /** Stops reading arguments, and releases the Futures that the loop has not taken. */
  async return(): Promise<IteratorResult<Future<T>, undefined>> {
    for (const future of this.#ready.splice(0)) future.release();
    this.#finish(this.#end = {});
    await this.#stopSources(undefined);
    return { done: true, value: undefined };
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  /** Reads the sources and submits tasks. Never rejects. */
  async #run(iterables: Iterables, signal: AbortSignal | undefined): Promise<void> {
    try {
      signal?.throwIfAborted();
      this.#stopListening = signal && onAbort(signal, () => this.#fail(signal.reason));
      for (const iterable of iterables) this.#sources.push(new IterableReader(iterable));
      let rows = 0;
      while (this.#end === undefined) {
        if (this.#ready.length >= AHEAD) {
          await this.#change.next;
          continue;
        }
        const steps = await Promise.all(this.#sources.map((source) => source.next()));
        if (this.#end !== undefined) break;
        const ended = steps.findIndex((step) => step.done === true);
        if (ended >= 0) {
          checkUsedUp(iterables, ended, rows);
          break;
        }
        rows++;
        this.#ready.push(this.#submit(steps.map((step) => step.value)));
        this.#change.notify();
        if (this.#backpressure.isAhead) await this.#backpressure.wait();
      }
      await this.#stopSources(undefined);
      this.#finish({});
    } catch (error) {
      await this.#stopSources(error).catch(() => {}); // ignore a failure to stop: the loop gets `error`
      this.#finish({ error }, signal?.aborted !== true);
    }
  }

  /** Fails the stream immediately, without waiting for the sources to stop. */
  #fail(error: unknown): void {
    this.#finish({ error });
    for (const source of this.#sources) source.stop(error).catch(() => {});
  }

  /** @param isLoss Whether elements were dropped although the program did not ask for that. */
  #finish(end: End, isLoss = false): void {
    if (!isLoss) this.#host.unreadMaps.delete(this);
    this.#end ??= end;
    this.#stopListening?.();
    this.#change.notify();
  }

  async #stopSources(reason: unknown): Promise<void> {
    await Promise.all(this.#sources.map((source) => source.stop(reason, this.#host.platform.clock)));
  }
}
