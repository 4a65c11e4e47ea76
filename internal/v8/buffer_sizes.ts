/** Matches values to reusable buffers. Results of one function often have similar, but not equal, sizes. */

/** Maximum unused space in a reused buffer, as a fraction of the value's size. */
const SLACK = 1 / 8;

type Sized = { readonly byteLength: number };

/** Whether `nbytes` fit into a buffer of `size` bytes, and leave little of it unused. */
function fits(nbytes: number, size: number): boolean {
  return nbytes <= size && size <= nbytes * (1 + SLACK);
}

/** Whether a view starts at offset 0 of its buffer, and covers all or nearly all of it. */
export function fillsBuffer({ buffer, byteLength, byteOffset }: Uint8Array): boolean {
  return byteOffset === 0 && fits(byteLength, buffer.byteLength);
}

/** Returns the index of the smallest buffer that fits `nbytes` (the last one on ties); -1 if none fits. */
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

/**
 * Returns the size of a new buffer for `nbytes`. Adds 1/16 headroom if an unused buffer was just too small.
 */
export function newSize(unused: readonly Sized[], nbytes: number): number {
  return nearMiss(unused, nbytes) < 0 ? nbytes : Math.floor(nbytes * (1 + SLACK / 2));
}
