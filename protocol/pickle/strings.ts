/**
 * Encodes and decodes strings as pickles do. Strings in JavaScript and Python can contain lone surrogates,
 * which UTF-8 forbids; Python writes each as three bytes (`surrogatepass`).
 */

import { joinBytes } from "../framing/payload_shards.ts";

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
/** Matches lone surrogates only: with the flag `u`, a pair counts as one code point. */
const HALF = /[\ud800-\udfff]/gu;

/** Encodes a string as UTF-8, preserving lone surrogates. */
export function encodePythonString(text: string): Uint8Array {
  if (text.isWellFormed()) return encoder.encode(text);
  const parts: Uint8Array[] = [];
  let done = 0;
  for (const { index } of text.matchAll(HALF)) {
    const unit = text.charCodeAt(index);
    const half = Uint8Array.of(0xe0 | unit >> 12, 0x80 | unit >> 6 & 0x3f, 0x80 | unit & 0x3f);
    parts.push(encoder.encode(text.slice(done, index)), half);
    done = index + 1;
  }
  return joinBytes([...parts, encoder.encode(text.slice(done))]);
}

/** Decodes a string. Bytes that are neither UTF-8 nor a lone surrogate become U+FFFD. */
export function decodePythonString(bytes: Uint8Array): string {
  const text = decoder.decode(bytes);
  if (!text.includes("\ufffd")) return text;
  let exact = "";
  let done = 0;
  for (let at = bytes.indexOf(0xed); at >= 0; at = bytes.indexOf(0xed, at + 1)) {
    const [, second = 0, third = 0] = bytes.subarray(at, at + 3);
    if (second < 0xa0 || second > 0xbf || third < 0x80 || third > 0xbf) continue;
    exact += decoder.decode(bytes.subarray(done, at));
    exact += String.fromCharCode(0xd000 | (second & 0x3f) << 6 | third & 0x3f);
    done = at + 3;
  }
  return exact + decoder.decode(bytes.subarray(done));
}
