/** The tasks of one session: registers their keys, waits for them, and cancels or retries them. */

import type { CommOptions } from "../../comm/core/connection_options.ts";
import type { Platform } from "../../comm/core/injected_dependencies.ts";
import { inParts } from "../../comm/rpc/split_requests.ts";
import { type DeadlineOptions, orAborted } from "../../internal/async/deadline.ts";
import { DistributedError } from "../../internal/errors.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import type { GraphAnnotations, TaskRow } from "../../protocol/messages/streams/client_to_scheduler.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { isKeyInUse } from "../../protocol/messages/types/keys.ts";
import { NOT_RERUN_CODE } from "../../protocol/messages/types/not_rerun.ts";
import { RpcError } from "../../comm/rpc/errors.ts";
import { isSchedulerFull } from "../../protocol/messages/types/scheduler_full.ts";
import { Pickled } from "../../protocol/msgpack/serialized.ts";
import { decodeError } from "../../protocol/values/errors/remote_error.ts";
import type { Driver } from "../connection/driver.ts";
import type { Lifecycle } from "../connection/lifecycle.ts";
import type { SchedulerClient } from "../connection/scheduler_client.ts";
import { NoWorkerWarning } from "../connection/wait_for_workers.ts";
import { follow, type FollowHost } from "../fetch/progress_feed.ts";
import type { ResultFetcher } from "../fetch/result_fetcher.ts";
import { TaskValues } from "../fetch/task_values.ts";
import { CancelledError } from "../futures/errors.ts";
import { type CancelOptions, type Future, makeFuture } from "../futures/future.ts";
import type { PrefetchWindow } from "../futures/prefetch_window.ts";
import type { ProgressReport } from "../futures/progress_report.ts";
import type { Watchers } from "../futures/watchers.ts";
import { taskError } from "../futures/task_error.ts";
import type { TaskRegistry } from "../futures/task_registry.ts";
import { UnawaitedTasks } from "../futures/unawaited_tasks.ts";
import { UnobservedFailureLog } from "../futures/unobserved_failures.ts";
import { UnreadFailures } from "../futures/unread_failures.ts";
import { describeTasks, type KeyState, type Siblings } from "../state/key_state.ts";
import type { Announce, FunctionBody } from "../state/stimulus.ts";
import type { FireAndForget } from "./fire_and_forget.ts";

/** Constructor arguments of {@linkcode SessionTasks}. */
interface SessionTasksParts {
  readonly platform: Platform;
  readonly lifecycle: Lifecycle;
  readonly scheduler: SchedulerClient;
  readonly driver: Driver;
  readonly fetcher: ResultFetcher;
  readonly fireAndForget: FireAndForget;
  readonly commOptions: CommOptions;
  /** The ticket of the task that opened the client, if one did. */
  readonly programTicket: string | undefined;
}

/** The owner of a session's Futures. {@linkcode TaskRegistry} documents its methods. */
export class SessionTasks implements TaskRegistry {
  readonly platform: Platform;
  readonly lifecycle: Lifecycle;
  readonly scheduler: SchedulerClient;
  readonly unawaited: UnawaitedTasks = new UnawaitedTasks({
    states: () => this.#driver.states(),
    release: (states) => this.#releaseCollected(states),
  });
  readonly failures: UnreadFailures;
  readonly #driver: Driver;
  readonly #fireAndForget: FireAndForget;
  readonly #commOptions: CommOptions;
  readonly #programTicket: string | undefined;
  readonly #host: FollowHost;
  readonly #values: TaskValues;
  readonly #noWorkerWarning: NoWorkerWarning;

  constructor(parts: SessionTasksParts) {
    const { platform, lifecycle, scheduler, driver } = parts;
    this.platform = platform;
    this.lifecycle = lifecycle;
    this.scheduler = scheduler;
    this.#driver = driver;
    this.failures = new UnreadFailures(() => driver.states(), new UnobservedFailureLog(platform.clock));
    this.#fireAndForget = parts.fireAndForget;
    this.#commOptions = parts.commOptions;
    this.#programTicket = parts.programTicket;
    const host = this.#host = { platform, lifecycle, scheduler, tasks: this };
    this.#values = new TaskValues(host, driver, parts.fetcher);
    this.#noWorkerWarning = new NoWorkerWarning(host);
  }

  /** Handles tasks that have ended, before their watchers are called. */
  onEnded(states: readonly KeyState[]): void {
    const orphans: KeyState[] = [];
    for (const state of states) { // hot: per task
      if (!state.ended) continue; // it runs again already
      this.#fireAndForget.onEnded(state);
      this.failures.onEnded(state);
      if (this.unawaited.onEnded(state)) orphans.push(state);
    }
    if (orphans.length > 0) this.#releaseCollected(orphans);
  }

  abandon(): void {
    this.failures.clear();
    this.unawaited.clear();
  }

  get(key: Key): KeyState | undefined {
    return this.#driver.get(key);
  }

  submit( // hot: per task
    fn: FunctionBody,
    row: TaskRow,
    annotations: GraphAnnotations,
    inputs: readonly KeyState[] = [],
    canceller?: AbortSignal,
  ): KeyState {
    if (annotations.retry_policy !== undefined) {
      this.scheduler.refuseOnDask('supports no retry policies: give "retries" as a number');
    }
    if (annotations.rerun === false) {
      this.scheduler.refuseOnDask(
        'would start a task with "rerun: false" again: use this package\'s scheduler',
      );
    }
    if (annotations.limit !== undefined) {
      this.scheduler.refuseOnDask(
        'can\'t enforce "rate" or "concurrency": use this package\'s scheduler, or a Semaphore in the tasks',
      );
    }
    if (this.scheduler.isPython && !(row[1] instanceof Pickled)) {
      this.#noWorkerWarning.scheduleCheck(annotations.actor === true ? "Actors" : "Tasks");
    }
    const state = this.#driver.want({ op: "submit", fn, row, annotations, inputs, canceller });
    this.unawaited.addInputs(state, inputs);
    return state;
  }

  desire(key: Key, canceller?: AbortSignal): KeyState {
    return this.#driver.want({ op: "desire", key, canceller });
  }

  expect(key: Key): KeyState {
    return this.#driver.want({ op: "desire", key, isComing: true });
  }

  announce(value: Omit<Announce, "op">): KeyState {
    return this.#driver.want({ op: "announce", ...value });
  }

  future<T>(state: KeyState, siblings?: Siblings): Future<T> {
    this.lifecycle.activity.calls++;
    if (siblings !== undefined) {
      this.unawaited.add(state, siblings);
      if (state.ended) this.onEnded([state]);
    }
    return makeFuture<T>(this, state);
  }

  release(states: readonly KeyState[]): void {
    this.#driver.handle([{ op: "release", keyRefs: this.#fireAndForget.holdBack(states) }]);
  }

  #releaseCollected(states: readonly KeyState[]): void {
    for (const state of states) this.failures.onCollected(state);
    this.release(states);
  }

  drop(state: KeyState): void { // hot: per task
    this.failures.onReleased(state);
    this.release([state]);
  }

  watch(state: KeyState, watcher: () => void): void {
    this.#driver.watchers.add(state, watcher);
  }

  unwatch(state: KeyState, watcher: () => void): void {
    this.#driver.watchers.remove(state, watcher);
  }

  onFailure(listener: (state: KeyState) => void): Disposable {
    const { failureListeners } = this.#driver;
    failureListeners.add(listener);
    return { [Symbol.dispose]: () => void failureListeners.delete(listener) };
  }

  /** Callbacks that wait until a result is lost, or its holders change. */
  get changes(): Watchers {
    return this.#driver.changes;
  }

  /** Has lost results brought back to workers. Their tasks count as lost until then. */
  need(states: readonly KeyState[]): void {
    this.#driver.handle([{ op: "need", keyRefs: states }]);
  }

  runToEnd(states: readonly KeyState[]): void {
    this.#fireAndForget.add(states);
    this.failures.markRead(states);
    this.unawaited.markAwaited(states);
  }

  async cancel(states: readonly KeyState[], options: CancelOptions = {}): Promise<void> {
    const { force = false, reason = "cancelled by the program" } = options;
    const stimulus = { op: "cancel", keyRefs: states, force, reason } as const;
    using _wait = this.lifecycle.activity.wait();
    await this.#driver.confirmed(this.#driver.handleNow([stimulus]));
  }

  abort(keyRefs: ReadonlyMap<KeyState, string>): void {
    this.#driver.handleNow([{ op: "abort", keyRefs }]);
  }

  async retry(states: readonly KeyState[], options: DeadlineOptions | undefined): Promise<void> {
    if (states.some(({ status }) => status === "error")) this.lifecycle.checkAcceptsTasks();
    const { retrying } = this.#driver.handle([{ op: "retry", keyRefs: states }]);
    if (retrying.length === 0) return;
    this.unawaited.addAgain(retrying);
    const answers: (readonly Key[])[] = [];
    const ticket = this.scheduler.isPython ? undefined : this.#programTicket; // Dask refuses unknown fields
    using deadline = this.lifecycle.deadline(options, "retry");
    try {
      const ask = async (keys: readonly Key[]) => {
        answers.push(
          await this.scheduler.ask(
            SCHEDULER_OPERATIONS.retry,
            { keys, client: this.scheduler.clientId, ...ticket && { ticket } },
            deadline,
            "retry",
          ),
        );
      };
      await inParts(retrying.map((state) => state.key), ask);
      await this.scheduler.caughtUp(deadline); // wait for the reports that dependent tasks also run again
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
      // The refusal reports these tasks, so their old errors must not make `close` reject too.
      const running = new Set(answers.flat());
      this.failures.markRead(retrying.filter(({ key }) => !running.has(key)));
      if (error.remote.fields?.["code"] !== NOT_RERUN_CODE) throw error;
      throw new DistributedError(NOT_RERUN_CODE, error.remote.message);
    } finally {
      this.#driver.handleNow([{ op: "retry-answer", keyRefs: retrying, running: answers.flat() }]);
    }
  }

  waitFor(states: readonly KeyState[], options: DeadlineOptions | undefined): Promise<void> {
    this.unawaited.markAwaited(states);
    return this.untilEnded(states, options);
  }

  /**
   * Resolves when each task has ended at least once. The result of a task that ended early may be lost again
   * by then. If a cancellation is pending, waits for its confirmation first, because it may also cancel these
   * tasks.
   */
  async untilEnded(states: readonly KeyState[], options: DeadlineOptions | undefined): Promise<void> {
    const { confirmation, watchers } = this.#driver;
    if (confirmation !== undefined) {
      using deadline = this.lifecycle.deadline(options, "the scheduler to cancel tasks");
      await orAborted(confirmation, deadline.signal);
    }
    const watched = states.filter((state) => !state.ended);
    if (watched.length === 0) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    const unwatch = watchers.addForAll(watched, resolve);
    using deadline = this.lifecycle.deadline(options, describeTasks(watched));
    try {
      await orAborted(promise, deadline.signal);
    } catch (error) {
      unwatch();
      throw error;
    }
  }

  fetch(states: readonly KeyState[], wait?: DeadlineOptions, ahead?: PrefetchWindow): Promise<unknown[]> {
    this.failures.markRead(states);
    return this.#values.fetch(states, wait, ahead);
  }

  partsOf(state: KeyState, isRead: boolean): KeyState["parts"] {
    return this.#values.partsOf(state, isRead);
  }

  errorOf(state: KeyState): Error {
    this.failures.markReceived(state);
    if (state.status === "error") {
      return taskError(state.key, decodeError(state.exception), state.blame, state.mapIndex);
    }
    if (isKeyInUse(state.reason)) {
      return new DistributedError("KEY_IN_USE", `Task "${state.key}" was refused: ${state.reason}`);
    }
    if (isSchedulerFull(state.reason)) {
      return new DistributedError("SCHEDULER_FULL", `Task "${state.key}" was refused: ${state.reason}`);
    }
    const { failure, cancellation } = this.lifecycle;
    if (cancellation !== undefined) return new CancelledError(state.key, cancellation);
    return failure ?? new CancelledError(state.key, state.reason);
  }

  async *follow(
    states: readonly KeyState[],
    how: { readonly intervalMs: number; readonly failFast: boolean },
    options: DeadlineOptions,
  ): AsyncGenerator<ProgressReport, undefined> {
    this.unawaited.markAwaited(states);
    this.lifecycle.checkOpen();
    using deadline = this.lifecycle.deadline(options, describeTasks(states));
    const commOptions = this.scheduler.isPython ? undefined : this.#commOptions;
    for await (const report of follow(this.#host, states, { ...how, commOptions, signal: deadline.signal })) {
      // Reports have a connection of their own. The Futures must know of a failure before the program does.
      if (report.status === "error" && commOptions !== undefined) await this.scheduler.caughtUp(deadline);
      yield report;
    }
  }
}
