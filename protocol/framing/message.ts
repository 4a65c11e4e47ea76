/**
 * Converts a message to frames and back. The first frame is the MessagePack body; the others hold payloads
 * (serialized values), which are not deserialized here (`distributed/protocol/core.py`, `dumps` and `loads`
 * with `deserialize=False`).
 */

import { Slab } from "../../internal/v8/slab.ts";
import type { Compression } from "./compression.ts";
import type { DecodeLimits } from "../msgpack/decode_limits.ts";
import { Decoder, type PayloadSource } from "../msgpack/decode.ts";
import { checkMessageSize, type MessageLimits } from "./message_limits.ts";
import { DEPTH_MAX, Encoder } from "../msgpack/encode.ts";
import { MsgpackError } from "../msgpack/error.ts";
import { needsSplit, SHARD_BYTES, splitPayload } from "./payload_shards.ts";
import {
  type Payload,
  Pickled,
  type PreparePayload,
  Serialized,
  type SerializedHeader,
  UNTRUSTED,
  Written,
} from "../msgpack/serialized.ts";
import type { CompactForms } from "../msgpack/compact_forms.ts";

export { MsgpackError };

/** Options for messages to one peer. */
export interface EncodeOptions {
  /** Compression negotiated for the connection. Default: none. */
  readonly compression?: string | null;
  /** Payload frames are split into shards of this many bytes. Default: 64 MiB (`distributed.comm.shard`). */
  readonly shardBytes?: number;
  /** The peer's limits on message size. Default: none. */
  readonly limits?: MessageLimits;
  /** The compact forms (encodings without field names) that the peer accepts in a batch. Default: none. */
  readonly forms?: CompactForms | undefined;
  /** Only for a Python peer: replaces the payloads that it must not unpickle. */
  readonly vet?: PreparePayload | undefined;
}

const bodies = new Encoder(false, true);
const headers = new Encoder(false);
/** Pooled memory for small bodies, which become garbage as soon as they are written. */
const slab = new Slab(16 * 1024);

/**
 * Returns the frames of a message. Frames of payloads are not copied, so they must not change until the
 * message is written.
 *
 * @throws {MsgpackError} If a value in the message can't be written as MessagePack.
 * @throws {MessageTooLarge} If the message exceeds the limits of the peer.
 */
export function encodeMessage(message: unknown, options?: EncodeOptions): Uint8Array[] { // hot: per message
  const compression: Compression = options?.compression === "lz4" ? "lz4" : null;
  const shardBytes = options?.shardBytes ?? SHARD_BYTES;
  const vet = options?.vet;
  bodies.begin((given) => {
    const payload = vet === undefined ? given : vet(given);
    return payload instanceof Serialized && needsSplit(payload, compression, shardBytes)
      ? splitPayload(payload, compression, shardBytes)
      : payload;
  });
  if (options?.forms !== undefined && Array.isArray(message)) bodies.messages(message, options.forms);
  else bodies.value(message);
  const payloads = bodies.takePayloads();
  let { values } = bodies;
  const body = bodies.end(slab);
  if (vet !== undefined && payloads.length > 0) checkPlaceholders(body, payloads.length);
  const frames: Uint8Array[] = [body];
  for (let i = 0; i < payloads.length; i++) {
    const payload = payloads[i] as Payload;
    const header = encodeHeader(payload.header, payload.frames.length);
    values += header.values;
    frames.push(header.bytes);
    for (let j = 0; j < payload.frames.length; j++) frames.push(payload.frames[j] as Uint8Array);
  }
  if (options?.limits !== undefined) checkMessageSize(frames, values, options.limits);
  return frames;
}

/** The keys of placeholders, in MessagePack. */
const MARKERS = ["__Serialized__", "__Pickled__"].map((key) =>
  Uint8Array.of(0xa0 | key.length, ...new TextEncoder().encode(key))
);

/**
 * Refuses a body that has more keys of placeholders than payloads. Python takes every map with such a key for
 * a placeholder, so a forwarded map could make it unpickle a frame of plain data.
 */
function checkPlaceholders(body: Uint8Array, payloads: number): void {
  let count = 0;
  for (const marker of MARKERS) {
    const [first = 0] = marker;
    for (let at = body.indexOf(first); at >= 0; at = body.indexOf(first, at + 1)) {
      if (body[at + 1] === marker[1] && marker.every((byte, i) => body[at + i] === byte)) count++;
    }
  }
  if (count > payloads) {
    throw new MsgpackError(
      'Cannot encode a message for Python: it has "__Serialized__" or "__Pickled__" as data',
    );
  }
}

/**
 * Encodes one part of a message that is encoded incrementally.
 *
 * @throws {MsgpackError} If the value can't be written as MessagePack, or contains payloads.
 */
export function encodePart(value: unknown): Written {
  bodies.begin();
  bodies.value(value);
  if (bodies.takePayloads().length > 0) {
    throw new MsgpackError("Cannot encode a part of a message: it contains a payload");
  }
  const { values } = bodies;
  return new Written(bodies.end(), values);
}

/** The header of a payload, encoded as a frame. */
interface EncodedHeader {
  readonly bytes: Uint8Array;
  /** Number of values in the header, counted towards the message limits. */
  readonly values: number;
}

/** Caches the encoding of frozen headers, which are the headers that this process created. */
const encodedHeaders = new WeakMap<SerializedHeader, EncodedHeader>();

function encodeHeader(header: SerializedHeader, count: number): EncodedHeader {
  const known = encodedHeaders.get(header);
  if (known !== undefined) return known;
  const isWhole = header["num-sub-frames"] === count;
  headers.begin();
  headers.value(isWhole ? header : { ...header, "num-sub-frames": count });
  if (headers.takePayloads().length > 0) {
    throw new MsgpackError("Cannot encode a message: the header of a payload contains a payload");
  }
  const encoded = { values: headers.values, bytes: headers.end() };
  if (isWhole && Object.isFrozen(header)) encodedHeaders.set(header, encoded);
  return encoded;
}

/** Maximum bytes of a string in a message body. Large user values travel as payloads instead. */
export const STRING_BYTES_MAX: number = 16 * 2 ** 20;
/** Maximum number of numeric keys per map or set. Dask's own messages have no such keys. */
const NUMERIC_KEYS = 1000;
/** Maximum number of very long string keys per message. Such keys occur only in user data. */
const LONG_KEYS = 32;

/** Builds the limits for decoding a peer's message. Options that are omitted are unlimited. */
export function decodeLimits(limits: Partial<DecodeLimits> = {}): DecodeLimits {
  const { values = Infinity, depth = DEPTH_MAX, mapEntries = Infinity, forms } = limits;
  return {
    values,
    depth,
    mapEntries,
    stringBytes: STRING_BYTES_MAX,
    numericKeys: NUMERIC_KEYS,
    longKeys: LONG_KEYS,
    forms,
  };
}

const DEFAULT_LIMITS = decodeLimits();

/**
 * Decodes the message in `frames`. Binary values and payloads share memory with `frames`.
 *
 * @throws {MsgpackError} If `frames` is not a message, or exceeds `limits`.
 */
// hot: per message
export function decodeMessage(frames: readonly Uint8Array[], limits: DecodeLimits = DEFAULT_LIMITS): unknown {
  return decoder.decode(bodyOf(frames), new FramePayloads(frames, limits), limits);
}

const decoder = new Decoder();

/** A reusable decoder for large messages; `undefined` while it is in use. */
let spare: Decoder | undefined = new Decoder();

/**
 * Like {@linkcode decodeMessage}, for large messages: yields every few milliseconds. Other messages can be
 * decoded in the meantime.
 */
export function* decodeMessageInSlices(
  frames: readonly Uint8Array[],
  limits: DecodeLimits = DEFAULT_LIMITS,
): Generator<undefined, unknown> {
  const own = spare ?? new Decoder();
  spare = undefined;
  try {
    return yield* own.decodeInSlices(bodyOf(frames), new FramePayloads(frames, limits), limits);
  } finally {
    spare = own;
  }
}

function bodyOf(frames: readonly Uint8Array[]): Uint8Array {
  const [body] = frames;
  if (body === undefined) throw new MsgpackError("Cannot decode a message: it has no frames");
  return body;
}

/**
 * Resolves the placeholders in a message body to the payloads in the following frames. As in Dask, payloads
 * must be in the order of their placeholders, and must not share a frame. Otherwise a small message could
 * expand to a huge number of payloads by referring to the same frames repeatedly.
 */
class FramePayloads implements PayloadSource {
  readonly #frames: readonly Uint8Array[];
  readonly #isUntrusted: boolean;
  /** Index of the first frame that no payload has claimed yet. */
  #next = 1;

  constructor(frames: readonly Uint8Array[], { isUntrusted }: DecodeLimits) {
    this.#frames = frames;
    this.#isUntrusted = isUntrusted === true;
  }

  header(index: number): Uint8Array {
    const encoded = this.#frames[index];
    if (encoded === undefined) {
      throw new MsgpackError(
        `Cannot decode a message: a payload refers to frame ${index}, but there are only ${this.#frames.length} frames`,
      );
    }
    if (index < this.#next) {
      throw new MsgpackError(`Cannot decode a message: frame ${index} belongs to two payloads`);
    }
    return encoded;
  }

  payload(index: number, header: unknown, pickled: boolean): Payload {
    if (typeof header !== "object" || header === null || Object.getPrototypeOf(header) !== Object.prototype) {
      throw new MsgpackError("Cannot decode a message: the header of a payload is not a map");
    }
    const fields = (this.#isUntrusted ? { ...header, [UNTRUSTED]: true } : header) as SerializedHeader;
    const count = fields["num-sub-frames"];
    const start = index + 1;
    if (
      typeof count !== "number" || !Number.isSafeInteger(count) || count < 0 ||
      start + count > this.#frames.length
    ) {
      throw new MsgpackError(
        `Cannot decode a message: a payload declares ${String(count)} frames from index ${start} on, ` +
          `but the message has ${this.#frames.length} frames`,
      );
    }
    this.#next = start + count;
    const frames = this.#frames.slice(start, start + count);
    return pickled ? new Pickled(fields, frames) : new Serialized(fields, frames);
  }
}
