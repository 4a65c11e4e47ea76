/**
 * Writes to a `node:tls` socket in Deno past its `Writable`, which costs a small message as much as its
 * encryption (`docs/decisions/0116-tls-writes-directly.md`).
 *
 * This takes names that are not public. Where one is missing the socket is written to as usual;
 * `tests/canary_test.ts` notices it.
 *
 * @module
 */

import type { TLSSocket } from "node:tls";
import { getSystemErrorName } from "node:util";
import { field, tcpBelow } from "./node_internals.ts";

/** Sends bytes, which must not be empty. The next call must wait for the end: Deno would drop the rest. */
export type Write = (bytes: Uint8Array) => void;

/** Is told the end of each write, in a later turn. */
export type OnWritten = (error?: Error | null) => void;

/** What does TLS below a socket. Numbers other than 0 are errors of the system. */
interface Handle {
  writeBuffer(request: { oncomplete(status: number): void }, bytes: Uint8Array): number;
}

/** Returns a function that writes to the handle of `socket`, or undefined if that can't be done. */
export function directWrite(socket: TLSSocket, onWritten: OnWritten): Write | undefined {
  const handle = field(socket, "_handle");
  // Only Deno's handle has the TCP one below it.
  if (tcpBelow(socket) === undefined || !isHandle(handle)) return undefined;
  const oncomplete = (status: number): void => {
    if (status === 0) return onWritten();
    const error = writeError(status);
    onWritten(error);
    socket.destroy(error);
  };
  const request = { oncomplete };
  return (bytes) => { // hot: per batch
    // The handle of a socket that has ended must not be touched.
    if (!socket.writable) return void socket.write(bytes, onWritten);
    const status = handle.writeBuffer(request, bytes);
    if (status !== 0) queueMicrotask(() => oncomplete(status));
  };
}

function isHandle(value: unknown): value is Handle {
  return typeof field(value, "writeBuffer") === "function";
}

/** The error that the socket would have made. */
function writeError(errno: number): Error {
  const code = getSystemErrorName(errno);
  return Object.assign(new Error(`write ${code}`), { errno, code, syscall: "write" });
}
