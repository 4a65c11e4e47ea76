/**
 * When failed tasks run again. Not in Dask, whose tasks run again at once.
 *
 * @module
 */

import { isName, isRecord } from "./common.ts";

/** Names of errors in a policy, at most. */
export const ERRORS_MAX = 100;

/** An annotation of a graph, beside Dask's `retries`. Times are in seconds. */
export interface RetryPolicy {
  /** Wait before the first retry. */
  readonly delay: number;
  /** By how many times each wait is longer than the one before. */
  readonly factor: number;
  /** Longest wait. */
  readonly max_delay: number;
  /** Share of a wait, from 0 to 1, that differs from task to task. */
  readonly jitter: number;
  /** Names of the errors after which tasks run again. Default: all. */
  readonly errors?: readonly string[];
}

/** Whether `value` is a {@linkcode RetryPolicy}. */
export function isRetryPolicy(value: unknown): value is RetryPolicy {
  if (!isRecord(value)) return false;
  const { delay, factor, max_delay: longest, jitter, errors = [] } = value as Partial<
    Record<keyof RetryPolicy, unknown>
  >;
  return isBetween(delay, 0, Number.MAX_VALUE) && isBetween(longest, 0, Number.MAX_VALUE) &&
    isBetween(factor, 1, 1e6) && isBetween(jitter, 0, 1) &&
    Array.isArray(errors) && errors.length <= ERRORS_MAX && errors.every(isName);
}

function isBetween(value: unknown, least: number, most: number): boolean {
  return typeof value === "number" && value >= least && value <= most;
}
