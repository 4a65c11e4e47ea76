/**
 * Wrapper types for values in messages, mainly *payloads*: serialized values that a message carries without
 * decoding them.
 */

import { DistributedError } from "../../internal/errors.ts";

/**
 * A value can't be serialized, or a payload can't be read.
 *
 * ```ts
 * import { Client, SerializationError } from "jsr:@dask/distributed";
 *
 * await using client = await Client.connect();
 * try {
 *   client.submit((job: unknown) => typeof job, { rows: [{ callback: () => 1 }] });
 * } catch (error) {
 *   if (error instanceof SerializationError) console.log(error.path); // args[0].rows[0].callback
 * }
 * ```
 */
export class SerializationError extends DistributedError {
  /** Path within the value, such as `args[1].rows[3].callback`; empty if the whole payload can't be read. */
  readonly path: string;

  /** Creates the error. `message` should name the path and the reason. */
  constructor(message: string, path = "", options?: ErrorOptions) {
    super("SERIALIZATION", message, options);
    this.path = path;
  }
}

/** Maximum characters of a path in an error message. */
const PATH_SHOWN = 200;

/** Truncates a path for an error message. The path into a deeply nested value can be very long. */
export function shownPath(path: string): string {
  return path.length > PATH_SHOWN ? `${path.slice(0, PATH_SHOWN)}…` : path;
}

/**
 * The header of a payload: the name of its serializer, and how to decode it
 * (`distributed/protocol/serialize.py`, `serialize`).
 */
export type SerializedHeader = Readonly<Record<string, unknown>>;

/**
 * A serialized value: frames, and a header that says how to decode them (Dask's `Serialized`). It is sent in
 * separate frames after the message body. A process that does not need the value forwards it unchanged.
 *
 * Frames that the sender split or compressed stay that way until the value is decoded (`joinFrames` of
 * `protocol/framing/payload_shards.ts`); the header says how. A payload is immutable.
 */
export class Serialized {
  /**
   * The name of the serializer, the value's type, and other fields that the serializer needs for decoding.
   */
  readonly header: SerializedHeader;
  /** The data frames, in order. */
  readonly frames: readonly Uint8Array[];
  /** Total bytes of the frames. */
  readonly nbytes: number;

  /** Wraps a header and its frames, without copying. */
  constructor(header: SerializedHeader, frames: readonly Uint8Array[]) {
    this.header = header;
    this.frames = frames;
    let nbytes = 0;
    for (let i = 0; i < frames.length; i++) nbytes += (frames[i] as Uint8Array).byteLength;
    this.nbytes = nbytes;
  }
}

/**
 * A pickled object in a message (Dask's `ToPickle`, and other values that MessagePack can't express). It is
 * forwarded unchanged; `protocol/pickle/decode.ts` can decode it without running code.
 */
export class Pickled {
  /** The header, whose field `pickled-obj` holds the pickle itself. */
  readonly header: SerializedHeader;
  /** Out-of-band buffers, in order. */
  readonly frames: readonly Uint8Array[];
  /** Bytes of the pickle and its buffers. */
  readonly totalBytes: number;

  /** Wraps a header and its frames, without copying. */
  constructor(header: SerializedHeader, frames: readonly Uint8Array[]) {
    this.header = header;
    this.frames = frames;
    const pickle = header["pickled-obj"];
    this.totalBytes = pickle instanceof Uint8Array ? pickle.byteLength : 0;
    for (const frame of frames) this.totalBytes += frame.byteLength;
  }
}

/**
 * A number that is written as a float even if it is an integer, because Python distinguishes `1.0` from `1`.
 * Both are decoded as plain numbers.
 */
export class Float {
  /** The number. */
  readonly value: number;

  /** Wraps a number. */
  constructor(value: number) {
    this.value = value;
  }
}

/** The name of a member of a Python enumeration. */
export class EnumMember {
  /** Python module, such as `distributed.core`. */
  readonly module: string;
  /** Class, such as `Status`. */
  readonly className: string;
  /** Member, such as `running`. */
  readonly name: string;

  constructor(module: string, className: string, name: string) {
    this.module = module;
    this.className = className;
    this.name = name;
  }
}

/** A payload that a message carries outside its body. */
export type Payload = Serialized | Pickled;

/** The field in the header of a payload that came from a joined worker. It stays in copies. */
export const UNTRUSTED = "untrusted";

/** Whether a payload came from a joined worker, so that Python must not get it unchecked. */
export function isUntrusted({ header }: Payload): boolean {
  return header[UNTRUSTED] !== undefined;
}

/** Splits and compresses a payload; called once, before its placeholder is written into the message. */
export type PreparePayload = (payload: Payload) => Payload;

/** A value that is already encoded as MessagePack, and is copied verbatim into a message. */
export class Written {
  /** The value in MessagePack. */
  readonly bytes: Uint8Array;
  /** Number of values in its arrays and maps, counted towards the message limits. */
  readonly values: number;

  /** Takes ownership of `bytes`. */
  constructor(bytes: Uint8Array, values: number) {
    this.bytes = bytes;
    this.values = values;
  }
}
