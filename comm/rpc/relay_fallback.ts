/**
 * Chooses between a worker's own port and the relay. A relayed worker may reach nothing but the scheduler, so
 * it needs the relay also for workers that have an open port.
 */

import type { Clock } from "../../internal/async/clock.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import type { Comm } from "../core/comm.ts";
import type { ConnectOptions } from "../core/connect.ts";

/** Milliseconds for which only the worker's own port is dialled, unless an attempt fails sooner. */
const HEAD_START_MS = 1000;
/** Milliseconds for which new connections use the relay, before the worker's own port is tried again. */
const REMEMBERED_MS = 5 * 60_000;

type Dial = (address: Address, options: ConnectOptions) => Promise<Comm>;

/** Dials workers directly where that works, and otherwise through the relay. */
export class RelayFallback {
  readonly #direct: Dial;
  readonly #relayed: Dial;
  readonly #clock: Clock;
  /** The workers that were last reached through the relay, and when their own port is tried again. */
  readonly #detours = new Map<Address, number>();

  constructor(direct: Dial, relayed: Dial, clock: Clock) {
    this.#direct = direct;
    this.#relayed = relayed;
    this.#clock = clock;
  }

  /** Whether the last connection to `address` went through the relay. */
  usesRelay(address: Address): boolean {
    return this.#detours.has(address);
  }

  /** Forgets how a worker was reached. */
  forget(address: Address): void {
    this.#detours.delete(address);
  }

  /** Connects to a worker. If both ways fail, throws the error of the direct one. */
  async connect(address: Address, options: ConnectOptions): Promise<Comm> {
    const until = this.#detours.get(address);
    // A probe asks about an open connection, so it takes the same way.
    if (options.isProbe === true) {
      return await (until === undefined ? this.#direct : this.#relayed)(address, options);
    }
    if (until === undefined || this.#clock.now() >= until) return await this.#race(address, options);
    try {
      return await this.#relayed(address, options);
    } catch (error) {
      if (options.signal?.aborted !== true && this.usesRelay(address)) this.#detours.set(address, -Infinity);
      throw error;
    }
  }

  /** Tries both ways, and keeps the first connection. The direct dial goes on, as the relay may refuse. */
  async #race(address: Address, options: ConnectOptions): Promise<Comm> {
    const decided = new AbortController();
    const signal = AbortSignal.any([decided.signal, ...options.signal === undefined ? [] : [options.signal]]);
    const { promise: isRelayDue, resolve: startRelay } = Promise.withResolvers<void>();
    const cancelTimer = this.#clock.timer(HEAD_START_MS, startRelay);
    const onFailure = (error: unknown) => {
      startRelay();
      options.onFailure?.(error);
    };
    const direct = this.#direct(address, { ...options, signal, onFailure });
    direct.catch(() => startRelay());
    const relayed = isRelayDue.then(() => {
      signal.throwIfAborted();
      return this.#relayed(address, { ...options, signal });
    });
    try {
      const first = await Promise.any([direct, relayed].map(async (dial) => ({ dial, comm: await dial })));
      const isDirect = first.dial === direct;
      (isDirect ? relayed : direct).then((late) => late.abort(), () => {});
      if (isDirect) this.forget(address);
      else this.#detours.set(address, this.#clock.now() + REMEMBERED_MS);
      return first.comm;
    } catch {
      options.signal?.throwIfAborted();
      return await direct;
    } finally {
      cancelTimer();
      decided.abort();
    }
  }
}
