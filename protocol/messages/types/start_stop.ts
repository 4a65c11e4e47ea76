/** An entry of Dask's `startstops`: when one step of a task started and stopped. */

import type { Address } from "./field_validators.ts";

/** One timed step of a task, in seconds since the epoch. */
export interface StartStop {
  /** The step. */
  readonly action: "compute" | "transfer" | "deserialize" | "disk-read" | "disk-write";
  /** Start time. */
  readonly start: number;
  /** End time. */
  readonly stop: number;
  /** For a transfer, the worker that sent the data. */
  readonly source?: Address;
}

/** Maximum plausible duration of a step, in seconds. The durations that workers report are not trusted. */
const SECONDS_MAX = 1e8;

/** Whether a step that a worker reported has a plausible duration. */
export function isPlausible({ start, stop }: StartStop): boolean { // hot: per task
  return stop - start >= 0 && stop - start < SECONDS_MAX;
}
