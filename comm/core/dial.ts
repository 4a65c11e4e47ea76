/** A single connection attempt: opens a byte stream, then performs Dask's handshake on it. */

import { DistributedError } from "../../internal/errors.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import type { ByteStream } from "../transport/byte_stream.ts";
import { dialTcp } from "../transport/tcp.ts";
import { nodeTls } from "../transport/tls/node_tls.ts";
import {
  DEFAULT_PORT,
  formatAddress,
  normalizeAddress,
  parseAddress,
  type ParsedAddress,
} from "./address.ts";
import type { Comm } from "./comm.ts";
import { checkEncryption, type CommOptions } from "./connection_options.ts";
import { DIAL_RESERVE, hasFreeDescriptors, OUT_OF_DESCRIPTORS } from "./descriptor_reserve.ts";
import type { Attempt } from "./retry.ts";
import { dialKnownFirst } from "./scheduler_route.ts";
import { openStreamComm } from "./stream_comm.ts";

/**
 * Matches host names that are valid for TLS SNI, and captures the name without a trailing dot. Like Dask, we
 * send SNI for proxies that route by it.
 */
const DNS_NAME = /^(?=.{1,253}$)((?:\w(?:[\w-]{0,61}\w)?\.)*[a-z](?:[\w-]{0,61}\w)?)\.?$/i;

/** Options of one connection attempt. */
export interface DialOptions extends CommOptions {
  /**
   * Whether the connection only checks that the peer is alive. Such a probe always opens a new socket, never
   * a multiplexed channel on an existing connection.
   */
  readonly isProbe?: boolean | undefined;
}

/** Returns a function that makes one connection attempt per call. */
export function dialling(peerAddress: Address, parsed: ParsedAddress, options: DialOptions): Attempt<Comm> {
  return (signal, onConnected) => dial(peerAddress, parsed, options, signal, onConnected);
}

/** Opens a byte stream, calls `onConnected`, and exchanges handshakes. Aborting `signal` drops the stream. */
async function dial(
  peerAddress: Address,
  parsed: ParsedAddress,
  options: DialOptions,
  signal: AbortSignal,
  onConnected: () => void,
): Promise<Comm> {
  const stream = await dialStream(peerAddress, parsed, options, signal);
  onConnected();
  const { hostname, port } = stream.localAddr;
  // The OS omits the zone (interface) from our own link-local address. Both ends of the connection are in the
  // same zone, so copy it from the peer's address.
  const [, zone] = parsed.host.split("%");
  return await openStreamComm(stream, {
    localAddress: formatAddress(parsed.scheme, zone === undefined ? hostname : `${hostname}%${zone}`, port),
    peerAddress,
    peerIp: stream.remoteAddr.hostname,
    compression: options.compression ?? null,
    silenceTimeout: options.silenceTimeout,
    shardBytes: options.shardBytes,
    handshake: options.handshake,
    limits: options.limits,
    memory: options.memory,
    isAccepted: false,
    signal,
  });
}

/**
 * Opens a raw byte stream, for a caller that performs the handshake itself.
 *
 * @throws {SecurityError} If the options forbid such a connection.
 * @throws {DistributedError} If the address is an `inproc` address, which has no socket.
 */
export async function dialBytes(
  address: string,
  options: CommOptions,
  signal: AbortSignal,
): Promise<ByteStream> {
  const parsed = parseAddress(address);
  checkEncryption("connect to", address, parsed, options);
  if (parsed.scheme !== "inproc") return await dialStream(normalizeAddress(address), parsed, options, signal);
  throw new DistributedError("NO_SOCKET", `"${address}" is reachable only from its own process: use tls://`);
}

async function dialStream(
  address: Address,
  { scheme, host, port = DEFAULT_PORT }: ParsedAddress,
  { context, expect, schedulerSni, route, isProbe }: DialOptions,
  signal: AbortSignal,
): Promise<ByteStream> {
  if (!hasFreeDescriptors(DIAL_RESERVE)) {
    throw Object.assign(new Error(OUT_OF_DESCRIPTORS), { code: "EMFILE" });
  }
  const sni = expect === "scheduler" ? schedulerSni ?? DNS_NAME.exec(host)?.[1] : undefined;
  const dialOne = (hostname: string, signal: AbortSignal, onConnect: () => void) => {
    if (scheme !== "tls") return dialTcp({ hostname, port, signal });
    // Unreachable: `checkEncryption` has already rejected this case.
    if (context === undefined) throw new TypeError("Cannot connect over TLS: no certificates were given");
    return nodeTls.dial({ hostname, port, context, expect, signal, sni, onConnect });
  };
  const name = host === "" ? "127.0.0.1" : host;
  return await dialKnownFirst(route?.ipOf(address), name, dialOne, { signal, isProbe });
}
