/**
 * Results in *parts*, of which a task can take a range without the rest (`docs/wire.md`, "Results in parts").
 * Such a result is an ordinary payload with one frame for each part, so only the code that selects a range
 * needs to know about parts. Only the tasks of Bags and Tables return them.
 */

import { SerializationError, Serialized, type SerializedHeader } from "../msgpack/serialized.ts";
import { decodeMsgpack, encodeMsgpack } from "../msgpack/msgpack.ts";

/** The `serializer` in the header of a result in parts. */
export const PARTS_SERIALIZER = "parts";

/** The size of some rows. */
export interface PartSize {
  readonly rows: number;
  /** About how many bytes they have without compression. */
  readonly bytes: number;
}

/** Encoded rows. Task code makes and reads them with `collection/tasks/parts.ts`. */
export interface Part extends PartSize {
  readonly frame: Uint8Array;
}

/**
 * A result in parts, or the range of them that a task takes. It must be the whole result of its task, and not
 * a field of it.
 */
export class Parts<Note = unknown> {
  readonly parts: readonly Part[];
  /** A little plain data, which every range has. */
  readonly note: Note | undefined;

  constructor(parts: readonly Part[], note?: Note) {
    this.parts = parts;
    this.note = note;
  }
}

/**
 * Serializes parts, without copying them.
 *
 * @param stated Further fields of the header.
 */
export function partsPayload({ parts, note }: Parts, stated?: object): Serialized {
  return new Serialized({
    "serializer": PARTS_SERIALIZER,
    "num-sub-frames": parts.length,
    "rows": parts.map(({ rows }) => rows),
    "bytes": parts.map(({ bytes }) => bytes),
    ...note !== undefined && { "note": encodeMsgpack(note) },
    ...stated,
  }, parts.map(({ frame }) => frame));
}

/**
 * Deserializes parts, without copying them.
 *
 * @throws {SerializationError} If the header does not match the frames.
 */
export function partsFromFrames(header: SerializedHeader, frames: readonly Uint8Array[]): Parts {
  const { rows, bytes, note } = header;
  if (!areSizes(rows, frames.length) || !areSizes(bytes, frames.length)) {
    throw new SerializationError("Cannot read a result in parts: its header does not match its frames");
  }
  return new Parts(
    frames.map((frame, i) => ({ frame, rows: rows[i] as number, bytes: bytes[i] as number })),
    note instanceof Uint8Array ? decodeMsgpack(note) : undefined,
  );
}

function areSizes(value: unknown, count: number): value is readonly number[] {
  return Array.isArray(value) && value.length === count &&
    value.every((size) => Number.isSafeInteger(size) && size >= 0);
}
