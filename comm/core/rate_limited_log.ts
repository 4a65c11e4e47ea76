/**
 * Rate-limits log lines that peers can trigger, per host and over all hosts. Suppressed lines are counted.
 */

import type { Logger } from "../../runtime/config/logging.ts";
import { type Clock, systemClock } from "../../internal/async/clock.ts";
import { addressHost } from "./address.ts";
import { hostGroup } from "./limits/admission.ts";

/** Rate limit on log lines about one host. */
const HOST: Rate = { burst: 200, perSecond: 10 };
/** Rate limit on log lines about all hosts together. */
const ALL: Rate = { burst: 1000, perSecond: 50 };
/** Maximum number of hosts whose rate-limit state is kept. */
const HOSTS_MAX = 2000;

interface Rate {
  readonly burst: number;
  readonly perSecond: number;
}

/** A token bucket for log lines, which also counts the suppressed lines. */
class Allowance {
  /** Number of lines suppressed since the last written line. */
  omitted = 0;
  readonly #rate: Rate;
  #tokens: number;
  #at: number;
  #isLogged = false;

  constructor(rate: Rate, now: number) {
    this.#rate = rate;
    this.#tokens = rate.burst;
    this.#at = now;
  }

  take(now: number): boolean {
    const { burst, perSecond } = this.#rate;
    this.#tokens = Math.min(burst, this.#tokens + (now - this.#at) / 1000 * perSecond);
    this.#at = now;
    if (this.#tokens > burst / 2) this.#isLogged = false;
    if (this.#tokens >= 1) {
      this.#tokens--;
      return true;
    }
    this.omitted++;
    return false;
  }

  /**
   * Whether to log a notice that lines are being suppressed. Returns true once, and then false until the
   * token bucket has refilled to half of its capacity.
   */
  shouldLog(): boolean {
    const shouldLog = !this.#isLogged;
    this.#isLogged = true;
    return shouldLog;
  }
}

/** A rate-limited log for lines about peers. */
export class RateLimitedLog {
  readonly #line: (text: string) => void;
  readonly #clock: Pick<Clock, "now">;
  readonly #all: Allowance;
  readonly #hosts = new Map<string, Allowance>();

  /**
   * @param line Writes one line.
   * @param clock Clock for the rate limits.
   */
  constructor(line: (text: string) => void, clock: Pick<Clock, "now"> = systemClock) {
    this.#line = line;
    this.#clock = clock;
    this.#all = new Allowance(ALL, clock.now());
  }

  /** Returns a `RateLimitedLog` that writes to `logger` at warning level. */
  static warnings(logger: Logger, clock: Pick<Clock, "now"> = systemClock): RateLimitedLog {
    return new RateLimitedLog((text) => logger.warning(text), clock);
  }

  /** Writes a line about the peer at an address such as `tls://10.0.0.7:40112`. */
  about(address: string, text: string): void {
    this.write(addressHost(address), text);
  }

  /** Writes a line about a peer on `host`. */
  write(host: string, text: string): void {
    const now = this.#clock.now();
    const allowance = this.#allowance(hostGroup(host), now);
    const isOver = !allowance.take(now) ? allowance : !this.#all.take(now) ? this.#all : undefined;
    if (isOver !== undefined) {
      const about = isOver === allowance ? host : "peers";
      if (isOver.shouldLog()) this.#line(`Further lines about ${about} are suppressed: there are too many`);
      return;
    }
    const omitted = allowance.omitted + this.#all.omitted;
    allowance.omitted = this.#all.omitted = 0;
    this.#line(omitted === 0 ? text : `${text} (${omitted} earlier lines about peers were suppressed)`);
  }

  #allowance(group: string, now: number): Allowance {
    let allowance = this.#hosts.get(group);
    if (allowance === undefined) {
      for (const oldest of this.#hosts.keys()) {
        if (this.#hosts.size < HOSTS_MAX) break;
        this.#hosts.delete(oldest);
      }
      this.#hosts.set(group, allowance = new Allowance(HOST, now));
    }
    return allowance;
  }
}
