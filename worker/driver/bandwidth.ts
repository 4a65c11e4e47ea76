/**
 * Estimates the bandwidth of transfers from other workers. Heartbeats report it, and the scheduler uses it to
 * decide whether a task is worth moving. Source: `_update_metrics_received_data` in `distributed/worker.py`.
 */

/** Transfers up to this size are dominated by latency, and are ignored. */
const SMALL_BYTES = 1_000_000;
/** Weight of the latest transfer in the moving average. */
const WEIGHT = 0.05;
/** Lower bound on a transfer's measured duration, in seconds. */
const SECONDS_MIN = 0.001;

/** Updates the moving average `before`, in bytes per second, with one transfer. */
export function bandwidthAfter(before: number, seconds: number, nbytes: number): number {
  if (nbytes <= SMALL_BYTES) return before;
  return before + WEIGHT * (nbytes / Math.max(seconds, SECONDS_MIN) - before);
}
