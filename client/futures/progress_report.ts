/** The task counts in a progress report. */

import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { keyText } from "../../protocol/msgpack/canonical_keys.ts";

/** Task counts for a progress report. */
export interface TaskCounts {
  /** Total number of tasks. */
  readonly all: number;
  /** Number of tasks that have a result. */
  readonly done: number;
}

/** The rows that one step of a Bag has handled so far, without those that came from a cache. */
export interface StepProgress {
  /** Number of rows for which the step's function has succeeded. */
  readonly rows: number;
  /** Number of rows for which it has failed for good. */
  readonly failedRows: number;
  /** The rate of the last 30 seconds. Only in the reports that a Bag's job gives, once it is known. */
  readonly rowsPerSecond?: number | undefined;
}

/** The progress of a set of tasks; see {@linkcode progressOf}. */
export interface ProgressReport extends TaskCounts {
  /** The counts by the `key` option of the tasks, or else by the name of their function. */
  readonly byName: Readonly<Record<string, TaskCounts>>;
  /** For a Bag: the rows by the name of each step's function. `byName` then has its tasks under that name. */
  readonly steps?: Readonly<Record<string, StepProgress>>;
  /**
   * `"error"` if a task failed or was cancelled. Only the last report has another status than `"running"`.
   */
  readonly status: "running" | "finished" | "error";
  /**
   * Number of runs that failed, including those that were retried. Absent if there are none, and whenever
   * dependencies are not counted (see {@linkcode progressOf}).
   */
  readonly failedAttempts?: number;
  /** With `failFast: false`: number of the given Futures that failed or were cancelled. Absent if none. */
  readonly failedTasks?: number;
  /** In the last report: key of the first task that failed. */
  readonly failed?: Key;
}

/** Builds a report by summing the counts of all functions. */
export function reportOf(
  byName: ProgressReport["byName"],
  status: ProgressReport["status"],
  failed?: Key,
): ProgressReport {
  const counts = Object.values(byName);
  return {
    all: counts.reduce((sum, { all }) => sum + all, 0),
    done: counts.reduce((sum, { done }) => sum + done, 0),
    byName,
    status,
    ...failed !== undefined && { failed: keyText(failed) as Key },
  };
}
