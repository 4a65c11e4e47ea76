/**
 * A client's requests and coordination messages to its scheduler. Requests use other connections than the
 * message stream, so this module also keeps them in order with it.
 */

import { CommClosed } from "../../comm/core/errors.ts";
import type { ConnectionPool } from "../../comm/rpc/pool.ts";
import { Deadline, type DeadlineOptions, orAborted } from "../../internal/async/deadline.ts";
import { DistributedError } from "../../internal/errors.ts";
import type { MessageLimits } from "../../protocol/framing/message_limits.ts";
import type { Address, ClientId } from "../../protocol/messages/types/field_validators.ts";
import type { FieldsOf, Operation } from "../../protocol/messages/types/operation_table.ts";
import type { SendMessage } from "../state/stimulus.ts";
import type { Driver } from "./driver.ts";
import type { Lifecycle } from "./lifecycle.ts";
import type { Reconnector } from "./reconnector.ts";
import { RepeatedRequests } from "./repeated_requests.ts";
import type { TopicListener } from "./topic_listeners.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { runningWorkers } from "./wait_for_workers.ts";

/** Constructor arguments of a {@linkcode SchedulerClient}. */
interface SchedulerClientParts {
  readonly lifecycle: Lifecycle;
  readonly reconnector: Reconnector;
  readonly driver: Driver;
  readonly pool: ConnectionPool;
  readonly clock: Clock;
  readonly isJournaled: boolean;
}

/** The scheduler, as one session talks to it. */
export class SchedulerClient {
  readonly #lifecycle: Lifecycle;
  readonly #reconnector: Reconnector;
  readonly #driver: Driver;
  readonly #pool: ConnectionPool;
  readonly #clock: Clock;
  /** Undefined unless the session survives a restart of the scheduler. */
  readonly #repeats: RepeatedRequests | undefined;
  /** Set while requests must wait for the scheduler to acknowledge a message that `sendAhead` sent. */
  #barrier: Promise<void> | undefined;
  /** Pending calls of {@linkcode SchedulerClient.sendDurably}. */
  readonly #commits = new Set<Promise<void>>();

  constructor({ lifecycle, reconnector, driver, pool, clock, isJournaled }: SchedulerClientParts) {
    this.#lifecycle = lifecycle;
    this.#reconnector = reconnector;
    this.#driver = driver;
    this.#pool = pool;
    this.#clock = clock;
    this.#repeats = isJournaled ? new RepeatedRequests(this, lifecycle, clock) : undefined;
  }

  /** The client's id on the scheduler. With Dask's scheduler it changes in a reconnect. */
  get clientId(): ClientId {
    return this.#reconnector.id;
  }

  /** The scheduler's address, as it was passed in. */
  get address(): Address {
    return this.#reconnector.connection.address;
  }

  /** Size limits for messages to the scheduler. */
  get limits(): MessageLimits {
    return this.#reconnector.connection.limits;
  }

  /** Whether the scheduler is Dask's Python scheduler. */
  get isPython(): boolean {
    return this.#reconnector.connection.isPython;
  }

  /** Whether the session survives a restart of the scheduler. */
  get isJournaled(): boolean {
    return this.#repeats !== undefined;
  }

  /**
   * Guards a feature that Dask's scheduler lacks. `reason` completes the error message.
   *
   * @throws {DistributedError} If the scheduler is Dask's Python scheduler.
   */
  refuseOnDask(reason: string): void {
    if (!this.isPython) return;
    throw new DistributedError(
      "PYTHON_SCHEDULER",
      `The scheduler at "${this.address}" is Dask's Python scheduler, which ${reason}`,
    );
  }

  /**
   * Sends a request.
   *
   * @param options A timeout and signal, or the deadline of the enclosing wait.
   * @param what Names the awaited thing in the timeout error.
   */
  async ask<Request, Reply>(
    operation: Operation<Request, Reply>,
    request: FieldsOf<Request>,
    options: DeadlineOptions | undefined,
    what: string,
  ): Promise<Reply> {
    const lifecycle = this.#lifecycle;
    lifecycle.checkOpen();
    const isLimited = options !== undefined && !(options instanceof Deadline);
    const wait = isLimited ? lifecycle.deadline(options, what) : lifecycle.activity.wait();
    const signal = (wait instanceof Deadline ? wait : options)?.signal;
    try {
      if (this.#reconnector.pending !== undefined) await this.whenReconnected(signal);
      if (this.#barrier !== undefined) await orAborted(this.#barrier, signal);
      this.#driver.hurry(); // Send the buffered stream messages first, because the reply may depend on them.
      const send = (fields: FieldsOf<Request>) => this.#pool.call(this.address, operation, fields, signal);
      return await (this.#repeats?.request(operation.op, (id) => send({ ...request, ...id }), signal) ??
        send(request));
    } catch (error) {
      if (error instanceof CommClosed) lifecycle.checkOpen();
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
    using deadline = this.#lifecycle.deadline(options, `${count} workers`);
    return await runningWorkers(this, this.#clock, { count, names, deadline });
  }

  /** Calls `attempt`, and again after each outage of a scheduler that has a journal. */
  despiteRestarts<Reply>(attempt: () => Promise<Reply>, signal: AbortSignal | undefined): Promise<Reply> {
    return this.#repeats?.repeat(attempt, signal) ?? attempt();
  }

  /** Waits until a reconnect in progress has finished. */
  async whenReconnected(signal: AbortSignal | undefined): Promise<void> {
    if (this.#reconnector.pending === undefined) return;
    await orAborted(this.#reconnector.pending, signal);
    this.#lifecycle.checkOpen();
  }

  /** Sends a message on the stream, after all earlier messages. */
  send(message: SendMessage["message"]): void {
    this.#lifecycle.checkOpen();
    this.#driver.handleNow([{ op: "send", message }]);
  }

  /**
   * Sends a message, and holds back later requests until it is acknowledged or the scheduler is gone. They
   * would otherwise overtake a message that is queued behind a large graph.
   */
  sendAhead(message: SendMessage["message"]): void {
    this.send(message);
    this.holdRequests();
  }

  /** Holds back later requests until all messages so far are acknowledged, or the scheduler is gone. */
  holdRequests(): void {
    const barrier = this.#barrier = this.#requestAck();
    void barrier.then(() => this.#barrier === barrier && (this.#barrier = undefined));
  }

  /**
   * Sends a message. If the scheduler has a journal, resolves only when the message is committed, which takes
   * as long as its disk is full.
   *
   * @throws {SchedulerClosed} If the session has ended, or the scheduler is lost first.
   */
  async sendDurably(message: SendMessage["message"]): Promise<void> {
    this.send(message);
    if (!this.isJournaled) return;
    const committed = this.#untilCommitted();
    this.#commits.add(committed);
    await committed.finally(() => this.#commits.delete(committed));
    if (this.#lifecycle.failure !== undefined) throw this.#lifecycle.failure;
  }

  /** The waits of {@linkcode SchedulerClient.sendDurably} that have not ended. */
  get pendingCommits(): ReadonlySet<Promise<void>> {
    return this.#commits;
  }

  /** Resolves when all messages so far are in the journal, or the scheduler is gone. */
  async #untilCommitted(): Promise<void> {
    // A failed commit is acknowledged too. The scheduler tries again every second.
    do await this.acknowledged(undefined); while (
      this.#driver.commitFailure !== undefined && this.#lifecycle.failure === undefined
    );
  }

  /** Resolves when the scheduler has acknowledged all messages sent so far, or is gone. */
  async acknowledged(options: DeadlineOptions | undefined): Promise<void> {
    using deadline = this.#lifecycle.deadline(options, "the scheduler");
    await orAborted(this.#requestAck(), deadline.signal);
  }

  #requestAck(): Promise<void> {
    return this.#driver.acknowledged(this.#driver.handleNow([{ op: "beat" }]));
  }

  /** Resolves when all reports that the scheduler has sent so far have arrived, or the scheduler is gone. */
  caughtUp(options: DeadlineOptions): Promise<void> {
    this.send({ op: "client-desires-keys", keys: [] }); // a no-op that the scheduler must acknowledge
    return this.acknowledged(options);
  }

  /** Calls `listener` with each event of a topic, until the returned function is called. */
  listen(topic: string, listener: TopicListener): () => void {
    const { listeners } = this.#driver;
    if (!this.isPython) listeners.checkRoom(topic);
    if (listeners.add(topic, listener)) this.send({ op: "subscribe-topic", topic });
    return () => {
      const wasLast = listeners.remove(topic, listener);
      if (wasLast && !this.#lifecycle.hasEnded) this.send({ op: "unsubscribe-topic", topic });
    };
  }
}
