/**
 * How fast results come from other workers. The scheduler is told with each heartbeat, and judges by that
 * whether a task is worth moving. Source: `_update_metrics_received_data` in `distributed/worker.py`.
 *
 * @module
 */

/** Bytes up to which the time of a transfer is mostly latency. */
const SMALL_BYTES = 1_000_000;
/** Weight of the latest transfer. */
const WEIGHT = 0.05;
/** Seconds that a transfer is taken to last at least. */
const SECONDS_MIN = 0.001;

/** Returns the moving average of bytes per second, which was `before`, after a transfer. */
export function bandwidthAfter(before: number, seconds: number, nbytes: number): number {
  if (nbytes <= SMALL_BYTES) return before;
  return before + WEIGHT * (nbytes / Math.max(seconds, SECONDS_MIN) - before);
}
