/**
 * Has `node:tls` in Deno read into memory that is there already. Else each read makes one or two new
 * buffers, which halves the speed of large messages (`docs/decisions/0095-tls-reads-in-place.md`).
 *
 * This takes names that are not public. Where one is missing nothing is changed, and the link is only slower;
 * `tests/canary_test.ts` notices it.
 *
 * @module
 */

import type { TLSSocket } from "node:tls";
import type { OnRead } from "./inbox.ts";
import { field, tcpBelow } from "./node_internals.ts";

/** The most that is read from the system at a time. */
const READ_BYTES = 256 * 1024;

/** Encrypted bytes of all links of this thread. TLS takes its copy before another link is read. */
let encrypted: Uint8Array | undefined;

/** Reads the encrypted bytes of `socket` into memory that all links share. Returns whether it can. */
export function shareEncrypted(socket: TLSSocket): boolean {
  const tcp = tcpBelow(socket);
  const [use, decrypt] = [field(tcp, "useUserBuffer"), field(tcp, "onread")];
  if (tcp === undefined || typeof use !== "function" || !takesViews(decrypt)) return false;
  const memory = encrypted ??= new Uint8Array(READ_BYTES);
  tcp.readStop(); // the handle looks at `onread` when it starts
  Reflect.apply(use, tcp, [memory]);
  Reflect.set(tcp, "onread", (own?: ArrayBuffer) => decrypt(own ?? memory));
  tcp.readStart();
  return true;
}

/** Whether it is the function of Deno that hands the beginning of a buffer, or of a view, on to TLS. */
function takesViews(onread: unknown): onread is (bytes: ArrayBuffer | Uint8Array) => void {
  return typeof onread === "function" && /\.subarray\(0,.*\.receive\(/s.test(String(onread));
}

/**
 * Gives an accepted socket the option `onread`, which `node:tls` has for dialled ones alone. Returns whether
 * it can. Bytes that the socket holds already have to be read before.
 */
export function giveOnRead(socket: TLSSocket, { buffer, callback }: OnRead): boolean {
  const handle = field(socket, "_handle");
  const use = field(handle, "useUserBuffer");
  const symbols = Object.getOwnPropertySymbols(socket);
  const [now, next, filled] = ["kBuffer", "kBufferGen", "kBufferCb"].map((name) =>
    symbols.find(({ description }) => description === name)
  );
  if (typeof use !== "function" || now === undefined || next === undefined || filled === undefined) {
    return false;
  }
  const first = buffer();
  Object.assign(socket, { [now]: first, [next]: buffer, [filled]: callback });
  Reflect.apply(use, handle, [first]);
  return true;
}
