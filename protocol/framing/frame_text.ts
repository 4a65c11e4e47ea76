/**
 * Small MessagePack frames that are kept as texts, with a character for each byte. A typed array takes a
 * hundred bytes more, and keeps all of its buffer in memory.
 *
 * @module
 */

import { codeAt } from "../../internal/code_at.ts";
import { isOneValue } from "../msgpack/msgpack_skip.ts";

/** A frame as a text. Its length is that of the frame. */
export type FrameText = string;

/** The first byte of an array whose length follows in four bytes. */
const ARRAY_32 = 0xdd;
const ARRAY_HEAD_BYTES = 5;

/** For each length an array of codes: `fromCharCode` is slow to take them from a typed array. */
const codesByLength = new Map<number, number[]>();

/**
 * Returns a frame of some hundred bytes at most as a text; undefined if it is anything but one value. In a
 * list, such a frame would take the places of others, or swallow them.
 */
export function frameText(frame: Uint8Array): FrameText | undefined { // hot: per task
  const { length } = frame;
  if (!isOneValue(frame)) return undefined;
  let codes = codesByLength.get(length);
  if (codes === undefined) codesByLength.set(length, codes = new Array<number>(length).fill(0));
  for (let i = 0; i < length; i++) codes[i] = frame[i] as number;
  return String.fromCharCode.apply(null, codes);
}

/** Returns the frame that a text was made of. */
export function frameOfText(text: FrameText): Uint8Array {
  return listOfFrames([text]).subarray(ARRAY_HEAD_BYTES);
}

/** Returns the frame of an array that has the values of `frames`. They are not decoded for it. */
export function listOfFrames(frames: readonly FrameText[]): Uint8Array {
  let at = ARRAY_HEAD_BYTES;
  const list = new Uint8Array(frames.reduce((nbytes, { length }) => nbytes + length, at));
  list[0] = ARRAY_32;
  new DataView(list.buffer).setUint32(1, frames.length);
  for (const frame of frames) for (let i = 0; i < frame.length; i++) list[at++] = codeAt(frame, i);
  return list;
}
