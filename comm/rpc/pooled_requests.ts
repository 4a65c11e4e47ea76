/**
 * The requests over the connections of a pool: how many run at once, and their timeouts, cancellation and
 * minimum transfer rate. Source: `PooledRPCCall` in `distributed/core.py`.
 *
 * A comm carries one request at a time; concurrent requests to one peer use several comms
 * (`adaptive_concurrency.ts` decides how many).
 */

import { onAbort } from "../../internal/async/abort.ts";
import { Deadline, orAborted } from "../../internal/async/deadline.ts";
import { TimeoutError } from "../../internal/errors.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import type { FieldsOf, Operation } from "../../protocol/messages/types/operation_table.ts";
import type { Comm } from "../core/comm.ts";
import type { ConnectOptions } from "../core/connect.ts";
import type { Platform } from "../core/injected_dependencies.ts";
import type { Throttle, Throttles } from "./adaptive_concurrency.ts";
import { CANCEL_REQUEST, isWait, mayCancel } from "./cancel_request.ts";
import { RpcError } from "./errors.ts";
import type { Latency } from "./latency.ts";
import { MinRateMonitor, UnansweredError } from "./min_transfer_rate.ts";
import type { PooledConnection } from "./pooled_connection.ts";
import { withRequestRetries } from "./retries.ts";
import { callWith, type OnPart } from "./send_recv.ts";

/** Internal abort reason for a request whose timeout expires while it waits for a connection. */
const DUE = new TimeoutError("Timed out waiting for a connection");

/** Timeout and maximum number of attempts for opening one connection. */
export type DialLimits = Pick<ConnectOptions, "timeout" | "tries">;

/** The options of a pool that concern its requests. */
export interface RequestOptions extends Pick<ConnectOptions, "retries" | "silenceTimeout"> {
  /**
   * Address of the scheduler: its certificate must allow that role. All other peers must have the role
   * `expect`.
   */
  readonly scheduler?: Address | undefined;
  /**
   * Latency to the scheduler, which the pool updates with its own samples. Default: low latency is assumed.
   */
  readonly distance?: Latency | undefined;
}

/** The source of connections. `ConnectionPool` documents these members. */
interface Connections {
  readonly isClosed: boolean;
  readonly isRetired: boolean;
  hasIdle(address: Address): boolean;
  hasConnectionTo(address: Address): boolean;
  takeIdle(address: Address): PooledConnection | undefined;
  acquire(address: Address, signal?: AbortSignal, limits?: DialLimits): Promise<PooledConnection>;
  release(connection: PooledConnection): void;
  keepIdle(connection: PooledConnection): void;
  drop(connection: PooledConnection): void;
  dropIdle(address: Address): void;
}

/** The requests in progress of one pool. */
export class PooledRequests {
  readonly #pool: Connections;
  readonly #throttles: Throttles;
  readonly #options: RequestOptions;
  readonly #platform: Platform;
  readonly #rateMonitors = new Set<MinRateMonitor>();
  #blocking = 0;
  /** Aborts the dial that goes on after its request was aborted; undefined if there is none. */
  #spareDial: AbortController | undefined;

  constructor(pool: Connections, throttles: Throttles, options: RequestOptions, platform: Platform) {
    this.#pool = pool;
    this.#throttles = throttles;
    this.#options = options;
    this.#platform = platform;
  }

  /** Number of blocking requests (`mayWait`) in progress. */
  get blocking(): number {
    return this.#blocking;
  }

  /** Whether a new request would queue behind other requests with the same operation and peer. */
  wouldWait(address: Address, op: string): boolean {
    return !this.#pool.hasIdle(address) && this.#throttles.isFull(address, op);
  }

  /** Rejects the requests to `address` that are queued. */
  rejectQueued(address: Address, reason: unknown): void {
    for (const throttle of this.#throttles.to(address)) throttle.rejectWaiters(reason);
  }

  /** Aborts the dial that no request waits for any more. */
  abortSpareDial(): void {
    this.#spareDial?.abort();
  }

  call<Request, Reply>(
    address: Address,
    operation: Operation<Request, Reply>,
    request: FieldsOf<Request>,
    signal: AbortSignal | undefined,
    dial: DialLimits | undefined,
    onPart: OnPart<Reply> | undefined,
  ): Promise<Reply> { // hot: per request
    const seconds = operation.isTimed === true ? (request as { readonly timeout?: unknown }).timeout : null;
    if (typeof seconds === "number") {
      return this.#callWithin(seconds, address, operation, request, signal, dial);
    }
    const { retries } = this.#options;
    if (operation.isRetried !== true || retries === undefined || retries.count === 0) {
      return this.#callOnce(address, operation, request, signal, dial, onPart);
    }
    const ask = () => this.#callOnce(address, operation, request, signal, dial, onPart);
    return withRequestRetries(ask, retries, this.#platform, signal);
  }

  /**
   * Sends a request that has a `timeout` field, which is reduced by the time that the request spent queued.
   * If the timeout expires while the request is queued, the request skips the queue and is sent with a
   * timeout of 0. The peer then replies immediately, and the operation may still succeed.
   */
  async #callWithin<Request, Reply>(
    seconds: number,
    address: Address,
    operation: Operation<Request, Reply>,
    request: FieldsOf<Request>,
    signal: AbortSignal | undefined,
    dial: DialLimits | undefined,
  ): Promise<Reply> {
    const { clock } = this.#platform;
    const began = clock.now();
    const isDue = seconds === 0;
    const throttle = this.#throttles.of(address, isDue ? `${operation.op} at once` : operation.op, !isDue);
    let timeout = seconds;
    try {
      using limit = new Deadline({ signal, timeout: isDue ? Infinity : 1000 * seconds }, () => DUE, clock);
      const wait = throttle.enter(this.#pool.hasIdle(address), limit.signal);
      if (wait !== undefined) {
        await wait;
        timeout = Math.max(seconds - (clock.now() - began) / 1000, 0);
      }
    } catch (error) {
      if (error !== DUE) throw error;
      return await this.#callWithin(0, address, operation, request, signal, dial);
    }
    return await this.#send(throttle, undefined, address, operation, { ...request, timeout }, signal, dial);
  }

  #callOnce<Request, Reply>(
    address: Address,
    operation: Operation<Request, Reply>,
    request: FieldsOf<Request>,
    signal: AbortSignal | undefined,
    dial: DialLimits | undefined,
    onPart: OnPart<Reply> | undefined,
  ): Promise<Reply> { // hot: per request
    const throttle = this.#throttles.of(address, operation.op, operation.isTimed === true);
    const wait = throttle.enter(this.#pool.hasIdle(address), signal);
    return this.#send(throttle, wait, address, operation, request, signal, dial, onPart);
  }

  /** Waits until `throttle` admits another concurrent request, sends the request, then leaves `throttle`. */
  async #send<Request, Reply>(
    throttle: Throttle,
    wait: Promise<void> | undefined,
    address: Address,
    operation: Operation<Request, Reply>,
    request: FieldsOf<Request>,
    signal: AbortSignal | undefined,
    dial: DialLimits | undefined,
    onPart?: OnPart<Reply>,
  ): Promise<Reply> { // hot: per request
    if (wait !== undefined) await wait;
    const blocking = operation.mayWait === true ? 1 : 0;
    this.#blocking += blocking;
    let connection: PooledConnection | undefined;
    try {
      const isOver = this.#pool.isClosed || signal?.aborted === true;
      const idle = isOver ? undefined : this.#pool.takeIdle(address);
      if (signal !== undefined && !isOver && isWait(operation)) {
        connection = idle ?? await this.#acquireForWait(address, signal, dial);
        return await this.#wait(connection, operation, request, signal);
      }
      connection = idle ?? await this.#pool.acquire(address, signal, dial);
      return await this.#ask(connection, operation, request, signal, onPart);
    } catch (error) {
      // The peer is unreachable, so fail the queued requests too. Otherwise they would dial a few at a time,
      // and the last one would wait for the sum of all timeouts.
      if (connection === undefined && signal?.aborted !== true && !this.#pool.hasConnectionTo(address)) {
        throttle.rejectWaiters(error);
      }
      throw error;
    } finally {
      this.#blocking -= blocking;
      throttle.leave();
    }
  }

  /**
   * Sends a request that may block. An abort cancels the request by a message if the peer supports that, and
   * the connection returns to the pool when the peer has replied.
   */
  async #wait<Request, Reply>(
    connection: PooledConnection,
    operation: Operation<Request, Reply>,
    request: FieldsOf<Request>,
    signal: AbortSignal,
  ): Promise<Reply> {
    if (signal.aborted) this.#pool.keepIdle(connection);
    signal.throwIfAborted();
    const { comm, next: reply } = connection;
    const stop = onAbort(signal, () => {
      // If the connection has a new pending read, the reply has arrived, and another request may be using it.
      if (connection.next !== reply) return;
      if (mayCancel(comm) && !this.#pool.isRetired) comm.write(CANCEL_REQUEST).catch(() => {});
      else this.#pool.drop(connection);
    });
    try {
      return await orAborted(this.#ask(connection, operation, request, undefined, undefined), signal);
    } catch (error) {
      throw signal.aborted ? signal.reason : error;
    } finally {
      stop();
    }
  }

  /**
   * Gets a connection for a request that may block. After an abort, the dial goes on and leaves an idle
   * connection. Otherwise a caller that polls with a signal that is shorter than a handshake would never get
   * one. Only one dial at a time goes on like this.
   */
  async #acquireForWait(
    address: Address,
    signal: AbortSignal,
    limits: DialLimits | undefined,
  ): Promise<PooledConnection> {
    const dial = new AbortController();
    const acquiring = this.#pool.acquire(address, dial.signal, limits);
    try {
      return await orAborted(acquiring, signal);
    } catch (error) {
      if (!signal.aborted) throw error;
      if (this.#spareDial === undefined && !this.#pool.isRetired) this.#spareDial = dial;
      else dial.abort(error);
      void acquiring.then((connection) => this.#pool.keepIdle(connection), () => {}).finally(() => {
        if (this.#spareDial === dial) this.#spareDial = undefined;
      });
      throw error;
    }
  }

  /**
   * Opens a replacement for a silent connection, which may be dead although its peer is healthy. If no
   * connection can be opened, throws the error `unanswered`.
   */
  async #renew(
    address: Address,
    signal: AbortSignal | undefined,
    unanswered: Error,
  ): Promise<PooledConnection> {
    this.#pool.dropIdle(address);
    const limits = { timeout: this.#options.silenceTimeout, tries: 1 };
    // Use a deadline in addition to the dial timeout, so that waiting for room in a full pool is limited too.
    using deadline = new Deadline({ signal, ...limits }, () => unanswered, this.#platform.clock);
    try {
      return await this.#pool.acquire(address, deadline.signal, limits);
    } catch (error) {
      throw signal?.aborted === true ? error : unanswered;
    }
  }

  async #ask<Request, Reply>(
    connection: PooledConnection,
    operation: Operation<Request, Reply>,
    request: FieldsOf<Request>,
    signal: AbortSignal | undefined,
    onPart: OnPart<Reply> | undefined,
    mayRenew = true,
  ): Promise<Reply> { // hot: per request
    const monitor = this.#rateMonitorFor(connection.comm, operation);
    const { distance, scheduler } = this.#options;
    const { clock } = this.#platform;
    const began = distance?.isFar === true && connection.comm.peerAddress === scheduler
      ? clock.now()
      : undefined;
    try {
      const given = monitor === undefined ? signal : joined(signal, monitor.signal);
      const reply = await callWith(connection.comm, operation, request, given, connection.answer, onPart);
      if (began !== undefined) distance?.note(clock.now() - began);
      this.#pool.release(connection);
      return reply;
    } catch (error) {
      // After an error reply the connection is reusable; after any other error its state is unknown.
      if (error instanceof RpcError) this.#pool.release(connection);
      else this.#pool.drop(connection);
      if (!mayRenew || !(error instanceof UnansweredError && error.isConnectionSilent)) throw error;
      monitor?.[Symbol.dispose]();
      const other = await this.#renew(connection.comm.peerAddress, signal, error);
      return await this.#ask(other, operation, request, signal, onPart, false);
    } finally {
      monitor?.[Symbol.dispose](); // faster than `using`, which has a cost even for undefined
    }
  }

  /**
   * Returns a monitor that enforces a minimum transfer rate, if the operation fetches task results. A slow
   * worker is not worth waiting for, because other workers can provide the results.
   */
  #rateMonitorFor(comm: Comm, { hasMinRate }: Operation): MinRateMonitor | undefined { // hot: per request
    const { silenceTimeout = Infinity } = this.#options;
    if (hasMinRate !== true || silenceTimeout === Infinity || comm.receivedBytes === undefined) {
      return undefined;
    }
    return new MinRateMonitor(comm, silenceTimeout, this.#platform.clock, this.#rateMonitors);
  }
}

function joined(signal: AbortSignal | undefined, other: AbortSignal): AbortSignal {
  return signal === undefined ? other : AbortSignal.any([signal, other]);
}
