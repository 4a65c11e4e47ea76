/**
 * Keeps unencrypted TCP on the local machine unless the user explicitly requests it: with an option or flag,
 * with the scheme of an address, or with the setting `default-scheme`. (Dask listens on all interfaces by
 * default.)
 */

import type { Config } from "../../runtime/config/config.ts";
import { unreadPlaces } from "../../runtime/config/load.ts";
import { DistributedError } from "../../internal/errors.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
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
import { isLoopback } from "./host_resolution.ts";

/** The scheme to use for addresses without one. */
export interface DefaultScheme {
  /** The scheme. */
  readonly name: Scheme;
  /** Whether the user chose the scheme. If not, it is the built-in default, unencrypted `tcp`. */
  readonly isNamed: boolean;
}

/**
 * Returns the scheme for addresses without one: TLS if there are certificates, otherwise
 * `distributed.comm.default-scheme`.
 *
 * @throws {ConfigError} If the setting is invalid.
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
  /**
   * Whether the address uses plain TCP only because no scheme was chosen. Such an address must be on this
   * machine.
   */
  readonly isPlainByDefault: boolean;
}

/**
 * Completes the address of a peer with the default scheme.
 *
 * @param scheme Used if `address` has no scheme.
 * @throws {DistributedError} With code `PLAIN_TEXT`, if the connection would go unencrypted to another
 * machine without the user having requested that.
 */
export function dialEndpoint(address: string, scheme: DefaultScheme, config: Config): Place {
  const whole = normalizeAddress(address, scheme.name);
  const isPlainByDefault = whole !== address && scheme.name === "tcp" && !scheme.isNamed;
  if (!isPlainByDefault || isLoopback(parseAddress(whole).host)) return { address: whole, isPlainByDefault };
  throw new DistributedError(
    "PLAIN_TEXT",
    `Cannot connect to "${address}": there are no certificates, and plain text was not requested. ` +
      `Use tls://${address} and ${CERTIFICATES}, or use tcp://${address} if anybody on the network may ` +
      `read and change what is sent${unreadHint(config)}`,
  );
}

/** Options for the address to listen on. */
export interface ListenAddressOptions {
  /** Host, host with port, or a whole address: anything that Dask's `--host` accepts, or bare IPv6. */
  readonly host?: string | undefined;
  /** Port; 0 picks a free port. */
  readonly port?: number | undefined;
  /** Port to use if neither `host` nor `port` specifies one. */
  readonly defaultPort?: number | undefined;
  /** Scheme. Overrides the scheme in `host`, but cannot downgrade `tls://` to `tcp`. */
  readonly protocol?: Scheme | undefined;
}

/**
 * Returns the address that a role listens on.
 *
 * @param scheme Used if `options` specifies no scheme.
 * @throws {AddressError} If the host is invalid, or contradicts the port or the protocol.
 * @throws {DistributedError} With code `PLAIN_TEXT`, if other machines could connect unencrypted without the
 * user having requested that.
 */
export function listenEndpoint(options: ListenAddressOptions, scheme: DefaultScheme, config: Config): Place {
  const { port, defaultPort } = options;
  const host = withBrackets(options.host ?? "");
  const { scheme: given } = splitAddress(host, { defaultScheme: "" });
  if (given === "tls" && options.protocol === "tcp") {
    throw new AddressError(
      host,
      `Cannot listen on "${options.host}" with protocol "tcp": the address requires TLS, but the protocol is plain text`,
    );
  }
  const protocol = options.protocol ?? (given === "" ? scheme.name : given);
  const address = listenAddress({ host, port, defaultPort, protocol });
  const isNamed = options.protocol !== undefined || given !== "" || scheme.isNamed;
  if (isNamed || protocol !== "tcp") return { address, isPlainByDefault: false };
  const parsed = parseAddress(address);
  if (parsed.host === "") {
    return { address: formatAddress("tcp", "127.0.0.1", parsed.port), isPlainByDefault: true };
  }
  if (isLoopback(parsed.host)) return { address, isPlainByDefault: true };
  throw new DistributedError(
    "PLAIN_TEXT",
    `Cannot listen on "${options.host}" for other machines: there are no certificates, and plain text was ` +
      `not requested. Please ${BOTH_WAYS}${unreadHint(config)}`,
  );
}

/**
 * Returns the warning for a role that listens without TLS, on this machine only, because no scheme was
 * chosen.
 */
export function plainTextNotice(address: string, config: Config): string {
  return `Listening in plain text at ${address}, for this machine only. For other machines, ${BOTH_WAYS}${
    unreadHint(config)
  }`;
}

/** Returns the warning for a role that was explicitly asked to serve other machines without encryption. */
export function unencryptedListenerWarning(address: string): string {
  return `Listening in plain text at ${address}: everybody who reaches the port can read results and run ` +
    `code. To prevent that, use tls:// and ${CERTIFICATES}`;
}

const CERTIFICATES = "give certificates (--tls-ca-file, --tls-cert, --tls-key; in a program: security)";
const BOTH_WAYS =
  `${CERTIFICATES}, or pass --protocol tcp (in a program: protocol: "tcp") if everybody who ` +
  `reaches the port may run code here`;

/** Returns a hint about configuration sources that were not read, because they may specify certificates. */
function unreadHint(config: Config): string {
  const unread = unreadPlaces(config);
  return unread === undefined
    ? ""
    : `. These sources were not read, so any certificates in them are ignored: ${unread}`;
}
