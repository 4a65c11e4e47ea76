/**
 * BLAKE3 (https://c2sp.org/BLAKE3), for the keys of large values
 * (`docs/decisions/0131-blake3-for-large-values.md`).
 *
 * @module
 */

import { assert } from "../../internal/assert.ts";
import { BLOCK_BYTES, compileKernel, type Kernel, LANES, VALUE_BYTES } from "./blake3_kernel.ts";

/** The longest input. Its copy fits into the processor's cache. To change it changes keys. */
export const BLAKE3_BYTES_MAX: number = 256 * 1024;

const CHUNK_BYTES = 1024;
const [CHUNK_START, CHUNK_END, PARENT, ROOT] = [1, 2, 4, 8];

/** Address of the chaining values. The gaps before and behind them are for lanes that have no node. */
const VALUES = BLAKE3_BYTES_MAX + LANES * CHUNK_BYTES;
const MEMORY_BYTES = VALUES + BLAKE3_BYTES_MAX / CHUNK_BYTES * VALUE_BYTES + LANES * BLOCK_BYTES;

/**
 * Compiles a function that returns the 32 bytes of the hash of up to {@linkcode BLAKE3_BYTES_MAX} bytes.
 *
 * @throws {Error} If the runtime has no WebAssembly with vectors, or no memory for it.
 */
export function compileBlake3(): (bytes: Uint8Array) => Uint8Array {
  const kernel = compileKernel(MEMORY_BYTES);
  return (bytes) => {
    assert(bytes.length <= BLAKE3_BYTES_MAX, "Too many bytes for one hash");
    let count = hashChunks(kernel, bytes);
    while (count > 1) count = hashParents(kernel, count);
    return kernel.memory.slice(VALUES, VALUES + VALUE_BYTES);
  };
}

/** Makes the chaining values of the leaves of the tree, and returns their number. */
function hashChunks({ compress, memory }: Kernel, bytes: Uint8Array): number {
  memory.set(bytes);
  memory.fill(0, bytes.length, bytes.length + BLOCK_BYTES);
  const count = Math.max(Math.ceil(bytes.length / CHUNK_BYTES), 1);
  const whole = Math.floor(bytes.length / CHUNK_BYTES);
  const lastFlags = count === 1 ? CHUNK_END | ROOT : CHUNK_END;
  const hashFrom = (index: number, length: number) =>
    compress(index * CHUNK_BYTES, length, valueAt(index), index, 1, CHUNK_START, lastFlags);
  for (let index = 0; index < whole; index += LANES) hashFrom(index, CHUNK_BYTES);
  if (whole < count) hashFrom(whole, bytes.length % CHUNK_BYTES);
  return count;
}

/** Replaces chaining values by those of the next level of the tree, and returns their number. */
function hashParents({ compress, memory }: Kernel, count: number): number {
  const pairs = count >>> 1;
  const odd = memory.slice(valueAt(2 * pairs), valueAt(count)); // it moves up as it is
  for (let index = 0; index < pairs; index += LANES) {
    compress(valueAt(2 * index), BLOCK_BYTES, valueAt(index), 0, 0, PARENT, count === 2 ? ROOT : 0);
  }
  memory.set(odd, valueAt(pairs));
  return count - pairs;
}

function valueAt(index: number): number {
  return VALUES + index * VALUE_BYTES;
}
