/**
 * Keeps the links of a role with the scheduler that its stream has reached. The scheduler's name may have no
 * address for a while, or that of another scheduler, while the stream is well.
 *
 * @module
 */

import { isIP } from "node:net";
import { type Clock, systemClock } from "../../internal/async/clock.ts";
import { runtime } from "../../internal/runtime.ts";
import type { Address } from "../../protocol/messages/types/common.ts";
import { dialAny, type DialOne } from "../transport/tls/dial_any.ts";
import { isLinkLocal } from "../transport/tls/link_local.ts";
import { addressHostPort, formatHostPort } from "./address.ts";
import type { Comm } from "./comm.ts";

/** Milliseconds without a connection after which the name is tried as well: time for one lost packet. */
const HEAD_START_MS = 1500;
/** The same for a probe. Its answer would else seem late, and a dead scheduler be waited for longer. */
const PROBE_HEAD_START_MS = 300;

/** What a route needs of a stream. */
type Stream = Pick<Comm, "peerAddress" | "peerIp" | "closed">;

/** Knows where the stream of one role leads. */
export class SchedulerRoute {
  #stream: Stream | undefined;

  /** Has further links go where `stream` does, until it ends. */
  follow(stream: Stream): void {
    this.#stream = stream;
  }

  /** Returns the IP address to try first for `address`; undefined if its host is all there is. */
  ipOf(address: Address): string | undefined {
    const stream = this.#stream;
    if (stream?.peerAddress !== address || stream.closed) return undefined;
    const { peerIp: ip = "" } = stream;
    if (isIP(ip) === 0 || isLinkLocal(ip)) return undefined; // a link-local one comes without its interface
    const { host, port } = addressHostPort(address);
    // The permission may be for the name alone, and Deno must not ask for another.
    return host !== ip && runtime.may({ name: "net", host: formatHostPort(ip, port) }) ? ip : undefined;
  }
}

/** Options of {@linkcode dialKnownFirst}. */
export interface KnownFirstOptions {
  /** Gives up; the promise rejects with its reason. */
  readonly signal: AbortSignal;
  /** Whether the link is to show that the peer answers. */
  readonly isProbe?: boolean | undefined;
  /** Time, for tests. */
  readonly clock?: Clock | undefined;
}

/**
 * Dials `ip`, if there is one, and `host` if that fails or is silent: a load balancer that gives up one of
 * its addresses keeps the links that it has there, but takes no new ones.
 */
export function dialKnownFirst<T extends { abort(): void }>(
  ip: string | undefined,
  host: string,
  dial: DialOne<T>,
  { signal, isProbe = false, clock = systemClock }: KnownFirstOptions,
): Promise<T> {
  if (ip === undefined) return dial(host, signal, () => {});
  return dialAny([ip, host], dial, signal, clock, isProbe ? PROBE_HEAD_START_MS : HEAD_START_MS);
}
