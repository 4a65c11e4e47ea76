/**
 * How long the main thread can leave outcomes to a thread that has enough to do. To be woken and hand over
 * the next task costs it a sixth of a millisecond, for one outcome as for several.
 *
 * @module
 */

import type { ExecutionOutcome } from "../executor.ts";

const NAP_MS = 5;
/** A thread must have work for so many naps, as its next tasks may be shorter than the last ones. */
const NAPS_AHEAD = 3;
/** A nap is worth it if so many tasks end meanwhile. */
const TASKS_MIN = 2;

/** Returns the milliseconds of a nap after `outcomes`, if the thread has `load` tasks; 0 for none. */
export function napMs(outcomes: readonly ExecutionOutcome[], load: number): number { // hot: per batch
  if (load < NAPS_AHEAD * TASKS_MIN) return 0;
  let seconds = 0;
  for (const outcome of outcomes) {
    if (outcome.kind !== "success") return 0;
    seconds += outcome.stop - outcome.start;
  }
  const taskMs = 1000 * seconds / outcomes.length;
  return taskMs * TASKS_MIN <= NAP_MS && taskMs * load >= NAPS_AHEAD * NAP_MS ? NAP_MS : 0;
}
