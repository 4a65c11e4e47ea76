/**
 * Private names of `node:tls`, used for certificate checks, back-pressure and the handling of failed
 * connections. Payload bytes must never pass through one: a private name can keep existing and change its
 * behaviour. Each function says what is lost without its name, and `missing_internals.ts` warns about that.
 *
 * @module
 */

import type { Server, Socket } from "node:net";
import { TLSSocket } from "node:tls";
import type { ShownCertificates } from "../../../security/x509/peer_chain.ts";

/** Returns a property of a value that may not be an object. */
export function field(value: unknown, name: string): unknown {
  return typeof value === "object" && value !== null ? Reflect.get(value, name) : undefined;
}

/** The TCP socket below; without it a refusal is told without an address. */
export function rawOf(socket: TLSSocket): unknown {
  return field(socket, "_parent");
}

/** Whether nothing came from the socket. If unknown, a peer that comes and goes counts as refused. */
export function saidNothing(raw: unknown): boolean {
  return field(raw, "bytesRead") === 0;
}

/** Bytes that came from the socket; 0 if unknown. */
export function bytesRead(raw: unknown): number {
  return Number(field(raw, "bytesRead") ?? 0);
}

/**
 * What reads the TCP socket below a TLS one. Without it nothing is held back (decision 0001).
 */
export function tcpBelow(socket: TLSSocket): { readStart(): unknown; readStop(): unknown } | undefined {
  const tcp = field(field(socket, "_handle"), "_nativeTcpHandle");
  return isReader(tcp) ? tcp : undefined;
}

/**
 * Counts the bytes that came from below, also when `socket` is gone; without it a peer that says nothing may
 * refuse us.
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
 * Has `around` call TLS with each piece that comes from below: there TLS does its part of a handshake.
 * Returns a function that ends this. Without it that work is not charged to a peer that is refused.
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
 * Has a server look for peers that wait. After an accept that failed, as for want of file descriptors, Deno
 * tells nothing and never accepts again. A second `listen` of the handle wakes it, and leaves the socket as
 * it is. Without it such a server stays deaf.
 */
export function acceptAgain(server: Server, backlog: number): void {
  const handle = field(server, "_handle");
  const listen = field(handle, "listen");
  if (typeof listen === "function") Reflect.apply(listen, handle, [backlog]);
}

/** The alert `user_canceled` (RFC 8446, 6.1) in a record of plain text; fatal, or the peer would read on. */
const CANCELED = Uint8Array.of(21, 3, 3, 0, 2, 2, 90);

/**
 * Tells the peer that this end gives the handshake up and refuses nothing. Only before the peer has answered:
 * later records are encrypted. Without it the peer logs the end as a possible refusal.
 */
export function cancelHandshake(socket: TLSSocket): void {
  const tcp = tcpBelow(socket);
  const write = field(tcp, "writeBuffer");
  if (typeof write === "function") Reflect.apply(write, tcp, [{ oncomplete: () => {} }, CANCELED]);
}

/**
 * Lets a dialled socket be collected if it ends without a connection. Deno's handle holds on to itself until
 * its TLS session ends, and then it never had one. Without this each such dial keeps about 100 kB for ever.
 * Returns whether it can.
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
 * The TLS socket above a TCP one, which `node:tls` does not hand out before it is verified. Without it a
 * refusal is told without the peer's name.
 */
export function tlsAbove(raw: Socket): TLSSocket | undefined {
  const handle = field(raw, "_handle");
  if (typeof handle !== "object" || handle === null) return undefined;
  return Object.getOwnPropertySymbols(handle).map((symbol): unknown => Reflect.get(handle, symbol))
    .find((value) => value instanceof TLSSocket);
}

/** Reads all certificates that the peer of `socket` sent, as they are; undefined if there is no such list. */
function sentCertificates(socket: TLSSocket): Uint8Array[] | undefined {
  const handle = field(socket, "_handle");
  const list = field(handle, "getPeerCertificateChain");
  if (typeof list !== "function") return undefined;
  const sent: unknown = field(Reflect.apply(list, handle, []), "certificates");
  return Array.isArray(sent) && sent.every((one) => one instanceof Uint8Array)
    ? sent.map((one) => Uint8Array.from(one))
    : undefined;
}

/** The certificates that the peer of `socket` sent. Without the list of all, the public ones must do. */
export function shownCertificates(socket: TLSSocket): ShownCertificates {
  const sent = sentCertificates(socket);
  // Deno parses them for the public form, and its CAs as well. That takes as long as all the rest.
  return { sent, linked: sent === undefined ? socket.getPeerCertificate(true) : undefined };
}

/**
 * Keeps a peer from ending the process, and from costing it much: Deno reads the peer's certificates in a
 * callback of its own, and throws there if it can't. What it reads there is for comparing host names, which
 * this package does not do. To be called before the handshake.
 */
export function guardCertificates(socket: TLSSocket): void {
  const read = socket.getPeerCertificate;
  const guarded = (detailed?: boolean): unknown => {
    if (sentCertificates(socket) !== undefined) return {}; // `shownCertificates` has them
    try {
      return Reflect.apply(read, socket, [detailed]);
    } catch {
      return {}; // as if there were none, which is refused
    }
  };
  Object.defineProperty(socket, "getPeerCertificate", { value: guarded });
}

/**
 * Returns a function that tells whether a handshake failed because the peer does not have the private key of
 * its certificate. Deno says then what it says of a bad chain; but it keeps what it found wrong with the
 * chain, also when `socket` is gone. Without that knowledge the answer is no. To be called before the
 * handshake.
 */
export function lacksKey(socket: TLSSocket): (error: Error) => boolean {
  const handle = field(socket, "_handle");
  const chainFault = field(handle, "verifyError");
  return (error) =>
    field(error, "code") === "UNABLE_TO_VERIFY_LEAF_SIGNATURE" && typeof chainFault === "function" &&
    Reflect.apply(chainFault, handle, []) === "";
}
