/**
 * The entry point of value serialization: picks a format for each value (plain MessagePack, columnar, typed
 * array or structured clone), and deserializes the serializer families of `docs/internals/wire.md`. Payloads
 * for Python are created in `python_payloads.ts`. To add a value type, start at
 * `protocol/values/clone/value_types.ts`.
 *
 * These formats are stored data. Existing bytes must keep their meaning: see `PAYLOAD_VERSION` in
 * `scheduler/journal/sqlite_format.ts`, and `ENCODING` in `runtime/cache/entry_format.ts`.
 */

import { nameOn } from "../../internal/v8/non_index_properties.ts";
import { classNameOf } from "../../internal/short_names.ts";
import type { ActorAt, AddressOf } from "./clone/format.ts";
import { decodeColumns } from "./columns/decode.ts";
import { encodeColumns } from "./columns/encode.ts";
import { isColumns } from "./columns/format.ts";
import { decodeMsgpack } from "../msgpack/decode.ts";
import { typedArrayOf } from "./python/numpy.ts";
import { unpackerOf } from "./python/msgpack_in_pickle.ts";
import { joinBytes, joinFrames, ownBytes, sharedBytes } from "../framing/payload_shards.ts";
import {
  fromInline,
  isMarked,
  JAVASCRIPT_HEADER,
  kindOfArray,
  PayloadKind,
  payloadOfKind,
} from "./payload_kinds.ts";
import { decodePickle } from "../pickle/decode.ts";
import { encodePlain, encodeUnlessTable } from "../msgpack/plain_encode.ts";
import { type KnownObjects, plainFromPython } from "./python/convert.ts";
import { SerializationError, Serialized, type SerializedHeader } from "../msgpack/serialized.ts";
import { isStoredView, markStored } from "./clone/shared_result_views.ts";
import { encodeCloneInSlices, isBuiltinView, viewName } from "./clone/encode.ts";
import { decodeClone, decodeCloneWithViews } from "./clone/decode.ts";
import { SlicedPayload } from "../msgpack/sliced_payload.ts";
import { seemsToSuitColumns } from "../msgpack/columnar_heuristics.ts";
import { Parts, PARTS_SERIALIZER, partsFromFrames, partsPayload } from "./parts.ts";
import { spansPool } from "../../internal/buffer_pool.ts";

export { SerializationError };

/** Returns a payload that Python reads as `bytes`. Makes no copy. */
export function bytesPayload(bytes: Uint8Array): Serialized {
  return payloadOfKind(PayloadKind.bytes, bytes);
}

/**
 * Serializes a value so that it round-trips exactly. Typed arrays and buffers are not copied, so they must
 * not change until the payload has been sent.
 *
 * @param path Name of the value in errors.
 * @throws {SerializationError} If a part of it can't be serialized; the error has its path.
 */
export function serializeValue(value: unknown, path = "value"): Serialized {
  return joined(serializeInSlices(value, path, true));
}

/** Like {@linkcode serializeValue}, but plain data is always MessagePack, which Python reads directly. */
export function serializeWithoutColumns(value: unknown, path = "value"): Serialized {
  return joined(serializeInSlices(value, path, false));
}

/** What a task has stated about its result. It travels in the payload's header. */
interface Statement {
  readonly checksum?: number;
  readonly omissions?: number;
}

const statements = new WeakMap<object, Statement>();

/**
 * Makes a task's result count as unchanged if another run of the task states the same 32-bit checksum,
 * whatever its bytes are. Returns `result`.
 */
export function compareBy<Result extends object>(checksum: number, result: Result): Result {
  statements.set(result, { ...statements.get(result), checksum });
  return result;
}

/**
 * Marks a task's result as incomplete. No cache stores it, and it counts as changed if another run has other
 * `omissions`, even if the task is pure. Returns `result`.
 *
 * @param omissions A 32-bit checksum of what the result lacks.
 */
export function markIncomplete<Result extends object>(omissions: number, result: Result): Result {
  statements.set(result, { ...statements.get(result), omissions });
  return result;
}

/** Whether {@linkcode markIncomplete} has marked a value. */
export function isIncomplete(value: unknown): boolean {
  return statements.get(value as object)?.omissions !== undefined;
}

/**
 * Like {@linkcode serializeValue}, but does not yet copy the small buffers of a value that has many.
 *
 * @param usesColumns If false, the format is that of {@linkcode serializeWithoutColumns}.
 */
// hot: per task
export function serializeInSlices(
  value: unknown,
  path: string,
  usesColumns: boolean,
): Serialized | SlicedPayload {
  const stated = typeof value === "object" ? statements.get(value as object) : undefined;
  if (stated !== undefined) return clonePayload(value, path, undefined, stated);
  const encoded = usesColumns ? encodeData(value, false) : encodePlain(value);
  if (encoded instanceof Uint8Array) return payloadOfKind(PayloadKind.plain, encoded);
  return encoded ?? (ArrayBuffer.isView(value) ? viewPayload(value) : undefined) ?? clonePayload(value, path);
}

function joined(payload: Serialized | SlicedPayload): Serialized { // hot: per task
  return payload instanceof SlicedPayload ? payload.join((bytes) => new Uint8Array(bytes)) : payload;
}

/** Returns a MessagePack frame of plain data, or a columnar payload; undefined if neither format fits. */
function encodeData(value: unknown, isOwn: boolean): Uint8Array | Serialized | undefined { // hot: per task
  const frame = encodeUnlessTable(value, isOwn);
  if (frame !== "has table") return frame;
  if (!seemsToSuitColumns(value)) return undefined;
  const body = encodeColumns(value);
  // If the records are too irregular for the columnar format, try plain MessagePack.
  return body === undefined ? encodePlain(value, isOwn) : payloadOfKind(PayloadKind.javascript, body);
}

function viewPayload(view: ArrayBufferView): Serialized | undefined {
  const buffer = isStoredView(view) ? view.buffer : bufferIfUsual(view);
  if (buffer === undefined || nameOn(view) !== undefined) return undefined;
  const bytes = new Uint8Array(buffer, view.byteOffset, view.byteLength);
  const kind = kindOfArray(viewName(view));
  return kind === undefined ? undefined : payloadOfKind(kind, bytes);
}

function bufferIfUsual(view: ArrayBufferView): ArrayBuffer | undefined {
  const { buffer } = view;
  const isUsual = buffer instanceof ArrayBuffer && !buffer.detached && isBuiltinView(view);
  return isUsual && !spansPool(view) ? buffer : undefined;
}

function clonePayload(
  value: unknown,
  path: string,
  addressOf?: AddressOf,
  stated?: Statement,
): Serialized | SlicedPayload {
  if (value instanceof Parts) return partsPayload(value, stated);
  const { body, buffers } = encodeCloneInSlices(value, path, { addressOf });
  const usual = buffers.length === 0
    ? JAVASCRIPT_HEADER
    : { "serializer": "javascript", "num-sub-frames": 1 + buffers.length };
  const header = stated === undefined ? usual : { ...usual, ...stated };
  return body instanceof Uint8Array
    ? new Serialized(header, [body, ...buffers])
    : new SlicedPayload(header, [body, ...buffers]);
}

/**
 * Deserializes a payload. The value can share memory with the frames, so deserialize a payload only once, or
 * don't change the value.
 *
 * @param known Converts Python objects that have no JavaScript equivalent. Default: they are rejected.
 * @throws {SerializationError} If JavaScript can't represent the value.
 * @throws {MsgpackError} If the payload is damaged.
 */
export function deserializeValue(payload: Serialized, known?: KnownObjects): unknown {
  return fromFrames(payload.header, joinFrames(payload), known, 0);
}

/**
 * Deserializes a value for a function that only reads it. Typed arrays that are stored in shared memory are
 * returned as views without copying, unless they are pickled (`shared_result_views.ts`). All other parts of
 * the value are private copies.
 *
 * @throws {SerializationError} If JavaScript can't represent it.
 */
export function deserializeWithViews(payload: Serialized): unknown {
  return viewsFromFrames(payload.header, joinFrames(payload), 0);
}

function viewsFromFrames(header: SerializedHeader, frames: readonly Uint8Array[], depth: number): unknown {
  if (header["is-collection"] === true) return collectionOf(header, frames, depth, viewsFromFrames);
  if (header["serializer"] === "javascript") return fromJavascript(frames, decodeCloneWithViews);
  if (header["serializer"] !== "dask") return fromFrames(header, frames.map(ownBytes), undefined, depth);
  const array = daskValue(header, frames, sharedBytes);
  return array.buffer instanceof ArrayBuffer ? array : markStored(array);
}

/** Deserializes a value from the body of a message. It shares no memory with `inline`. */
export function deserializeInline(inline: Uint8Array): unknown { // hot: per task
  return isMarked(inline) ? deserializeValue(fromInline(inline)) : decodeMsgpack(inline);
}

/** Deserializes the only frame of a payload that the serializer `msgpack` wrote. */
export function deserializeFrame(frame: Uint8Array): unknown { // hot: per task
  return decodeMsgpack(frame);
}

const NESTED_MAX = 64;

function fromFrames(
  header: SerializedHeader,
  frames: readonly Uint8Array[],
  known: KnownObjects | undefined,
  depth: number,
): unknown {
  if (header["is-collection"] === true) {
    return collectionOf(header, frames, depth, (item, parts, below) => fromFrames(item, parts, known, below));
  }
  switch (header["serializer"]) {
    case "msgpack":
      return decodeMsgpack(joinBytes(frames));
    case "dask":
      return daskValue(header, frames);
    case "javascript":
      return fromJavascript(frames, decodeClone);
    case PARTS_SERIALIZER:
      return partsFromFrames(header, frames);
    case "pickle":
      return fromPickle(frames[0] ?? missing(), frames.slice(1), known);
    case "error":
      throw new SerializationError(
        `The sender could not serialize the value: ${
          frames.map((f) => new TextDecoder().decode(f)).join("\n")
        }`,
      );
    default:
      throw new SerializationError(
        `Cannot read a value of the family "${
          String(header["serializer"])
        }": the known families are "msgpack", "dask", ` +
          `"javascript" and "pickle"`,
      );
  }
}

/**
 * Deserializes the output of the serializer `javascript`: the columnar format, or else a structured clone.
 */
function fromJavascript(frames: readonly Uint8Array[], fromClone: typeof decodeCloneWithViews): unknown {
  const body = frames[0] ?? missing();
  return isColumns(body) ? decodeColumns(body) : fromClone(body, frames.slice(1));
}

function fromPickle(
  pickle: Uint8Array,
  buffers: readonly Uint8Array[],
  known: KnownObjects | undefined,
): unknown {
  const value = decodePickle(pickle, buffers);
  const unpack = unpackerOf(value);
  if (unpack !== undefined) return unpack();
  return plainFromPython(value, buffers.reduce((sum, { length }) => sum + length, pickle.length), known);
}

function daskValue(
  header: SerializedHeader,
  frames: readonly Uint8Array[],
  own: (bytes: Uint8Array) => Uint8Array = ownBytes,
): ArrayBufferView {
  const type = String(header["type"]);
  switch (type) {
    case "bytes":
    case "bytearray":
      return own(joinBytes(frames));
    default:
      return typedArrayOf(type, header["sub-header"], joinBytes(frames), own);
  }
}

/**
 * Deserializes a list, tuple, set or dict whose items have headers of their own
 * (`distributed/protocol/serialize.py`, `deserialize`).
 */
function collectionOf(
  header: SerializedHeader,
  frames: readonly Uint8Array[],
  depth: number,
  readItem: (header: SerializedHeader, frames: readonly Uint8Array[], depth: number) => unknown,
): unknown {
  const headers = header["sub-headers"];
  const counts = header["frame-lengths"];
  if (depth > NESTED_MAX || !Array.isArray(headers) || !Array.isArray(counts)) throw damagedCollection();
  const type = header["type-serialized"];
  const items: unknown[] = [];
  const keys: unknown[] = [];
  let at = 0;
  for (let i = 0; i < headers.length; i++) {
    const itemHeader = headers[i] as SerializedHeader | null;
    const count: unknown = counts[i];
    if (
      !isCount(count) || at + count > frames.length || typeof itemHeader !== "object" || itemHeader === null
    ) {
      throw damagedCollection();
    }
    items.push(readItem(itemHeader, frames.slice(at, at + count), depth + 1));
    keys.push(itemHeader["key"]);
    at += count;
  }
  if (type === "set") return new Set(items);
  if (type !== "dict") return items;
  const map = new Map(keys.map((key, i) => [key, items[i]] as const));
  return keys.every((key) => typeof key === "string") ? Object.fromEntries(map) : map;
}

function isCount(value: unknown): value is number {
  return Number.isInteger(value) && (value as number) >= 0;
}

function damagedCollection(): SerializationError {
  return new SerializationError("Cannot read a collection: its header does not match its frames");
}

function missing(): never {
  throw new SerializationError("Cannot read a payload: it has no frames");
}

/**
 * Serializes the arguments of a task for its run spec: one MessagePack frame if they are plain data, else a
 * payload.
 *
 * @param addressOf Recognizes actor handles. Default: they are rejected.
 * @throws {SerializationError} If a part of them can't be serialized; the error has its path, such as
 * `args[1].rows[3]`.
 */
export function serializeArguments(args: readonly unknown[], addressOf?: AddressOf): Uint8Array | Serialized {
  return encodeData(args, true) ?? joined(clonePayload(args, "args", addressOf)); // hot: per task
}

/**
 * Deserializes the output of {@linkcode serializeArguments}, also as an inline value.
 *
 * @param actorAt Creates actor handles. Default: actors are rejected.
 * @throws {SerializationError} If the value is not an array of arguments.
 */
export function deserializeArguments(args: Uint8Array | Serialized, actorAt?: ActorAt): unknown[] {
  const given = args instanceof Uint8Array && isMarked(args) ? fromInline(args) : args;
  const value = given instanceof Uint8Array ? decodeMsgpack(given) : deserializeWithActors(given, actorAt);
  if (Array.isArray(value)) return value;
  throw new SerializationError(
    `Cannot read the arguments of a task: expected an array, got ${typenameOf(value)}`,
  );
}

function deserializeWithActors(payload: Serialized, actorAt: ActorAt | undefined): unknown {
  if (payload.header["serializer"] !== "javascript") return deserializeValue(payload);
  return fromJavascript(joinFrames(payload), (body, buffers) => decodeClone(body, buffers, { actorAt }));
}

/**
 * Returns the name of a value's type for display: `number`, `Array`, `Float64Array`, or the class of an
 * instance.
 */
export function typenameOf(value: unknown): string {
  if (value === null) return "null";
  return typeof value === "object" ? classNameOf(value) : typeof value;
}
