/**
 * Plain text needs to be asked for by name: by an option or a flag, by the scheme of an address, or by the
 * setting `default-scheme`. Without that, a role uses it within this machine only. (Dask then listens on all
 * interfaces.)
 *
 * @module
 */

import type { Config } from "../../runtime/config/config.ts";
import { unreadPlaces } from "../../runtime/config/load.ts";
import { DistributedError } from "../../internal/errors.ts";
import type { Address } from "../../protocol/messages/types/common.ts";
import {
  formatAddress,
  listenAddress,
  normalizeAddress,
  parseAddress,
  type Scheme,
  splitAddress,
  withBrackets,
} from "./address.ts";
import { AddressError } from "./errors.ts";
import { isLoopback } from "./host.ts";

/** Scheme of an address that has none. */
export interface DefaultScheme {
  /** The scheme. */
  readonly name: Scheme;
  /** Whether somebody asked for it. If not, it is the built-in default, which is plain text. */
  readonly isNamed: boolean;
}

/**
 * Scheme of addresses that have none: TLS if there are certificates, else `distributed.comm.default-scheme`.
 *
 * @throws {ConfigError} If the setting can't be used.
 */
export function defaultScheme(hasTls: boolean, config: Config): DefaultScheme {
  if (hasTls) return { name: "tls", isNamed: true };
  const key = "distributed.comm.default-scheme";
  const name = config.oneOf(key, ["tcp", "tls", "inproc"]);
  return { name: name ?? "tcp", isNamed: name !== undefined && config.isGiven(key) };
}

/** An address to dial or to listen on. */
export interface Place {
  /** The address. */
  readonly address: Address;
  /** Whether it is plain text that nobody asked for, and so within this machine only. */
  readonly isPlainByDefault: boolean;
}

/**
 * Completes the address of a peer.
 *
 * @param scheme Scheme if `address` has none.
 * @throws {DistributedError} With code `PLAIN_TEXT`, if it is plain text to another machine, and nobody asked
 * for that.
 */
export function dialPlace(address: string, scheme: DefaultScheme, config: Config): Place {
  const whole = normalizeAddress(address, scheme.name);
  const isPlainByDefault = whole !== address && scheme.name === "tcp" && !scheme.isNamed;
  if (!isPlainByDefault || isLoopback(parseAddress(whole).host)) return { address: whole, isPlainByDefault };
  throw new DistributedError(
    "PLAIN_TEXT",
    `Cannot connect to "${address}": there are no certificates, and nobody asked for plain text. ` +
      `Say tls://${address} and ${CERTIFICATES}, or say tcp://${address} if everybody on the way may ` +
      `read and change what is sent${unreadHint(config)}`,
  );
}

/** Options for the address to listen on. */
export interface ListenWish {
  /** Host, host with port, or a whole address; all that Dask's `--host` takes, and IPv6 without brackets. */
  readonly host?: string | undefined;
  /** Port; 0 for any. */
  readonly port?: number | undefined;
  /** Port if neither `host` nor `port` has one. */
  readonly defaultPort?: number | undefined;
  /** Scheme; takes precedence over that of `host`, but can't take TLS away. */
  readonly protocol?: Scheme | undefined;
}

/**
 * Decides where a role listens.
 *
 * @param scheme Scheme if `wish` has none.
 * @throws {AddressError} If the host can't be read, or contradicts the port or the protocol.
 * @throws {DistributedError} With code `PLAIN_TEXT`, if other machines could connect in plain text, and
 * nobody asked for that.
 */
export function listenPlace(wish: ListenWish, scheme: DefaultScheme, config: Config): Place {
  const { port, defaultPort } = wish;
  const host = withBrackets(wish.host ?? "");
  const { scheme: said } = splitAddress(host, { defaultScheme: "" });
  if (said === "tls" && wish.protocol === "tcp") {
    throw new AddressError(
      host,
      `Cannot listen on "${wish.host}" with protocol "tcp": one says TLS, the other plain text`,
    );
  }
  const protocol = wish.protocol ?? (said === "" ? scheme.name : said);
  const address = listenAddress({ host, port, defaultPort, protocol });
  const isNamed = wish.protocol !== undefined || said !== "" || scheme.isNamed;
  if (isNamed || protocol !== "tcp") return { address, isPlainByDefault: false };
  const parsed = parseAddress(address);
  if (parsed.host === "") {
    return { address: formatAddress("tcp", "127.0.0.1", parsed.port), isPlainByDefault: true };
  }
  if (isLoopback(parsed.host)) return { address, isPlainByDefault: true };
  throw new DistributedError(
    "PLAIN_TEXT",
    `Cannot listen on "${wish.host}" for other machines: there are no certificates, and nobody asked for ` +
      `plain text. Please ${BOTH_WAYS}${unreadHint(config)}`,
  );
}

/** Returns the warning of a role that listens in plain text by default. */
export function plainTextNotice(address: string, config: Config): string {
  return `Listening in plain text at ${address}, for this machine only. For other machines, ${BOTH_WAYS}${
    unreadHint(config)
  }`;
}

/** Returns the warning of a role that serves other machines in plain text, as it was asked to. */
export function openTextNotice(address: string): string {
  return `Listening in plain text at ${address}: everybody who reaches the port can read results and run ` +
    `code. To prevent that, use tls:// and ${CERTIFICATES}`;
}

const CERTIFICATES = "give certificates (--tls-ca-file, --tls-cert, --tls-key; in a program: security)";
const BOTH_WAYS = `${CERTIFICATES}, or say --protocol tcp (in a program: protocol: "tcp") if everybody who ` +
  `reaches the port may run code here`;

/** Certificates may be named in a place that was not read. That must not look as if there were none. */
function unreadHint(config: Config): string {
  const unread = unreadPlaces(config);
  return unread === undefined ? "" : `. Not read, so that certificates named there don't count: ${unread}`;
}
