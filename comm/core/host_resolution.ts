/** Resolves host names and recognizes loopback addresses. Source: `distributed/comm/addressing.py`. */

import { lookup } from "node:dns/promises";
import { isIP } from "node:net";
import { orAborted } from "../../internal/async/deadline.ts";
import { messageOf } from "../../internal/errors.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { addressHost, formatAddress, isWildcard, parseAddress } from "./address.ts";
import { AddressError } from "./errors.ts";

/**
 * Replaces the host name in an address by its IP address, preferring IPv4. Source: `resolve_address`.
 *
 * @param signal Cancels the DNS lookup; the promise rejects with the signal's reason.
 * @throws {AddressError} If the name cannot be resolved.
 */
export async function resolveAddress(address: string, signal?: AbortSignal): Promise<Address> {
  const { scheme, host, port } = parseAddress(address);
  if (scheme === "inproc" || isWildcard(host)) return address as Address;
  return formatAddress(scheme, await resolveHost(address, host, signal), port);
}

async function resolveHost(address: string, host: string, signal: AbortSignal | undefined): Promise<string> {
  if (isIP(host.split("%", 1)[0] ?? host) !== 0) return host;
  try {
    const found = await orAborted(lookup(host, { all: true }), signal);
    const best = found.find(({ family }) => family === 4) ?? found[0];
    if (best !== undefined) return best.address;
    throw new Error("it has no address");
  } catch (cause) {
    signal?.throwIfAborted();
    const message = `Cannot resolve host "${host}" of "${address}": ${messageOf(cause)}`;
    throw new AddressError(address, message, { cause });
  }
}

/**
 * Whether both addresses are on the same machine. Source: `Comm.same_host`, but without DNS lookups, because
 * a connection has IP addresses at both ends.
 */
export function sameHost(a: string, b: string): boolean {
  const left = addressHost(a);
  const right = addressHost(b);
  return left === right || (isLoopback(left) && isLoopback(right));
}

/**
 * Whether a host is `localhost` or a loopback address in any notation (`127.1`, `::ffff:127.0.0.1`). Other
 * host names never count, because what they resolve to can change.
 */
export function isLoopback(host: string): boolean {
  if (LOOPBACK.test(host)) return true;
  if (!/^[\da-fx.:]+[\da-f]$/i.test(host)) return false; // a host name, not an IP address
  const url = `http://${host.includes(":") ? `[${host}]` : host}`;
  return URL.canParse(url) && LOOPBACK.test(new URL(url).hostname);
}

/** Matches loopback addresses as `URL` normalizes them, with or without brackets. */
const LOOPBACK = /^(localhost|\[?::1\]?|127(\.\d+){3}|\[::ffff:7f[0-9a-f]{2}:[0-9a-f]+\])$/;
