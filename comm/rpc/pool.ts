/**
 * A pool of connections for RPC requests: opens them, keeps idle ones, and limits their number.
 * `pooled_requests.ts` sends the requests. Source: `ConnectionPool` in `distributed/core.py`.
 */

import { onAbort } from "../../internal/async/abort.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import type { FieldsOf, Operation } from "../../protocol/messages/types/operation_table.ts";
import type { Comm } from "../core/comm.ts";
import type { ConnectOptions } from "../core/connect.ts";
import { type Platform, systemPlatform } from "../core/injected_dependencies.ts";
import { CommClosed } from "../core/errors.ts";
import { wasIgnored } from "../core/retry.ts";
import { Throttles } from "./adaptive_concurrency.ts";
import { LivenessMonitor, SCHEDULER_TIMEOUT_FACTOR } from "./liveness.ts";
import type { OnPart } from "./send_recv.ts";
import { PendingDials } from "./pending_dials.ts";
import { PooledConnection } from "./pooled_connection.ts";
import { type DialLimits, PooledRequests, type RequestOptions } from "./pooled_requests.ts";
import { RelayedDials } from "./relayed_dials.ts";

/** Default maximum number of connections; Dask's limit for clients and workers. */
const CONNECTIONS_MAX = 512;
/**
 * Number of silence timeouts for which a request waits for a busy worker. After that the request fails, so
 * that the caller can retry or use another peer.
 */
const BUSY_TIMEOUT_FACTOR = 3;

/** Options of a {@linkcode ConnectionPool}. */
export interface ConnectionPoolOptions extends Omit<ConnectOptions, "signal">, RequestOptions {
  /**
   * Maximum number of connections. At the limit, idle connections are closed, and requests wait. Blocking
   * requests, such as `queue_get`, do not count against this limit, because they could otherwise starve the
   * request that would unblock them. Each blocking operation may instead use up to `limit` connections per
   * peer. Default: 512.
   */
  readonly limit?: number | undefined;
  /**
   * If true, opening a comm is considered cheap, so a request waits for a comm only when the pool has reached
   * `limit`. Default: false.
   */
  readonly opensFreely?: boolean | undefined;
  /**
   * Whether to reach a worker through the relay of `scheduler` if its own port can't be reached. Default:
   * false.
   */
  readonly fallsBackToRelay?: boolean | undefined;
  /** Network and clock. Default: the real ones. */
  readonly platform?: Platform | undefined;
}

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
  /** Reaches relayed workers; undefined without the option `scheduler`. */
  readonly #relay: RelayedDials | undefined;
  readonly #limit: number;
  readonly #connections = new Set<PooledConnection>();
  readonly #idle = new Map<Address, PooledConnection[]>();
  readonly #requests: PooledRequests;
  readonly #dials: PendingDials;
  /**
   * Requests that wait because the pool is full, in FIFO order. A request that is woken but finds no free
   * connection keeps its place.
   */
  readonly #waiting = new Set<Waiter>();
  /** Monitors the peers of pooled connections. The role also uses it for the peers of its streams. */
  readonly liveness: LivenessMonitor;
  #isRetired = false;
  readonly #ended = new AbortController();
  #closing: Promise<void> | undefined = undefined;

  /** Creates an empty pool. */
  constructor(options: ConnectionPoolOptions = {}) {
    this.#options = options;
    const { scheduler, fallsBackToRelay, platform = systemPlatform } = options;
    this.#relay = scheduler &&
      new RelayedDials(scheduler, platform.network, platform.clock, fallsBackToRelay);
    this.#platform = { ...platform, network: this.#relay?.network ?? platform.network };
    this.#limit = options.limit ?? CONNECTIONS_MAX;
    this.#dials = new PendingDials(this.#platform.clock);
    const throttles = new Throttles({
      clock: this.#platform.clock,
      limit: this.#limit,
      opensFreely: options.opensFreely === true,
      distance: options.distance,
      dials: this.#dials,
    });
    this.#requests = new PooledRequests(this, throttles, options, this.#platform);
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

  get isClosed(): boolean {
    return this.#ended.signal.aborted;
  }

  /** Whether connections are closed after their request instead of being kept idle. */
  get isRetired(): boolean {
    return this.#isRetired;
  }

  /** All open comms, including idle ones. */
  get openComms(): Comm[] {
    return Array.from(this.#connections, (connection) => connection.comm);
  }

  /** Whether a new request would queue behind other requests with the same operation and peer. */
  wouldWait(address: Address, op: string): boolean {
    return this.#requests.wouldWait(address, op);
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
    return this.#requests.call(address, operation, request, signal, dial, onPart);
  }

  hasIdle(address: Address): boolean {
    return this.#idle.has(address);
  }

  hasConnectionTo(address: Address): boolean {
    return this.#connections.values().some(({ comm }) => comm.peerAddress === address);
  }

  /** Drops all connections to `address`, and cancels its dials; their requests reject with `reason`. */
  remove(
    address: Address,
    reason: CommClosed = new CommClosed(
      address,
      `Connections to "${address}" were dropped: the peer is gone`,
    ),
  ): void {
    this.#requests.rejectQueued(address, reason);
    this.#dials.abort(address, reason);
    this.#relay?.forget(address);
    for (const connection of this.#connections) {
      if (connection.comm.peerAddress === address) this.drop(connection, reason);
    }
  }

  /**
   * Drops the idle connections to `address`. Use this after another connection to it broke: they may be dead
   * too.
   */
  dropIdle(address: Address): void {
    for (const connection of [...this.#idle.get(address) ?? []]) this.drop(connection);
  }

  /** Closes idle connections, now and in future, so that only active requests keep the process alive. */
  retire(): void {
    this.#isRetired = true;
    this.#requests.abortSpareDial();
    while (this.#closeOneIdle());
    this.#relay?.retire();
  }

  /** Returns an idle connection, or dials one as soon as the pool has room. */
  async acquire(address: Address, signal?: AbortSignal, limits?: DialLimits): Promise<PooledConnection> {
    const waiter: Waiter = { wake: undefined };
    let stop: (() => void) | undefined;
    try {
      for (;;) {
        if (this.#ended.signal.aborted) throw closedError(address);
        // An aborted request may have been woken for a free connection, so wake another request in its place.
        if (signal?.aborted === true) this.#changed();
        signal?.throwIfAborted();
        const idle = this.takeIdle(address);
        if (idle !== undefined) return idle;
        if (this.open < this.#limit + this.#requests.blocking) break;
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
      const connection = new PooledConnection(comm, (gone) => this.drop(gone));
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

  /** Returns the idle connection that was used last, if there is one. */
  takeIdle(address: Address): PooledConnection | undefined {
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
      this.drop(oldest);
      return true;
    }
    return false;
  }

  /** Returns a connection to the pool after a reply. */
  release(connection: PooledConnection): void {
    if (!connection.comm.closed) connection.readNext();
    this.keepIdle(connection);
  }

  /** Returns a connection to the pool that has a read pending. */
  keepIdle(connection: PooledConnection): void {
    const address = connection.comm.peerAddress;
    if (connection.comm.closed || this.#isRetired || this.#ended.signal.aborted) {
      return this.drop(connection);
    }
    connection.isIdle = true;
    const connections = this.#idle.get(address);
    if (connections === undefined) this.#idle.set(address, [connection]);
    else connections.push(connection);
    this.#changed();
  }

  /** Closes a connection, and removes it from the pool. */
  drop(connection: PooledConnection, reason?: CommClosed): void {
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
    for (const connection of this.#connections) this.drop(connection);
    this.#relay?.abort();
    for (const { wake } of this.#waiting) wake?.();
    await this.liveness.close();
    await this.#dials.ended();
  }

  /** Same as {@linkcode close}. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }
}

function closedError(address: Address): CommClosed {
  return new CommClosed(address, `Cannot send a request to "${address}": the pool of connections is closed`);
}
