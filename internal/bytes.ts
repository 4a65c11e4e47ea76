/**
 * Conversions of byte arrays, by `Buffer`, since Node 24 lacks `Uint8Array.prototype.toHex` and its
 * relatives. Results have memory of their own: a small `Buffer` shares its memory with unrelated ones.
 */

import { Buffer } from "node:buffer";

/** Views bytes as a `Buffer`, without a copy. */
export function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}

/** Encodes each byte as two hexadecimal digits. */
export function toHex(bytes: Uint8Array): string {
  return asBuffer(bytes).toString("hex");
}

/** Decodes pairs of hexadecimal digits. Throws a `SyntaxError` for anything else. */
export function fromHex(text: string): Uint8Array<ArrayBuffer> {
  return decode(text, "hex", text.length % 2 === 0 && /^[\da-f]*$/i.test(text));
}

/** Encodes bytes as standard base64 with padding. */
export function toBase64(bytes: Uint8Array): string {
  return asBuffer(bytes).toString("base64");
}

/** Decodes standard base64 with padding. Throws a `SyntaxError` for anything else. */
export function fromBase64(text: string): Uint8Array<ArrayBuffer> {
  return decode(text, "base64", text.length % 4 === 0 && /^[A-Za-z\d+/]*={0,2}$/.test(text));
}

function decode(text: string, encoding: "hex" | "base64", isValid: boolean): Uint8Array<ArrayBuffer> {
  if (!isValid) throw new SyntaxError(`The string is not valid ${encoding}`); // `Buffer` would not say so
  const bytes = new Uint8Array(Buffer.byteLength(text, encoding));
  asBuffer(bytes).write(text, encoding);
  return bytes;
}

/** Whether two views have the same bytes. */
export function hasSameBytes(left: Uint8Array, right: Uint8Array): boolean {
  return left.length === right.length && Buffer.compare(left, right) === 0;
}

/** Copies `chunks` into one new array. */
export function concatenate(chunks: readonly Uint8Array[]): Uint8Array<ArrayBuffer> {
  let size = 0;
  for (const chunk of chunks) size += chunk.length;
  const bytes = new Uint8Array(size);
  let offset = 0;
  for (const chunk of chunks) {
    bytes.set(chunk, offset);
    offset += chunk.length;
  }
  return bytes;
}
