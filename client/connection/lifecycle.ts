/** Whether a client is open, and the waits, timers and other resources that end with it. */

import type { Platform } from "../../comm/core/injected_dependencies.ts";
import type { Deadline, DeadlineOptions } from "../../internal/async/deadline.ts";
import { DistributedError, TimeoutError } from "../../internal/errors.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { SchedulerClosed } from "../futures/errors.ts";
import { type ClientActivity, Wait } from "./client_activity.ts";

/** Milliseconds by which {@linkcode Lifecycle.defer} defers work: enough not to delay a series of tasks. */
const DEFER_MS = 1000;

/** The lifecycle of one session, which ends when it is closed, is halted, or loses its scheduler. */
export class Lifecycle {
  /** Tracks whether user code is using or waiting for this client. */
  readonly activity: ClientActivity;
  /** Set if the session has ended because its job was cancelled, such as `its job was cancelled by alice`. */
  cancellation: string | undefined;
  readonly #scheduler: Address;
  readonly #platform: Pick<Platform, "clock" | "isSimulated">;
  readonly #stopped = new AbortController();
  /** Resources to dispose of when the session ends; undefined afterwards. */
  #owned: Set<Disposable> | undefined = new Set();
  #closing: Promise<void> | undefined;
  #failure: Error | undefined;
  #acceptsTasks = true;

  constructor(
    scheduler: Address,
    platform: Pick<Platform, "clock" | "isSimulated">,
    activity: ClientActivity,
  ) {
    this.#scheduler = scheduler;
    this.#platform = platform;
    this.activity = activity;
  }

  /** Why the scheduler was lost or the session was halted; undefined until then. */
  get failure(): Error | undefined {
    return this.#failure;
  }

  /** Whether new calls are refused. */
  get hasEnded(): boolean {
    return this.#closing !== undefined || this.#failure !== undefined;
  }

  /** Whether a broken connection should be replaced. A closing client may still have messages to deliver. */
  get needsConnection(): boolean {
    return !this.#stopped.signal.aborted && this.#failure === undefined;
  }

  /** Aborted by {@linkcode Lifecycle.stop}. */
  get signal(): AbortSignal {
    return this.#stopped.signal;
  }

  /** @throws {SchedulerClosed} If the session has ended. */
  checkOpen(): void {
    if (!this.hasEnded) return;
    this.activity.onRefused();
    throw this.#failure ?? this.#closedError();
  }

  /** @throws {SchedulerClosed} If the session has ended, or closing has begun. */
  checkAcceptsTasks(): void { // hot: per task
    this.checkOpen();
    if (this.#acceptsTasks) return;
    throw new SchedulerClosed(
      this.#scheduler,
      "This client is closing, and takes no new tasks: stop submitting before you close it, or before the " +
        "task that opened it returns",
    );
  }

  /** Refuses new tasks and retries, so that the wait for unfinished tasks ends. Other calls still work. */
  refuseTasks(): void {
    this.#acceptsTasks = false;
  }

  /** Undoes {@linkcode refuseTasks}. */
  acceptTasks(): void {
    this.#acceptsTasks = true;
  }

  /**
   * Returns the deadline of a wait, which the caller must dispose of. `what` names the awaited thing in the
   * timeout error.
   */
  deadline(options: DeadlineOptions | undefined, what: string): Deadline {
    const gaveUp = (ms: number) => new TimeoutError(`Gave up waiting for ${what} after ${ms} ms`);
    return new Wait(options, gaveUp, this.#platform.clock, this.activity);
  }

  /** Disposes of `resource` when the session ends. The returned function unregisters the resource. */
  own(resource: Disposable): () => void {
    if (this.#owned === undefined) resource[Symbol.dispose]();
    this.#owned?.add(resource);
    return () => void this.#owned?.delete(resource);
  }

  /**
   * Defers work that is not urgent by `DEFER_MS`, or until the session ends. This leaves the CPU to the
   * process that receives the message just sent: the operating system tends to wake that process on the
   * sender's core.
   */
  readonly defer = (act: () => void): void => {
    // Don't set a timer in a simulated cluster. It has no cores to compete for, and runs with the same seed
    // must set the same timers.
    if (this.#platform.isSimulated === true) return queueMicrotask(act);
    const cancel = this.#platform.clock.timer(DEFER_MS, () => {
      disown();
      act();
    });
    const disown = this.own({
      [Symbol.dispose]: () => {
        cancel();
        act();
      },
    });
  };

  /** Refuses later calls, and runs `steps` unless an earlier call has. */
  close(steps: () => Promise<void>): Promise<void> {
    return this.#closing ??= steps();
  }

  /** Refuses later calls with this reason. A cancelled job has its own error, as it must not be resumed. */
  fail(reason: string, options?: ErrorOptions): void {
    this.#failure = this.cancellation === undefined
      ? new SchedulerClosed(this.#scheduler, reason, options)
      : new DistributedError("JOB_CANCELLED", reason);
  }

  /** Stops a reconnect, and the requests that wait for one. */
  stop(): void {
    this.#stopped.abort(this.#failure ?? this.#closedError());
  }

  /** Disposes of the resources that {@linkcode Lifecycle.own} has registered. */
  disposeOwned(): void {
    for (const resource of this.#owned ?? []) resource[Symbol.dispose]();
    this.#owned = undefined;
  }

  #closedError(): SchedulerClosed {
    return new SchedulerClosed(this.#scheduler, this.activity.refusal);
  }
}
