/**
 * Writes the parts of strings in MessagePack. The caller has made room for them.
 *
 * @module
 */

import { codeAt } from "../../internal/code_at.ts";

/** Returns the bytes of the head of a string of `count` bytes. */
export function stringHeadBytes(count: number): number {
  return count < 32 ? 1 : count < 0x100 ? 2 : count < 0x10000 ? 3 : 5;
}

/** Writes that head. */
export function writeStringHead(view: DataView, at: number, count: number): void {
  if (count < 32) view.setUint8(at, 0xa0 | count);
  else if (count < 0x100) view.setUint16(at, 0xd900 | count);
  else if (count < 0x10000) {
    view.setUint8(at, 0xda);
    view.setUint16(at + 1, count);
  } else {
    view.setUint8(at, 0xdb);
    view.setUint32(at + 1, count);
  }
}

/** Writes a byte for each of the `length` characters of a text. Returns whether all are ASCII. */
// hot: per string
export function writeAscii(text: string, length: number, bytes: Uint8Array, at: number): boolean {
  let bits = 0;
  for (let i = 0; i < length; i++) {
    const unit = codeAt(text, i);
    bits |= unit;
    bytes[at + i] = unit;
  }
  return bits < 0x80;
}
