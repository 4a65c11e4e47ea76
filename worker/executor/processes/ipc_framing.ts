/**
 * The framing of IPC messages between a worker and its task processes. A message is a MessagePack map,
 * followed by opaque buffers that are not copied on the way.
 *
 * {@linkcode IpcReader} and {@linkcode writeIpcMessage} are also sent as source to a thread that can't import
 * modules (`control_thread.ts`), so they may use only JavaScript built-ins.
 */

import { decodeMsgpack, encodeMsgpack } from "../../../protocol/msgpack/msgpack.ts";
import type { SlicedFrame } from "../../../protocol/msgpack/sliced_payload.ts";
import { concatenate } from "../../../internal/bytes.ts";

/** Bytes to write. */
export type Piece = Uint8Array | SlicedFrame;

/** Types of IPC messages. */
export const IpcKind = {
  /** A command for the task loop, or a report from it. */
  tasks: 0,
  /**
   * To a process's control thread (the relay): the slots of tasks to withdraw. In reply: the slots that were
   * withdrawn.
   */
  withdraw: 1,
  /** To the relay: a slot, its stop request, and the total number of tasks to stop. */
  stop: 3,
  /** From the relay, when the memory limit is exceeded: resident bytes, and the slot of the running task. */
  tooLarge: 2,
  /** From the relay: the process's bytes of memory, seconds of processor time, and tasks in progress. */
  usage: 4,
  /** To the relay: a `SamplerCommand`. */
  sampler: 5,
} as const;

/** A received IPC message. */
export interface IpcMessage {
  /** A {@linkcode IpcKind}. */
  readonly kind: number;
  /** The encoded MessagePack map; see {@linkcode recordOf}. */
  readonly text: Uint8Array<ArrayBuffer>;
  /** Buffers, in order. */
  readonly buffers: readonly ArrayBuffer[];
}

/** Buffers up to this size in bytes are concatenated into one write. */
const JOINED_BYTES = 64 * 1024;
/** Maximum bytes of a message that are concatenated, and so are in memory twice. */
const JOINED_TOTAL_BYTES = 8 * 2 ** 20;

/** Encodes a message as a few chunks to write in order. Large buffers are not copied. */
export function encodeIpcMessage(
  kind: number,
  record: Readonly<Record<string, unknown>>,
  buffers: readonly (ArrayBuffer | Uint8Array)[],
): Uint8Array[];
/** Like the above, with buffers that {@linkcode writeIpcMessage} writes in slices. */
export function encodeIpcMessage(
  kind: number,
  record: Readonly<Record<string, unknown>>,
  buffers: readonly (ArrayBuffer | Piece)[],
): Piece[];
export function encodeIpcMessage(
  kind: number,
  record: Readonly<Record<string, unknown>>,
  buffers: readonly (ArrayBuffer | Piece)[],
): Piece[] {
  const text = encodeMsgpack(record);
  const bodies = buffers.map((buffer) => buffer instanceof ArrayBuffer ? new Uint8Array(buffer) : buffer);
  const sizes = [kind, text.byteLength, ...bodies.map((body) => body.byteLength)];
  // native byte order, as both ends are on one machine
  const head = new Uint8Array(new Float64Array([sizes.length, ...sizes]).buffer);
  const pieces: Piece[] = [];
  let small: Uint8Array[] = [];
  let room = JOINED_TOTAL_BYTES;
  for (const piece of [head, text, ...bodies]) {
    if (piece instanceof Uint8Array && piece.byteLength <= JOINED_BYTES && (room -= piece.byteLength) >= 0) {
      small.push(piece);
      continue;
    }
    if (small.length > 0) pieces.push(concatenate(small));
    pieces.push(piece);
    small = [];
  }
  if (small.length > 0) pieces.push(concatenate(small));
  return pieces;
}

/** Decodes the MessagePack map of a message. */
export function recordOf({ text }: Pick<IpcMessage, "text">): Readonly<Record<string, unknown>> {
  const record = decodeMsgpack(text);
  if (typeof record === "object" && record !== null) return record as Readonly<Record<string, unknown>>;
  throw new TypeError("Invalid IPC message: expected a map");
}

/**
 * Reads into the start of `view`, and returns the bytes read; undefined at the end of the stream. The read
 * may transfer the buffer, as a BYOB reader does. `isLarge` is true if much more data is expected.
 */
export type ReadInto = (
  view: Uint8Array<ArrayBuffer>,
  isLarge: boolean,
) => Promise<Uint8Array<ArrayBuffer> | undefined>;

/** Reads IPC messages from a stream. Large buffers are read directly into their final memory. */
export class IpcReader {
  readonly #read: ReadInto;
  /** Bytes that were read ahead, and not consumed yet. */
  #rest = new Uint8Array(0);
  #chunk = new Uint8Array(65_536);

  /** @param read Reads from the underlying stream. */
  constructor(read: ReadInto) {
    this.#read = read;
  }

  /** Returns the next message; undefined at the end of the stream. */
  async next(): Promise<IpcMessage | undefined> {
    const count = await this.#take(8);
    if (count === undefined) return undefined;
    const head = await this.#take(8 * (new Float64Array(count.buffer)[0] ?? 0));
    if (head === undefined) return undefined;
    const [kind = -1, size = 0, ...sizes] = new Float64Array(head.buffer);
    const text = await this.#take(size);
    if (text === undefined) return undefined;
    const buffers: ArrayBuffer[] = [];
    for (const bytes of sizes) {
      const body = await this.#take(bytes);
      if (body === undefined) return undefined;
      buffers.push(body.buffer);
    }
    return { kind, text, buffers };
  }

  /**
   * Returns the next `size` bytes in a new buffer. Throws on an implausible size, as when a task wrote to the
   * pipe.
   */
  async #take(size: number): Promise<Uint8Array<ArrayBuffer> | undefined> {
    if (!Number.isInteger(size) || size < 0 || size > 2 ** 40) {
      throw new RangeError(`Invalid IPC message size: ${size}`);
    }
    let bytes = new Uint8Array(size);
    let at = 0;
    for (;;) {
      const some = this.#rest.subarray(0, size - at);
      bytes.set(some, at);
      this.#rest = this.#rest.subarray(some.byteLength);
      at += some.byteLength;
      if (at === size) return bytes;
      const isLarge = size - at >= this.#chunk.byteLength;
      const read = await this.#read(isLarge ? bytes.subarray(at) : this.#chunk, isLarge);
      if (read === undefined) return undefined;
      if (isLarge) {
        bytes = new Uint8Array(read.buffer, 0, size);
        at += read.byteLength;
      } else {
        this.#chunk = new Uint8Array(read.buffer);
        this.#rest = read;
      }
    }
  }
}

/**
 * Writes a message synchronously. Two threads share the pipe, so `lock` serves as a mutex: its value is 1
 * while a thread is writing.
 */
export function writeIpcMessage(
  write: (bytes: Uint8Array) => number,
  lock: Int32Array<SharedArrayBuffer>,
  pieces: readonly Piece[],
): void {
  const writeAll = (bytes: Uint8Array) => {
    for (let at = 0; at < bytes.byteLength;) at += write(bytes.subarray(at));
  };
  while (Atomics.compareExchange(lock, 0, 0, 1) !== 0) Atomics.wait(lock, 0, 1);
  try {
    for (let i = 0; i < pieces.length; i++) {
      const piece = pieces[i] as Piece;
      if (piece instanceof Uint8Array) writeAll(piece);
      else piece.forEachSlice(writeAll);
    }
  } finally {
    Atomics.store(lock, 0, 0);
    Atomics.notify(lock, 0, 1);
  }
}
