/**
 * Cancels a waiting request without closing its connection (`cancel-request` in `docs/internals/wire.md`).
 * Dask's protocol has no such message, so with Python peers an abort closes the connection.
 */

import { isRecord } from "../../protocol/messages/types/field_validators.ts";
import type { Operation } from "../../protocol/messages/types/operation_table.ts";
import type { Comm } from "../core/comm.ts";
import { isPython } from "../core/handshake.ts";

/** Asks the server to end the previous request of this connection. The message has no reply of its own. */
export const CANCEL_REQUEST: Readonly<{ op: "cancel-request" }> = { op: "cancel-request" };

/** Whether a message is {@linkcode CANCEL_REQUEST}. */
export function isCancelRequest(message: unknown): boolean {
  return isRecord(message) && message["op"] === CANCEL_REQUEST.op;
}

/** Whether an operation may block on the server, and has a reply that is cheap to read and discard. */
export function isWait({ mayWait, answer }: Operation): boolean {
  return mayWait === true && answer === "small";
}

/**
 * Whether the request in progress on `comm` can be cancelled by a message. If it is still being uploaded,
 * only closing the connection stops the upload.
 */
export function mayCancel(comm: Comm): boolean {
  return !comm.closed && (comm.queuedBytes ?? 0) === 0 && !isPython(comm.peerInfo);
}
