/**
 * The policy for memory pressure: how much to spill, and when to pause (`WorkerMemoryManager` in
 * `distributed/worker_memory.py`).
 *
 * @module
 */

/** Thresholds as fractions of the memory limit; `Infinity` disables one. */
export interface MemoryThresholds {
  /** Results are spilled to disk while their total size exceeds this fraction. */
  readonly target: number;
  /** When process memory exceeds this fraction, results are spilled until it drops to `target`. */
  readonly spill: number;
  /** When process memory exceeds this fraction, the worker starts no new tasks. */
  readonly pause: number;
  /** When process memory exceeds this fraction, the nanny kills the worker. `Infinity` without a nanny. */
  readonly terminate: number;
}

/** The response to the current memory usage. */
export interface Relief {
  /** Bytes of results to spill. */
  readonly evict: number;
  /** Whether the worker must not start new tasks. */
  readonly isPaused: boolean;
}

/**
 * Maximum size of one transfer, as a fraction of the memory limit. It also limits the bytes read from disk
 * for one transfer. It is small because transfers continue while the worker is paused, and copies of their
 * data stay in memory until the next garbage collection.
 */
export const TRANSFER_SHARE = 0.01;

/** Number of periodic memory checks for which usage keeps growing after the worker decides to pause. */
const PAUSE_LAG_CHECKS = 3;

/**
 * A worker that resumed with nothing left to free pauses again when its memory usage has grown by this
 * fraction of the limit.
 */
const STUCK_MARGIN = 0.05;
/**
 * Multiple of the memory limit above which a worker without a nanny stays paused, even if it has nothing left
 * to free. The value is high for two reasons. No nanny will restart such a worker, so it could stay paused
 * forever. And memory that can't be freed is mostly held by the system allocator, which reuses it for new
 * results.
 */
const HARD_LIMIT = 2;

/**
 * Decides how much to spill and whether to pause, when a process uses `used` of its `limit` bytes.
 *
 * @param stuck Bytes that were still in use when nothing was left to free; 0 if unknown.
 * @param growth Expected growth in bytes until the next check.
 */
export function pressureResponse(
  used: number,
  limit: number,
  thresholds: MemoryThresholds,
  stuck = 0,
  growth = 0,
): Relief {
  const { target, spill, pause, terminate } = thresholds;
  const goal = limit * Math.min(target, spill);
  const pauseAt = Math.max(
    limit * pause,
    Math.min(stuck + limit * STUCK_MARGIN, limit * Math.min(terminate, HARD_LIMIT)),
  );
  const isLow = used > limit * spill;
  // Pause early if usage is about to reach the `terminate` threshold. A pause takes effect late, because
  // running tasks still finish and spilling produces garbage.
  const isUrgent = isLow && pause < Infinity && used + PAUSE_LAG_CHECKS * growth > limit * terminate;
  return { evict: isLow ? Math.ceil(used - goal) : 0, isPaused: used > pauseAt || isUrgent };
}
