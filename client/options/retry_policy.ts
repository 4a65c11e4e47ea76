/** Retry policies for failed tasks: the public type, its validation, and its wire form. */

import { timeoutMs } from "../../internal/async/deadline.ts";
import { wrongArgument } from "../../internal/errors.ts";
import { either, listOf, text, TIMEOUT, type Validator, whole } from "../../internal/options/validators.ts";
import { checkOptions, type Validators } from "../../runtime/options/options.ts";
import type { ErrorClass } from "../futures/error_class_registry.ts";
import { ERRORS_MAX, type RetryPolicy as PolicyMessage } from "../../protocol/messages/types/retry_policy.ts";

/**
 * A retry policy with exponential back-off, for the `retries` option of `Client.with`. The scheduler does the
 * waiting, so no worker is blocked meanwhile.
 *
 * The defaults wait about 1, 2, 4, 8, … seconds, up to a minute.
 *
 * ```ts
 * import { Client, type RetryPolicy } from "jsr:@dask/distributed";
 *
 * await using client = await Client.connect();
 * const patient: RetryPolicy = { times: 5, delay: "20ms", errors: [TypeError, "TimeoutError"] };
 * const future = client.with({ retries: patient, pure: false }).submit((time: number) => {
 *   if (Date.now() < time) throw new TypeError("It is too early");
 *   return "in time";
 * }, Date.now() + 50);
 * console.log(await future.result()); // in time
 * ```
 */
export interface RetryPolicy {
  /** Maximum number of retries of a failing task. */
  readonly times: number;
  /** Delay before the first retry: milliseconds, or a string such as `"5s"`. Default: `"1s"`. */
  readonly delay?: number | string;
  /** Factor by which the delay grows with each retry, at least 1. Default: 2. */
  readonly factor?: number;
  /** Maximum delay: milliseconds, or a string such as `"5m"`. Default: `"1m"`. */
  readonly maxDelay?: number | string;
  /**
   * Fraction of each delay, from 0 to 1, that varies from task to task, so that tasks that failed together
   * are not retried together. With 0.5, a delay is at least half its nominal length. Default: 0.5.
   */
  readonly jitter?: number;
  /**
   * The errors that are retried: classes, or values of `error.name` such as `"ConnectionRefused"`. A class is
   * matched by name and includes its subclasses; a Python class matches only itself. Any other error fails
   * the task immediately. Default: all errors.
   */
  readonly errors?: readonly (string | ErrorClass)[];
}

const ERROR: Validator = {
  wanted: "an error class, or its name",
  accepts: (value) => text(1, 200).accepts(value) || (typeof value === "function" && value.name !== ""),
};

/** Returns a validator for a number in a range. */
function between(least: number, most: number): Validator {
  return {
    wanted: `a number from ${least} to ${most}`,
    accepts: (value) => typeof value === "number" && value >= least && value <= most,
    isNumber: true,
  };
}

const POLICY: Validators<RetryPolicy> = {
  times: whole(0),
  delay: TIMEOUT,
  factor: between(1, 1e6),
  maxDelay: TIMEOUT,
  jitter: between(0, 1),
  errors: listOf("errors", ERROR, 1, ERRORS_MAX),
};

/** Validator for the `retries` option of `Client.with`. */
export const RETRIES: Validator = either(whole(0), {
  wanted: 'a policy such as { times: 3, delay: "1s" }',
  accepts: (value) => typeof value === "object" && value !== null && !Array.isArray(value),
});

/** @throws {TypeError | RangeError} If a policy has an unknown field or an invalid value. */
export function checkRetries(retries: number | RetryPolicy | undefined): void {
  if (typeof retries !== "object") return;
  checkOptions("retries", retries, POLICY);
  if (retries.times === undefined) {
    throw wrongArgument('"retries" needs "times": the maximum number of retries');
  }
}

/** Returns the maximum number of retries. */
export function timesOf(retries: number | RetryPolicy = 0): number {
  return typeof retries === "number" ? retries : retries.times;
}

/** Returns a policy as annotations of a graph. */
export function retryAnnotations(
  retries: number | RetryPolicy,
): { readonly retries: number; readonly retry_policy?: PolicyMessage } {
  if (typeof retries === "number") return { retries };
  const { times, delay = "1s", factor = 2, maxDelay = "1m", jitter = 0.5, errors } = retries;
  return {
    retries: times,
    retry_policy: {
      delay: secondsOf(delay),
      factor,
      max_delay: secondsOf(maxDelay),
      jitter,
      ...errors !== undefined && { errors: errors.map(nameOf) },
    },
  };
}

/** Converts a duration to finite seconds, because not every encoding can represent `Infinity`. */
function secondsOf(time: number | string): number {
  return Math.min(timeoutMs(time) / 1000, Number.MAX_SAFE_INTEGER);
}

function nameOf(error: string | ErrorClass): string {
  return typeof error === "string" ? error : error.name;
}
