/**
 * Numbers that tell how far tasks are.
 *
 * @module
 */

import type { Key } from "../../protocol/messages/types/common.ts";
import { keyText } from "../../protocol/msgpack/keys.ts";

/** Numbers of tasks. */
export interface TaskCounts {
  /** All of them. */
  readonly all: number;
  /** Those that have a result. */
  readonly done: number;
}

/** How far tasks are; see {@linkcode progressOf}. */
export interface ProgressReport extends TaskCounts {
  /** The same for each function, by its name. */
  readonly byName: Readonly<Record<string, TaskCounts>>;
  /** `"error"` if a task failed or was cancelled: then the others are not followed any more. */
  readonly status: "running" | "finished" | "error";
  /** Key of the task that failed. */
  readonly failed?: Key;
}

/** Adds up the numbers of functions. */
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
