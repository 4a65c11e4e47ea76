/**
 * The memory limit of this process: the sum of the limits of all workers in it, as they share its memory.
 *
 * @module
 */

import { sum } from "./sum.ts";

const limits = new Set<{ readonly bytes: number }>();

/**
 * An array whose only element is the process's memory limit in bytes, or 0 if no worker has a limit. It is in
 * shared memory, so that other threads see each change.
 */
export const processMemoryLimit: Float64Array = new Float64Array(new SharedArrayBuffer(8));

/** Adds a worker's limit to the sum. Returns an idempotent function that subtracts it again. */
export function addToProcessLimit(bytes: number): () => void {
  const limit = { bytes };
  const update = () => processMemoryLimit[0] = sum([...limits], (one) => one.bytes);
  limits.add(limit);
  update();
  return () => {
    limits.delete(limit);
    update();
  };
}
