/**
 * Makes V8 free short-lived buffers sooner. It starts a minor garbage collection when its own heap fills, or
 * else only after 64 MiB of buffers have piled up. Calling `gc` is no alternative: in Deno, that always runs
 * a full collection.
 */

/** Buffer bytes for each array element. An element has 8 bytes, so the heap fills at half the rate. */
const BYTES_PER_ELEMENT = 16;
/** Maximum length of an array. A much longer one would be allocated in a separate space. */
const ELEMENTS_MAX = 8192;

/** Holds the last array, so that the compiler can't omit its allocation. */
const kept: { array?: unknown[] } = {};

/** Allocates garbage on the heap in proportion to `bytes` of dropped buffers. */
export function hastenMinorCollection(bytes: number): void { // hot: per batch
  kept.array = new Array(Math.min(Math.ceil(bytes / BYTES_PER_ELEMENT), ELEMENTS_MAX));
}
