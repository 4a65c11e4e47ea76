/**
 * Wrappers around private APIs of `node:tls`, used for certificate checks, back-pressure and the handling of
 * failed connections. Payload bytes must never pass through a private API, because its behaviour can change
 * silently. Each function documents what happens if its API is missing, and `missing_api_warning.ts` warns
 * about that.
 */

import type { Server, Socket } from "node:net";
import { TLSSocket } from "node:tls";
import type { PresentedCertificates } from "../../../security/x509/peer_chain.ts";

/** Returns a property of a value that may not be an object. */
export function field(value: unknown, name: string): unknown {
  return typeof value === "object" && value !== null ? Reflect.get(value, name) : undefined;
}

/** Returns the underlying TCP socket. If this API is missing, refusals are logged without an address. */
export function rawOf(socket: TLSSocket): unknown {
  return field(socket, "_parent");
}

/**
 * Whether the socket received no bytes. Returns false if the private API is missing; a plain port check is
 * then logged as a refused peer.
 */
export function sentNothing(raw: unknown): boolean {
  return field(raw, "bytesRead") === 0;
}

/** Returns the number of bytes that the socket received; 0 if unknown. */
export function bytesRead(raw: unknown): number {
  return Number(field(raw, "bytesRead") ?? 0);
}

/** Returns the TCP handle under a TLS socket. If this API is missing, there is no back-pressure. */
export function tcpBelow(socket: TLSSocket): { readStart(): unknown; readStop(): unknown } | undefined {
  const tcp = field(field(socket, "_handle"), "_nativeTcpHandle");
  return isReader(tcp) ? tcp : undefined;
}

/**
 * Returns a function that counts the bytes received over TCP, even after `socket` is destroyed. If this API
 * is missing, a peer that disconnects without sending anything is reported as possibly refusing us.
 */
export function bytesFrom(socket: TLSSocket): () => unknown {
  const handle = field(socket, "_handle");
  const tcp = field(handle, "_nativeTcpHandle");
  const count = field(tcp, "getBytesRead");
  if (typeof count === "function") return () => Reflect.apply(count, tcp, []);
  const below = field(handle, "_parent"); // in Node
  return () => field(below, "bytesRead");
}

/**
 * Wraps in `around` each call that feeds received bytes to the TLS layer, which is where the handshake work
 * is done. Returns a function that removes the wrapper. If the private API is missing, the CPU time of a
 * refused handshake does not count against the peer's rate limit.
 */
export function aroundReceiving(socket: TLSSocket, around: (receive: () => unknown) => unknown): () => void {
  const handle = field(socket, "_handle");
  const receive = field(handle, "receive");
  if (typeof receive !== "function") return () => {};
  const use = (fn: unknown) => void Reflect.set(handle as object, "receive", fn);
  use((...args: unknown[]) => around(() => Reflect.apply(receive, handle, args)));
  return () => use(receive);
}

/**
 * Makes a server resume accepting. After a failed accept, for example for lack of file descriptors, Deno
 * reports nothing and never accepts again. Calling the handle's `listen` again revives it without affecting
 * the socket. If this API is missing, such a server stays stuck.
 */
export function acceptAgain(server: Server, backlog: number): void {
  const handle = field(server, "_handle");
  const listen = field(handle, "listen");
  if (typeof listen === "function") Reflect.apply(listen, handle, [backlog]);
}

/**
 * An unencrypted `user_canceled` alert (RFC 8446, 6.1). It is marked fatal so that the peer stops reading.
 */
const CANCELED = Uint8Array.of(21, 3, 3, 0, 2, 2, 90);

/**
 * Sends an alert that says that we are abandoning the handshake, not refusing the peer. Valid only before the
 * peer has responded, because later records are encrypted. If this API is missing, the peer logs a possible
 * refusal.
 */
export function cancelHandshake(socket: TLSSocket): void {
  const tcp = tcpBelow(socket);
  const write = field(tcp, "writeBuffer");
  if (typeof write === "function") Reflect.apply(write, tcp, [{ oncomplete: () => {} }, CANCELED]);
}

/**
 * Lets a dialled socket be garbage-collected if it closes without ever connecting. Deno's handle references
 * itself until its TLS session ends, so without a session each failed dial leaks about 100 kB. Returns false
 * if the private API is missing.
 */
export function freeIfNeverConnected(socket: TLSSocket): boolean {
  const handle = field(socket, "_handle");
  const holdInstead = field(handle, "setHandle");
  if (typeof holdInstead !== "function") return false;
  const free = () => void Reflect.apply(holdInstead, handle, [{}]);
  socket.once("close", free).once("connect", () => socket.off("close", free));
  return true;
}

function isReader(value: unknown): value is { readStart(): unknown; readStop(): unknown } {
  return typeof field(value, "readStart") === "function" && typeof field(value, "readStop") === "function";
}

/**
 * Returns the TLS socket that wraps a TCP socket, which `node:tls` exposes only after verification. If this
 * API is missing, refusals are logged without the name in the peer's certificate.
 */
export function tlsAbove(raw: Socket): TLSSocket | undefined {
  const handle = field(raw, "_handle");
  if (typeof handle !== "object" || handle === null) return undefined;
  return Object.getOwnPropertySymbols(handle).map((symbol): unknown => Reflect.get(handle, symbol))
    .find((value) => value instanceof TLSSocket);
}

/** Returns all certificates that the peer sent, unparsed; undefined if the private API is missing. */
function sentCertificates(socket: TLSSocket): Uint8Array[] | undefined {
  const handle = field(socket, "_handle");
  const list = field(handle, "getPeerCertificateChain");
  if (typeof list !== "function") return undefined;
  const sent: unknown = field(Reflect.apply(list, handle, []), "certificates");
  return Array.isArray(sent) && sent.every((one) => one instanceof Uint8Array)
    ? sent.map((one) => Uint8Array.from(one))
    : undefined;
}

/** Returns the certificates that the peer sent. Falls back to the public `getPeerCertificate`. */
export function presentedCertificates(socket: TLSSocket): PresentedCertificates {
  const sent = sentCertificates(socket);
  // Avoid the public API if possible: it parses the chain and the CAs, which doubles the handshake's cost.
  return { sent, linked: sent === undefined ? socket.getPeerCertificate(true) : undefined };
}

/**
 * Returns a function that gives the certificates that a peer had presented when its socket was destroyed, to
 * explain a refusal. Node and Bun have forgotten them by the time of the `error` event.
 */
export function certificatesAtClose(socket: TLSSocket): () => PresentedCertificates | undefined {
  let shown: PresentedCertificates | undefined;
  const destroy = socket.destroy.bind(socket);
  socket.destroy = (error) => {
    if (!socket.authorized && socket.authorizationError) shown ??= presentedCertificates(socket);
    return destroy(error);
  };
  return () => shown;
}

/**
 * Keeps a peer's certificate from crashing the process or wasting CPU time. Deno parses the certificate in an
 * internal callback, where a parse error cannot be caught. It does so only to compare host names, which this
 * package does not need. Call this function before the handshake.
 */
export function guardCertificates(socket: TLSSocket): void {
  const read = socket.getPeerCertificate;
  const guarded = (detailed?: boolean): unknown => {
    if (sentCertificates(socket) !== undefined) return {}; // `presentedCertificates` uses the raw list
    try {
      return Reflect.apply(read, socket, [detailed]);
    } catch {
      return {}; // treated as having no certificate, and so refused
    }
  };
  Object.defineProperty(socket, "getPeerCertificate", { value: guarded });
}

/**
 * Returns a function that checks whether a handshake failed because the peer lacks the private key of its
 * certificate. Deno reports this with the same error code as a bad chain, but only a bad chain sets
 * `verifyError`, which outlives the socket. If this API is missing, the function returns false. Call this
 * before the handshake.
 */
export function lacksKey(socket: TLSSocket): (error: Error) => boolean {
  const handle = field(socket, "_handle");
  const chainFault = field(handle, "verifyError");
  return (error) =>
    field(error, "code") === "UNABLE_TO_VERIFY_LEAF_SIGNATURE" && typeof chainFault === "function" &&
    Reflect.apply(chainFault, handle, []) === "";
}
