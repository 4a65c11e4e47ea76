/**
 * Which buffers can be reused for which values (`docs/decisions/0155-buffers-of-similar-sizes.md`).
 * Results of one function are often of about the same size, but not exactly.
 *
 * @module
 */

/** Bytes that a buffer may have to spare, as a part of what it holds. */
const SLACK = 1 / 8;

type Sized = { readonly byteLength: number };

/** Whether `nbytes` fit into a buffer of `size` bytes, and leave little of it unused. */
function fits(nbytes: number, size: number): boolean {
  return nbytes <= size && size <= nbytes * (1 + SLACK);
}

/** Whether bytes are at the start of their buffer, and are all or nearly all of it. */
export function fillsBuffer({ buffer, byteLength, byteOffset }: Uint8Array): boolean {
  return byteOffset === 0 && fits(byteLength, buffer.byteLength);
}

/** Returns the index of the smallest buffer that `nbytes` fit, of equal ones the last; else -1. */
export function bestFit(buffers: readonly Sized[], nbytes: number): number {
  let [best, bestSize] = [-1, Infinity];
  buffers.forEach(({ byteLength }, i) => {
    if (byteLength <= bestSize && fits(nbytes, byteLength)) [best, bestSize] = [i, byteLength];
  });
  return best;
}

/** Returns the index of a buffer that is a little too small for `nbytes`; -1 if there is none. */
export function nearMiss(buffers: readonly Sized[], nbytes: number): number {
  return buffers.findIndex(({ byteLength }) => byteLength < nbytes && fits(byteLength, nbytes));
}

/** Returns the size of a new buffer for `nbytes`. It has room to spare only if unused ones lacked that. */
export function newSize(unused: readonly Sized[], nbytes: number): number {
  return nearMiss(unused, nbytes) < 0 ? nbytes : Math.floor(nbytes * (1 + SLACK / 2));
}
