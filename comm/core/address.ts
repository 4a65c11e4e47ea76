/**
 * Parses and formats addresses (`scheme://location`) as `distributed/comm/addressing.py` does. Does no I/O;
 * host names are resolved in `host_resolution.ts`.
 *
 * The canonical form identifies peers everywhere (`who_has`, the scheduler's workers): compare addresses as
 * strings, after {@linkcode normalizeAddress}.
 */

import { isIPv6 } from "node:net";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { AddressError } from "./errors.ts";

/** Address schemes that this package supports. */
export type Scheme = "tcp" | "tls" | "inproc";

/** Default port of schedulers. */
export const DEFAULT_PORT = 8786;

const SCHEMES: readonly Scheme[] = ["tcp", "tls", "inproc"];

/** Schemes of Dask that this package does not support, with their names for error messages. */
const FOREIGN: Readonly<Record<string, string>> = {
  ws: "WebSocket connections",
  wss: "WebSocket connections",
  ucx: "UCX connections",
  ucxx: "UCX connections",
};

/** A parsed address. */
export interface ParsedAddress {
  /** Scheme, without `://`. */
  readonly scheme: Scheme;
  /** Host without brackets; empty for all interfaces. For `inproc`, the whole location. */
  readonly host: string;
  /** Port, if the address has one. */
  readonly port: number | undefined;
}

/** An address with any scheme, split as by Dask's `parse_address`. */
export interface SplitAddress {
  /** The part before the last `://`, or the default scheme. */
  readonly scheme: string;
  /** The part after the last `://`. */
  readonly location: string;
}

/**
 * Splits an address at the last `://`. Source: `parse_address`.
 *
 * @param options `defaultScheme` (default `"tcp"`) applies to an address without a scheme; `strict` rejects
 * such an address.
 * @throws {AddressError} If `strict` is set and the address has no scheme.
 */
export function splitAddress(
  address: string,
  options: { readonly strict?: boolean; readonly defaultScheme?: string } = {},
): SplitAddress {
  const at = address.lastIndexOf("://");
  if (at >= 0) return { scheme: address.slice(0, at), location: address.slice(at + 3) };
  if (options.strict === true) {
    throw new AddressError(
      address,
      `Invalid address "${address}": it must begin with a protocol, such as "tls://localhost:8786"`,
    );
  }
  return { scheme: options.defaultScheme ?? "tcp", location: address };
}

/** Adds the scheme if there is none; nothing else is changed. Source: `normalize_address`. */
export function normalizeAddress(address: string, defaultScheme = "tcp"): Address {
  const { scheme, location } = splitAddress(address, { defaultScheme });
  return `${scheme}://${location}` as Address;
}

/**
 * Parses an address into scheme, host and port.
 *
 * @param defaultScheme Used if the address has no scheme.
 * @throws {AddressError} If the scheme is not a {@linkcode Scheme}, or the host or port is invalid.
 */
export function parseAddress(address: string, defaultScheme = "tcp"): ParsedAddress {
  const { scheme, location } = splitAddress(address, { defaultScheme });
  checkScheme(address, scheme);
  if (scheme === "inproc") return { scheme, host: location, port: undefined };
  const { host, port } = hostAndPort(location);
  return { scheme, host, port: port === undefined ? undefined : checkPort(address, port) };
}

/** Formats an address. IPv6 hosts are put in brackets. */
export function formatAddress(scheme: Scheme, host: string, port?: number): Address {
  return `${scheme}://${formatHostPort(host, port)}` as Address;
}

/** Formats `host:port`, or only the host if there is no port. Source: `unparse_host_port`. */
export function formatHostPort(host: string, port?: number): string {
  const bracketed = host.includes(":") && !host.startsWith("[") ? `[${host}]` : host;
  return port === undefined ? bracketed : `${bracketed}:${port}`;
}

/**
 * Returns the host and port of a `tcp` or `tls` address. Source: `get_address_host_port`.
 *
 * @throws {AddressError} If the address is invalid, or is an `inproc` address.
 */
export function addressHostPort(address: string): { readonly host: string; readonly port: number } {
  const { scheme, host, port } = parseAddress(address);
  if (scheme === "inproc") {
    throw new AddressError(
      address,
      `Cannot get the host and port of "${address}": an inproc address has none`,
    );
  }
  return { host, port: port ?? DEFAULT_PORT };
}

/** Returns the host of an address. For `inproc://HOST/PID/N`, returns `HOST`. Source: `get_address_host`. */
export function addressHost(address: string): string {
  const { scheme, host } = parseAddress(address);
  return scheme === "inproc" ? host.split("/", 1)[0] ?? "" : host;
}

/** Whether a host means "all interfaces" to a listener. */
export function isWildcard(host: string): boolean {
  return host === "" || host === "*" || host === "0.0.0.0" || host === "::";
}

/**
 * Completes the address that a listener advertises to peers. A missing scheme or port is taken from the
 * listen address.
 *
 * @throws {AddressError} If `wanted` has a different scheme, or does not name a host.
 */
export function advertisedAddress(wanted: string, listenAddress: Address): Address {
  const own = parseAddress(listenAddress);
  const { scheme, host, port = own.port } = parseAddress(wanted, own.scheme);
  if (scheme === own.scheme && scheme !== "inproc" && !isWildcard(host)) {
    return formatAddress(scheme, host, port);
  }
  throw new AddressError(
    wanted,
    `Invalid contact address "${wanted}" for the listener on "${listenAddress}": it must name a host, ` +
      "and have the same scheme or none",
  );
}

/** Options for the address to listen on. */
export interface ListenArguments {
  /** Host, host with port, or a whole address. */
  readonly host?: string | undefined;
  /** Port; 0 picks a free port. */
  readonly port?: number | undefined;
  /** `"tcp"`, `"tls"` or `"inproc"`, with or without `://`. Takes precedence over the scheme of `host`. */
  readonly protocol?: string | undefined;
  /** Port to use if neither `host` nor `port` specifies one. Default: 0, a free port. */
  readonly defaultPort?: number | undefined;
}

/**
 * Returns the address to listen on. Source: `address_from_user_args`. Without options it returns the default
 * scheme on all interfaces, not `""`.
 *
 * @throws {AddressError} If `host` and `port` specify different ports, or the resulting address is invalid.
 */
export function listenAddress(options: ListenArguments): Address {
  const protocol = options.protocol?.replace(/:\/\/$/, "");
  const { host = "", port, defaultPort = 0 } = options;
  const { scheme, location } = splitAddress(host);
  const wanted = protocol ?? scheme;
  checkScheme(host === "" ? `${wanted}://` : host, wanted);
  if (wanted === "inproc") {
    if (location !== "" || port !== undefined) {
      throw new AddressError(
        host,
        `Cannot listen on inproc with a host or a port: its addresses are generated`,
      );
    }
    return "inproc://" as Address;
  }
  const given = hostAndPort(location);
  if (
    given.port !== undefined && given.port !== 0 && port !== undefined && port !== 0 && port !== given.port
  ) {
    throw new AddressError(host, `Port number given twice in options: host "${host}" and port ${port}`);
  }
  const chosen = given.port ?? port ?? defaultPort;
  return formatAddress(wanted, given.host, checkPort(formatHostPort(given.host, chosen), chosen));
}

/**
 * Puts a bare IPv6 address in brackets. An IPv4-mapped address becomes the plain IPv4 address, because not
 * all systems can connect to the mapped form.
 */
export function withBrackets(host: string): string {
  const { scheme, location } = splitAddress(host, { defaultScheme: "" });
  if (!isIPv6(location)) return host;
  const [, within] = /^::ffff:([\d.]+)$/i.exec(location) ?? [];
  return `${scheme === "" ? "" : `${scheme}://`}${within ?? `[${location}]`}`;
}

/** Removes the port, if any, from the value of a `host` option. */
export function withoutPort(host: string): string {
  return isIPv6(splitAddress(host, { defaultScheme: "" }).location) ? host : host.replace(/:\d+$/, "");
}

function checkScheme(address: string, scheme: string): asserts scheme is Scheme {
  if ((SCHEMES as readonly string[]).includes(scheme)) return;
  const known = SCHEMES.map((name) => `${name}://`).join(", ");
  throw new AddressError(
    address,
    Object.hasOwn(FOREIGN, scheme)
      ? `Cannot use "${address}": ${FOREIGN[scheme]} (${scheme}://) are not supported (supported: ${known})`
      : `Cannot use "${address}": unknown address scheme "${scheme}" (known: ${known})`,
  );
}

function checkPort(address: string, port: number): number {
  if (port > 65535) {
    throw new AddressError(address, `Invalid address "${address}": port ${port} is not between 0 and 65535`);
  }
  return port;
}

function hostAndPort(location: string): { host: string; port: number | undefined } {
  let host: string;
  let tail: string | undefined;
  if (location.startsWith("[")) {
    const end = location.indexOf("]");
    const rest = location.slice(end + 1);
    if (end < 0 || (rest !== "" && !rest.startsWith(":"))) throw needsBrackets(location);
    host = location.slice(1, end);
    tail = rest === "" ? undefined : rest.slice(1);
  } else {
    const colon = location.lastIndexOf(":");
    host = colon < 0 ? location : location.slice(0, colon);
    if (host.includes(":")) throw needsBrackets(location);
    tail = colon < 0 ? undefined : location.slice(colon + 1);
  }
  if (tail === undefined) return { host, port: undefined };
  if (!/^\d+$/.test(tail)) {
    throw new AddressError(location, `Invalid address "${location}": port "${tail}" is not a number`);
  }
  return { host, port: Number(tail) };
}

function needsBrackets(location: string): AddressError {
  return new AddressError(
    location,
    `Invalid address "${location}": maybe an IPv6 address that needs brackets, such as [::1]`,
  );
}
