/**
 * One try to connect: a link that carries bytes, then Dask's handshake on it.
 *
 * @module
 */

import { DistributedError } from "../../internal/errors.ts";
import type { Address } from "../../protocol/messages/types/common.ts";
import type { ByteStream } from "../transport/byte_stream.ts";
import { dialTcp } from "../transport/tcp.ts";
import { tlsTransport } from "../transport/tls/transport.ts";
import {
  DEFAULT_PORT,
  formatAddress,
  normalizeAddress,
  parseAddress,
  type ParsedAddress,
} from "./address.ts";
import type { Comm } from "./comm.ts";
import { checkLink, type LinkOptions } from "./link_options.ts";
import type { Attempt } from "./retry.ts";
import { dialKnownFirst } from "./scheduler_route.ts";
import { openStreamComm } from "./stream_comm.ts";

/** A host that TLS can name (SNI), as Dask does for proxies that route by it; without a dot at its end. */
const DNS_NAME = /^(?=.{1,253}$)((?:\w(?:[\w-]{0,61}\w)?\.)*[a-z](?:[\w-]{0,61}\w)?)\.?$/i;

/** Options of one try. */
export interface DialOptions extends LinkOptions {
  /** Whether the link is to show that the peer answers. Then it is a new connection, never a channel. */
  readonly isProbe?: boolean | undefined;
}

/** Returns one try to connect, which can be made again and again. */
export function dialling(peerAddress: Address, parsed: ParsedAddress, options: DialOptions): Attempt<Comm> {
  return (signal, onLink) => dial(peerAddress, parsed, options, signal, onLink);
}

/** Opens a link, calls `onLink`, and exchanges handshakes. Drops the link when `signal` is aborted. */
async function dial(
  peerAddress: Address,
  parsed: ParsedAddress,
  options: DialOptions,
  signal: AbortSignal,
  onLink: () => void,
): Promise<Comm> {
  const stream = await dialStream(peerAddress, parsed, options, signal);
  onLink();
  const { hostname, port } = stream.localAddr;
  // The interface of a link-local address: it is that of both ends, and the system leaves it out.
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
 * Opens a link that only carries bytes, for somebody else who exchanges handshakes on it.
 *
 * @throws {SecurityError} If the options forbid such a link.
 * @throws {DistributedError} If the address leads to no socket.
 */
export async function dialBytes(
  address: string,
  options: LinkOptions,
  signal: AbortSignal,
): Promise<ByteStream> {
  const parsed = parseAddress(address);
  checkLink("connect to", address, parsed, options);
  if (parsed.scheme !== "inproc") return await dialStream(normalizeAddress(address), parsed, options, signal);
  throw new DistributedError("NO_SOCKET", `"${address}" can be reached by its own program alone: use tls://`);
}

async function dialStream(
  address: Address,
  { scheme, host, port = DEFAULT_PORT }: ParsedAddress,
  { context, expect, schedulerSni, route, isProbe }: DialOptions,
  signal: AbortSignal,
): Promise<ByteStream> {
  const sni = expect === "scheduler" ? schedulerSni ?? DNS_NAME.exec(host)?.[1] : undefined;
  const dialOne = (hostname: string, signal: AbortSignal, onConnect: () => void) => {
    if (scheme !== "tls") return dialTcp({ hostname, port, signal });
    // `checkLink` has refused this before.
    if (context === undefined) throw new TypeError("TLS without certificates");
    return tlsTransport.dial({ hostname, port, context, expect, signal, sni, onConnect });
  };
  const name = host === "" ? "127.0.0.1" : host;
  return await dialKnownFirst(route?.ipOf(address), name, dialOne, { signal, isProbe });
}
