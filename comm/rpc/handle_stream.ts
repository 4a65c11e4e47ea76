/**
 * The reading half of a stream: lists of maps with an `op`, no replies. Source: `handle_stream` in
 * `distributed/core.py`.
 */

import { isRecord, MessageError, type RawMessage } from "../../protocol/messages/types/field_validators.ts";
import { STREAM_END } from "../../protocol/messages/types/operation_table.ts";
import type { Comm } from "../core/comm.ts";

/** How a stream ended. */
export interface StreamEnd {
  /** Whether the peer sent `close-stream`. */
  readonly orderly: boolean;
  /**
   * Why the stream ended, if the peer did not send `close-stream`: the connection closed (usually
   * `CommClosed`), or a message could not be decoded.
   */
  readonly error: unknown;
}

/** Splits a large message into parts; returns undefined for other messages. */
export type PartsOf = (message: RawMessage) => Iterable<RawMessage | undefined> | undefined;

/** Handles messages in order. It is not called again until the returned promise settles. */
export type OnMessages = (messages: readonly RawMessage[]) => Promise<void> | void;

/** Maximum number of messages handled without yielding to the event loop; see {@linkcode weightOf}. */
const MESSAGES_AT_ONCE = 500;

/**
 * Reads until the stream ends, then closes the comm.
 *
 * @param onMessages Handles the messages. A large batch is passed in slices, with event-loop yields in
 * between.
 * @param partsOf Splits large messages, which are then handled part by part. Default: no splitting.
 * @param first A pending read of the first batch, if one was already started.
 * @throws The error that `onMessages` throws, after the comm was aborted: a message that can't be handled
 * ends the stream.
 * @throws {MessageError} If a message is not a map with an `op`; the comm is aborted, too.
 */
export async function handleStream(
  comm: Comm,
  onMessages: OnMessages,
  partsOf: PartsOf = () => undefined,
  first?: Promise<unknown>,
): Promise<StreamEnd> {
  let next = first;
  try {
    for (;;) {
      let batch: unknown;
      try {
        batch = await (next ?? comm.read());
        next = undefined;
      } catch (error) {
        // Do not abort a comm that this side is closing gracefully: it must still flush its last messages.
        if (!comm.closed) comm.abort();
        return { orderly: false, error };
      }
      const messages = Array.isArray(batch) ? batch as readonly unknown[] : [batch];
      const end = endOf(messages);
      const isWhole = end === messages.length;
      const received = (isWhole ? messages : messages.slice(0, end)) as readonly RawMessage[];
      if (!isSmall(received, partsOf)) await handleInSlices(comm, received, onMessages, partsOf);
      else if (isWhole || end > 0) {
        const handled = onMessages(received); // hot: per batch
        if (handled !== undefined) await handled;
      }
      if (isWhole || messages[end] === "OK") continue;
      await comm.close();
      return { orderly: true, error: undefined };
    }
  } catch (error) {
    comm.abort();
    throw error;
  }
}

/**
 * Estimates the cost of handling a message, where a simple message costs 1. A message with a list of keys
 * costs about 1 for every two keys.
 */
function weightOf({ keys }: RawMessage): number { // hot: per message
  return Array.isArray(keys) && keys.length > 2 ? keys.length >> 1 : 1;
}

function isSmall(messages: readonly RawMessage[], partsOf: PartsOf): boolean {
  let weight = 0;
  for (let i = 0; i < messages.length; i++) {
    const message = messages[i] as RawMessage;
    weight += weightOf(message);
    if (weight > MESSAGES_AT_ONCE || partsOf(message) !== undefined) return false;
  }
  return messages[0]?.["more"] !== true; // `more` marks a part of a large message that the sender split
}

async function handleInSlices(
  comm: Comm,
  messages: readonly RawMessage[],
  onMessages: OnMessages,
  partsOf: PartsOf,
): Promise<void> {
  let next: RawMessage[] = [];
  let weight = 0;
  const handle = async (): Promise<void> => {
    const messages = next;
    next = [];
    weight = 0;
    if (messages.length > 0) await onMessages(messages);
    await comm.pause();
  };
  for (const message of messages) {
    const parts = partsOf(message);
    if (parts === undefined) {
      next.push(message);
      weight += weightOf(message);
      if (weight >= MESSAGES_AT_ONCE) await handle();
      continue;
    }
    for (const part of parts) {
      await handle();
      if (part !== undefined) next.push(part);
    }
  }
  await handle();
}

/**
 * Parses the messages of a batch. Messages with an unknown operation are skipped, because ending the stream
 * would lose all of the peer's state.
 *
 * @param parse Returns undefined for an unknown operation.
 * @param onInvalid Called with a message that can't be parsed; it may throw. Default: throws the error.
 */
export function parseBatch<Message>(
  batch: readonly RawMessage[],
  parse: (message: RawMessage) => Message | undefined,
  onSkipped: (op: string) => void,
  onInvalid?: (message: RawMessage, error: MessageError) => void,
): Message[] {
  const messages: Message[] = [];
  for (let i = 0; i < batch.length; i++) { // hot: per message
    const raw = batch[i] as RawMessage;
    try {
      const message = parse(raw);
      if (message === undefined) onSkipped(String(raw["op"]));
      else messages.push(message);
    } catch (error) {
      if (!(error instanceof MessageError) || onInvalid === undefined) throw error;
      onInvalid(raw, error);
    }
  }
  return messages;
}

/**
 * Returns the index of the first `"OK"`, which ends the batch, or `close-stream`, which ends the stream.
 * Returns the length of the batch if it has neither.
 */
function endOf(messages: readonly unknown[]): number { // hot: per message
  for (let i = 0; i < messages.length; i++) {
    const message = messages[i];
    if (message === "OK") return i;
    if (!isRecord(message) || typeof message["op"] !== "string") {
      throw new MessageError(`A message on a stream is not a map with an "op" field`);
    }
    if (message["op"] === STREAM_END) return i;
  }
  return messages.length;
}
