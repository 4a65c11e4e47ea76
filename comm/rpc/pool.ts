/**
 * A pool of connections for RPC requests. Source: `ConnectionPool` in `distributed/core.py`.
 *
 * A comm carries one request at a time; concurrent requests to one peer use several comms
 * (`adaptive_concurrency.ts` decides how many). An idle comm keeps a read pending, so that a disconnect is
 * noticed immediately rather than at the next request.
 */

import { onAbort } from "../../internal/async/abort.ts";
import { Deadline, orAborted } from "../../internal/async/deadline.ts";
import { TimeoutError } from "../../internal/errors.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import type { FieldsOf, Operation } from "../../protocol/messages/types/operation_table.ts";
import type { Comm } from "../core/comm.ts";
import type { ConnectOptions } from "../core/connect.ts";
import { type Platform, systemPlatform } from "../core/injected_dependencies.ts";
import { CommClosed } from "../core/errors.ts";
import { wasIgnored } from "../core/retry.ts";
import { type Throttle, Throttles } from "./adaptive_concurrency.ts";
import { CANCEL_REQUEST, isWait, mayCancel } from "./cancel_request.ts";
import { LivenessMonitor, SCHEDULER_TIMEOUT_FACTOR } from "./liveness.ts";
import { MinRateMonitor, UnansweredError } from "./min_transfer_rate.ts";
import { RpcError } from "./errors.ts";
import { callWith, type OnPart } from "./send_recv.ts";
import { Dials } from "./pending_dials.ts";
import type { Latency } from "./latency.ts";
import { withRequestRetries } from "./retries.ts";

/** Default maximum number of connections; Dask's limit for clients and workers. */
const CONNECTIONS_MAX = 512;
/**
 * Number of silence timeouts for which a request waits for a busy worker. After that the request fails, so
 * that the caller can retry or use another peer.
 */
const BUSY_TIMEOUT_FACTOR = 3;
/** Internal abort reason for a request whose timeout expires while it waits for a connection. */
const DUE = new TimeoutError("Timed out waiting for a connection");

/** Options of a {@linkcode ConnectionPool}. */
export interface ConnectionPoolOptions extends Omit<ConnectOptions, "signal"> {
  /**
   * Maximum number of connections. At the limit, idle connections are closed, and requests wait. Blocking
   * requests, such as `queue_get`, do not count against this limit, because they could otherwise starve the
   * request that would unblock them. Each blocking operation may instead use up to `limit` connections per
   * peer. Default: 512.
   */
  readonly limit?: number | undefined;
  /**
   * Address of the scheduler: its certificate must allow that role. All other peers must have the role
   * `expect`.
   */
  readonly scheduler?: Address | undefined;
  /**
   * Latency to the scheduler, which the pool updates with its own samples. Default: low latency is assumed.
   */
  readonly distance?: Latency | undefined;
  /**
   * If true, opening a comm is considered cheap, so a request waits for a comm only when the pool has reached
   * `limit`. Default: false.
   */
  readonly opensFreely?: boolean | undefined;
  /** Network and clock. Default: the real ones. */
  readonly platform?: Platform | undefined;
}

/** Timeout and maximum number of attempts for opening one connection. */
export type DialLimits = Pick<ConnectOptions, "timeout" | "tries">;

/** A request that waits for a connection. */
interface Waiter {
  /**
   * Wakes the request so that it tries again to get a connection; undefined while the request is not asleep.
   */
  wake: (() => void) | undefined;
}

/** Sends requests over pooled connections, which it opens on demand. */
export class ConnectionPool implements AsyncDisposable {
  readonly #options: ConnectionPoolOptions;
  readonly #platform: Platform;
  readonly #limit: number;
  readonly #connections = new Set<PooledConnection>();
  readonly #idle = new Map<Address, PooledConnection[]>();
  readonly #throttles: Throttles;
  /** Number of blocking requests (`mayWait`) in progress. */
  #waits = 0;
  readonly #rateMonitors = new Set<MinRateMonitor>();
  readonly #dials: Dials;
  /**
   * Requests that wait because the pool is full, in FIFO order. A request that is woken but finds no free
   * connection keeps its place.
   */
  readonly #waiting = new Set<Waiter>();
  /** Monitors the peers of pooled connections. The role also uses it for the peers of its streams. */
  readonly liveness: LivenessMonitor;
  /** Whether connections are closed after their request instead of being kept idle. */
  #isRetired = false;
  /** Aborts the dial that goes on after its request was aborted; undefined if there is none. */
  #spareDial: AbortController | undefined;
  readonly #ended = new AbortController();
  #closing: Promise<void> | undefined = undefined;

  /** Creates an empty pool. */
  constructor(options: ConnectionPoolOptions = {}) {
    this.#options = options;
    this.#platform = options.platform ?? systemPlatform;
    this.#limit = options.limit ?? CONNECTIONS_MAX;
    this.#dials = new Dials(this.#platform.clock);
    this.#throttles = new Throttles({
      clock: this.#platform.clock,
      limit: this.#limit,
      opensFreely: options.opensFreely === true,
      distance: options.distance,
      dials: this.#dials,
    });
    this.liveness = new LivenessMonitor({
      silenceTimeout: options.silenceTimeout,
      platform: this.#platform,
      route: options.route,
      connect: (address, signal) => this.#connect(address, signal, { isProbe: true }),
    });
  }

  /** Number of connections that are open or being dialled. */
  get open(): number {
    return this.#connections.size + this.#dials.size;
  }

  /** Number of connections that carry a request, or are being dialled for one. */
  get active(): number {
    let idle = 0;
    for (const connections of this.#idle.values()) idle += connections.length;
    return this.open - idle;
  }

  /** All open comms, including idle ones. */
  get openComms(): Comm[] {
    return Array.from(this.#connections, (connection) => connection.comm);
  }

  /** Whether a new request would queue behind other requests with the same operation and peer. */
  wouldWait(address: Address, op: string): boolean {
    return !this.#idle.has(address) && this.#throttles.isFull(address, op);
  }

  /**
   * Sends a request to `address`, over an idle connection if there is one, otherwise over a new one.
   *
   * @param operation The operation's entry in the operation table of the called role.
   * @param dial Timeout and attempts for dialling. Default: those of the pool.
   * @param onPart Called with each part of a multi-part reply except the last, which is returned.
   * @throws {RpcError} If the peer's handler failed.
   * @throws {MessageError} If the reply is not valid for this operation.
   * @throws {CommClosed} If the connection broke, or the pool is closed. The request may have been handled.
   * @throws {CommAuthError | CommTimeoutError} If no connection can be opened, or results arrive too slowly.
   */
  call<Request, Reply>(
    address: Address,
    operation: Operation<Request, Reply>,
    request: FieldsOf<Request>,
    signal?: AbortSignal,
    dial?: DialLimits,
    onPart?: OnPart<Reply>,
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
      const wait = throttle.enter(this.#idle.has(address), limit.signal);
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
    const wait = throttle.enter(this.#idle.has(address), signal);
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
    const waits = operation.mayWait === true ? 1 : 0;
    this.#waits += waits;
    let connection: PooledConnection | undefined;
    try {
      const isOver = this.#ended.signal.aborted || signal?.aborted === true;
      const idle = isOver ? undefined : this.#takeIdle(address);
      if (signal !== undefined && !isOver && isWait(operation)) {
        connection = idle ?? await this.#acquireForWait(address, signal, dial);
        return await this.#wait(connection, operation, request, signal);
      }
      connection = idle ?? await this.#acquire(address, signal, dial);
      return await this.#ask(connection, operation, request, signal, onPart);
    } catch (error) {
      // The peer is unreachable, so fail the queued requests too. Otherwise they would dial a few at a time,
      // and the last one would wait for the sum of all timeouts.
      if (connection === undefined && signal?.aborted !== true && !this.#hasConnectionTo(address)) {
        throttle.rejectWaiters(error);
      }
      throw error;
    } finally {
      this.#waits -= waits;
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
    if (signal.aborted) this.#keepIdle(connection);
    signal.throwIfAborted();
    const { comm, next: reply } = connection;
    const stop = onAbort(signal, () => {
      // If the connection has a new pending read, the reply has arrived, and another request may be using it.
      if (connection.next !== reply) return;
      if (mayCancel(comm) && !this.#isRetired) comm.write(CANCEL_REQUEST).catch(() => {});
      else this.#drop(connection);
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
    const acquiring = this.#acquire(address, dial.signal, limits);
    try {
      return await orAborted(acquiring, signal);
    } catch (error) {
      if (!signal.aborted) throw error;
      if (this.#spareDial === undefined && !this.#isRetired) this.#spareDial = dial;
      else dial.abort(error);
      void acquiring.then((connection) => this.#keepIdle(connection), () => {}).finally(() => {
        if (this.#spareDial === dial) this.#spareDial = undefined;
      });
      throw error;
    }
  }

  #hasConnectionTo(address: Address): boolean {
    return this.#connections.values().some(({ comm }) => comm.peerAddress === address);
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
    this.dropIdle(address);
    const limits = { timeout: this.#options.silenceTimeout, tries: 1 };
    // Use a deadline in addition to the dial timeout, so that waiting for room in a full pool is limited too.
    using deadline = new Deadline({ signal, ...limits }, () => unanswered, this.#platform.clock);
    try {
      return await this.#acquire(address, deadline.signal, limits);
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
    const pace = this.#rateMonitorFor(connection.comm, operation);
    const { distance, scheduler } = this.#options;
    const { clock } = this.#platform;
    const began = distance?.isFar === true && connection.comm.peerAddress === scheduler
      ? clock.now()
      : undefined;
    try {
      const given = pace === undefined ? signal : joined(signal, pace.signal);
      const reply = await callWith(connection.comm, operation, request, given, connection.answer, onPart);
      if (began !== undefined) distance?.note(clock.now() - began);
      this.#release(connection);
      return reply;
    } catch (error) {
      // After an error reply the connection is reusable; after any other error its state is unknown.
      if (isErrorReply(error)) this.#release(connection);
      else this.#drop(connection);
      if (!mayRenew || !(error instanceof UnansweredError && error.isConnectionSilent)) throw error;
      pace?.[Symbol.dispose]();
      const other = await this.#renew(connection.comm.peerAddress, signal, error);
      return await this.#ask(other, operation, request, signal, onPart, false);
    } finally {
      pace?.[Symbol.dispose](); // faster than `using`, which has a cost even for undefined
    }
  }

  /**
   * Returns a monitor that enforces a minimum transfer rate, if the operation fetches task results. A slow
   * worker is not worth waiting for, because other workers can provide the results.
   */
  #rateMonitorFor(comm: Comm, { isPaced }: Operation): MinRateMonitor | undefined { // hot: per request
    const { silenceTimeout = Infinity } = this.#options;
    if (isPaced !== true || silenceTimeout === Infinity || comm.receivedBytes === undefined) {
      return undefined;
    }
    return new MinRateMonitor(comm, silenceTimeout, this.#platform.clock, this.#rateMonitors);
  }

  /** Drops all connections to `address`, and cancels its dials; their requests reject with `reason`. */
  remove(
    address: Address,
    reason: CommClosed = new CommClosed(
      address,
      `Connections to "${address}" were dropped: the peer is gone`,
    ),
  ): void {
    for (const throttle of this.#throttles.to(address)) throttle.rejectWaiters(reason);
    this.#dials.abort(address, reason);
    for (const connection of this.#connections) {
      if (connection.comm.peerAddress === address) this.#drop(connection, reason);
    }
  }

  /**
   * Drops the idle connections to `address`. Use this after another connection to it broke: they may be dead
   * too.
   */
  dropIdle(address: Address): void {
    for (const connection of [...this.#idle.get(address) ?? []]) this.#drop(connection);
  }

  /** Closes idle connections, now and in future, so that only active requests keep the process alive. */
  retire(): void {
    this.#isRetired = true;
    this.#spareDial?.abort();
    while (this.#closeOneIdle());
  }

  async #acquire(
    address: Address,
    signal: AbortSignal | undefined,
    limits: DialLimits | undefined,
  ): Promise<PooledConnection> {
    const waiter: Waiter = { wake: undefined };
    let stop: (() => void) | undefined;
    try {
      for (;;) {
        if (this.#ended.signal.aborted) throw closedError(address);
        // An aborted request may have been woken for a free connection, so wake another request in its place.
        if (signal?.aborted === true) this.#changed();
        signal?.throwIfAborted();
        const idle = this.#takeIdle(address);
        if (idle !== undefined) return idle;
        if (this.open < this.#limit + this.#waits) break;
        if (this.#closeOneIdle()) continue;
        this.#waiting.add(waiter);
        if (signal !== undefined) stop ??= onAbort(signal, () => waiter.wake?.());
        await new Promise<void>((resolve) => waiter.wake = () => resolve(waiter.wake = undefined));
      }
    } finally {
      this.#waiting.delete(waiter);
      stop?.();
    }
    return await this.#dial(address, signal, limits);
  }

  async #dial(
    address: Address,
    signal: AbortSignal | undefined,
    limits: DialLimits | undefined,
  ): Promise<PooledConnection> {
    const { signal: ended } = this.#ended;
    const dial = this.#dials.begin(address);
    try {
      const given = AbortSignal.any([ended, dial.signal, ...signal === undefined ? [] : [signal]]);
      const comm = address === this.#options.scheduler && limits === undefined
        ? await this.#connectToScheduler(address, given)
        : await this.#connect(address, given, limits);
      dial.succeeded();
      if (ended.aborted) {
        comm.abort();
        throw closedError(address);
      }
      const connection = new PooledConnection(comm, (gone) => this.#drop(gone));
      this.#connections.add(connection);
      connection.unwatch = this.liveness.watch({
        comm,
        address: comm.peerAddress,
        isAwaited: () => !connection.isIdle,
        timeoutFactor: () =>
          address === this.#options.scheduler ? SCHEDULER_TIMEOUT_FACTOR : BUSY_TIMEOUT_FACTOR,
        onGone: (reason, isPeerGone) => isPeerGone ? this.remove(address, reason) : comm.abort(reason),
      });
      return connection;
    } catch (error) {
      throw ended.aborted ? closedError(address) : error;
    } finally {
      dial.end();
      this.#changed();
    }
  }

  /**
   * Connects to the scheduler. If it is stopped, a request that needs a new connection waits as long as the
   * requests that already have one, and not only for the connect timeout.
   */
  async #connectToScheduler(address: Address, signal: AbortSignal): Promise<Comm> {
    for (;;) {
      // An attempt that met a full listen backlog can time out just after the scheduler has resumed.
      const wasStopped = this.liveness.isWaitingFor(address);
      try {
        return await this.#connect(address, signal);
      } catch (error) {
        if (!wasIgnored(error) || !(wasStopped || this.liveness.isWaitingFor(address))) throw error;
      }
    }
  }

  #connect(address: Address, signal: AbortSignal, more?: ConnectOptions): Promise<Comm> {
    const expect = address === this.#options.scheduler ? "scheduler" : this.#options.expect;
    const { network, clock, ids } = this.#platform;
    const options = { clock, random: () => ids.random(), ...this.#options, expect, signal, ...more };
    return network.connect(address, options);
  }

  #takeIdle(address: Address): PooledConnection | undefined {
    const connections = this.#idle.get(address);
    const connection = connections?.pop();
    if (connections?.length === 0) this.#idle.delete(address);
    if (connection !== undefined) connection.isIdle = false;
    return connection;
  }

  #closeOneIdle(): boolean {
    for (const connections of this.#idle.values()) {
      const [oldest] = connections;
      if (oldest === undefined) continue;
      this.#drop(oldest);
      return true;
    }
    return false;
  }

  /** Returns a connection to the pool after a reply. */
  #release(connection: PooledConnection): void {
    if (!connection.comm.closed) connection.readNext();
    this.#keepIdle(connection);
  }

  #keepIdle(connection: PooledConnection): void {
    const address = connection.comm.peerAddress;
    if (connection.comm.closed || this.#isRetired || this.#ended.signal.aborted) {
      return this.#drop(connection);
    }
    connection.isIdle = true;
    const connections = this.#idle.get(address);
    if (connections === undefined) this.#idle.set(address, [connection]);
    else connections.push(connection);
    this.#changed();
  }

  #drop(connection: PooledConnection, reason?: CommClosed): void {
    if (!this.#connections.delete(connection)) return;
    connection.unwatch();
    if (connection.isIdle) {
      const address = connection.comm.peerAddress;
      const rest = (this.#idle.get(address) ?? []).filter((other) => other !== connection);
      if (rest.length === 0) this.#idle.delete(address);
      else this.#idle.set(address, rest);
    }
    connection.comm.abort(reason);
    this.#changed();
  }

  /**
   * Wakes one waiting request, because a connection may have become free. Waking all waiting requests each
   * time would take quadratic time.
   */
  #changed(): void { // hot: per request
    if (this.#waiting.size === 0) return;
    this.#waiting.values().find(({ wake }) => wake !== undefined)?.wake?.();
  }

  /** Drops all connections; pending requests reject. Idempotent. */
  close(): Promise<void> {
    return this.#closing ??= this.#close();
  }

  async #close(): Promise<void> {
    this.#ended.abort();
    for (const connection of this.#connections) this.#drop(connection);
    for (const { wake } of this.#waiting) wake?.();
    await this.liveness.close();
    await this.#dials.ended();
  }

  /** Same as {@linkcode close}. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }
}

class PooledConnection {
  readonly comm: Comm;
  /** The pending read: the reply to the next request. */
  next: Promise<unknown>;
  isIdle = false;
  /** Stops the liveness monitoring of this connection. */
  unwatch: () => void = () => {};
  /** Returns the reply to a request. */
  readonly answer = (): Promise<unknown> => this.next;
  readonly #onGone: (connection: PooledConnection) => void;

  constructor(comm: Comm, onGone: (connection: PooledConnection) => void) {
    this.comm = comm;
    this.#onGone = onGone;
    this.next = this.#read();
  }

  /** Starts the next pending read, after a reply. */
  readNext(): void {
    this.next = this.#read();
  }

  #read(): Promise<unknown> {
    const next = this.comm.read();
    // No request is outstanding on an idle connection, so drop it if the read settles, even with a message.
    const settled = () => {
      if (this.isIdle && this.next === next) this.#onGone(this);
    };
    next.then(settled, settled);
    return next;
  }
}

function joined(signal: AbortSignal | undefined, other: AbortSignal): AbortSignal {
  return signal === undefined ? other : AbortSignal.any([signal, other]);
}

function isErrorReply(error: unknown): boolean {
  return error instanceof RpcError;
}

function closedError(address: Address): CommClosed {
  return new CommClosed(address, `Cannot send a request to "${address}": the pool of connections is closed`);
}
