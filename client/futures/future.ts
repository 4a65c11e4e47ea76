/** Handles on results that live on the cluster. */

import { findFuturesBy } from "../functions/bodies/known_bodies.ts";
import type { Platform } from "../../comm/core/injected_dependencies.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import type { Deadline, DeadlineOptions } from "../../internal/async/deadline.ts";
import { wrongArgument } from "../../internal/errors.ts";
import { BOOLEAN, FUNCTION } from "../../internal/options/validators.ts";
import { showAs } from "../../internal/inspect.ts";
import { described } from "../../internal/options/described.ts";
import { checkArgument, checkOptions, listFrom, type Validators } from "../../runtime/options/options.ts";
import { WAIT_OPTIONS, type WaitOptions } from "../../runtime/options/wait_options.ts";
import type { Address, Key } from "../../protocol/messages/types/field_validators.ts";
import { REASON } from "../../protocol/messages/types/name_validators.ts";
import { keyText } from "../../protocol/msgpack/canonical_keys.ts";
import type { PrefetchWindow } from "./prefetch_window.ts";
import { describeTasks, type FutureStatus, type KeyState } from "../state/key_state.ts";
import type { ProgressReport } from "./progress_report.ts";
import type { UnawaitedTasks } from "./unawaited_tasks.ts";
import type { UnreadFailures } from "./unread_failures.ts";

const logger = getLogger("distributed.client");

/** Options of {@linkcode Future.cancel}. */
export interface CancelOptions {
  /** Whether to cancel the task even if other clients need it. Default: false. */
  force?: boolean;
  /** The reason shown to the clients that need the task. */
  reason?: string;
}

/** Validators for {@linkcode CancelOptions}. */
export const CANCEL_OPTIONS: Validators<CancelOptions> = { force: BOOLEAN, reason: REASON };

/** What a Future needs from its client. */
export interface FutureOwner {
  /** Clock for waits, and whether it is simulated. */
  readonly platform: Pick<Platform, "clock" | "isSimulated">;
  /** The session's `Lifecycle`, which can't be imported here. */
  readonly lifecycle: {
    readonly hasEnded: boolean;
    checkOpen(): void;
    deadline(options: DeadlineOptions | undefined, what: string): Deadline;
  };
  /** The session's `SchedulerClient`, likewise. */
  readonly scheduler: {
    readonly address: Address;
    acknowledged(options: DeadlineOptions | undefined): Promise<void>;
  };
  /** The tasks that the program has not waited for. */
  readonly unawaited: UnawaitedTasks;
  /** The failures that the program has not read. */
  readonly failures: UnreadFailures;
  /** Stops tracking all present tasks: closing neither waits for them, nor rejects for their failures. */
  abandon(): void;
  /** Resolves when the tasks have ended; rejects if the wait is cancelled or times out. */
  waitFor(states: readonly KeyState[], options: DeadlineOptions | undefined): Promise<void>;
  /**
   * Waits until all tasks have ended, and returns their values in order. A result stream passes its prefetch
   * window as `ahead`.
   */
  fetch(states: readonly KeyState[], wait?: DeadlineOptions, ahead?: PrefetchWindow): Promise<unknown[]>;
  /**
   * Returns the sizes of the parts of a finished task's result; undefined if they are not known.
   *
   * @param isRead Whether that counts as reading the result, which then must not change.
   */
  partsOf(state: KeyState, isRead: boolean): KeyState["parts"];
  /** Calls `listener` with each task that fails or is cancelled, until the result is disposed of. */
  onFailure(listener: (state: KeyState) => void): Disposable;
  /** Cancels the tasks; see {@linkcode Future.cancel}. */
  cancel(states: readonly KeyState[], options: CancelOptions | undefined): Promise<void>;
  /** Runs failed tasks again. */
  retry(states: readonly KeyState[], options: WaitOptions | undefined): Promise<void>;
  /** Returns the error of a task that failed or was cancelled, which then counts as read. */
  errorOf(state: KeyState): Error;
  /** Releases one Future's reference to its key. */
  drop(state: KeyState): void;
  /** Has the scheduler run tasks to completion, even if no client wants their results. */
  runToEnd(states: readonly KeyState[]): void;
  /** Calls `watcher` once, when the task ends. The task must not have ended yet. */
  watch(state: KeyState, watcher: () => void): void;
  /** Removes a watcher. */
  unwatch(state: KeyState, watcher: () => void): void;
  /** Yields the progress of tasks and their dependencies; see `progressOf`. */
  follow(
    states: readonly KeyState[],
    how: { readonly intervalMs: number; readonly failFast: boolean },
    options: DeadlineOptions,
  ): AsyncIterable<ProgressReport>;
}

/** Creates a Future. Not public: users get Futures from a client. */
export let makeFuture: <T>(owner: FutureOwner, state: KeyState) => Future<T>;

/** The shared state behind a Future. */
export let stateOf: (future: Future<unknown>) => KeyState;

const holders = new WeakMap<readonly KeyState[], readonly Future<unknown>[]>();

/**
 * Returns the states of Futures. The returned array keeps the Futures alive. Otherwise a Future could be
 * garbage collected while a call waits for its state, which would cancel its task.
 */
export function statesOf(futures: readonly Future<unknown>[]): KeyState[] {
  const states = futures.map((future) => stateOf(future));
  holders.set(states, futures);
  return states;
}

/** Returns the key of a Future in its wire form; see `protocol/msgpack/canonical_keys.ts`. */
export function keyOfFuture(future: Future<unknown>): Key {
  return stateOf(future).key;
}

/** The client that a Future came from. */
export let ownerOf: (future: Future<unknown>) => FutureOwner;

/** Whether a Future was released. */
export let isReleased: (future: Future<unknown>) => boolean;

/** Calls `watcher` once, when a pending Future ends or is released. The returned function unsubscribes. */
export let whenDone: (future: Future<unknown>, watcher: () => void) => () => void;

/** Returns why a client of the scheduler at `address` can't use a Future; undefined if it can. */
export function whyUnusable(future: Future<unknown>, address: Address): string | undefined {
  if (isReleased(future)) {
    return "it was released; release a Future only after submitting all tasks that use it";
  }
  const { address: own } = ownerOf(future).scheduler;
  if (own === address) return undefined;
  return `it belongs to the scheduler at "${own}", and this client is connected to "${address}"; ` +
    "gather it there and send the value";
}

/** Whether `value` is a Future of this copy of the package. */
export let isFuture: (value: unknown) => value is Future<unknown>;

/**
 * Collects an iterable of Futures into an array.
 *
 * @throws {TypeError} If `futures` is not iterable, or has an item that is not a Future.
 */
export function futuresOf<T>(what: string, futures: Iterable<Future<T>>): Future<T>[] {
  const all = listFrom(what, "an array, or another iterable, of Futures", futures);
  const wrong = all.findIndex((future) => !isFuture(future));
  if (wrong < 0) return all;
  throw wrongArgument(`${what} takes Futures, and item ${wrong} is ${described(all[wrong])}`);
}

/**
 * Waits for tasks, and returns the error of the first one that failed or was cancelled. Returns undefined
 * once all tasks have their results at the same time.
 */
export async function firstError(
  owner: Pick<FutureOwner, "waitFor" | "errorOf">,
  states: readonly KeyState[],
  deadline: Deadline,
): Promise<Error | undefined> {
  do { // Repeat if a task that had ended is running again, after a retry or a lost result.
    await owner.waitFor(states, deadline);
    const failed = states.find((state) => state.ended && state.status !== "finished");
    if (failed !== undefined) return owner.errorOf(failed);
  } while (states.some((state) => !state.ended));
  return undefined;
}

/** The key reference to release when a Future is garbage collected. */
interface Held {
  readonly owner: FutureOwner;
  /**
   * The Future's state. It is cleared when the Future is released, because V8 keeps this record until its
   * next full garbage collection.
   */
  state: KeyState | undefined;
}

/** Records that the outcomes of these tasks reach user code, so that closing does not reject for them. */
export function markRead(futures: readonly Future<unknown>[]): void {
  for (const [owner, own] of Map.groupBy(futures, ownerOf)) owner.failures.markRead(own.map(stateOf));
}

/**
 * Records that a wait for these Futures has thrown. The program has left the rest of their `map` or graph, or
 * all tasks if the error was the end of the session.
 */
export function markWaitFailed(futures: readonly Future<unknown>[]): void {
  for (const [owner, own] of Map.groupBy(futures, ownerOf)) {
    if (owner.lifecycle.hasEnded) owner.abandon();
    else owner.unawaited.markWaitFailed(own.map(stateOf));
  }
}

/** Like {@linkcode markWaitFailed}, for a read. As with `Promise.all`, one error stands for all others. */
export function markReadFailed(futures: readonly Future<unknown>[]): void {
  for (const [owner, own] of Map.groupBy(futures, ownerOf)) owner.failures.markReadFailed(own.map(stateOf));
  markWaitFailed(futures);
}

/** Releases Futures that were garbage collected. */
const forgotten = new FinalizationRegistry<Held>(({ owner, state }) => {
  if (state !== undefined) owner.unawaited.onCollected(state);
});

/**
 * A handle for the result of a task on the cluster. Source:
 * https://distributed.dask.org/en/stable/api.html#distributed.Future
 *
 * A Future is not a thenable, so an async function can return one without fetching its result. When a Future
 * is disposed of, the scheduler learns that this program no longer needs the key: the result is freed, or the
 * task cancelled, when no client needs it. Garbage collection does the same, except that a task which the
 * program has not waited for first runs to its end; see {@linkcode Client.close}.
 *
 * ```ts
 * import { Client } from "jsr:@dask/distributed";
 *
 * await using client = await Client.connect();
 * using future = client.submit((x: number) => x + 1, 41);
 * console.log(await future.result(), future.status); // 42 finished
 * ```
 */
export class Future<out T> implements Disposable {
  #owner: FutureOwner;
  #state: KeyState;
  readonly #held: Held;
  /**
   * Callbacks to run when this Future is released. The state's watchers are not enough, because the state
   * does not end while another Future shares it.
   */
  #watchers: Set<() => void> | undefined;

  private constructor(owner: FutureOwner, state: KeyState) {
    this.#owner = owner;
    this.#state = state;
    this.#held = { owner, state };
    // Release the Future when it is garbage collected, except in a simulation: garbage collection would make
    // the run nondeterministic.
    if (owner.platform.isSimulated !== true) forgotten.register(this, this.#held, this);
  }

  get #isReleased(): boolean {
    return this.#held.state === undefined;
  }

  static {
    makeFuture = <R>(owner: FutureOwner, state: KeyState) => new Future<R>(owner, state);
    stateOf = (future) => future.#state;
    ownerOf = (future) => future.#owner;
    isReleased = (future) => future.#isReleased;
    whenDone = (future, watcher) => future.#whenDone(watcher);
    isFuture = (value) => typeof value === "object" && value !== null && #held in value;
    findFuturesBy(isFuture);
  }

  /** Key of the task, unique in the cluster. A Python tuple key is shown in Python's syntax: `('x', 0)`. */
  get key(): Key {
    return keyText(this.#state.key) as Key;
  }

  /**
   * The state that the scheduler reported last; `"cancelled"` after a release. Never blocks. Seeing a failure
   * here counts as reading it; see {@linkcode Client.close}.
   */
  get status(): FutureStatus {
    const status = this.#isReleased ? "cancelled" : this.#state.status;
    if (status !== "finished" && this.#state.ended && !this.#isReleased) {
      this.#owner.failures.markReceived(this.#state);
      this.#owner.unawaited.markAwaited([this.#state]);
    }
    return status;
  }

  /** Whether the task has ended, in success or failure. Never blocks. */
  done(): boolean {
    return this.#isReleased || this.#state.ended;
  }

  /**
   * Waits for the task and fetches its value.
   *
   * @throws {TaskError} If the task failed. It is also an instance of the remote error's class, if the client
   * has that class.
   * @throws {CancelledError} If the task was cancelled, or this Future was released.
   * @throws {TimeoutError} If `timeout` passes first.
   */
  async result(options?: WaitOptions): Promise<T> {
    checkOptions("Future.result", options, WAIT_OPTIONS);
    this.#checkHeld();
    try {
      const [value] = await this.#owner.fetch([this.#state], options);
      return value as T;
    } catch (error) {
      markReadFailed([this]);
      throw error;
    }
  }

  /**
   * Waits for the task and returns its error, or `undefined` if it finished.
   *
   * @throws {TimeoutError} If `timeout` passes first.
   */
  async exception(options?: WaitOptions): Promise<Error | undefined> {
    checkOptions("Future.exception", options, WAIT_OPTIONS);
    this.#checkHeld();
    const states = [this.#state];
    this.#owner.failures.markRead(states);
    using deadline = this.#owner.lifecycle.deadline(options, describeTasks(states));
    try {
      return await firstError(this.#owner, states, deadline);
    } catch (error) {
      markReadFailed([this]);
      throw error;
    }
  }

  /**
   * Cancels the task and all tasks that depend on it. If other clients need the task, it continues for them.
   * All Futures of this client with the same key are cancelled; submitting the task again restarts it. A
   * running task has its signal aborted (`currentTask().signal`), and is then stopped by force if possible.
   * Its result is dropped.
   *
   * Resolves when the scheduler has confirmed the cancellation; the Futures of dependent tasks are then
   * cancelled too.
   *
   * @param options `force` cancels the task for all clients of your certificate, and as an administrator for
   * everybody; `reason` is shown to the clients that wait for it.
   */
  async cancel(options?: CancelOptions): Promise<void> {
    checkOptions("Future.cancel", options, CANCEL_OPTIONS);
    if (!this.#isReleased) await this.#owner.cancel([this.#state], options);
  }

  /**
   * Runs a failed task again, and the failed tasks that it depends on. Does nothing if the task has not
   * failed.
   *
   * @throws {CancelledError} If this Future was released.
   * @throws {SchedulerClosed} If the client is closing or closed.
   */
  async retry(options?: WaitOptions): Promise<void> {
    checkOptions("Future.retry", options, WAIT_OPTIONS);
    this.#checkHeld();
    await this.#owner.retry([this.#state], options);
  }

  /**
   * Calls `callback` with this Future when the task has ended, in success or failure; in a microtask if it
   * already has. Errors that `callback` throws or rejects with are logged.
   */
  addDoneCallback(callback: (future: Future<T>) => unknown): void {
    checkArgument("Future.addDoneCallback", "callback", callback, FUNCTION);
    const call = () => queueMicrotask(() => void runCallback(callback, this));
    if (this.done()) call();
    else this.#whenDone(call);
  }

  /** Tells the scheduler that this program no longer needs the result. Idempotent. */
  release(): void {
    if (this.#isReleased) return;
    this.#held.state = undefined;
    forgotten.unregister(this);
    this.#owner.drop(this.#state);
    this.#watchers?.forEach((watcher) => watcher());
  }

  /** Same as {@linkcode Future.release}. */
  [Symbol.dispose](): void {
    this.release();
  }

  #whenDone(watcher: () => void): () => void {
    const unwatch = () => {
      this.#watchers?.delete(once);
      if (this.#watchers?.size === 0) this.#watchers = undefined;
      this.#owner.unwatch(this.#state, once);
    };
    const once = () => {
      unwatch();
      watcher();
    };
    (this.#watchers ??= new Set()).add(once);
    this.#owner.watch(this.#state, once);
    return unwatch;
  }

  #checkHeld(): void {
    if (this.#isReleased) throw this.#owner.errorOf(this.#state);
  }
}

showAs(Future.prototype, ({ status, key }) => ({ status, key }));

/**
 * Runs tasks to completion, even if their Futures are released and the client exits. Closing the client does
 * not wait for them; closing a cluster that this program started does. Source:
 * https://distributed.dask.org/en/stable/api.html#distributed.fire_and_forget
 *
 * The results are freed when the tasks end. Errors appear in the worker's log. If the scheduler refuses a
 * task, closing the client rejects.
 *
 * ```ts
 * import { Client, fireAndForget } from "jsr:@dask/distributed";
 *
 * await using client = await Client.connect();
 * const notify = async (name: string) => {
 *   const response = await fetch(`data:,${name}`); // stands for a webhook
 *   await response.body?.cancel();
 *   if (!response.ok) throw new Error(`HTTP ${response.status}`);
 * };
 * const future = client.submit(notify, "import");
 * fireAndForget(future);
 * future.release(); // the task goes on
 * ```
 *
 * @param futures One Future, or several.
 */
export function fireAndForget(futures: Future<unknown> | Iterable<Future<unknown>>): void {
  const all = isFuture(futures) ? [futures] : futuresOf("fireAndForget", futures);
  const held = all.filter((future) => !isReleased(future));
  for (const [owner, own] of Map.groupBy(held, ownerOf)) owner.runToEnd(own.map(stateOf));
}

async function runCallback<T>(callback: (future: Future<T>) => unknown, future: Future<T>): Promise<void> {
  try {
    await callback(future);
  } catch (error) {
    logger.error(
      `Callback of task "${future.key}" failed: ${error instanceof Error ? error.stack : String(error)}`,
    );
  }
}
