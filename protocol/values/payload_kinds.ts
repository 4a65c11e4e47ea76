/**
 * Identifies common single-frame payloads by a small number, their *kind*, from which the header is derived.
 * For a small value, encoding, copying and storing a full header costs more than the value itself.
 */

import { Slab } from "../../internal/v8/slab.ts";
import { ndarrayHeader } from "./python/numpy.ts";
import type { SlicedPayload } from "../msgpack/sliced_payload.ts";
import { Serialized, type SerializedHeader } from "../msgpack/serialized.ts";

/**
 * The numbers of the payload kinds on the wire. The kinds of the typed arrays in {@linkcode ARRAYS} have the
 * next higher numbers.
 */
export const PayloadKind = {
  /** Plain data. */
  plain: 0,
  /** A value in the columnar format, or a structured clone without large buffers. */
  javascript: 1,
  /** A `Uint8Array`. */
  bytes: 2,
} as const;

/** Classes of the other typed arrays, in the order of their kinds. */
const ARRAYS: readonly string[] = [
  ...["Int8Array", "Uint8ClampedArray", "Int16Array", "Uint16Array", "Int32Array", "Uint32Array"],
  ...["BigInt64Array", "BigUint64Array", "Float16Array", "Float32Array", "Float64Array"],
];
const FIRST_ARRAY = 3;
const KIND_COUNT = FIRST_ARRAY + ARRAYS.length;

/** Pickle of Python's class `bytes`. */
const BYTES_CLASS = Uint8Array.from([
  ...[0x80, 5, 0x95, 0x16, 0, 0, 0, 0, 0, 0, 0],
  ...[0x8c, 8, 0x62, 0x75, 0x69, 0x6c, 0x74, 0x69, 0x6e, 0x73, 0x94], // builtins
  ...[0x8c, 5, 0x62, 0x79, 0x74, 0x65, 0x73, 0x94, 0x93, 0x94, 0x2e], // bytes
]);

const PLAIN_HEADER: SerializedHeader = Object.freeze({ "serializer": "msgpack", "num-sub-frames": 1 });
/** The header of the kind `javascript`. */
export const JAVASCRIPT_HEADER: SerializedHeader = Object.freeze({
  "serializer": "javascript",
  "num-sub-frames": 1,
});

/** Headers that are the same for every frame, by kind. */
const FIXED_HEADERS: readonly SerializedHeader[] = [
  PLAIN_HEADER,
  JAVASCRIPT_HEADER,
  Object.freeze({
    "sub-header": Object.freeze({}),
    "type": "bytes",
    "type-serialized": BYTES_CLASS,
    "serializer": "dask",
    "num-sub-frames": 1,
  }),
];

/**
 * The payload kind of each header that this process created. A header from a peer is not in this map, because
 * it may have extra fields, which would be lost if only the kind's number were sent.
 */
const kinds = new WeakMap(FIXED_HEADERS.map((header, kind) => [header, kind]));

/**
 * The latest header for each kind of typed array. A header includes the array's length, and is reused if the
 * next array has the same length, as it usually does.
 */
const lastArrays = new Map<number, { readonly bytes: number; readonly header: SerializedHeader }>();

function arrayHeader(kind: number, bytes: number): SerializedHeader {
  const last = lastArrays.get(kind);
  if (last?.bytes === bytes) return last.header;
  const header = ndarrayHeader(ARRAYS[kind - FIRST_ARRAY] ?? "", bytes);
  if (header === undefined) throw new RangeError(`Unknown payload kind ${kind}`);
  lastArrays.set(kind, { bytes, header });
  kinds.set(header, kind);
  return header;
}

/**
 * Wraps a frame in a payload of the given kind, without copying.
 *
 * @throws {RangeError} If there is no such kind.
 */
export function payloadOfKind(kind: number, frame: Uint8Array): Serialized { // hot: per task
  return new Serialized(headerOfKind(kind, frame.length), [frame]);
}

/** Returns the header of a payload of the given kind, whose frame has `bytes`. Throws like the above. */
export function headerOfKind(kind: number, bytes: number): SerializedHeader { // hot: per task
  return FIXED_HEADERS[kind] ?? arrayHeader(kind, bytes);
}

/** Pooled memory for small payloads. Its blocks are small, because one payload keeps a whole block alive. */
const slab = new Slab(1024);

/** Like {@linkcode payloadOfKind}, but copies the frame, so that it doesn't keep a whole message alive. */
export function copiedPayload(kind: number, frame: Uint8Array): Serialized { // hot: per task
  return payloadOfKind(kind, slab.copy(frame, frame.length));
}

/** Returns the kind of the typed arrays of a class; undefined if numpy has no such type. */
export function kindOfArray(className: string): number | undefined {
  if (className === "Uint8Array") return PayloadKind.bytes;
  const index = ARRAYS.indexOf(className);
  return index < 0 ? undefined : FIRST_ARRAY + index;
}

/** Returns the number that can replace a payload's header; undefined if the full header must be sent. */
export function kindOf({ header, frames }: Serialized | SlicedPayload): number | undefined { // hot: per task
  if (frames.length !== 1) return undefined;
  if (header === PLAIN_HEADER) return PayloadKind.plain;
  if (header["serializer"] !== "msgpack") return kinds.get(header);
  const isWhole = header["compression"] === undefined && header["split-num-sub-frames"] === undefined;
  return isWhole && header["is-collection"] !== true ? PayloadKind.plain : undefined;
}

/**
 * Maximum bytes of a value that is sent in the body of a message (`docs/internals/wire.md`, "Inline values").
 */
export const INLINE_BYTES = 1024;
/**
 * First byte of an inline value that is not plain data. The payload kind follows it. No MessagePack value
 * starts with this byte.
 */
export const MARK = 0xc1;
/** Bytes of `MARK` and the payload kind. */
export const HEAD_BYTES = 2;

/** Converts a single-frame payload of at most `most` bytes to an inline value; undefined for others. */
export function toInline(payload: Serialized, most = INLINE_BYTES): Uint8Array | undefined { // hot: per task
  const kind = payload.nbytes > most ? undefined : kindOf(payload);
  if (kind === undefined) return undefined;
  const frame = payload.frames[0] as Uint8Array;
  if (kind === PayloadKind.plain) return isMarked(frame) ? undefined : frame;
  const inline = slab.allocate(HEAD_BYTES + frame.length);
  inline[0] = MARK;
  inline[1] = kind;
  inline.set(frame, HEAD_BYTES);
  return inline;
}

/**
 * Whether an inline value starts with `MARK` and a payload kind. If not, it is treated as plain MessagePack.
 */
export function isMarked(inline: Uint8Array): boolean { // hot: per task
  return inline[0] === MARK && (inline[1] ?? KIND_COUNT) < KIND_COUNT;
}

/** Converts an inline value to a payload with its own memory. Accepts any bytes. */
export function fromInline(inline: Uint8Array): Serialized { // hot: per task
  return isMarked(inline)
    ? copiedPayload(inline[1] as number, inline.subarray(HEAD_BYTES))
    : copiedPayload(PayloadKind.plain, inline);
}
