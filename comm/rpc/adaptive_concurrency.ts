/**
 * Adapts the number of concurrent requests to a peer, and thereby the number of connections to it. Opening a
 * connection takes as long as ten short requests, so a request usually does better to wait for an existing
 * one.
 *
 * There is one throttle per operation and peer, so that releasing a lock never queues behind attempts to
 * acquire it. A throttle's "width" is its concurrency limit.
 */

import type { Clock } from "../../internal/async/clock.ts";
import { ConcurrencyLimiter } from "../../internal/async/concurrency_limiter.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import type { PendingDials } from "./pending_dials.ts";
import type { Latency } from "./latency.ts";

/** Number of concurrent requests that a new throttle allows. */
const INITIAL_WIDTH = 8;
/**
 * Number of dials in progress at which throttles slow their growth: each then raises its concurrency limit by
 * at most one every `CHECK_MS`.
 */
export const DIALS_MAX = 24;
/**
 * Milliseconds between two checks of whether a throttle with queued requests should raise its concurrency
 * limit. For a distant peer, the round-trip time is added.
 */
export const CHECK_MS = 40;
/**
 * Amount by which a throttle raises its concurrency limit if none of its requests has finished in the last
 * `CHECK_MS`. Doubling the limit would overreact, because the peer may only have paused for garbage
 * collection.
 */
const STALLED_STEP = 16;
/**
 * A throttle periodically checks whether to raise its concurrency limit, but skips the check while dials are
 * in progress. This is the maximum number of consecutive skips, so that a hung dial can't freeze the limit.
 */
export const DIAL_CHECKS = 5;
/**
 * Weight of a skipped check in the count towards `DIAL_CHECKS`, if the check's timer fired late (after more
 * than twice its interval). The weight is below 1 because a late timer shows that this process is busy.
 */
const LATE_CHECK = 1 / 4;
/**
 * After slow dials, a throttle does not raise its concurrency limit for `COOLDOWN` times as long as the dials
 * took, up to `COOLDOWN_MAX_MS` milliseconds.
 */
const [COOLDOWN, COOLDOWN_MAX_MS] = [3, 2000];
/** Cost of a new connection: milliseconds of CPU time, and round trips until its first reply arrives. */
const CONNECT_MS = 2;
const CONNECT_TRIPS = 4;
/**
 * Highest value to which `#widenForDistance` raises the concurrency limit for a high-latency peer. It stays
 * below the 256 concurrent handshakes per host that a listener allows.
 */
const FAR_MAX = 128;

/** What {@linkcode Throttles} needs from its pool. */
export interface ThrottleParts {
  /** Current time and timers. */
  readonly clock: Pick<Clock, "every" | "now">;
  /** Maximum concurrency limit of a throttle. */
  readonly limit: number;
  /** Whether throttles start with the maximum concurrency limit. */
  readonly opensFreely: boolean;
  /** Latency to the peers; undefined if it is low. */
  readonly distance: Latency | undefined;
  /** The pool's dials in progress. */
  readonly dials: Pick<PendingDials, "beside">;
}

/** The throttles that are in use. */
export class Throttles {
  readonly #parts: ThrottleParts;
  /** Throttles by operation, then by peer. There are few operations, so the inner maps are never deleted. */
  readonly #throttles = new Map<string, Map<Address, Throttle>>();

  constructor(parts: ThrottleParts) {
    this.#parts = parts;
  }

  /**
   * Returns the throttle for a request. The caller must enter it synchronously.
   *
   * @param isWait Whether the operation blocks on the peer, so that a long wait for the reply is normal.
   */
  of(address: Address, op: string, isWait: boolean): Throttle { // hot: per request
    const byPeer = this.#throttles.get(op) ?? new Map<Address, Throttle>();
    const known = byPeer.get(address);
    if (known !== undefined) return known;
    const throttle = new Throttle(address, this.#parts, byPeer, isWait);
    this.#throttles.set(op, byPeer.set(address, throttle));
    return throttle;
  }

  /** Whether the throttle for this peer and operation exists and is full. */
  isFull(address: Address, op: string): boolean {
    return this.#throttles.get(op)?.get(address)?.isFull === true;
  }

  /** Returns all throttles for a peer. */
  to(address: Address): Throttle[] {
    return [...this.#throttles.values()].flatMap((byPeer) => byPeer.get(address) ?? []);
  }
}

/**
 * Limits the concurrent requests of one operation to one peer. It is discarded when the last one finishes.
 */
export class Throttle {
  readonly #address: Address;
  readonly #parts: ThrottleParts;
  readonly #home: Map<Address, Throttle>;
  readonly #gate: ConcurrencyLimiter;
  readonly #isWait: boolean;
  /** Whether a request has finished since `#check` last considered raising the concurrency limit. */
  #hasProgressed = false;
  /** Number of consecutive times that `#check` was skipped because dials were in progress. */
  #skipped = 0;
  #checkedAt = 0;
  /** Milliseconds for which `#check` is still skipped after slow dials have finished. */
  #cooldownMs = 0;
  #stopChecks: (() => void) | undefined = undefined;

  /** @param home The map from which the throttle removes itself when its last request finishes. */
  constructor(address: Address, parts: ThrottleParts, home: Map<Address, Throttle>, isWait: boolean) {
    this.#isWait = isWait;
    this.#address = address;
    this.#parts = parts;
    this.#home = home;
    this.#gate = new ConcurrencyLimiter(parts.opensFreely ? parts.limit : 1);
  }

  /** Whether another request would have to wait. */
  get isFull(): boolean {
    return this.#gate.inside >= Math.max(this.#gate.width, INITIAL_WIDTH);
  }

  /**
   * Number of additional dials that may start now. There is no limit for distant peers, because their dials
   * mostly wait for the network and use little CPU time.
   */
  get #freeDials(): number {
    return this.#roundTripMs > 0 ? Infinity : DIALS_MAX - this.#parts.dials.beside(this.#address, DIALS_MAX);
  }

  /**
   * Admits a request or queues it, like {@linkcode ConcurrencyLimiter.enter}. Raises the concurrency limit if
   * an idle connection is available.
   */
  enter(hasIdleConnection: boolean, signal?: AbortSignal): Promise<void> | undefined { // hot: per request
    const gate = this.#gate;
    const isCheap = hasIdleConnection || (gate.inside < INITIAL_WIDTH && this.#freeDials > 0);
    if (isCheap && gate.waiting === 0) this.#widen(gate.inside + 1);
    const wait = gate.enter(signal);
    if (wait === undefined) return undefined;
    this.#widenForDistance();
    if (this.#stopChecks === undefined) {
      this.#hasProgressed = false;
      this.#checkedAt = this.#parts.clock.now();
      this.#stopChecks = this.#parts.clock.every(CHECK_MS + this.#roundTripMs, () => this.#check());
    }
    return wait;
  }

  /** Records that a request has finished, so that a queued request can start. */
  leave(): void { // hot: per request
    this.#hasProgressed = true;
    this.#gate.leave();
    if (this.#gate.waiting === 0) this.#stopChecking();
    if (this.#gate.inside === 0) this.#home.delete(this.#address);
  }

  /** Rejects all queued requests with `reason`. */
  rejectWaiters(reason: unknown): void {
    this.#gate.rejectWaiters(reason);
  }

  #check(): void {
    const { waiting, width } = this.#gate;
    if (waiting === 0) return this.#stopChecking();
    if (this.#shouldSkip()) return;
    // Choose how much to raise the concurrency limit (`width`). While requests are finishing, more
    // connections help only if the peer is slow, so the step shrinks as the limit grows. For a distant peer,
    // the step is 0 if the queue would drain before a new connection is ready.
    const isLate = this.#roundTripMs > 0 && waiting <= CONNECT_TRIPS * width;
    const step = !this.#hasProgressed ? STALLED_STEP : isLate ? 0 : INITIAL_WIDTH / width;
    this.#widen(width + Math.min(step, Math.max(this.#freeDials, 1)));
    this.#hasProgressed = false;
  }

  /**
   * Whether to skip this check because dials are in progress or have just finished. Handshakes delay all
   * replies, at both ends. If that delay were mistaken for a slow peer, the throttle would open more
   * connections, and cause even more handshakes.
   */
  #shouldSkip(): boolean {
    const now = this.#parts.clock.now();
    const ms = now - this.#checkedAt;
    this.#checkedAt = now;
    if (this.#parts.dials.beside(this.#address, 1) > 0) {
      const isLate = ms > 2 * (CHECK_MS + this.#roundTripMs);
      const needsCooldown = !this.#isWait && this.#roundTripMs === 0 && (isLate || this.#skipped > 0);
      if (needsCooldown) this.#cooldownMs = Math.min(this.#cooldownMs + COOLDOWN * ms, COOLDOWN_MAX_MS);
      this.#skipped += isLate ? LATE_CHECK : 1;
      if (this.#skipped <= DIAL_CHECKS) return true;
    } else if (this.#cooldownMs > 0) {
      this.#cooldownMs -= ms;
      return true;
    }
    this.#skipped = this.#cooldownMs = 0;
    return false;
  }

  /** Milliseconds of a round trip to a distant peer; 0 for a near one. */
  get #roundTripMs(): number {
    const { distance } = this.#parts;
    return distance?.isFar === true ? distance.roundTripMs : 0;
  }

  /**
   * Raises the concurrency limit (`width`) for a distant peer. The requests take `requests / width` round
   * trips, and opening the connections takes `width × CONNECT_MS`. The total time is smallest when `width` is
   * `√(requests × round trip / CONNECT_MS)`.
   */
  #widenForDistance(): void {
    const { waiting, inside, width } = this.#gate;
    if (waiting <= CONNECT_TRIPS * width) return; // the queue drains before a new connection is ready
    const requests = waiting + inside;
    this.#widen(Math.min(Math.sqrt(requests * this.#roundTripMs / CONNECT_MS), requests, FAR_MAX));
  }

  #widen(width: number): void {
    this.#gate.widen(Math.min(width, this.#parts.limit));
  }

  #stopChecking(): void {
    this.#stopChecks?.();
    this.#stopChecks = undefined;
    this.#skipped = this.#cooldownMs = 0;
  }
}
