/**
 * Decides how many requests go to a peer at a time, and so how many links are opened to it. To open one takes
 * as long as ten short requests (`docs/decisions/0105-many-requests-few-links.md`).
 *
 * Requests of one operation to one peer share a throttle. So the release of a lock never waits behind
 * requests for that lock.
 *
 * @module
 */

import type { Clock } from "../../internal/async/clock.ts";
import { Gate } from "../../internal/async/gate.ts";
import type { Address } from "../../protocol/messages/types/common.ts";
import type { Dials } from "./dials.ts";
import type { Distance } from "./distance.ts";

/** Requests that a new throttle carries at a time. */
const FEW = 8;
/** While the pool opens so many links, throttles get wider by one at most: a few to each peer can be many. */
export const DIALS_MAX = 24;
/** Milliseconds between two looks at a throttle while requests wait in it, besides a long round trip. */
export const LOOK_MS = 40;
/**
 * How much wider it gets if no request has ended since the last look. To double it would be too much: a
 * peer that only collects garbage looks the same.
 */
const STALLED_STEP = 16;
/** Looks in a row that do nothing while links are opened. Not more, as a dial can hang. */
export const DIAL_LOOKS = 5;
/** A look that comes twice as late as it should counts as so much of one: this process is busy. */
const LATE_LOOK = 1 / 4;
/** After slow dials, looks do nothing for so many times as long, and for at most so many milliseconds. */
const [CALM, CALM_MAX_MS] = [3, 2000];
/** Milliseconds of work that a new link costs, and the round trips until it has brought its first answer. */
const LINK_MS = 2;
const LINK_TRIPS = 4;
/** The most links that are opened because a peer is far. A listener takes 256 handshakes per host. */
const FAR_MAX = 128;

/** What {@linkcode Throttles} needs from its pool. */
export interface ThrottleParts {
  /** Time. */
  readonly clock: Pick<Clock, "every" | "now">;
  /** Maximum width of a throttle. */
  readonly limit: number;
  /** Whether a throttle has that width from the start. */
  readonly opensFreely: boolean;
  /** How far peers are; undefined if they are near. */
  readonly distance: Distance | undefined;
  /** The links that are being opened. */
  readonly dials: Pick<Dials, "beside">;
}

/** The throttles that are in use. */
export class Throttles {
  readonly #parts: ThrottleParts;
  /** By operation first: these are few, so their maps stay. */
  readonly #throttles = new Map<string, Map<Address, Throttle>>();

  /** Has no throttles yet. */
  constructor(parts: ThrottleParts) {
    this.#parts = parts;
  }

  /**
   * Returns the throttle of a request, which must enter it at once.
   *
   * @param isWait Whether the operation waits for others, so that it is usual to get no answer.
   */
  of(address: Address, op: string, isWait: boolean): Throttle { // hot: per request
    const byPeer = this.#throttles.get(op) ?? new Map<Address, Throttle>();
    const known = byPeer.get(address);
    if (known !== undefined) return known;
    const throttle = new Throttle(address, this.#parts, byPeer, isWait);
    this.#throttles.set(op, byPeer.set(address, throttle));
    return throttle;
  }

  /** Whether there is a throttle for a request, without room for it. */
  isFull(address: Address, op: string): boolean {
    return this.#throttles.get(op)?.get(address)?.isFull === true;
  }

  /** Returns the throttles to a peer. */
  to(address: Address): Throttle[] {
    return [...this.#throttles.values()].flatMap((byPeer) => byPeer.get(address) ?? []);
  }
}

/** Requests of one operation to one peer. It ends with the last of them. */
export class Throttle {
  readonly #address: Address;
  readonly #parts: ThrottleParts;
  readonly #home: Map<Address, Throttle>;
  readonly #gate: Gate;
  readonly #isWait: boolean;
  /** Whether a request has ended since the last look that counted. */
  #hasMoved = false;
  /** Looks in a row that did nothing. */
  #passed = 0;
  #lookedAt = 0;
  /** Milliseconds for which looks do nothing when the dials have ended. */
  #calmMs = 0;
  #stopLooks: (() => void) | undefined = undefined;

  /** @param home The map from which it removes itself when its last request ends. */
  constructor(address: Address, parts: ThrottleParts, home: Map<Address, Throttle>, isWait: boolean) {
    this.#isWait = isWait;
    this.#address = address;
    this.#parts = parts;
    this.#home = home;
    this.#gate = new Gate(parts.opensFreely ? parts.limit : 1);
  }

  /** Whether it has no room for another request. */
  get isFull(): boolean {
    return this.#gate.inside >= Math.max(this.#gate.width, FEW);
  }

  /** Number of further links that may be opened now. Dials to distant peers mostly wait. */
  get #freeDials(): number {
    return this.#roundTripMs > 0 ? Infinity : DIALS_MAX - this.#parts.dials.beside(this.#address, DIALS_MAX);
  }

  /** As {@linkcode Gate.enter}. A link that is idle costs nothing, so the throttle gets wider for it. */
  enter(hasIdleLink: boolean, signal?: AbortSignal): Promise<void> | undefined { // hot: per request
    const gate = this.#gate;
    const isCheap = hasIdleLink || (gate.inside < FEW && this.#freeDials > 0);
    if (isCheap && gate.waiting === 0) this.#widen(gate.inside + 1);
    const wait = gate.enter(signal);
    if (wait === undefined) return undefined;
    this.#widenForDistance();
    if (this.#stopLooks === undefined) {
      this.#hasMoved = false;
      this.#lookedAt = this.#parts.clock.now();
      this.#stopLooks = this.#parts.clock.every(LOOK_MS + this.#roundTripMs, () => this.#look());
    }
    return wait;
  }

  /** Ends a request that got in. */
  leave(): void { // hot: per request
    this.#hasMoved = true;
    this.#gate.leave();
    if (this.#gate.waiting === 0) this.#rest();
    if (this.#gate.inside === 0) this.#home.delete(this.#address);
  }

  /** As {@linkcode Gate.turnAway}. */
  turnAway(reason: unknown): void {
    this.#gate.turnAway(reason);
  }

  #look(): void {
    const { waiting, width } = this.#gate;
    if (waiting === 0) return this.#rest();
    if (this.#shouldPass()) return;
    // While requests end, more links help only if the peer is slow. So they come ever more slowly: the width
    // grows by a fraction. To a distant peer they don't come if they would be too late.
    const isLate = this.#roundTripMs > 0 && waiting <= LINK_TRIPS * width;
    const step = !this.#hasMoved ? STALLED_STEP : isLate ? 0 : FEW / width;
    this.#widen(width + Math.min(step, Math.max(this.#freeDials, 1)));
    this.#hasMoved = false;
  }

  /**
   * Whether this look does nothing. Handshakes hold up answers, at both ends and of all peers. If that were
   * taken for a slow peer, they would lead to ever more of them.
   */
  #shouldPass(): boolean {
    const now = this.#parts.clock.now();
    const ms = now - this.#lookedAt;
    this.#lookedAt = now;
    if (this.#parts.dials.beside(this.#address, 1) > 0) {
      const isLate = ms > 2 * (LOOK_MS + this.#roundTripMs);
      const needsCalm = !this.#isWait && this.#roundTripMs === 0 && (isLate || this.#passed > 0);
      if (needsCalm) this.#calmMs = Math.min(this.#calmMs + CALM * ms, CALM_MAX_MS);
      this.#passed += isLate ? LATE_LOOK : 1;
      if (this.#passed <= DIAL_LOOKS) return true;
    } else if (this.#calmMs > 0) {
      this.#calmMs -= ms;
      return true;
    }
    this.#passed = this.#calmMs = 0;
    return false;
  }

  /** Milliseconds of a round trip to a distant peer; 0 for a near one. */
  get #roundTripMs(): number {
    const { distance } = this.#parts;
    return distance?.isFar === true ? distance.roundTripMs : 0;
  }

  /**
   * Waiting for a distant peer takes `requests / width` round trips, and opening links `width × LINK_MS`. The
   * sum is least at the width `√(requests × round trip / LINK_MS)`.
   */
  #widenForDistance(): void {
    const { waiting, inside, width } = this.#gate;
    if (waiting <= LINK_TRIPS * width) return; // those who wait are served before a new link could
    const requests = waiting + inside;
    this.#widen(Math.min(Math.sqrt(requests * this.#roundTripMs / LINK_MS), requests, FAR_MAX));
  }

  #widen(width: number): void {
    this.#gate.widen(Math.min(width, this.#parts.limit));
  }

  #rest(): void {
    this.#stopLooks?.();
    this.#stopLooks = undefined;
    this.#passed = this.#calmMs = 0;
  }
}
