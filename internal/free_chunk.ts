/** Frees the buffers of streamed data without waiting for the garbage collector. */

/**
 * Frees a large chunk at once. Left as garbage, the chunks of large values would trigger full collections.
 */
export function freeChunk(bytes: ArrayBuffer): void {
  if (bytes.byteLength >= 16 * 1024) bytes.transfer(0);
}
