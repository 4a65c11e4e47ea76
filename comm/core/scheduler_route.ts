/**
 * Makes a role open all connections to its scheduler at the same IP address as its scheduler stream. This
 * avoids DNS lookups: even while the stream is healthy, the scheduler's host name may temporarily fail to
 * resolve, or may resolve to another scheduler.
 */

import { isIP } from "node:net";
import { type Clock, systemClock } from "../../internal/async/clock.ts";
import { runtime } from "../../internal/js_runtime_compat.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { dialAny, type DialOne } from "../transport/tls/happy_eyeballs.ts";
import { isLinkLocal } from "../transport/tls/link_local.ts";
import { addressHostPort, formatHostPort } from "./address.ts";
import type { Comm } from "./comm.ts";

/** Milliseconds to wait for the known IP before also dialling the host name; allows for one lost packet. */
const HEAD_START_MS = 1500;
/**
 * Like `HEAD_START_MS`, for liveness probes. It is shorter because a slow probe delays the detection of a
 * dead scheduler.
 */
const PROBE_HEAD_START_MS = 300;

/** The fields that {@linkcode SchedulerRoute} reads from a role's long-lived connection to the scheduler. */
type Stream = Pick<Comm, "peerAddress" | "peerIp" | "closed">;

/** Remembers the IP address that a role's scheduler stream is connected to. */
export class SchedulerRoute {
  #stream: Stream | undefined;

  /** Directs further connections to the IP address of `stream`, until it closes. */
  follow(stream: Stream): void {
    this.#stream = stream;
  }

  /** Returns the IP address to try first for `address`; undefined if only its host should be dialled. */
  ipOf(address: Address): string | undefined {
    const stream = this.#stream;
    if (stream?.peerAddress !== address || stream.closed) return undefined;
    const { peerIp: ip = "" } = stream;
    // Do not use a link-local IP address, because it can't be dialled without the name of its interface.
    if (isIP(ip) === 0 || isLinkLocal(ip)) return undefined;
    const { host, port } = addressHostPort(address);
    // Use the IP address only if Deno's network permission covers it. The permission may cover only the host
    // name, and dialling the IP address would then prompt the user.
    return host !== ip && runtime.may({ name: "net", host: formatHostPort(ip, port) }) ? ip : undefined;
  }
}

/** Options of {@linkcode dialKnownFirst}. */
export interface KnownFirstOptions {
  /** Cancels the dial; the promise rejects with the signal's reason. */
  readonly signal: AbortSignal;
  /** Whether the connection is a liveness probe. */
  readonly isProbe?: boolean | undefined;
  /** Replaces the system clock in tests. */
  readonly clock?: Clock | undefined;
}

/**
 * Dials `ip` first, if given, and `host` if that fails or is slow. The fallback is needed because a load
 * balancer that retires an IP address keeps its existing connections but accepts no new ones.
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
