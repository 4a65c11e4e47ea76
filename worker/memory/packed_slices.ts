/**
 * Frames on disk in slices, each compressed if that makes it smaller. Before a slice stand four bytes: its
 * length there, and whether it is compressed.
 *
 * @module
 */

import { type Compression, maybeCompress } from "../../protocol/compression.ts";
import { lz4DecompressInto } from "../../protocol/lz4.ts";

/** Bytes that are compressed at once, which takes a few milliseconds. */
const SLICE = 1 << 20;
const HEAD = 4;

/** Returns parts of a frame. */
export function* slicesOf(frame: Uint8Array, size: number = SLICE): Generator<Uint8Array, void, undefined> {
  for (let from = 0; from < frame.byteLength; from += size) yield frame.subarray(from, from + size);
}

/** Returns what is written for a slice. */
export function packSlice(slice: Uint8Array, compression: Compression): [head: Uint8Array, body: Uint8Array] {
  const packed = maybeCompress(slice, compression);
  const body = packed ?? slice;
  const head = new Uint8Array(HEAD);
  new DataView(head.buffer).setUint32(0, 2 * body.byteLength + Number(packed !== undefined));
  return [head, body];
}

/**
 * Reads a slice to `slice`, which has its length.
 *
 * @param fill Reads the next bytes of the file.
 * @throws {Error} If the file does not have it.
 */
export async function unpackSlice(
  slice: Uint8Array,
  fill: (bytes: Uint8Array) => Promise<void>,
): Promise<void> {
  const head = new Uint8Array(HEAD);
  await fill(head);
  const word = new DataView(head.buffer).getUint32(0);
  const length = word >>> 1;
  if (length > slice.byteLength) throw new Error("its content has changed");
  if (word % 2 === 0) return await fill(slice);
  const packed = new Uint8Array(length);
  await fill(packed);
  lz4DecompressInto(packed, slice);
}
