/**
 * Rate-limits incoming connections per host, to bound the cost of unauthenticated peers. Uses token buckets
 * and does no I/O; the caller passes in the time.
 *
 * Limits are per host, so that one misbehaving host does not lock out the others. For IPv6, a "host" is a /64
 * network, because a single machine is given one and can use any address in it.
 */

import { DEFAULT_CONNECTION_LIMITS, type FullConnectionLimits } from "./limits.ts";

/** Capacity of a host's token bucket, in seconds' worth of `acceptsPerSecond`. */
const BURST_SECONDS = 4;
/**
 * Tokens that a host is charged for a refused handshake. A handshake takes 0.5 to 0.7 ms of CPU time, so with
 * the default limits a host can be refused 25 times a second, and uses 2% of one core. Slower handshakes are
 * charged proportionally more.
 */
const REFUSAL_COST = 20;
/** Milliseconds of handshake CPU time for which a host is charged `REFUSAL_COST` tokens. */
const REFUSAL_MS = 1;
/**
 * Tokens charged for a refused handshake if the host has completed a handshake before. The charge is lower
 * than `REFUSAL_COST` because legitimate and misbehaving peers can share an address. The debt of such a host
 * is capped at half a bucket, so its legitimate peers can still connect about every two seconds.
 */
const REFUSAL_COST_KNOWN = 5;
/**
 * Token bucket (refill per second, and capacity) for the refused handshakes of all unknown hosts together. A
 * host is unknown until it completes a handshake. When this bucket is empty, which takes many hosts, all
 * unknown hosts are rejected so that known hosts are still served.
 */
const UNKNOWN_HOSTS_RATE = 200;
const UNKNOWN_HOSTS_BURST = 800;
/** Maximum number of hosts whose rate-limit state is kept. */
const HOSTS_MAX = 10_000;

interface Host {
  /** Number of connections that the host may open now. */
  tokens: number;
  /** Time of the last refill of `tokens`, in milliseconds. */
  at: number;
  /** Number of the host's handshakes in progress. */
  pending: number;
  /** Whether a rejection of this host has been logged since the host was last admitted. */
  isLogged: boolean;
  /** Whether the host has ever completed a handshake. */
  isKnown: boolean;
}

/**
 * Decides which connections may start a handshake. Established connections are limited in
 * `comm/rpc/server.ts`.
 */
export class Admission {
  /** The limits in effect. */
  readonly limits: FullConnectionLimits;
  readonly #burst: number;
  readonly #hosts = new Map<string, Host>();
  #pending = 0;
  /** Tokens left in the bucket that all unknown hosts share; a refused handshake takes about one. */
  #unknownTokens = UNKNOWN_HOSTS_BURST;
  #unknownTokensAt = 0;

  /** @param limits Overrides of the default limits. */
  constructor(limits: Partial<FullConnectionLimits> = {}) {
    this.limits = { ...DEFAULT_CONNECTION_LIMITS, ...limits };
    this.#burst = this.limits.acceptsPerSecond * BURST_SECONDS;
  }

  /**
   * Whether `host` may start a handshake at `now` (milliseconds). If so, the caller must call
   * {@linkcode Admission.settled} when the handshake succeeds or fails.
   */
  admit(host: string, now: number): boolean {
    if (this.#pending >= this.limits.handshakes) return false;
    const entry = this.#entry(host, now);
    if (entry.tokens < 1 || entry.pending >= this.limits.handshakesPerHost) return false;
    if (!entry.isKnown && this.#unknownTokensLeft(now) < 1) return false;
    entry.tokens--;
    entry.pending++;
    this.#pending++;
    entry.isLogged = false;
    return true;
  }

  /** Records that a handshake of `host` succeeded. */
  proved(host: string): void {
    const entry = this.#hosts.get(hostGroup(host));
    if (entry !== undefined) entry.isKnown = true;
  }

  /** Records that a handshake of `host` finished, successfully or not. */
  settled(host: string): void {
    const entry = this.#hosts.get(hostGroup(host));
    if (entry === undefined || entry.pending === 0) return;
    entry.pending--;
    this.#pending--;
  }

  /** Whether to log a rejection of `host`: true only for the first of consecutive rejections. */
  shouldLog(host: string, now: number): boolean {
    const entry = this.#entry(host, now);
    const shouldLog = !entry.isLogged;
    entry.isLogged = true;
    return shouldLog;
  }

  /**
   * Charges `host` for a refused handshake.
   *
   * @param costMs CPU time of the handshake in milliseconds. Default: `REFUSAL_MS`.
   */
  refused(host: string, now: number, costMs: number = REFUSAL_MS): void {
    const entry = this.#entry(host, now);
    const refusals = Math.max(costMs / REFUSAL_MS, 1);
    const before = entry.tokens;
    if (entry.isKnown) {
      entry.tokens = Math.max(before - REFUSAL_COST_KNOWN * refusals, -this.#burst / 2);
      return;
    }
    // Let the token count become negative, because the host can have many handshakes in progress that are all
    // refused. The slower the handshake was, the larger the debt may grow.
    entry.tokens = Math.max(before - REFUSAL_COST * refusals, Math.min(before, -this.#burst * refusals));
    // Charge the bucket that all unknown hosts share, but only until this host owes one full bucket. A single
    // host thus cannot empty the shared bucket.
    const paid = Math.max(0, before - Math.max(entry.tokens, -this.#burst));
    this.#unknownTokens = this.#unknownTokensLeft(now) - paid / REFUSAL_COST;
  }

  #unknownTokensLeft(now: number): number {
    const gained = Math.max(0, now - this.#unknownTokensAt) / 1000 * UNKNOWN_HOSTS_RATE;
    this.#unknownTokens = Math.min(UNKNOWN_HOSTS_BURST, this.#unknownTokens + gained);
    this.#unknownTokensAt = now;
    return this.#unknownTokens;
  }

  #entry(address: string, now: number): Host {
    const host = hostGroup(address);
    const known = this.#hosts.get(host);
    if (known !== undefined) {
      const gained = Math.max(0, now - known.at) / 1000 * this.limits.acceptsPerSecond;
      known.tokens = Math.min(this.#burst, known.tokens + gained);
      known.at = now;
      return known;
    }
    if (this.#hosts.size >= HOSTS_MAX) this.#forget();
    const entry: Host = { tokens: this.#burst, at: now, pending: 0, isLogged: false, isKnown: false };
    this.#hosts.set(host, entry);
    return entry;
  }

  /**
   * Frees half of the host table by evicting hosts that have no handshake in progress. Unknown hosts are
   * evicted before known ones, and older entries before newer ones. An evicted host starts again with a full
   * bucket.
   */
  #forget(): void {
    for (const isSparing of [true, false]) {
      for (const [host, { pending, isKnown }] of this.#hosts) {
        if (pending === 0 && !(isKnown && isSparing)) this.#hosts.delete(host);
        if (this.#hosts.size < HOSTS_MAX / 2) return;
      }
    }
  }
}

/**
 * Returns the key under which a host is rate-limited: its /64 network for IPv6, otherwise the host itself.
 */
export function hostGroup(host: string): string {
  if (!host.includes(":")) return host;
  const [, mapped] = /^::ffff:([\d.]+)$/i.exec(host) ?? [];
  if (mapped !== undefined) return mapped;
  const [address = ""] = host.split("%", 1);
  const [left = "", right] = address.toLowerCase().split("::");
  const head = left === "" ? [] : left.split(":");
  const tail = right === undefined || right === "" ? [] : right.split(":");
  const zeros = new Array<string>(Math.max(0, 8 - head.length - tail.length)).fill("0");
  const network = [...head, ...zeros, ...tail].slice(0, 4).map((part) => part.replace(/^0+(?=.)/, ""));
  return `${network.join(":")}::/64`;
}
