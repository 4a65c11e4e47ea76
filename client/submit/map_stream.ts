/**
 * `map` over what is not there yet: a task is submitted as soon as its arguments arrive.
 *
 * @module
 */

import { onAbort } from "../../internal/abort.ts";
import type { Future } from "../futures/future.ts";

/** Number of tasks that are submitted ahead of the loop over their Futures. */
const AHEAD = 1000;

/** Futures of tasks, in the order of their arguments. */
export class MapStream<T> implements AsyncIterableIterator<Future<T>, undefined> {
  readonly #rows: AsyncGenerator<unknown[], undefined>;
  readonly #submit: (row: readonly unknown[]) => Future<T>;
  #ready: Future<T>[] = [];
  /** Set when no more tasks will come; `error` is thrown behind the last one. */
  #end: { readonly error?: unknown } | undefined = undefined;
  #change: PromiseWithResolvers<void> = Promise.withResolvers();

  /**
   * Begins at once.
   *
   * @param signal Ends it with its reason, also while it waits for arguments.
   */
  constructor(
    rows: AsyncGenerator<unknown[], undefined>,
    submit: (row: readonly unknown[]) => Future<T>,
    signal: AbortSignal | undefined,
  ) {
    this.#rows = rows;
    this.#submit = submit;
    const abort = () => this.#finish({ error: signal?.reason });
    if (signal?.aborted === true) abort();
    else void this.#run().finally(signal && onAbort(signal, abort));
  }

  async next(): Promise<IteratorResult<Future<T>, undefined>> {
    for (;;) {
      const value = this.#ready.shift();
      if (value !== undefined) {
        this.#changed();
        return { done: false, value };
      }
      if (this.#end !== undefined) break;
      await this.#change.promise;
    }
    const end = this.#end;
    this.#end = {};
    if ("error" in end) throw end.error;
    return { done: true, value: undefined };
  }

  /** Stops reading arguments, and releases the Futures that the program did not take. */
  async return(): Promise<IteratorResult<Future<T>, undefined>> {
    this.#end = {};
    for (const future of this.#ready.splice(0)) future.release();
    this.#changed();
    await this.#rows.return(undefined);
    return { done: true, value: undefined };
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  /** Never rejects. */
  async #run(): Promise<void> {
    try {
      for await (const row of this.#rows) {
        if (this.#end !== undefined) return;
        this.#ready.push(this.#submit(row));
        this.#changed();
        while (this.#ready.length >= AHEAD) await this.#change.promise;
      }
      this.#finish({});
    } catch (error) {
      this.#finish({ error });
    }
  }

  #finish(end: { readonly error?: unknown }): void {
    this.#end ??= end;
    this.#changed();
  }

  #changed(): void {
    this.#change.resolve();
    this.#change = Promise.withResolvers();
  }
}
