/** Limits on how often and how many tasks start, across the cluster. Not in Dask. */

import { isName, isRecord } from "./field_validators.ts";

/** Maximum number of starts per period of a rate, because the scheduler remembers the time of each. */
export const RATE_COUNT_MAX = 1_000_000;
/** Minimum period of a rate, in seconds. The scheduler does not learn of starts much faster than this. */
export const RATE_SECONDS_MIN = 1;
/** Maximum period of a rate, in seconds: a week. */
export const RATE_SECONDS_MAX = 604_800;
/** Maximum seconds for which a task can delay its retry and pause its limit: an hour. */
export const RETRY_AFTER_SECONDS_MAX = 3600;

/** At most `count` starts within any `seconds`. */
export type Rate = readonly [count: number, seconds: number];

/** An annotation of a graph. It has a `rate`, a `concurrency`, or both. */
export interface TaskLimit {
  /** Tasks with the same name share the limit. Default: one client's tasks with the same numbers share it. */
  readonly name?: string;
  /** How often the tasks may start. */
  readonly rate?: Rate;
  /** Maximum number of the tasks that run at once. */
  readonly concurrency?: number;
}

/**
 * The annotation with the {@linkcode TaskLimit} on the calls that a task makes while it runs. Such a task
 * borrows a permit for each call, and also has a limit of its own. Without a name, the tasks that share that
 * one, and have the same numbers, share the limit on their calls.
 */
export const CALL_LIMIT = "dask.call_limit";

/** Whether `value` is a {@linkcode TaskLimit}. */
export function isTaskLimit(value: unknown): value is TaskLimit {
  if (!isRecord(value)) return false;
  const { name, rate, concurrency } = value;
  return (rate !== undefined || concurrency !== undefined) && (name === undefined || isName(name)) &&
    (rate === undefined || isRate(rate)) && (concurrency === undefined || isCount(concurrency));
}

/** Whether `value` is a {@linkcode Rate} within the supported range. */
export function isRate(value: unknown): value is Rate {
  if (!Array.isArray(value) || value.length !== 2) return false;
  const [count, seconds]: readonly unknown[] = value;
  return isCount(count) && count <= RATE_COUNT_MAX && typeof seconds === "number" &&
    seconds >= RATE_SECONDS_MIN && seconds <= RATE_SECONDS_MAX;
}

function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 1;
}
