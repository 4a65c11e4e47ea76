/**
 * String helpers for addresses that the state machines can use. `comm/core/address.ts` validates addresses
 * for listening and dialling.
 */

import type { Address } from "./field_validators.ts";

/**
 * Returns the host of an address: `"10.0.0.7"` of `"tls://10.0.0.7:8786"`, `"::1"` of `"tls://[::1]:8786"`.
 */
export function hostOf(address: string): string {
  const location = withoutScheme(address);
  if (location.startsWith("[")) {
    const end = location.indexOf("]");
    return end < 0 ? location : location.slice(1, end);
  }
  const colon = location.lastIndexOf(":");
  return colon < 0 ? location : location.slice(0, colon);
}

/** Returns an address without its scheme: `"10.0.0.7:8786"` of `"tls://10.0.0.7:8786"`. */
export function withoutScheme(address: string): string {
  const separator = address.indexOf("://");
  return separator < 0 ? address : address.slice(separator + 3);
}

/** Matches an IPv4 address, with or without a port. */
const IPV4 = /^\d{1,3}(?:\.\d{1,3}){3}(?::\d+)?$/;
/** Matches `host:port` with an IPv4 address in the abbreviated or hexadecimal forms that resolvers accept. */
const SHORT_IPV4 = /^(?:0x[\da-f]+|(?:0x[\da-f]+|\d+)(?:\.(?:0x[\da-f]+|\d+)){1,3}):\d+$/i;
/** Matches an IPv6 address, in brackets (with or without a port) or bare. */
const IPV6 = /^\[[^\]]*\](?::\d+)?$|^(?=.*::|(?:[^:]*:){7})[\da-f:.]+(?:%\S+)?$/i;
/** Matches `host:port` with a host name that could resolve to a worker's address. */
const HOST_NAME = /^(?:localhost|(?:[\w-]+\.)+[a-z][\w-]*):\d+$/i;

/**
 * Whether a worker name could be mistaken for an address, or part of one, in a task's worker restrictions:
 * `"tls://10.0.0.7:9000"`, `"10.0.0.7:9000"`, `"[::1]:9000"`, `"10.0.0.7"`, `"node7.example:9000"`. A host
 * name without a dot does not count, so `"gpu:0"` is allowed.
 */
export function looksLikeAddress(name: string): boolean {
  const text = name.trim();
  return text.includes("://") ||
    [IPV4, SHORT_IPV4, IPV6, HOST_NAME].some((location) => location.test(text));
}

/** Whether a name equals `address`, the address without its scheme, or its host. */
export function isAddressOf(name: string, address: string): boolean {
  const own = withoutScheme(address.toLowerCase());
  return [own, hostOf(own)].includes(withoutScheme(name.toLowerCase()));
}

/** Domain of relayed workers. Names under `.invalid` never resolve (RFC 2606). */
export const RELAY_DOMAIN = ".relay.invalid";

/**
 * Whether `address` belongs to a worker that accepts no connections, and is reached through the scheduler's
 * relay: `"tls://10-0-0-7.5f3a9c0e12d47b68.relay.invalid:40112"`.
 */
export function isRelayed(address: string): boolean {
  return address.includes(RELAY_DOMAIN) && hostOf(address).endsWith(RELAY_DOMAIN);
}

/**
 * Listed for a TypeScript peer in place of the holders that it can't dial. The peer asks the scheduler, at
 * the address by which it knows it.
 */
export const VIA_SCHEDULER = "via-scheduler" as Address;
