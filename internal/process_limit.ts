/**
 * The memory limit of this process. Its workers share its memory, so it is the sum of their limits that must
 * not be exceeded.
 *
 * @module
 */

import { sum } from "./sum.ts";

const limits = new Set<{ readonly bytes: number }>();

/** Its only number is that sum in bytes; 0 if no worker has one. Threads that get it see each change. */
export const processMemoryLimit: Float64Array = new Float64Array(new SharedArrayBuffer(8));

/** Adds the limit of a worker. Returns a function that takes it off again, and is idempotent. */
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
