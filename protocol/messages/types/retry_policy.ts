/** Retry policies: back-off and error filters for failed tasks. Not in Dask, which retries immediately. */

import { assert } from "../../../internal/assert.ts";
import { fnv1a } from "../../../internal/hash.ts";
import { isName, isRecord } from "./field_validators.ts";

/** Maximum number of error names in a policy. */
export const ERRORS_MAX = 100;

/** An annotation of a graph, beside Dask's `retries`. Times are in seconds. */
export interface RetryPolicy {
  /** Delay before the first retry. */
  readonly delay: number;
  /** Factor by which the delay grows with each retry. */
  readonly factor: number;
  /** Maximum delay. */
  readonly max_delay: number;
  /** Fraction of the delay, from 0 to 1, that varies from task to task. */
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

/** Returns the retry delay in seconds after the task or row `key` has failed `failures` times. */
export function retryDelayOf(
  { delay, factor, max_delay, jitter }: RetryPolicy,
  key: string,
  failures: number,
): number {
  assert(failures > 0, "Cannot compute a retry delay for a task that has not failed");
  return Math.min(delay * factor ** (failures - 1), max_delay) *
    (1 - jitter * hashToFraction(`${failures} ${key}`));
}

/**
 * Hashes a string to a number from 0 to 1. The state machine uses no randomness, so that it can be replayed.
 */
function hashToFraction(text: string): number {
  let hash = fnv1a(text);
  // Mix the bits once more, because keys often differ only in their last character.
  hash = Math.imul(hash ^ hash >>> 15, 0x2c1b3c6d);
  return ((hash ^ hash >>> 13) >>> 0) / 2 ** 32;
}
