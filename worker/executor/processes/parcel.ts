/**
 * Messages between a worker and the processes of its tasks: a record, and buffers that are neither copied
 * nor read on the way.
 *
 * {@linkcode ParcelReader} and {@linkcode writeParcel} are also sent as source to a thread that can import
 * nothing (`relay.ts`): they use nothing outside of themselves but what JavaScript has built in.
 *
 * @module
 */

import { decodeMsgpack, encodeMsgpack } from "../../../protocol/msgpack/msgpack.ts";

/** What a parcel is for. */
export const ParcelKind = {
  /** For the task loop, or from it. */
  tasks: 0,
  /** For the relay: slots of tasks that are taken back; or from it: those that had not begun. */
  withdraw: 1,
  /** For the relay: slot and order of a task that is to end, and the number of such tasks. */
  stop: 3,
  /** From the relay: bytes of memory that the process uses, and the slot of the task that runs. */
  tooLarge: 2,
  /** From the relay: bytes of memory and seconds of processor time that the process uses. */
  usage: 4,
} as const;

/** A parcel as it was read. */
export interface Parcel {
  /** A {@linkcode ParcelKind}. */
  readonly kind: number;
  /** The record; see {@linkcode recordOf}. */
  readonly text: Uint8Array<ArrayBuffer>;
  /** Buffers, in order. */
  readonly buffers: readonly ArrayBuffer[];
}

/** Buffers up to this size are written together with what is before them. */
const JOINED_BYTES = 64 * 1024;

/** Returns what is written for a parcel, in order: few pieces, and large buffers as they are. */
export function parcel(
  kind: number,
  record: Readonly<Record<string, unknown>>,
  buffers: readonly (ArrayBuffer | Uint8Array)[],
): Uint8Array[] {
  const text = encodeMsgpack(record);
  const bodies = buffers.map((buffer) => buffer instanceof Uint8Array ? buffer : new Uint8Array(buffer));
  const sizes = [kind, text.byteLength, ...bodies.map((body) => body.byteLength)];
  const head = new Uint8Array(new Float64Array([sizes.length, ...sizes]).buffer); // both ends are one machine
  const pieces: Uint8Array[] = [];
  let small: Uint8Array[] = [];
  for (const piece of [head, text, ...bodies]) {
    if (piece.byteLength <= JOINED_BYTES) {
      small.push(piece);
      continue;
    }
    pieces.push(joined(small), piece);
    small = [];
  }
  if (small.length > 0) pieces.push(joined(small));
  return pieces;
}

function joined(pieces: readonly Uint8Array[]): Uint8Array {
  const bytes = new Uint8Array(pieces.reduce((sum, { byteLength }) => sum + byteLength, 0));
  let at = 0;
  for (const piece of pieces) {
    bytes.set(piece, at);
    at += piece.byteLength;
  }
  return bytes;
}

/** The record of a parcel. */
export function recordOf({ text }: Pick<Parcel, "text">): Readonly<Record<string, unknown>> {
  const record = decodeMsgpack(text);
  if (typeof record === "object" && record !== null) return record as Readonly<Record<string, unknown>>;
  throw new TypeError("A message is no record");
}

/**
 * Reads into the beginning of a buffer and returns what was read, which may lie in another buffer then;
 * nothing at the end. `isLarge` says that much more is on its way.
 */
export type ReadInto = (
  view: Uint8Array<ArrayBuffer>,
  isLarge: boolean,
) => Promise<Uint8Array<ArrayBuffer> | undefined>;

/** Reads parcels. Large buffers are read to where they stay. */
export class ParcelReader {
  readonly #read: ReadInto;
  /** Read, and not taken yet. */
  #rest = new Uint8Array(0);
  #chunk = new Uint8Array(65_536);

  /** Reads by `read`. */
  constructor(read: ReadInto) {
    this.#read = read;
  }

  /** Returns the next parcel; nothing at the end. */
  async next(): Promise<Parcel | undefined> {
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

  /** Returns the next `size` bytes, in memory of their own. Text that was taken for a number is no size. */
  async #take(size: number): Promise<Uint8Array<ArrayBuffer> | undefined> {
    if (!Number.isInteger(size) || size < 0 || size > 2 ** 40) throw new RangeError(`${size} is no size`);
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
 * Writes a parcel at once. Two threads write to one pipe; `lock` is 1 while one of them does.
 */
export function writeParcel(
  write: (bytes: Uint8Array) => number,
  lock: Int32Array<SharedArrayBuffer>,
  pieces: readonly Uint8Array[],
): void {
  while (Atomics.compareExchange(lock, 0, 0, 1) !== 0) Atomics.wait(lock, 0, 1);
  try {
    for (let i = 0; i < pieces.length; i++) {
      const piece = pieces[i] as Uint8Array;
      for (let at = 0; at < piece.byteLength;) at += write(piece.subarray(at));
    }
  } finally {
    Atomics.store(lock, 0, 0);
    Atomics.notify(lock, 0, 1);
  }
}
