/**
 * Results in *parts*, of which a task can take a range without the rest (`docs/internals/wire.md`, "Results
 * in parts"). Such a result is an ordinary payload with one frame for each part, so only the code that
 * selects a range needs to know about parts. Only the tasks of Bags and Tables return them.
 */

import { SerializationError, Serialized, type SerializedHeader } from "../msgpack/serialized.ts";
import { decodeMsgpack, encodeMsgpack } from "../msgpack/msgpack.ts";
import { type SlicedFrame, SlicedPayload } from "../msgpack/sliced_payload.ts";
import { sum } from "../../internal/sum.ts";

/** The `serializer` in the header of a result in parts. */
export const PARTS_SERIALIZER = "parts";

/** The size of some rows. */
export interface PartSize {
  readonly rows: number;
  /** About how many bytes they have without compression. */
  readonly bytes: number;
}

/** The parts from `start` up to, but not including, `end`. */
export type PartRange = readonly [start: number, end: number];

/** Encoded rows. Task code makes and reads them with `collections/common/tasks/parts.ts`. */
export interface Part extends PartSize {
  /** The bytes, or what reads them from a file. */
  readonly frame: Uint8Array | SlicedFrame;
}

/**
 * A result in parts, or the range of them that a task takes. It must be the whole result of its task, and not
 * a field of it.
 */
export class Parts<Note = unknown> {
  readonly parts: readonly Part[];
  /** A little plain data, which every range has. */
  readonly note: Note | undefined;
  /** The number of the first of `parts` in the whole result. */
  readonly first: number;

  constructor(parts: readonly Part[], note?: Note, first = 0) {
    this.parts = parts;
    this.note = note;
    this.first = first;
  }

  /**
   * Returns a range of the whole result.
   *
   * @throws {RangeError} If one of its parts is missing.
   */
  range([start, end]: PartRange): Parts<Note> {
    const { parts, note, first } = this;
    if (start < first || end > first + parts.length) {
      throw new RangeError(
        `A task takes the parts ${start}:${end}, but got ${first}:${first + parts.length}`,
      );
    }
    return new Parts(parts.slice(start - first, end - first), note, start);
  }
}

/**
 * Serializes parts, without copying them.
 *
 * @param stated Further fields of the header.
 */
export function partsPayload({ parts, note, first }: Parts, stated?: object): Serialized | SlicedPayload {
  const frames = parts.map(({ frame }) => frame);
  const header = {
    "serializer": PARTS_SERIALIZER,
    "num-sub-frames": parts.length,
    "first": first,
    "rows": parts.map(({ rows }) => rows),
    "bytes": parts.map(({ bytes }) => bytes),
    ...note !== undefined && { "note": encodeMsgpack(note) },
    ...stated,
  };
  return frames.every((frame) => frame instanceof Uint8Array)
    ? new Serialized(header, frames)
    : new SlicedPayload(header, frames);
}

/**
 * Deserializes parts, without copying them.
 *
 * @throws {SerializationError} If the header does not match the frames.
 */
export function partsFromFrames(header: SerializedHeader, frames: readonly Part["frame"][]): Parts {
  const { first, sizes } = layoutOf(header) ?? {};
  const { note } = header;
  if (sizes?.length !== frames.length) {
    throw new SerializationError("Cannot read a result in parts: its header does not match its frames");
  }
  return new Parts(
    frames.map((frame, i) => ({ frame, ...sizes[i] as PartSize })),
    note instanceof Uint8Array ? decodeMsgpack(note) : undefined,
    first,
  );
}

/** Returns the size of each part of a payload; undefined if it is not in parts. */
export function partSizesOf(header: SerializedHeader): readonly PartSize[] | undefined { // hot: per task
  return layoutOf(header)?.sizes;
}

/** A range of a payload. */
export interface Selection {
  readonly header: SerializedHeader;
  /** It has the payload's frames from `from` up to `to`. */
  readonly from: number;
  readonly to: number;
}

/**
 * Finds a range in the payload that has `header`, without its frames. Returns undefined if the payload is not
 * in parts, as the result of a task that a cache has skipped is not: all of it then stands for the range.
 */
export function selectRange(header: SerializedHeader, [start, end]: PartRange): Selection | undefined {
  const layout = layoutOf(header);
  if (layout === undefined) return undefined;
  const { first, sizes } = layout;
  const place = (part: number) => Math.min(Math.max(part - first, 0), sizes.length);
  const [low, high] = [place(start), place(Math.max(start, end))];
  // A replica may be stored as it was sent, with each frame in compressed shards (`payload_shards.ts`).
  const { "split-num-sub-frames": counts, compression } = header;
  const shards = areSizes(counts) ? counts : undefined;
  const frameOf = (part: number) =>
    shards === undefined ? part : sum(shards.slice(0, part), (count) => count);
  const [from, to, own] = [frameOf(low), frameOf(high), sizes.slice(low, high)];
  const selected = {
    ...header,
    "num-sub-frames": to - from,
    "first": first + low,
    "rows": own.map(({ rows }) => rows),
    "bytes": own.map(({ bytes }) => bytes),
    ...Array.isArray(compression) && { "compression": compression.slice(from, to) },
    ...shards && {
      "split-num-sub-frames": shards.slice(low, high),
      "split-offsets": own.map((_, i) => frameOf(low + i) - from),
    },
  };
  return { header: selected, from, to };
}

/** Returns a range of a payload, without copying its frames; see {@linkcode selectRange}. */
export function rangeOfPayload(payload: Serialized, range: PartRange): Serialized {
  const found = selectRange(payload.header, range);
  return found === undefined
    ? payload
    : new Serialized(found.header, payload.frames.slice(found.from, found.to));
}

function layoutOf(header: SerializedHeader): { first: number; sizes: PartSize[] } | undefined {
  if (header["serializer"] !== PARTS_SERIALIZER) return undefined;
  const { first, rows, bytes } = header;
  if (!isSize(first) || !areSizes(rows) || !areSizes(bytes) || rows.length !== bytes.length) return undefined;
  return { first, sizes: rows.map((count, i) => ({ rows: count, bytes: bytes[i] as number })) };
}

function areSizes(value: unknown): value is readonly number[] {
  return Array.isArray(value) && value.every(isSize);
}

function isSize(value: unknown): value is number {
  return Number.isSafeInteger(value) && value as number >= 0;
}
