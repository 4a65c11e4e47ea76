/** Calls the function of a step with options: gives each call a signal, a time limit, permits and retries. */

import { AsyncLocalStorage } from "node:async_hooks";
import { checkTask } from "../../common/tasks/checks.ts";
import { fromBytes } from "../../common/tasks/pieces.ts";
import { retryDelayOf } from "../../../protocol/messages/types/retry_policy.ts";
import type { Address, Key } from "../../../protocol/messages/types/field_validators.ts";
import { errorInfo } from "../../../protocol/values/errors/remote_error.ts";
import { findTaskServices } from "../../../runtime/task_client_interface.ts";
import { announceCalls, type CurrentTask, currentTask } from "../../../worker/executor/current_task.ts";
import { isReschedule } from "../../../worker/executor/reschedule.ts";
import { passOnWait } from "../../../worker/executor/retry_after.ts";
import { callTimeoutError, cancelledError } from "../../../worker/executor/stopped_task_errors.ts";
import type { StepSettings } from "./pass.ts";
import { Permits } from "./permits.ts";
import { bytesOf } from "./row_errors.ts";

/**
 * Milliseconds that an aborted call gets to end, and keeps its permit. It is within a task's grace period.
 */
const GRACE_MS = 500;
/** A timer that is later than this, in milliseconds, was blocked by other code in the thread. */
const BLOCKED_MS = 100;
/** The longest delay that `setTimeout` takes. */
const TIMER_MS_MAX = 2 ** 31 - 1;

/**
 * The end of the last attempt. `input` is a copy of the argument from before the first, if one was needed.
 */
export type Outcome<T> =
  | { readonly isDone: true; readonly value: T }
  | { readonly isDone: false; readonly error: unknown; readonly input: unknown };

const attempts = new AsyncLocalStorage<Attempt>();

/** Makes the calls of one step in one task. Disposing of it aborts those that are still running. */
export class Caller implements Disposable {
  readonly #settings: StepSettings;
  readonly #task = currentTask();
  readonly #stopped = new AbortController();
  readonly #channel = findTaskServices()?.channel(); // a task that the program replays has none
  readonly #permits: Permits | undefined = undefined;
  /** The waits that calls have passed on. No attempt starts before they are over. */
  readonly #waits = new Set<Promise<unknown>>();
  /** What must hear of a stop. Thousands of listeners on one signal would be slow. */
  readonly #onStop = new Set<(reason: unknown) => void>();
  readonly #stopWithTask = () => this.stop(this.#task.signal.reason);
  readonly #retryAfter: CurrentTask["retryAfter"] = (response) => {
    const milliseconds = passOnWait(response, this.#channel);
    if (milliseconds === 0 || this.#stopped.signal.aborted) return;
    const wait: Promise<unknown> = this.#sleep(milliseconds).then(() => this.#waits.delete(wait));
    this.#waits.add(wait);
  };

  /** @param onTick Called about once a second while calls overlap. */
  constructor(settings: StepSettings, onTick: () => void) {
    const task = this.#task;
    this.#settings = settings;
    announceCalls(task, () => {
      const attempt = attempts.getStore();
      return attempt?.task === task ? attempt : undefined;
    });
    if (settings.isLimited && this.#channel !== undefined) {
      findTaskServices()?.secede(); // the tasks that hold the permits may need the thread
      this.#permits = new Permits(this.#channel, this.#stopped.signal, onTick);
    }
    task.signal.addEventListener("abort", this.#stopWithTask);
  }

  /** Whether calls may be made at once, because each waits for a permit. */
  get overlaps(): boolean {
    return this.#permits !== undefined;
  }

  /**
   * Calls `fn` until it succeeds or has no retries left. Rejects only if the whole task must stop.
   *
   * @param id Distinguishes the call within the task.
   */
  async call<T>(fn: (input: unknown) => T, input: unknown, id: number): Promise<Outcome<Awaited<T>>> {
    const { retries = 0, retry_policy: policy, handler } = this.#settings;
    // The function may modify its argument before it fails.
    const original = retries > 0 || handler !== undefined ? bytesOf(input) : undefined;
    for (let number = 1;; number++) {
      while (this.#waits.size > 0) await Promise.all(this.#waits);
      try {
        const attempt = () => this.#attempt(() => fn(input), number);
        return { isDone: true, value: await (this.#permits?.use(attempt) ?? attempt()) };
      } catch (error) {
        checkTask();
        this.#stopped.signal.throwIfAborted();
        if (isReschedule(error)) throw error;
        if (original !== undefined) input = fromBytes(original);
        if (number > retries || !isAmong(error, policy?.errors)) return { isDone: false, error, input };
      }
      if (policy !== undefined) {
        await this.#sleep(1000 * retryDelayOf(policy, `${this.#task.key} ${id}`, number));
      }
    }
  }

  /** Aborts the calls that are running, and rejects those that wait. */
  stop(reason: unknown = cancelledError(this.#task.key)): void {
    if (this.#stopped.signal.aborted) return;
    this.#stopped.abort(reason);
    for (const listener of this.#onStop) listener(reason);
  }

  async #attempt<T>(call: () => T, number: number): Promise<Awaited<T>> {
    this.#stopped.signal.throwIfAborted();
    using attempt = new Attempt(this.#task, number, this.#settings.timeout, this.#retryAfter);
    const abort = (reason: unknown) => attempt.abort(reason);
    this.#onStop.add(abort);
    try {
      return await attempt.run(call);
    } finally {
      this.#onStop.delete(abort);
    }
  }

  #sleep(milliseconds: number): Promise<void> {
    return new Promise((resolve) => {
      const wake = () => {
        clearTimeout(timer);
        this.#onStop.delete(wake);
        resolve();
      };
      const timer = setTimeout(wake, Math.min(milliseconds, TIMER_MS_MAX));
      this.#onStop.add(wake);
    });
  }

  [Symbol.dispose](): void {
    this.#task.signal.removeEventListener("abort", this.#stopWithTask);
    this.stop();
    this.#permits?.[Symbol.dispose]();
  }
}

/** One attempt of a call. It is what `currentTask()` returns to the user's function. */
class Attempt implements CurrentTask, Disposable {
  readonly task: CurrentTask;
  readonly attempt: number;
  readonly retryAfter: CurrentTask["retryAfter"];
  #controller: AbortController | undefined = undefined;
  #timer: ReturnType<typeof setTimeout> | undefined = undefined;
  /** Gives up waiting for the function. */
  #abandon: (reason: unknown) => void = () => {};

  /** @param timeout In milliseconds. */
  constructor(
    task: CurrentTask,
    attempt: number,
    timeout: number | undefined,
    retryAfter: CurrentTask["retryAfter"],
  ) {
    this.retryAfter = retryAfter;
    this.task = task;
    this.attempt = attempt;
    if (timeout !== undefined) this.#timeOutAfter(timeout, timeout);
  }

  get key(): Key {
    return this.task.key;
  }

  get worker(): Address {
    return this.task.worker;
  }

  get signal(): AbortSignal {
    this.#controller ??= new AbortController();
    void this.task.signal; // polls for a cancellation, for functions that never yield to the event loop
    return this.#controller.signal;
  }

  /** Calls the function. After an abort, rejects with its reason, whatever the function does. */
  async run<T>(call: () => T): Promise<Awaited<T>> {
    try {
      return await new Promise<Awaited<T>>((resolve, reject) => {
        this.#abandon = reject;
        Promise.resolve(attempts.run(this, call)).then(resolve, reject);
      });
    } finally {
      this.#controller?.signal.throwIfAborted();
    }
  }

  abort(reason: unknown): void {
    const controller = this.#controller ??= new AbortController();
    if (controller.signal.aborted) return;
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.#abandon(reason), GRACE_MS);
    controller.abort(reason);
  }

  /**
   * Other tasks compute in this thread. If they have blocked it, the answer may be there and still unread.
   */
  #timeOutAfter(milliseconds: number, timeout: number): void {
    const due = performance.now() + milliseconds;
    this.#timer = setTimeout(() => {
      const late = performance.now() - due;
      if (late > BLOCKED_MS && milliseconds === timeout) {
        this.#timeOutAfter(Math.min(late, timeout / 2), timeout);
      } else this.abort(callTimeoutError(timeout));
    }, Math.min(milliseconds, TIMER_MS_MAX));
  }

  [Symbol.dispose](): void {
    clearTimeout(this.#timer);
  }
}

/** Whether the name of an error, of its class or of a superclass is among `names`. Without those, it is. */
function isAmong(error: unknown, names: readonly string[] | undefined): boolean {
  if (names === undefined) return true;
  const { name, classNames = [] } = errorInfo(error);
  return ["Error", name, ...classNames].some((one) => names.includes(one));
}
