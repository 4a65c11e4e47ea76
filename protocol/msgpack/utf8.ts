/**
 * Fast, strict UTF-8 decoding. Deno's `TextDecoder` is up to 10 times slower with `fatal: true`, and
 * allocates a buffer for each string in shared memory, which is where task inputs are.
 */

const lenient = new TextDecoder("utf-8", { ignoreBOM: true });
const strict = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** The character that a lenient decoder substitutes for invalid UTF-8. */
const REPLACEMENT = "\ufffd";

/**
 * A string in shared memory is copied into this buffer before it is decoded, to avoid an allocation. Longer
 * strings are not copied, because for them the allocation is negligible.
 */
const scratch = new Uint8Array(16 * 1024);

/**
 * Decodes `bytes`, keeping a byte order mark if there is one.
 *
 * @throws {TypeError} If the bytes are not UTF-8.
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
