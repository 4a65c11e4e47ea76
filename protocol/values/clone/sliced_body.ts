/**
 * Writes the body of a clone in slices. Its buffer table, which holds all small buffers of the value, is
 * never in memory as a whole.
 */

import { BIG_FRAME_BYTES } from "../../framing/frames.ts";
import { encodeMsgpack } from "../../msgpack/encode.ts";
import type { SlicedFrame } from "../../msgpack/sliced_payload.ts";
import type { BufferTable } from "./format.ts";

/** MessagePack's markers. */
const [PAIR, BIN_8, BIN_16] = [0x92, 0xc4, 0xc5];
/** Bytes of a slice. Any small buffer fits in it. */
export const SLICE_BYTES: number = 4 * BIG_FRAME_BYTES;

/** Returns the same bytes as the MessagePack encoding of `table`, followed by `rest`. */
export function slicedBody([buffers, offsets]: BufferTable, rest: Uint8Array): SlicedFrame {
  // An array of zeros has the wanted header, and then one byte for each item.
  const zeros = encodeMsgpack(new Array(buffers.length).fill(0));
  const start = Uint8Array.of(PAIR, ...zeros.subarray(0, zeros.length - buffers.length));
  const end = encodeMsgpack(offsets);
  let byteLength = start.length + end.length + rest.length;
  for (const entry of buffers) {
    byteLength += typeof entry === "number"
      ? encodeMsgpack(entry).length
      : headOf(entry).length + entry.length;
  }
  const forEachSlice = (write: (slice: Uint8Array) => void) => {
    const slice = new Uint8Array(SLICE_BYTES);
    let used = 0;
    const add = (bytes: ArrayLike<number>) => {
      if (used + bytes.length > SLICE_BYTES) {
        write(slice.subarray(0, used));
        used = 0;
      }
      slice.set(bytes, used);
      used += bytes.length;
    };
    add(start);
    for (const entry of buffers) {
      add(typeof entry === "number" ? encodeMsgpack(entry) : headOf(entry));
      if (typeof entry !== "number") add(entry);
    }
    for (const bytes of [slice.subarray(0, used), end, rest]) write(bytes);
  };
  return { byteLength, forEachSlice };
}

/** Returns the MessagePack header of a small buffer, which has less than 64 KiB. */
function headOf({ length }: Uint8Array): readonly number[] {
  return length < 0x100 ? [BIN_8, length] : [BIN_16, length >> 8, length & 0xff];
}
