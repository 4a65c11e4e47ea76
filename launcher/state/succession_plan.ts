/** Decides when a worker with a time limit is replaced. All times are in milliseconds, on one clock. */

/** The last handover gets this share of the worker's time, up to `HANDOVER_MAX_MS`. */
const HANDOVER_SHARE = 1 / 5;
const HANDOVER_MAX_MS = 5 * 60_000;
/** The share of the worker's time over which departures are staggered. */
const STAGGER_SHARE = 1 / 4;
/** A successor gets this share of the worker's time plus `START_MS`, in addition to its expected wait. */
const LEAD_SHARE = 1 / 10;
const START_MS = 60_000;

/** A worker that has just registered. */
export interface Tenure {
  /** The current time. */
  readonly now: number;
  /** When the worker will be killed. */
  readonly endsAt: number;
  /** How long it took to start, including its wait in the queue. */
  readonly waitedMs: number;
}

/** The times of a worker's replacement, in their order. */
export interface SuccessionPlan {
  /** When to request the successor. */
  readonly requestAt: number;
  /**
   * When to leave without a successor, if other workers can take the results. That frees a node, for which
   * the successor may be waiting.
   */
  readonly leaveAt: number;
  /** When to leave in any case. */
  readonly lastAt: number;
}

/**
 * Plans a worker's replacement.
 *
 * @param departures The `leaveAt` of the other workers. This one's is as far from them as possible, because
 * workers that leave together can't take each other's results.
 */
export function planSuccession(
  { now, endsAt, waitedMs }: Tenure,
  departures: readonly number[],
): SuccessionPlan {
  const timeMs = Math.max(endsAt - now, 0);
  const lastAt = endsAt - Math.min(timeMs * HANDOVER_SHARE, HANDOVER_MAX_MS);
  const leaveAt = farthestFrom(departures, lastAt - timeMs * STAGGER_SHARE, lastAt);
  const leadMs = timeMs * LEAD_SHARE + START_MS + 2 * waitedMs;
  // A successor that starts at once ends this worker's turn, so leave it at least half.
  return { requestAt: leaveAt - Math.min(leadMs, (leaveAt - now) / 2), leaveAt, lastAt };
}

/** Returns the time between `from` and `to` that is farthest from all `others`; of several, the latest. */
function farthestFrom(others: readonly number[], from: number, to: number): number {
  const sorted = others.toSorted((a, b) => b - a);
  let best = { time: to, distance: -1 };
  // In each gap between two neighbours, the best time is the one closest to the middle.
  for (let i = 0; i <= sorted.length; i++) {
    const [later, earlier] = [sorted[i - 1] ?? Infinity, sorted[i] ?? -Infinity];
    const middle = later === Infinity ? to : (later + earlier) / 2;
    const time = Math.min(Math.max(middle, from), to);
    const distance = Math.min(later - time, time - earlier);
    if (distance > best.distance) best = { time, distance };
  }
  return best.time;
}
