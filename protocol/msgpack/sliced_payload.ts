/**
 * A payload whose frames are not yet contiguous in memory. A value with many small buffers has them all in
 * its first frame. Writing that frame slice by slice to its destination saves a copy of the whole value.
 */

import { Serialized, type SerializedHeader } from "./serialized.ts";

/** A frame that can be written in slices. */
export interface SlicedFrame {
  /** Total bytes of the slices. */
  readonly byteLength: number;
  /** Calls `write` with each slice in order. A slice is valid only during that call. */
  readonly forEachSlice: (write: (slice: Uint8Array) => void) => void;
}

/** Calls `write` with each slice of a frame. */
export function forEachSlice(frame: Uint8Array | SlicedFrame, write: (slice: Uint8Array) => void): void {
  if (frame instanceof Uint8Array) write(frame);
  else frame.forEachSlice(write);
}

/** Returns a frame in one piece, in memory from `allocate`. */
export function joinSlices(frame: SlicedFrame, allocate: (bytes: number) => Uint8Array): Uint8Array {
  const bytes = allocate(frame.byteLength);
  let at = 0;
  frame.forEachSlice((slice) => {
    bytes.set(slice, at);
    at += slice.byteLength;
  });
  return bytes;
}

/** Like {@linkcode Serialized}, but the frames refer to the buffers of the value, which must not change. */
export class SlicedPayload {
  readonly header: SerializedHeader;
  /** The frames, in order. */
  readonly frames: readonly (Uint8Array | SlicedFrame)[];
  /** Total bytes of the frames. */
  readonly nbytes: number;

  constructor(header: SerializedHeader, frames: readonly (Uint8Array | SlicedFrame)[]) {
    this.header = header;
    this.frames = frames;
    this.nbytes = frames.reduce((total, { byteLength }) => total + byteLength, 0);
  }

  /** Returns the payload, with each sliced frame joined in memory from `allocate`. */
  join(allocate: (bytes: number) => Uint8Array): Serialized {
    const frames = this.frames.map((frame) =>
      frame instanceof Uint8Array ? frame : joinSlices(frame, allocate)
    );
    return new Serialized(this.header, frames);
  }
}
