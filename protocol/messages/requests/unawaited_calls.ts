/** Tracks the actor calls that nobody awaits, so that a program or task can let them run to their end. */

import { DistributedError, messageOf } from "../../../internal/errors.ts";
import type { Key } from "../types/field_validators.ts";

/** Number of failures that are kept, to bound memory. */
const FAILURES_MAX = 1000;

/** The promise of a call. It notices its handlers, because `await` calls the `then` of a subclass. */
class CallPromise extends Promise<unknown> {
  static override readonly [Symbol.species]: PromiseConstructor = Promise;
  /** Whether any code wants the call's result. A `catch` alone does not. */
  #isAwaited = false;
  /** Whether any code gets the call's error. */
  #isHandled = false;

  static isAwaited(call: CallPromise): boolean {
    return call.#isAwaited;
  }

  static isHandled(call: CallPromise): boolean {
    return call.#isHandled;
  }

  override then<A = unknown, B = never>(
    onValue?: ((value: unknown) => A | PromiseLike<A>) | null,
    onError?: ((reason: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    this.#isAwaited ||= typeof onValue === "function";
    this.#isHandled = true;
    return super.then(onValue, onError);
  }
}

/** A call that has no reply yet, or has failed. */
export interface TrackedCall {
  readonly actor: Key;
  readonly method: string;
  readonly promise: CallPromise;
}

/** The actor calls of one program or task. */
export class UnawaitedCalls {
  readonly #pending = new Set<TrackedCall>();
  /** The errors of the calls that failed without a handler, oldest first. */
  readonly #failures = new Map<TrackedCall, unknown>();
  readonly #onFailure: (error: Error) => void;
  /** Whether any call was made. */
  isUsed = false;

  /** @param onFailure Called when a call fails without a handler, and no other such failure is known. */
  constructor(onFailure: (error: Error) => void = () => {}) {
    this.#onFailure = onFailure;
  }

  /** Returns the promise for the caller. Its rejection is never unhandled: {@linkcode takeError} has it. */
  add(actor: Key, method: string, answer: Promise<unknown>): Promise<unknown> { // hot: per call
    let resolve: (value: unknown) => void, reject: (reason: unknown) => void;
    const promise = new CallPromise((...settlers) => [resolve, reject] = settlers);
    const call = { actor, method, promise };
    this.isUsed = true;
    this.#pending.add(call);
    answer.then((value) => {
      this.#pending.delete(call);
      resolve(value);
    }, (error) => {
      this.#pending.delete(call);
      Promise.prototype.then.call(promise, undefined, () => this.#noteFailure(call, error));
      reject(error);
    });
    return promise;
  }

  /** Returns the calls that have no reply yet, and that nobody awaits. */
  pending(): TrackedCall[] {
    return this.#pending.values().filter(({ promise }) => !CallPromise.isAwaited(promise)).toArray();
  }

  /** Resolves when these calls have ended. It does not count as awaiting them. */
  async ended(calls: readonly TrackedCall[]): Promise<void> {
    for (const { promise } of calls) await Promise.prototype.then.call(promise, () => {}, () => {});
  }

  /** Returns an error for the calls that failed without a handler, if any did, and forgets them. */
  takeError(): DistributedError | undefined {
    const error = this.#error();
    this.#failures.clear();
    return error;
  }

  #noteFailure(call: TrackedCall, error: unknown): void {
    if (CallPromise.isHandled(call.promise) || this.#failures.size >= FAILURES_MAX) return;
    this.#failures.set(call, error);
    const first = this.#failures.size === 1 ? this.#error() : undefined;
    if (first !== undefined) this.#onFailure(first);
  }

  #error(): DistributedError | undefined {
    const failures = [...this.#failures].filter(([{ promise }]) => !CallPromise.isHandled(promise));
    if (failures[0] === undefined) return undefined;
    const [{ actor, method }, cause] = failures[0];
    const { length } = failures;
    const count = length === 1
      ? "1 actor call"
      : `${length}${length < FAILURES_MAX ? "" : " or more"} actor calls`;
    return new DistributedError(
      "UNAWAITED_TASK",
      `${count} that nobody awaited did not succeed. ${
        length === 1 ? "It" : "The first"
      } was "${method}" of ` +
        `actor "${actor}": ${messageOf(cause)}\nTo handle such errors, await the calls`,
      { cause },
    );
  }
}
