/** The messages that precede the reply to `get_data` if a worker streams results from its files. */

import type { SerializedHeader } from "../../msgpack/serialized.ts";
import type { Operation } from "../types/operation_table.ts";
import type { GetData, GetDataReply } from "./data_transfer.ts";
import { WORKER_OPERATIONS } from "./worker_operations.ts";
import { isRecord, isSize, isString, type Key, type RawMessage } from "../types/field_validators.ts";

/** Announces a result. The bytes of its frames follow. Any other message first means that it is lost. */
export interface FileStart {
  readonly status: "file";
  /** The key, as it was requested. */
  readonly key: Key;
  readonly header: SerializedHeader;
  readonly frames: readonly (readonly [byteLength: number, crc32: number])[];
}

/** The next bytes of the announced result. They belong to one frame. */
export interface FileSlice {
  readonly status: "slice";
  readonly bytes: Uint8Array;
}

export type StreamedPart = FileStart | FileSlice;

/** `get_data` between two workers of this package, whose reply may follow {@linkcode StreamedPart}s. */
export const GET_DATA_OF_PEER: Operation<GetData, GetDataReply | StreamedPart> = {
  ...WORKER_OPERATIONS.get_data,
  reply: (value) => (isRecord(value) && streamedPart(value)) || WORKER_OPERATIONS.get_data.reply(value),
  isPart: isStreamedPart,
  isConfirmed: ({ status }) => status === "OK",
};

/** Whether more messages follow this one in the reply to `get_data`. */
function isStreamedPart(reply: { readonly status: string }): reply is StreamedPart {
  return reply.status === "file" || reply.status === "slice";
}

/** Parses a {@linkcode StreamedPart}; undefined for any other message, and for an invalid one. */
function streamedPart({ status, key, header, frames, bytes }: RawMessage): StreamedPart | undefined {
  if (status === "slice") return bytes instanceof Uint8Array ? { status, bytes } : undefined;
  if (status !== "file" || !isString(key) || !isRecord(header) || !Array.isArray(frames)) return undefined;
  const isFrame = (one: unknown) =>
    Array.isArray(one) && one.length === 2 && one.every((n) => isSize(n) && n >= 0);
  return frames.every(isFrame) ? { status, key: key as Key, header, frames } : undefined;
}
