/**
 * What a worker does when memory becomes scarce (`distributed/worker_memory.py`, `WorkerMemoryManager`).
 *
 * @module
 */

/** Parts of the memory limit; `Infinity` turns a measure off. */
export interface MemoryThresholds {
  /** Results beyond this part are written to disk. */
  readonly target: number;
  /** If the process uses more than this part, results are written to disk until it uses `target`. */
  readonly spill: number;
  /** If the process uses more than this part, no task begins. */
  readonly pause: number;
  /** If the process uses more than this part, the worker's nanny ends it. `Infinity`, too, if it has none. */
  readonly terminate: number;
}

/** What to do now. */
export interface Relief {
  /** Bytes of results that should leave memory. */
  readonly evict: number;
  /** Whether no task may begin. */
  readonly isPaused: boolean;
}

/**
 * Part of the limit that is fetched in one transfer, or read from disk for one. It is small: a transfer goes
 * on in a pause, and its bytes are copied, and stay a while as garbage.
 */
export const TRANSFER_SHARE = 0.01;

/** Number of looks for which memory keeps growing before a pause takes effect. */
const STOPPING_LOOKS = 3;

/** Part of the limit by which memory may grow beyond what can't be freed, before the worker pauses again. */
const ROOM = 0.05;
/**
 * Part of the limit beyond which a worker stays paused that no nanny ends. It is large, as the worker would
 * wait for ever: what it can't free is mostly memory that the system's allocator keeps, and uses for new
 * results.
 */
const LAST = 2;

/**
 * Returns what to do if a process uses `used` of the `limit` bytes that it may.
 *
 * @param stuck Bytes that it went on using when there was nothing left to free; 0 if that is not known.
 * @param growth Bytes that it is expected to grow by until the next look.
 */
export function reliefFor(
  used: number,
  limit: number,
  thresholds: MemoryThresholds,
  stuck = 0,
  growth = 0,
): Relief {
  const { target, spill, pause, terminate } = thresholds;
  const wanted = limit * Math.min(target, spill);
  const most = Math.max(limit * pause, Math.min(stuck + limit * ROOM, limit * Math.min(terminate, LAST)));
  const isScarce = used > limit * spill;
  // A pause takes effect late: tasks that have begun end, and writing to disk makes garbage.
  const isUrgent = isScarce && pause < Infinity && used + STOPPING_LOOKS * growth > limit * terminate;
  return { evict: isScarce ? Math.ceil(used - wanted) : 0, isPaused: used > most || isUrgent };
}
