/**
 * Decides whether a host may open a link now, which limits what peers cost before they have proved anything.
 * Pure: times are given.
 *
 * Counts are per host, so that one that misbehaves does not shut others out. For IPv6 that is a network of 64
 * bits, which is what one host is given, and whose addresses it may change at will.
 *
 * @module
 */

import { DEFAULT_LINK_LIMITS, type FullLinkLimits } from "./limits.ts";

/** Seconds of `acceptsPerSecond` that a host may have saved. */
const BURST_SECONDS = 4;
/**
 * What a refused handshake costs its host in accepts. One takes 0.5 to 0.7 milliseconds of this process: with
 * the defaults, a host that is refused again and again is so 25 times a second, and gets a fiftieth of one
 * core. One that takes longer costs more, so that the host gets no more time.
 */
const REFUSAL_COST = 20;
/** Milliseconds that a refused handshake may take at that price. */
const REFUSAL_MS = 1;
/**
 * What a refused handshake costs a host that has had a successful one. It is less, because good and bad peers
 * can share an address. The host's debt is limited to half a burst, so its good peers get a chance about
 * every two seconds.
 */
const REFUSAL_COST_KNOWN = 5;
/**
 * Refused handshakes of hosts that never had a good one, per second and at once. With more of them, as only
 * many hosts can bring about, hosts that are not known are kept out, and the process is there for those that
 * are.
 */
const STRANGERS_REFUSED = 200;
const STRANGERS_BURST = 800;
/** Maximum number of remembered hosts. */
const HOSTS_MAX = 10_000;

interface Host {
  /** Links that it may still open now. */
  tokens: number;
  /** When `tokens` was right, in milliseconds. */
  at: number;
  /** Its links that are in their handshake. */
  pending: number;
  /** Whether it was told that the host is kept out. */
  isTold: boolean;
  /** Whether one of its handshakes succeeded. */
  isKnown: boolean;
}

/** Decides which links are accepted. The server counts open links (`comm/rpc/server.ts`). */
export class Admission {
  /** Limits. */
  readonly limits: FullLinkLimits;
  readonly #burst: number;
  readonly #hosts = new Map<string, Host>();
  #pending = 0;
  /** Number of refusals that unknown hosts may still cause now. */
  #strangers = STRANGERS_BURST;
  #strangersAt = 0;

  /** @param limits Those that differ from the defaults. */
  constructor(limits: Partial<FullLinkLimits> = {}) {
    this.limits = { ...DEFAULT_LINK_LIMITS, ...limits };
    this.#burst = this.limits.acceptsPerSecond * BURST_SECONDS;
  }

  /**
   * Whether `host` may begin a handshake at `now` (milliseconds). The end of one that was admitted, good or
   * bad, is told by {@linkcode Admission.settled}.
   */
  admit(host: string, now: number): boolean {
    if (this.#pending >= this.limits.handshakes) return false;
    const entry = this.#entry(host, now);
    if (entry.tokens < 1 || entry.pending >= this.limits.handshakesPerHost) return false;
    if (!entry.isKnown && this.#strangersLeft(now) < 1) return false;
    entry.tokens--;
    entry.pending++;
    this.#pending++;
    entry.isTold = false;
    return true;
  }

  /** Notes that a handshake of `host` succeeded. */
  proved(host: string): void {
    const entry = this.#hosts.get(hostGroup(host));
    if (entry !== undefined) entry.isKnown = true;
  }

  /** Notes that a handshake of `host` ended. */
  settled(host: string): void {
    const entry = this.#hosts.get(hostGroup(host));
    if (entry === undefined || entry.pending === 0) return;
    entry.pending--;
    this.#pending--;
  }

  /** Whether this is the first time in a row that `host` is kept out: once is enough for a log. */
  isNews(host: string, now: number): boolean {
    const entry = this.#entry(host, now);
    const isNews = !entry.isTold;
    entry.isTold = true;
    return isNews;
  }

  /**
   * A handshake of `host` was refused.
   *
   * @param costMs Milliseconds that it took of this process. Default: as usual.
   */
  refused(host: string, now: number, costMs: number = REFUSAL_MS): void {
    const entry = this.#entry(host, now);
    const refusals = Math.max(costMs / REFUSAL_MS, 1);
    const before = entry.tokens;
    if (entry.isKnown) {
      entry.tokens = Math.max(before - REFUSAL_COST_KNOWN * refusals, -this.#burst / 2);
      return;
    }
    // It may have many links that were admitted before. The more these cost, the more it can owe.
    entry.tokens = Math.max(before - REFUSAL_COST * refusals, Math.min(before, -this.#burst * refusals));
    // One host alone must not use up what all strangers may cause.
    const paid = Math.max(0, before - Math.max(entry.tokens, -this.#burst));
    this.#strangers = this.#strangersLeft(now) - paid / REFUSAL_COST;
  }

  #strangersLeft(now: number): number {
    const gained = Math.max(0, now - this.#strangersAt) / 1000 * STRANGERS_REFUSED;
    this.#strangers = Math.min(STRANGERS_BURST, this.#strangers + gained);
    this.#strangersAt = now;
    return this.#strangers;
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
    const entry: Host = { tokens: this.#burst, at: now, pending: 0, isTold: false, isKnown: false };
    this.#hosts.set(host, entry);
    return entry;
  }

  /** Forgets hosts that are in no handshake and had no good one, the oldest first; their debts with them. */
  #forget(): void {
    for (const isSparing of [true, false]) {
      for (const [host, { pending, isKnown }] of this.#hosts) {
        if (pending === 0 && !(isKnown && isSparing)) this.#hosts.delete(host);
        if (this.#hosts.size < HOSTS_MAX / 2) return;
      }
    }
  }
}

/** What counts as one host: an IPv4 address or a name as it is, an IPv6 address by its network. */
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
