/**
 * Mutual TLS built on `node:tls`, the only TLS API in Deno that can verify client certificates and trust a
 * single CA. This module dials; `listener.ts` listens.
 */

import { connect, type ConnectionOptions } from "node:tls";
import { lookup } from "node:dns/promises";
import { isIP } from "node:net";
import type { ByteStream } from "../byte_stream.ts";
import { orAborted } from "../../../internal/async/deadline.ts";
import { runtime } from "../../../internal/js_runtime_compat.ts";
import { systemFaultOf } from "../../../internal/system_errors.ts";
import { codeOf } from "../../../internal/errors.ts";
import { asRefusal, hungUp, TlsRefusedError, wrongKey } from "../../../security/tls_errors.ts";
import type { TlsPeer } from "../../../security/tls_errors.ts";
import { dialAny } from "./happy_eyeballs.ts";
import { authenticatedStream, diagnosedRefusal, hostPort, own, tlsOptions } from "./socket_to_stream.ts";
import { type OnRead, ReceiveBuffer } from "./receive_buffer.ts";
import { isLinkLocal, NO_LINK_LOCAL } from "./link_local.ts";
import { listenTls, listenUnauthenticated } from "./listener.ts";
import {
  bytesFrom,
  cancelHandshake,
  certificatesAtClose,
  freeIfNeverConnected,
  guardCertificates,
  lacksKey,
} from "./node_internals.ts";
import type { TlsDialOptions, TlsTransport } from "./tls_transport.ts";
import { withoutPool } from "../../../internal/buffer_pool.ts";

/** The transport of all `tls://` connections. */
export const nodeTls: TlsTransport = { dial, listen: listenTls, listenUnauthenticated };

async function dial(options: TlsDialOptions): Promise<ByteStream> {
  const { hostname, port, context, signal } = options;
  signal?.throwIfAborted();
  const peer: TlsPeer = { way: "dial", address: hostPort(hostname, port), own: own(context) };
  const dialOne = async (address: string, signal?: AbortSignal, onConnect?: () => void) => {
    try {
      return await dialAddress(address, { ...options, signal }, peer, onConnect);
    } catch (error) {
      if (error instanceof TlsRefusedError && error.side === "here") {
        context.refusals.add(error.kind, peer.address, error.message);
      }
      throw error;
    }
  };
  if (isIP(hostname) !== 0) return await dialOne(hostname, signal, options.onConnect);
  return await dialAny(await addressesOf(hostname, peer, signal), dialOne, signal);
}

/**
 * Resolves a host name to IP addresses. Dialling an IP address keeps `node:tls` from sending the name as SNI.
 */
async function addressesOf(
  hostname: string,
  peer: TlsPeer,
  signal: AbortSignal | undefined,
): Promise<string[]> {
  try {
    const found = await orAborted(lookup(hostname, { all: true }), signal);
    return found.map(({ address }) => address);
  } catch (cause) {
    if (signal?.aborted === true) throw cause;
    throw connectError(peer, cause);
  }
}

async function dialAddress(
  host: string,
  options: TlsDialOptions,
  peer: TlsPeer,
  onConnect?: () => void,
): Promise<ByteStream> {
  const { context, signal } = options;
  const receiveBuffer = new ReceiveBuffer();
  const { promise, resolve, reject } = Promise.withResolvers<ByteStream>();
  const socket = withoutPool(() => connect(dialOptions(host, options, receiveBuffer)));
  guardCertificates(socket);
  freeIfNeverConnected(socket);
  const isKeyWrong = lacksKey(socket);
  const shown = runtime.name === "Deno" ? undefined : certificatesAtClose(socket);
  let received: (() => unknown) | undefined;
  // Whether the peer has sent no bytes. If such a peer disconnects, it has not refused our certificate, which
  // it never saw: it is busy, or does not speak TLS.
  const isSilent = () => received?.() === 0;
  const abort = () => {
    reject(signal?.reason);
    // If the peer has not responded yet, send it a TLS alert, so that it does not mistake the disconnect for
    // a refusal of its certificate.
    if (isSilent()) cancelHandshake(socket);
    socket.destroy();
  };
  const failed = (error: Error) => {
    if (received === undefined) reject(connectError(peer, error));
    else if (isSilent() && codeOf(error) === "ECONNRESET") reject(connectError(peer, closedSilently(error)));
    else if (isKeyWrong(error)) reject(wrongKey(peer, error));
    else reject(diagnosedRefusal(shown?.(), error, context, peer) ?? asRefusal(error, peer, "handshake"));
  };
  const closed = () => reject(isSilent() ? connectError(peer, closedSilently()) : hungUp(peer));
  socket.once("connect", () => {
    received = bytesFrom(socket);
    onConnect?.();
  });
  socket.on("error", failed);
  socket.on("close", closed);
  socket.once("secureConnect", () => {
    try {
      const stream = authenticatedStream(socket, receiveBuffer, context, peer, { expect: options.expect });
      socket.off("error", failed);
      socket.off("close", closed);
      resolve(stream);
    } catch (error) {
      reject(error);
      socket.destroy();
    }
  });
  signal?.addEventListener("abort", abort, { once: true });
  try {
    return await promise;
  } finally {
    signal?.removeEventListener("abort", abort);
  }
}

function dialOptions(
  host: string,
  { port, context, sni }: TlsDialOptions,
  receiveBuffer: ReceiveBuffer,
): ConnectionOptions {
  const options: ConnectionOptions & { onread: OnRead } = {
    ...tlsOptions(context),
    host,
    port,
    ...sni !== undefined && { servername: sni },
    onread: receiveBuffer.onRead(),
    // As in Dask, trust rests on the cluster's CA alone: host names and addresses are not checked.
    checkServerIdentity: () => undefined,
  };
  return options;
}

function closedSilently(cause?: Error): Error {
  const error = new Error(
    "it closed the connection without responding: it is rate-limiting, is shutting down, or is not a Dask peer",
    { cause },
  );
  return Object.assign(error, { code: "ECONNRESET" });
}

/**
 * Returns the error for a failed connection, with the OS error code in `code`. A missing permission gives
 * Deno's own error class, so that callers do not retry.
 */
function connectError(peer: TlsPeer, cause: unknown): Error {
  const error = cause instanceof Error ? cause : new Error(String(cause));
  const code = codeOf(error);
  const why = code === "ECONNREFUSED"
    ? "connection refused; most likely no program listens there"
    : code === "EINVAL" && isLinkLocal(peer.address)
    ? NO_LINK_LOCAL
    : error.message;
  const text = `Cannot connect to "${peer.address}": ${why}`;
  if (systemFaultOf(cause) === "unpermitted") return Object.assign(runtime.notAllowed(text), { cause });
  return Object.assign(new Error(text, { cause }), { code });
}
