/** Limits the number of extra threads, for actors and `Client.run`, by the worker's memory limit. */

/** One extra thread is allowed per 200 MiB of memory limit. A thread uses about 20 MiB. */
const BYTES_PER_THREAD = 200 * 2 ** 20;
/** Bounds on the number of threads, regardless of the memory limit. */
const [THREADS_MIN, THREADS_MAX] = [4, 64];

/** Returns the maximum number of extra threads of one kind. `memoryLimit` is in bytes; 0 for no limit. */
export function extraThreadLimit(memoryLimit: number): number {
  const fitting = Math.floor((memoryLimit || Infinity) / BYTES_PER_THREAD);
  return Math.min(Math.max(fitting, THREADS_MIN), THREADS_MAX);
}
