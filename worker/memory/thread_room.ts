/**
 * How many threads a worker has room for beside those of its tasks.
 *
 * @module
 */

/** A worker may start one thread for so many bytes of its memory limit. A thread takes about 20 MiB. */
const BYTES_PER_THREAD = 200 * 2 ** 20;
/** Bounds for the number of threads, whatever the memory limit is. */
const [THREADS_MIN, THREADS_MAX] = [4, 64];

/** Returns how many threads it may start for one purpose. `memoryLimit` is in bytes; 0 is none. */
export function threadsThatFit(memoryLimit: number): number {
  const fitting = Math.floor((memoryLimit || Infinity) / BYTES_PER_THREAD);
  return Math.min(Math.max(fitting, THREADS_MIN), THREADS_MAX);
}
