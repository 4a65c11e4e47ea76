/**
 * Stores small MessagePack frames as strings, one character per byte, to save memory. A typed array has 100
 * bytes more overhead, and keeps its whole buffer alive.
 */

import { codeAt } from "../../internal/char_code_at.ts";
import { isOneValue } from "../msgpack/find_value_end.ts";

/** A frame stored as a string with one character per byte. */
export type FrameString = string;

/** The MessagePack tag of an array whose length follows in four bytes. */
const ARRAY_32 = 0xdd;
const ARRAY_HEAD_BYTES = 5;

/** A reusable array of character codes per length: `fromCharCode` is slow with a typed array. */
const codesByLength = new Map<number, number[]>();

/**
 * Converts a frame of at most a few hundred bytes to a string. Returns undefined unless the frame holds
 * exactly one MessagePack value. Frames are later concatenated into one array, where a frame with more or
 * less than one value would corrupt the elements after it.
 */
export function frameToString(frame: Uint8Array): FrameString | undefined { // hot: per task
  return isOneValue(frame) ? bytesToString(frame) : undefined;
}

/** Like {@linkcode frameToString}, for bytes that are never concatenated. */
export function bytesToString(frame: Uint8Array): FrameString { // hot: per task
  const { length } = frame;
  let codes = codesByLength.get(length);
  if (codes === undefined) codesByLength.set(length, codes = new Array<number>(length).fill(0));
  for (let i = 0; i < length; i++) codes[i] = frame[i] as number;
  return String.fromCharCode.apply(null, codes);
}

/** Converts a string from {@linkcode frameToString} back to a frame. */
export function frameFromString(text: FrameString): Uint8Array {
  return listOfFrames([text]).subarray(ARRAY_HEAD_BYTES);
}

/** Concatenates `frames` into the frame of one MessagePack array, without decoding them. */
export function listOfFrames(frames: readonly FrameString[]): Uint8Array {
  let at = ARRAY_HEAD_BYTES;
  const list = new Uint8Array(frames.reduce((nbytes, { length }) => nbytes + length, at));
  list[0] = ARRAY_32;
  new DataView(list.buffer).setUint32(1, frames.length);
  for (const frame of frames) for (let i = 0; i < frame.length; i++) list[at++] = codeAt(frame, i);
  return list;
}
