/**
 * The calling side of RPC over one comm: sends a map with an `op`, and reads the reply, which can be any
 * value. Source: `send_recv` in `distributed/core.py`.
 */

import { orAborted } from "../../internal/async/deadline.ts";
import { isRecord, MessageError, type RawMessage } from "../../protocol/messages/types/field_validators.ts";
import {
  CONFIRMATION,
  type FieldsOf,
  isKeepAlive,
  type Operation,
} from "../../protocol/messages/types/operation_table.ts";
import { decodeError, type RemoteErrorInfo } from "../../protocol/values/errors/remote_error.ts";
import type { Comm } from "../core/comm.ts";
import { RpcError } from "./errors.ts";

/** Receives one part of a multi-part reply. The next part is read only after the returned promise settles. */
export type OnPart<Reply> = (part: Reply) => void | Promise<void>;

/**
 * Sends a request, and waits for the reply. A comm carries one request at a time. If the request turns the
 * comm into a stream, the reply is the stream's first message.
 *
 * @param operation The operation's entry in the operation table of the called role.
 * @param signal Cancels the request. The comm is aborted, because its next message would be the reply to the
 * cancelled request.
 * @returns The reply. `status: "error"` is an ordinary reply that the caller has to check.
 * @throws {RpcError} If the peer's handler failed.
 * @throws {MessageError} If the reply is not valid for this operation.
 * @throws {CommClosed} If the connection closed.
 */
export async function call<Request, Reply>(
  comm: Comm,
  operation: Operation<Request, Reply>,
  request: FieldsOf<Request>,
  signal?: AbortSignal,
): Promise<Reply> {
  return await callWith(comm, operation, request, signal, () => comm.read());
}

/**
 * Like {@linkcode call}, but gets the reply from `read`, because a pooled comm already has a pending read.
 */
export function callWith<Request, Reply>(
  comm: Comm,
  operation: Operation<Request, Reply>,
  request: FieldsOf<Request>,
  signal: AbortSignal | undefined,
  read: () => Promise<unknown>,
  onPart?: OnPart<Reply>,
): Promise<Reply> { // hot: per request
  return signal === undefined
    ? ask(comm, operation, request, read, onPart)
    : untilAborted(comm, () => ask(comm, operation, request, read, onPart), signal);
}

async function untilAborted<Reply>(
  comm: Comm,
  begin: () => Promise<Reply>,
  signal: AbortSignal,
): Promise<Reply> {
  signal.throwIfAborted();
  const exchange = begin();
  try {
    return await orAborted(exchange, signal);
  } catch (error) {
    if (!signal.aborted) throw error;
    comm.abort();
    await exchange.catch(() => {}); // rejects because of the abort
    throw signal.reason;
  }
}

async function ask<Request, Reply>(
  comm: Comm,
  operation: Operation<Request, Reply>,
  request: FieldsOf<Request>,
  read: () => Promise<unknown>,
  onPart: OnPart<Reply> | undefined,
): Promise<Reply> {
  const { op, answer: size } = operation;
  await comm.write(size === "stream" ? { op, ...request, reply: false } : { op, ...request });
  let reply: Reply;
  let answer = await read();
  for (;;) {
    while (isKeepAlive(answer)) answer = await comm.read();
    reply = replyFrom(comm, operation, answer);
    if (operation.isPart?.(reply) !== true) break;
    await onPart?.(reply);
    answer = await comm.read();
  }
  if (size === "stream") comm.becomeStream();
  if (operation.isConfirmed?.(reply) === true) await comm.write(CONFIRMATION);
  return reply;
}

/** Parses a reply. Throws the error of an error reply. */
function replyFrom<Reply>(comm: Comm, operation: Operation<unknown, Reply>, answer: unknown): Reply {
  if (isRecord(answer) && answer["status"] === "uncaught-error") {
    throw remoteError(comm, operation.op, answer);
  }
  try {
    return operation.reply(answer);
  } catch (error) {
    if (!(error instanceof MessageError)) throw error;
    const text = `Cannot use the answer of "${comm.peerAddress}" to "${operation.op}": ${error.message}`;
    throw new MessageError(text, { cause: error });
  }
}

function remoteError(comm: Comm, op: string, reply: RawMessage): RpcError {
  return new RpcError(comm.peerAddress, op, remoteErrorOf(reply));
}

/** Decodes the error in an error reply; falls back to `exception_text` if that fails. */
function remoteErrorOf(reply: RawMessage): RemoteErrorInfo {
  const text = reply["exception_text"];
  try {
    return decodeError(reply["exception"]);
  } catch (error) {
    if (typeof text === "string") return { name: "Error", message: text };
    return {
      name: "Error",
      message: `The peer replied with an error that can't be decoded (${String(error)})`,
    };
  }
}
