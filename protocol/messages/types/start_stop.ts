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
