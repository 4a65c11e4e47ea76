/**
 * Pool of open links to peers, for requests. Source: `ConnectionPool` in `distributed/core.py`.
 *
 * A comm carries one request at a time; concurrent requests to one peer use several comms (`throttle.ts` says
 * how many). An idle comm has a pending read, so that the end of its peer is noticed at once, before the next
 * request.
 *
 * @module
 */

import { onAbort } from "../../internal/async/abort.ts";
import { Deadline } from "../../internal/async/deadline.ts";
import { TimeoutError } from "../../internal/errors.ts";
import type { Address } from "../../protocol/messages/types/common.ts";
import type { FieldsOf, Operation } from "../../protocol/messages/types/operations.ts";
import type { Comm } from "../core/comm.ts";
import type { ConnectOptions } from "../core/connect.ts";
import { type Platform, systemPlatform } from "../core/platform.ts";
import { CommClosed } from "../core/errors.ts";
import { type Throttle, Throttles } from "./throttle.ts";
import { LivenessMonitor } from "./liveness.ts";
import { Pace, UnansweredError } from "./pace.ts";
import { RpcError } from "./errors.ts";
import { callWith, type OnPart } from "./call.ts";
import { Dials } from "./dials.ts";
import type { Distance } from "./distance.ts";
import { withRequestRetries } from "./retries.ts";

/** Dask's limit for clients and workers. */
const LINKS_MAX = 512;
/**
 * Multiple of the limit for which a peer may be busy while a request waits for it. The caller can ask again,
 * or ask another peer.
 */
const PATIENCE = 3;
/** Ends the wait for a link when a request's time is over. Callers never get it. */
const DUE = new TimeoutError("Gave up waiting for a link");

/** Options of a {@linkcode ConnectionPool}. */
export interface ConnectionPoolOptions extends Omit<ConnectOptions, "signal"> {
  /**
   * Maximum number of links. When it is reached, idle links are closed, and requests wait. Each operation
   * that may wait for others, such as `queue_get`, can have as many more to each peer: else it could keep out
   * what it waits for. Default: 512.
   */
  readonly limit?: number | undefined;
  /**
   * Address of the scheduler: its certificate must allow that role. All other peers must have the role
   * `expect`.
   */
  readonly scheduler?: Address | undefined;
  /** How far the scheduler is. The pool adds what it sees. Default: all peers are near. */
  readonly distance?: Distance | undefined;
  /** Whether new comms cost nothing, so that requests wait for one only at the limit. Default: false. */
  readonly opensFreely?: boolean | undefined;
  /** Network and clock. Default: the real ones. */
  readonly platform?: Platform | undefined;
}

/** Limits of one dial. */
export type DialLimits = Pick<ConnectOptions, "timeout" | "tries">;

/** A request that waits for a link. */
interface Waiter {
  /** Has it look again; undefined while it is awake. */
  wake: (() => void) | undefined;
}

/** Links by peer. */
export class ConnectionPool implements AsyncDisposable {
  readonly #options: ConnectionPoolOptions;
  readonly #platform: Platform;
  readonly #limit: number;
  readonly #links = new Set<Link>();
  readonly #idle = new Map<Address, Link[]>();
  readonly #throttles: Throttles;
  /** Number of requests under way for which the peer may wait. */
  #waits = 0;
  readonly #paces = new Set<Pace>();
  readonly #dials: Dials;
  /** Requests at the limit, in their order. One that is woken in vain keeps its place. */
  readonly #waiting = new Set<Waiter>();
  /** Watches the peers of requests; the role has it watch the peers of its streams, too. */
  readonly liveness: LivenessMonitor;
  /** Whether links are closed when their request has ended. */
  #isRetired = false;
  readonly #ended = new AbortController();
  #closing: Promise<void> | undefined = undefined;

  /** Creates an empty pool. */
  constructor(options: ConnectionPoolOptions = {}) {
    this.#options = options;
    this.#platform = options.platform ?? systemPlatform;
    this.#limit = options.limit ?? LINKS_MAX;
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

  /** Number of links that are open or being dialled. */
  get open(): number {
    return this.#links.size + this.#dials.size;
  }

  /** Number of links that carry a request, or are being dialled for one. */
  get active(): number {
    let idle = 0;
    for (const links of this.#idle.values()) idle += links.length;
    return this.open - idle;
  }

  /** Open comms, idle ones too. */
  get openComms(): Comm[] {
    return Array.from(this.#links, (link) => link.comm);
  }

  /** Whether a request would have to wait for others of its operation. */
  wouldWait(address: Address, op: string): boolean {
    return !this.#idle.has(address) && this.#throttles.isFull(address, op);
  }

  /**
   * Sends a request to `address`, over an idle link if there is one, else over a new link.
   *
   * @param operation The operation's row in the table of the called role.
   * @param dial Limits of a dial. Default: the limits of the pool.
   * @param onPart Called with each part of the answer but the last one, which is returned.
   * @throws {RpcError} If the handler there failed.
   * @throws {MessageError} If the answer is not a valid reply to this operation.
   * @throws {CommClosed} If the link broke, or the pool is closed. The request may have been handled.
   * @throws {CommAuthError | CommTimeoutError} If no link can be opened, or results are not given.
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
   * Sends a request with what is left of its `seconds`. If none are left before it has a link, it passes the
   * other requests: the peer answers it at once, and may have what it asks for.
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

  /** Awaits its turn, sends the request, then frees its place in `throttle`. */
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
    let link: Link | undefined;
    try {
      const isOver = this.#ended.signal.aborted || signal?.aborted === true;
      link = (isOver ? undefined : this.#takeIdle(address)) ??
        await this.#acquire(address, signal, dial);
      return await this.#ask(link, operation, request, signal, onPart);
    } catch (error) {
      // Else they would dial a few at a time, and the last would wait for the sum of all time-outs.
      if (link === undefined && signal?.aborted !== true && !this.#hasLinkTo(address)) {
        throttle.turnAway(error);
      }
      throw error;
    } finally {
      this.#waits -= waits;
      throttle.leave();
    }
  }

  #hasLinkTo(address: Address): boolean {
    return this.#links.values().some(({ comm }) => comm.peerAddress === address);
  }

  /** A silent link may be dead though its peer is well. Returns a new one, or throws `unanswered`. */
  async #renew(address: Address, signal: AbortSignal | undefined, unanswered: Error): Promise<Link> {
    this.dropIdle(address);
    const limits = { timeout: this.#options.silenceTimeout, tries: 1 };
    // Covers the wait for a free link, too.
    using deadline = new Deadline({ signal, ...limits }, () => unanswered, this.#platform.clock);
    try {
      return await this.#acquire(address, deadline.signal, limits);
    } catch (error) {
      throw signal?.aborted === true ? error : unanswered;
    }
  }

  async #ask<Request, Reply>(
    link: Link,
    operation: Operation<Request, Reply>,
    request: FieldsOf<Request>,
    signal: AbortSignal | undefined,
    onPart: OnPart<Reply> | undefined,
    mayRenew = true,
  ): Promise<Reply> { // hot: per request
    const pace = this.#paceOf(link.comm, operation);
    const { distance, scheduler } = this.#options;
    const { clock } = this.#platform;
    const began = distance?.isFar === true && link.comm.peerAddress === scheduler ? clock.now() : undefined;
    try {
      const given = pace === undefined ? signal : joined(signal, pace.signal);
      const reply = await callWith(link.comm, operation, request, given, link.answer, onPart);
      if (began !== undefined) distance?.note(clock.now() - began);
      this.#release(link);
      return reply;
    } catch (error) {
      // After an error reply the link can be used again; after any other error its state is unknown.
      if (isErrorReply(error)) this.#release(link);
      else this.#drop(link);
      if (!mayRenew || !(error instanceof UnansweredError && error.isLinkSilent)) throw error;
      pace?.[Symbol.dispose]();
      const other = await this.#renew(link.comm.peerAddress, signal, error);
      return await this.#ask(other, operation, request, signal, onPart, false);
    } finally {
      pace?.[Symbol.dispose](); // `using` takes longer, also where there is nothing to dispose of
    }
  }

  /** Others can be asked for results, so a peer that does not give them is not waited for. */
  #paceOf(comm: Comm, { isPaced }: Operation): Pace | undefined { // hot: per request
    const { silenceTimeout = Infinity } = this.#options;
    if (isPaced !== true || silenceTimeout === Infinity || comm.receivedBytes === undefined) return undefined;
    return new Pace(comm, silenceTimeout, this.#platform.clock, this.#paces);
  }

  /** Drops all links to `address`, and cancels dials; their requests reject with `reason`. */
  remove(
    address: Address,
    reason: CommClosed = new CommClosed(address, `Links to "${address}" were dropped: it is gone`),
  ): void {
    for (const throttle of this.#throttles.to(address)) throttle.turnAway(reason);
    this.#dials.abort(address, reason);
    for (const link of this.#links) if (link.comm.peerAddress === address) this.#drop(link, reason);
  }

  /** Drops the links to `address` that carry no request: a link beside them broke, and they may be dead. */
  dropIdle(address: Address): void {
    for (const link of [...this.#idle.get(address) ?? []]) this.#drop(link);
  }

  /** Keeps no idle link from now on, so that nothing but requests keeps the program running. */
  retire(): void {
    this.#isRetired = true;
    while (this.#closeOneIdle());
  }

  async #acquire(
    address: Address,
    signal: AbortSignal | undefined,
    limits: DialLimits | undefined,
  ): Promise<Link> {
    const waiter: Waiter = { wake: undefined };
    let stop: (() => void) | undefined;
    try {
      for (;;) {
        if (this.#ended.signal.aborted) throw closedError(address);
        if (signal?.aborted === true) this.#changed(); // it may have been woken for a link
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
  ): Promise<Link> {
    const { signal: ended } = this.#ended;
    const dial = this.#dials.begin(address);
    try {
      const given = AbortSignal.any([ended, dial.signal, ...signal === undefined ? [] : [signal]]);
      const comm = await this.#connect(address, given, limits);
      dial.succeeded();
      if (ended.aborted) {
        comm.abort();
        throw closedError(address);
      }
      const link = new Link(comm, (gone) => this.#drop(gone));
      this.#links.add(link);
      link.unwatch = this.liveness.watch({
        comm,
        address: comm.peerAddress,
        isAwaited: () => !link.isIdle,
        patience: () => PATIENCE,
        onGone: (reason, isPeerGone) => isPeerGone ? this.remove(address, reason) : comm.abort(reason),
      });
      return link;
    } catch (error) {
      throw ended.aborted ? closedError(address) : error;
    } finally {
      dial.end();
      this.#changed();
    }
  }

  #connect(address: Address, signal: AbortSignal, more?: ConnectOptions): Promise<Comm> {
    const expect = address === this.#options.scheduler ? "scheduler" : this.#options.expect;
    const { network, clock, ids } = this.#platform;
    const options = { clock, random: () => ids.random(), ...this.#options, expect, signal, ...more };
    return network.connect(address, options);
  }

  #takeIdle(address: Address): Link | undefined {
    const links = this.#idle.get(address);
    const link = links?.pop();
    if (links?.length === 0) this.#idle.delete(address);
    if (link !== undefined) link.isIdle = false;
    return link;
  }

  #closeOneIdle(): boolean {
    for (const links of this.#idle.values()) {
      const [oldest] = links;
      if (oldest === undefined) continue;
      this.#drop(oldest);
      return true;
    }
    return false;
  }

  #release(link: Link): void {
    const address = link.comm.peerAddress;
    if (link.comm.closed || this.#isRetired || this.#ended.signal.aborted) return this.#drop(link);
    link.readOn();
    link.isIdle = true;
    const links = this.#idle.get(address);
    if (links === undefined) this.#idle.set(address, [link]);
    else links.push(link);
    this.#changed();
  }

  #drop(link: Link, reason?: CommClosed): void {
    if (!this.#links.delete(link)) return;
    link.unwatch();
    if (link.isIdle) {
      const address = link.comm.peerAddress;
      const rest = (this.#idle.get(address) ?? []).filter((other) => other !== link);
      if (rest.length === 0) this.#idle.delete(address);
      else this.#idle.set(address, rest);
    }
    link.comm.abort(reason);
    this.#changed();
  }

  /** One link may be free. To wake all who wait, each time, would take quadratic time. */
  #changed(): void { // hot: per request
    if (this.#waiting.size === 0) return;
    this.#waiting.values().find(({ wake }) => wake !== undefined)?.wake?.();
  }

  /** Drops all links; requests reject. Idempotent. */
  close(): Promise<void> {
    return this.#closing ??= this.#close();
  }

  async #close(): Promise<void> {
    this.#ended.abort();
    for (const link of this.#links) this.#drop(link);
    for (const { wake } of this.#waiting) wake?.();
    await this.liveness.close();
    await this.#dials.ended();
  }

  /** Same as {@linkcode close}. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }
}

class Link {
  readonly comm: Comm;
  /** The pending read: the reply to the next request. */
  next: Promise<unknown>;
  isIdle = false;
  /** Ends the watch over its peer. */
  unwatch: () => void = () => {};
  /** Returns the reply to a request. */
  readonly answer = (): Promise<unknown> => this.next;
  readonly #onGone: (link: Link) => void;

  constructor(comm: Comm, onGone: (link: Link) => void) {
    this.comm = comm;
    this.#onGone = onGone;
    this.next = this.#read();
  }

  /** Begins to wait for the next message, after a reply. */
  readOn(): void {
    this.next = this.#read();
  }

  #read(): Promise<unknown> {
    const next = this.comm.read();
    // Any event on an idle link ends it, even a message, because no request was sent.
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
  return new CommClosed(address, `Cannot ask "${address}": the pool of connections is closed`);
}
