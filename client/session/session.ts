/**
 * The implementation of a client: the requests, waits and Futures of one registration. `reconnect.ts` keeps
 * the connection to the scheduler alive, `driver.ts` drives the state machine, and `client/state/` is that
 * machine.
 */

import type { Comm } from "../../comm/core/comm.ts";
import { type Platform, systemPlatform } from "../../comm/core/injected_dependencies.ts";
import { CommClosed } from "../../comm/core/errors.ts";
import { DistributedError, messageOf, TimeoutError } from "../../internal/errors.ts";
import { inParts } from "../../comm/rpc/split_requests.ts";
import type { CommOptions } from "../../comm/core/connection_options.ts";
import type { ConnectionPool } from "../../comm/rpc/pool.ts";
import { clientPool } from "../connection/multiplexed_connection_pool.ts";
import type { Config } from "../../runtime/config/config.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import { Deadline, type DeadlineOptions, orAborted } from "../../internal/async/deadline.ts";
import {
  type ClientStreamMessage,
  FIRE_AND_FORGET,
  type GraphAnnotations,
  type TaskRow,
} from "../../protocol/messages/streams/client_to_scheduler.ts";
import type { Address, ClientId, Key } from "../../protocol/messages/types/field_validators.ts";
import { isKeyInUse } from "../../protocol/messages/types/keys.ts";
import { isSchedulerFull } from "../../protocol/messages/types/scheduler_full.ts";
import { Pickled } from "../../protocol/msgpack/serialized.ts";
import { NoWorkerWarning, runningWorkers } from "../connection/wait_for_workers.ts";
import type { FieldsOf, Operation } from "../../protocol/messages/types/operation_table.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import type { MessageLimits } from "../../protocol/framing/message_limits.ts";
import { decodeError } from "../../protocol/values/errors/remote_error.ts";
import { Credentials } from "../../security/live/certificate_watcher.ts";
import { UnsharedFolders } from "../cache/unshared_folders.ts";
import { CancelledError, SchedulerClosed } from "../futures/errors.ts";
import { taskError } from "../futures/task_error.ts";
import {
  type CancelOptions,
  type Future,
  type FutureOwner,
  logLastUnobserved,
  logUnobserved,
  makeFuture,
  markObserved,
  noteRun,
} from "../futures/future.ts";
import type { ProgressReport } from "../futures/progress_report.ts";
import { UnawaitedTasks } from "../futures/unawaited_tasks.ts";
import type { Watchers } from "../futures/task_callbacks.ts";
import type { FetchWindow } from "../futures/prefetch_window.ts";
import { follow } from "../fetch/progress_feed.ts";
import { ResultFetcher } from "../fetch/result_fetcher.ts";
import { TaskValues } from "../fetch/task_values.ts";
import { WorkerRoutes } from "../fetch/worker_reachability.ts";
import { awaitFireAndForget, Reconnector, warnOfFireAndForget } from "../connection/reconnect.ts";
import { ClientActivity, Wait } from "../connection/client_activity.ts";
import { Driver } from "../connection/driver.ts";
import { connectAndRegister, type SessionOptions, type SessionSettings } from "./connect.ts";
import type { FirstConnection } from "../connection/register.ts";
import type { SchedulerConnection } from "../connection/scheduler_connection.ts";
import type { TopicListener } from "../shared/requests.ts";
import { sharesMemory } from "../connection/inproc_payload_copies.ts";
import { SharedTasks } from "../submit/shared_tasks.ts";
import { LargeArguments } from "../submit/large_arguments.ts";
import { SubmitSpans } from "../submit/tracing.ts";
import { ClientState, type ClientStateOptions } from "../state/client_state.ts";
import { describeTasks, type KeyState, type Siblings } from "../state/key_state.ts";
import type { Announce, FunctionBody, SendMessage } from "../state/stimulus.ts";
import { RepeatedRequests } from "../connection/repeated_requests.ts";

const logger = getLogger("distributed.client");

/** Milliseconds by which `Session.later` defers work: long enough not to delay a series of tasks. */
const DEFER_MS = 1000;

/** Creates the state machine. Tests pass one that validates itself, or has an injected bug. */
export type MakeState = (options: ClientStateOptions) => ClientState;

/** Constructor arguments of a session. */
interface SessionParts extends SessionSettings {
  /** Creates the state machine. */
  readonly makeState: MakeState;
}

/** A registered client of one scheduler. */
export class Session implements FutureOwner {
  /** Clock, ids and network. */
  readonly platform: Platform;
  /** Comms for requests, to workers and to the scheduler. */
  readonly pool: ConnectionPool;
  /** Certificates and keys, kept up to date. */
  readonly credentials: Credentials;
  /** Whether payloads must be copied, because the cluster runs in this process. */
  readonly sharesMemory: boolean;
  /** Warns about arguments that should be scattered instead. */
  readonly largeArguments: LargeArguments;
  /** Decides whether requests go to workers directly or through the scheduler. */
  readonly routes: WorkerRoutes;
  /** Configuration. */
  readonly config: Config;
  /** Checks calls that may share a task with an earlier one. */
  readonly sharedTasks: SharedTasks = new SharedTasks();
  /** Creates tracing spans for submitted tasks; undefined if tracing is off. */
  readonly spans: SubmitSpans | undefined = SubmitSpans.open();
  /** The tasks that the program submitted, and has not waited for. */
  readonly unawaited: UnawaitedTasks = new UnawaitedTasks({
    states: () => this.#driver.states(),
    release: (states) => this.release(states),
  });
  /** Whether more workers than those with these names may come. A cluster of this program replaces it. */
  canGrow: (workers: readonly string[]) => boolean = () => true;
  readonly #parts: SessionParts;
  readonly #reconnector: Reconnector;
  readonly #driver: Driver;
  /** Tracks whether user code is using or waiting for this client. */
  readonly use: ClientActivity;
  readonly #values: TaskValues;
  /** Resources to dispose of when the session ends; undefined afterwards. */
  #owned: Set<Disposable> | undefined = new Set();
  /** The local cache folders in use. */
  readonly cacheFolders: UnsharedFolders = new UnsharedFolders(this);
  readonly #noWorkerWarning = new NoWorkerWarning(this);
  #closing: Promise<void> | undefined;
  /** Aborted when the client closes or is halted. */
  readonly #closed = new AbortController();
  /** Set while requests must wait for the scheduler to acknowledge a message that `sayAhead` sent. */
  #ahead: Promise<void> | undefined;
  /** Why the scheduler was lost or the session was halted; undefined until then. */
  #lost: Error | undefined;
  /** Undefined unless the session survives a restart of the scheduler. */
  readonly #repeats: RepeatedRequests | undefined;
  /** Pending calls of {@linkcode Session.sayDurably}. */
  readonly #committing = new Set<Promise<void>>();
  /** Number of the last fire-and-forget message. */
  #lastFireAndForget = 0;

  private constructor(first: FirstConnection, parts: SessionParts) {
    const { client, comm, distance, start: { heard, relays } } = first;
    const { commOptions, platform, registration: { ticket } } = parts;
    const { clock } = platform;
    this.#parts = parts;
    this.platform = platform;
    this.largeArguments = new LargeArguments(parts.largeBytes);
    this.config = parts.config;
    const scheduler = comm.peerAddress;
    const pool = this.pool = clientPool(comm, {
      ...commOptions,
      expect: "worker",
      scheduler,
      distance,
      platform,
    });
    this.routes = new WorkerRoutes({ pool, clock, mayDial: parts.isDirect, relays, distance });
    this.credentials = new Credentials(commOptions.context);
    this.sharesMemory = sharesMemory(scheduler);
    this.#reconnector = new Reconnector(first, parts, pool, {
      signal: this.#closed.signal,
      needsConnection: () => this.#needsConnection,
      hasUnconfirmedFireAndForget: () => this.#hasUnconfirmedFireAndForget(),
      resubscribe: (message) => this.status === "running" && this.say(message),
      onUnsendable: (message, error) => this.#onUnsendable(message, error),
      onLost: (cause, failure) => this.#end(cause, failure),
    });
    const heartbeat = Math.min(parts.heartbeatMs, this.pool.liveness.beatMs(comm));
    const [sendsAcks, mayResume] = [heard !== undefined, ticket !== undefined];
    const isJournaled = ticket?.isJournaled === true;
    this.#repeats = isJournaled ? new RepeatedRequests(this, this.#closed.signal) : undefined;
    this.#driver = new Driver({
      state: parts.makeState({ client, heartbeat, now: clock.now(), sendsAcks, mayResume, isJournaled }),
      clock,
      connection: this.#connection,
      collectsGarbage: parts.collectsGarbage,
      onEnded: (states) => this.unawaited.onEnded(states).forEach((orphan) => logUnobserved(this, orphan)),
    });
    const fetcher = new ResultFetcher(pool, scheduler, platform, this.routes);
    this.#values = new TaskValues(this, this.#driver, fetcher);
    this.use = new ClientActivity(this.#driver.watchers);
    this.#reconnector.start(this.#driver, first);
  }

  /**
   * Connects to the scheduler at `address`, or at the one that `options` or the configuration name, and
   * registers.
   */
  static async open(
    address: string | undefined,
    options: SessionOptions,
    platform: Platform = systemPlatform,
    makeState: MakeState = (given) => new ClientState(given),
  ): Promise<Session> {
    const { first, settings } = await connectAndRegister(address, options, platform);
    return new Session(first, { ...settings, makeState });
  }

  /** The current connection to the scheduler. */
  get #connection(): SchedulerConnection {
    return this.#reconnector.connection;
  }

  /** The client's id on the scheduler. With Dask's scheduler it changes in a reconnect. */
  get id(): ClientId {
    return this.#reconnector.id;
  }

  /** The scheduler's address, as it was passed in. */
  get schedulerAddress(): Address {
    return this.#connection.address;
  }

  /** Size limits for messages to the scheduler. */
  get limits(): MessageLimits {
    return this.#connection.limits;
  }

  /** Certificates and limits of this client's connections. */
  get commOptions(): CommOptions {
    return this.#parts.commOptions;
  }

  /** All open comms of this client. */
  get openComms(): Comm[] {
    return [this.#connection.comm, ...this.pool.openComms];
  }

  /** The client's status, with Dask's names; `"connecting"` during a reconnect. */
  get status(): "running" | "connecting" | "closed" {
    if (this.#closing !== undefined || this.#lost !== undefined) return "closed";
    return this.#reconnector.pending === undefined ? "running" : "connecting";
  }

  /** @throws {SchedulerClosed} If the session has ended. */
  checkOpen(): void {
    if (this.#lost === undefined && !this.#closing) return;
    this.use.onRefused();
    throw this.#lost ?? new SchedulerClosed(this.schedulerAddress, this.use.refusal);
  }

  /** Whether the scheduler is Dask's Python scheduler. */
  get isPython(): boolean {
    return this.#connection.isPython;
  }

  /** Whether the session survives a restart of the scheduler. */
  get isJournaled(): boolean {
    return this.#repeats !== undefined;
  }

  /** Calls `attempt`, and again after each outage of a scheduler that has a journal. */
  despiteRestarts<Reply>(attempt: () => Promise<Reply>, signal: AbortSignal | undefined): Promise<Reply> {
    return this.#repeats?.repeat(attempt, signal) ?? attempt();
  }

  /**
   * Guards a feature that Dask's scheduler lacks. `reason` completes the error message.
   *
   * @throws {DistributedError} If the scheduler is Dask's Python scheduler.
   */
  refuseOnDask(reason: string): void {
    if (!this.#connection.isPython) return;
    throw new DistributedError(
      "PYTHON_SCHEDULER",
      `The scheduler at "${this.schedulerAddress}" is Dask's Python scheduler, which ${reason}`,
    );
  }

  /** Returns the state of a key that this client holds a Future of. */
  get(key: Key): KeyState | undefined {
    return this.#driver.get(key);
  }

  /** Registers a Future of a task; the message is sent at the end of the event-loop turn. */
  submit( // hot: per task
    fn: FunctionBody,
    row: TaskRow,
    annotations: GraphAnnotations,
    inputs: readonly KeyState[] = [],
    canceller?: AbortSignal,
  ): KeyState {
    if (annotations.retry_policy !== undefined) {
      this.refuseOnDask('supports no retry policies: give "retries" as a number');
    }
    if (annotations.limit !== undefined) {
      this.refuseOnDask(
        'can\'t enforce "rate" or "concurrency": use this package\'s scheduler, or a Semaphore in the tasks',
      );
    }
    if (this.isPython && !(row[1] instanceof Pickled)) {
      this.#noWorkerWarning.scheduleCheck(annotations.actor === true ? "Actors" : "Tasks");
    }
    const state = this.#driver.want({ op: "submit", fn, row, annotations, inputs, canceller });
    this.unawaited.link(state, inputs);
    return state;
  }

  useCache(folder: string): void {
    this.refuseOnDask('does not support the option "cache": use this package\'s scheduler');
    this.cacheFolders.add(folder);
  }

  /** Releases one Future of each of `states`. */
  release(states: readonly KeyState[]): void {
    this.#driver.handle([{ op: "release", keyRefs: states }]);
  }

  /**
   * Registers a Future of a key that may already be on the cluster; {@linkcode KeyState.ended} shows whether
   * its task has ended.
   */
  desire(key: Key, canceller?: AbortSignal): KeyState {
    return this.#driver.want({ op: "desire", key, canceller });
  }

  /** Registers a Future of a value that is being uploaded to the scheduler. */
  expect(key: Key): KeyState {
    return this.#driver.want({ op: "desire", key, isComing: true });
  }

  /** Registers a Future of a value that was stored on `workers`, and informs the scheduler. */
  announce(value: Omit<Announce, "op">): KeyState {
    return this.#driver.want({ op: "announce", ...value });
  }

  /**
   * Returns a Future of `state`. With `siblings`, the task runs to its end unless the program waits for it.
   */
  future<T>(state: KeyState, siblings?: Siblings): Future<T> {
    this.use.calls++;
    if (siblings !== undefined) this.unawaited.add(state, siblings);
    return makeFuture<T>(this, state);
  }

  /** Calls `watcher` once, when the task ends. The task must not have ended yet. */
  watch(state: KeyState, watcher: () => void): void {
    this.#driver.watchers.add(state, watcher);
  }

  /** Removes a watcher. */
  unwatch(state: KeyState, watcher: () => void): void {
    this.#driver.watchers.remove(state, watcher);
  }

  /** Calls `listener` with each task that fails or is cancelled, until the result is disposed of. */
  onFailure(listener: (state: KeyState) => void): Disposable {
    const { failureListeners } = this.#driver;
    failureListeners.add(listener);
    return { [Symbol.dispose]: () => void failureListeners.delete(listener) };
  }

  /** Callbacks that wait until a result is lost, or its holders change. */
  get changes(): Watchers {
    return this.#driver.changes;
  }

  /**
   * Sends a request to the scheduler.
   *
   * @param options A timeout and signal, or the deadline of the enclosing wait.
   */
  async ask<Request, Reply>(
    operation: Operation<Request, Reply>,
    request: FieldsOf<Request>,
    options: DeadlineOptions | undefined,
    what: string,
  ): Promise<Reply> {
    this.checkOpen();
    const isLimited = options !== undefined && !(options instanceof Deadline);
    const wait = isLimited ? this.deadline(options, what) : this.use.wait();
    const signal = (wait instanceof Deadline ? wait : options)?.signal;
    try {
      if (this.#reconnector.pending !== undefined) await this.whenReconnected(signal);
      if (this.#ahead !== undefined) await orAborted(this.#ahead, signal);
      this.#driver.hurry(); // Send the buffered stream messages first, because the reply may depend on them.
      const send = (fields: FieldsOf<Request>) =>
        this.pool.call(this.schedulerAddress, operation, fields, signal);
      return await (this.#repeats?.request(operation.op, (id) => send({ ...request, ...id }), signal) ??
        send(request));
    } catch (error) {
      if (error instanceof CommClosed) this.checkOpen();
      throw error;
    } finally {
      wait[Symbol.dispose](); // called explicitly, because `using` is slower
    }
  }

  /**
   * Waits until `count` workers are running. Returns their addresses.
   *
   * @param names Addresses, names or hosts of the workers that count; null for all.
   */
  async runningWorkers(
    count: number,
    names: readonly string[] | null,
    options: DeadlineOptions | undefined,
  ): Promise<readonly Address[]> {
    using deadline = this.deadline(options, `${count} workers`);
    return await runningWorkers(this, this.isPython, { count, names, deadline });
  }

  /** Has the scheduler run tasks to completion, even if no client wants their results. */
  runToEnd(states: readonly KeyState[]): void {
    this.say({ op: "client-desires-keys", keys: states.map(({ key }) => key), client: FIRE_AND_FORGET });
    this.#lastFireAndForget = this.#driver.handle([]).last;
    this.unawaited.markAwaited(states);
  }

  /** Waits until the scheduler has the fire-and-forget tasks, and warns if they may be lost. */
  async confirmFireAndForget(): Promise<void> {
    if (this.#hasUnconfirmedFireAndForget()) {
      await awaitFireAndForget(
        this,
        this.#parts.registration,
        () => this.#lost ?? this.#driver.commitFailure,
      );
    } else if (this.#lastFireAndForget > 0 && this.#driver.commitFailure !== undefined) {
      warnOfFireAndForget(this.#driver.commitFailure);
    }
  }

  /** Waits until a reconnect in progress has finished. */
  async whenReconnected(signal: AbortSignal | undefined): Promise<void> {
    if (this.#reconnector.pending === undefined) return;
    await orAborted(this.#reconnector.pending, signal);
    this.checkOpen();
  }

  /** Sends a coordination message on the stream, after all earlier messages. */
  say(message: SendMessage["message"]): void {
    this.checkOpen();
    this.#driver.handleNow([{ op: "send", message }]);
  }

  /** Sends a message, and holds back later requests until it is acknowledged or the scheduler is gone. */
  sayAhead(message: SendMessage["message"]): void {
    this.say(message);
    const ahead = this.#ahead = this.#driver.answered(this.#driver.handleNow([{ op: "beat" }]));
    void ahead.then(() => this.#ahead === ahead && (this.#ahead = undefined));
  }

  async sayDurably(message: SendMessage["message"]): Promise<void> {
    this.say(message);
    if (!this.isJournaled) return;
    const committed = this.#untilCommitted();
    this.#committing.add(committed);
    await committed.finally(() => this.#committing.delete(committed));
    if (this.#lost !== undefined) throw this.#lost;
  }

  /** Resolves when all messages so far are in the journal, or the scheduler is gone. */
  async #untilCommitted(): Promise<void> {
    // A failed commit is answered too. The scheduler tries again every second.
    do await this.answered(undefined); while (
      this.#driver.commitFailure !== undefined && this.#lost === undefined
    );
  }

  /** Calls `listener` with each event of a topic, until the returned function is called. */
  listen(topic: string, listener: TopicListener): () => void {
    const { listeners } = this.#driver;
    if (!this.isPython) listeners.checkRoom(topic);
    if (listeners.add(topic, listener)) this.say({ op: "subscribe-topic", topic });
    return () => {
      const wasLast = listeners.remove(topic, listener);
      if (wasLast && this.status !== "closed") this.say({ op: "unsubscribe-topic", topic });
    };
  }

  /**
   * Defers work that is not urgent by `DEFER_MS`, or until the session ends. This leaves the CPU to the
   * process that receives the message just sent: the operating system tends to wake that process on the
   * sender's core.
   */
  readonly later = (act: () => void): void => {
    // Don't set a timer in a simulated cluster. It has no cores to compete for, and runs with the same seed
    // must set the same timers.
    if (this.platform.isSimulated === true) return queueMicrotask(act);
    const cancel = this.platform.clock.timer(DEFER_MS, () => {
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

  /** Disposes of `resource` when the session ends. The returned function unregisters the resource. */
  own(resource: Disposable): () => void {
    if (this.#owned === undefined) resource[Symbol.dispose]();
    this.#owned?.add(resource);
    return () => void this.#owned?.delete(resource);
  }

  /** Yields the progress of tasks and their dependencies; see `progressOf`. */
  async *follow(
    states: readonly KeyState[],
    how: { readonly intervalMs: number; readonly failFast: boolean },
    options: DeadlineOptions,
  ): AsyncGenerator<ProgressReport, undefined> {
    this.unawaited.markAwaited(states);
    this.checkOpen();
    using deadline = this.deadline(options, describeTasks(states));
    const commOptions = this.#connection.isPython ? undefined : this.#parts.commOptions;
    yield* follow(this, states, { ...how, commOptions, signal: deadline.signal });
  }

  /** Has lost results brought back to workers. Their tasks count as lost until then. */
  need(states: readonly KeyState[]): void {
    this.#driver.handle([{ op: "need", keyRefs: states }]);
  }

  /** Releases one Future's reference to its key. */
  drop(state: KeyState): void { // hot: per task
    this.unawaited.onReleased(state);
    this.release([state]);
  }

  /** Cancels keys, see `Future.cancel`. Resolves when the scheduler has confirmed it, or is gone. */
  async cancel(states: readonly KeyState[], options: CancelOptions = {}): Promise<void> {
    const { force = false, reason = "cancelled by the program" } = options;
    const stimulus = { op: "cancel", keyRefs: states, force, reason } as const;
    using _wait = this.use.wait();
    await this.#driver.confirmed(this.#driver.handleNow([stimulus]));
  }

  /** Resolves when the scheduler has acknowledged all messages sent so far, or is gone. */
  async answered(options: DeadlineOptions | undefined): Promise<void> {
    using deadline = this.deadline(options, "the scheduler");
    await orAborted(this.#driver.answered(this.#driver.handleNow([{ op: "beat" }])), deadline.signal);
  }

  /** Resolves when all reports that the scheduler has sent so far have arrived, or the scheduler is gone. */
  caughtUp(options: DeadlineOptions): Promise<void> {
    this.say({ op: "client-desires-keys", keys: [] }); // a no-op that the scheduler must acknowledge
    return this.answered(options);
  }

  /** Cancels the given Futures, each with its own reason, but not other Futures of the same keys. */
  abort(keyRefs: ReadonlyMap<KeyState, string>): void {
    this.#driver.handleNow([{ op: "abort", keyRefs }]);
  }

  /** Runs failed tasks again, see `Future.retry`. */
  async retry(states: readonly KeyState[], options: DeadlineOptions | undefined): Promise<void> {
    states.forEach(noteRun);
    const { retrying } = this.#driver.handle([{ op: "retry", keyRefs: states }]);
    if (retrying.length === 0) return;
    this.unawaited.addAgain(retrying);
    const answers: (readonly Key[])[] = [];
    using deadline = this.deadline(options, "retry");
    try {
      const ask = async (keys: readonly Key[]) => {
        answers.push(
          await this.ask(SCHEDULER_OPERATIONS.retry, { keys, client: this.id }, deadline, "retry"),
        );
      };
      await inParts(retrying.map((state) => state.key), ask);
      await this.caughtUp(deadline); // wait for the reports that dependent tasks also run again
    } finally {
      this.#driver.handleNow([{ op: "retry-answer", keyRefs: retrying, running: answers.flat() }]);
    }
  }

  /** Like {@linkcode Session.untilEnded}, on behalf of the program: the tasks count as awaited. */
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
      using deadline = this.deadline(options, "the scheduler to cancel tasks");
      await orAborted(confirmation, deadline.signal);
    }
    const watched = states.filter((state) => !state.ended);
    if (watched.length === 0) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    const unwatch = watchers.addForAll(watched, resolve);
    using deadline = this.deadline(options, describeTasks(watched));
    try {
      await orAborted(promise, deadline.signal);
    } catch (error) {
      unwatch();
      throw error;
    }
  }

  /** Returns the values of states when all have ended. A result that is lost meanwhile is awaited again. */
  fetch(states: readonly KeyState[], wait?: DeadlineOptions, ahead?: FetchWindow): Promise<unknown[]> {
    return this.#values.fetch(states, wait, ahead);
  }

  /** The error of a task that failed or was cancelled. */
  errorOf(state: KeyState): Error {
    if (state.status === "error") {
      markObserved(state);
      return taskError(state.key, decodeError(state.exception), state.blame);
    }
    if (isKeyInUse(state.reason)) {
      return new DistributedError("KEY_IN_USE", `Task "${state.key}" was refused: ${state.reason}`);
    }
    if (isSchedulerFull(state.reason)) {
      return new DistributedError("SCHEDULER_FULL", `Task "${state.key}" was refused: ${state.reason}`);
    }
    return this.#lost ?? new CancelledError(state.key, state.reason);
  }

  /**
   * Returns the deadline of a wait, which the caller must dispose of. `what` names the awaited thing in the
   * timeout error.
   */
  deadline(options: DeadlineOptions | undefined, what: string): Deadline {
    const gaveUp = (ms: number) => new TimeoutError(`Gave up waiting for ${what} after ${ms} ms`);
    return new Wait(options, gaveUp, this.platform.clock, this.use);
  }

  /** Cancels all Futures with `reason`, and closes gracefully. Idempotent. */
  close(reason = "the client was closed"): Promise<void> {
    return this.#closing ??= this.#close(reason);
  }

  /** Cancels the Futures that depend on a message which can't be sent. */
  #onUnsendable(message: ClientStreamMessage, error: Error): void {
    logger.error(`Cannot send "${message.op}": ${error.message}`);
    this.#driver.handle([{ op: "unsendable", message, reason: error.message }]);
  }

  /**
   * Whether the session still needs a connection: the scheduler is not lost, and the client is not closing.
   */
  get #needsConnection(): boolean {
    return !this.#closed.signal.aborted && this.#lost === undefined;
  }

  /** Handles the final loss of the connection. `failure` is why reconnecting failed. */
  #end(cause: unknown, failure?: unknown): void {
    if (this.#needsConnection) {
      const reason = cause === undefined ? "it closed the connection gracefully" : messageOf(cause);
      const why = failure === undefined ? "" : `. ${messageOf(failure)}`;
      const text = `Lost the scheduler at "${this.schedulerAddress}": ${reason}${why}`;
      logger.error(text);
      this.#giveUp(text, { cause: failure ?? cause });
    }
    this.#disposeOwned();
  }

  /** Fails all waits and later calls. The client stays registered, with its leases, until it is closed. */
  halt(reason: string): void {
    if (!this.#needsConnection) return;
    this.unawaited.clear();
    this.#driver.handle([{ op: "flush" }]);
    this.#giveUp(reason);
    this.#closed.abort(this.#lost); // stops a reconnect
    void this.pool.close();
    this.#disposeOwned();
  }

  #giveUp(reason: string, options?: ErrorOptions): void {
    this.#lost = new SchedulerClosed(this.schedulerAddress, reason, options);
    this.#driver.handle([{ op: "disconnect", reason }]);
    this.pool.remove(this.schedulerAddress); // fails requests that are still dialling the scheduler
    this.pool.retire(); // lets fetches from workers finish
    void this.credentials.close();
  }

  #hasUnconfirmedFireAndForget(): boolean {
    return this.#driver.handle([]).answered < this.#lastFireAndForget;
  }

  #disposeOwned(): void {
    for (const resource of this.#owned ?? []) resource[Symbol.dispose]();
    this.#owned = undefined;
  }

  async #close(reason: string): Promise<void> {
    using _wait = this.use.wait();
    if (this.#lastFireAndForget > 0) await this.confirmFireAndForget();
    if (this.#committing.size > 0) await Promise.allSettled(this.#committing);
    this.#connection.stopHeartbeats();
    this.#closed.abort(new SchedulerClosed(this.schedulerAddress, this.use.refusal));
    await this.#reconnector.pending;
    logLastUnobserved(this, this.#driver.failures());
    if (this.#lost === undefined) this.#driver.handle([{ op: "flush" }, { op: "disconnect", reason }]);
    // Invalidate this client's leases before the graceful close hands its locks to other clients.
    this.#disposeOwned();
    await this.#connection.leave();
    this.#connection.abort();
    await this.#reconnector.reading;
    await Promise.all([this.pool.close(), this.credentials.close()]);
  }
}
