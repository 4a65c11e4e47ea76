/**
 * Reads UTF-8 strictly. Deno's `TextDecoder` is up to ten times as slow if it is told to be strict, and makes
 * a new buffer for each text in shared memory, where the operands of tasks are.
 *
 * @module
 */

const lenient = new TextDecoder("utf-8", { ignoreBOM: true });
const strict = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** What a lenient decoder puts in the place of bytes that are no UTF-8. */
const REPLACEMENT = "\ufffd";

/** For a text from shared memory. For a longer one a new buffer does not matter. */
const scratch = new Uint8Array(16 * 1024);

/**
 * Returns the text in `bytes`, with its byte order mark if it has one.
 *
 * @throws {TypeError} If they are not UTF-8.
 */
export function decodeUtf8(bytes: Uint8Array): string { // hot: per string
  let own = bytes;
  if (bytes.length <= scratch.length && bytes.buffer instanceof SharedArrayBuffer) {
    scratch.set(bytes);
    own = scratch.subarray(0, bytes.length);
  }
  const text = lenient.decode(own);
  return text.includes(REPLACEMENT) ? strict.decode(own) : text;
}
