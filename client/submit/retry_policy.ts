/**
 * When failed tasks run again, as a program says it.
 *
 * @module
 */

import { timeoutMs } from "../../internal/async/deadline.ts";
import { wrongArgument } from "../../internal/errors.ts";
import { either, type Kind, listOf, text, TIMEOUT, whole } from "../../internal/options/kinds.ts";
import { checkOptions, type Kinds } from "../../internal/options/options.ts";
import type { ErrorClass } from "../futures/error_classes.ts";
import { ERRORS_MAX, type RetryPolicy as PolicyMessage } from "../../protocol/messages/types/retry_policy.ts";

/**
 * How failed tasks run again; `retries` of `Client.with`. The scheduler waits, so no worker is held up
 * meanwhile.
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
  /** Number of times that a failing task is run again. */
  readonly times: number;
  /** Wait before the first of these times: milliseconds, or a text such as `"5s"`. Default: `"1s"`. */
  readonly delay?: number | string;
  /** By how many times each wait is longer than the one before, at least 1. Default: 2. */
  readonly factor?: number;
  /** Longest wait: milliseconds, or a text such as `"5m"`. Default: `"1m"`. */
  readonly maxDelay?: number | string;
  /**
   * Share of each wait, from 0 to 1, that differs from task to task, so that tasks that failed together do
   * not run again together. With 0.5 a wait is half as long at least. Default: 0.5.
   */
  readonly jitter?: number;
  /**
   * Errors after which a task runs again: classes, or names such as `"ConnectionRefused"`, as `error.name`
   * has them. A class is known by its name, and stands for those that extend it, too; a class of Python
   * only for itself. After other errors it fails at once. Default: all errors.
   */
  readonly errors?: readonly (string | ErrorClass)[];
}

const ERROR: Kind = {
  wanted: "a class of errors, or the name of one",
  accepts: (value) => text(1, 200).accepts(value) || (typeof value === "function" && value.name !== ""),
};

/** A number in a range. */
function between(least: number, most: number): Kind {
  return {
    wanted: `a number from ${least} to ${most}`,
    accepts: (value) => typeof value === "number" && value >= least && value <= most,
    isNumber: true,
  };
}

const POLICY: Kinds<RetryPolicy> = {
  times: whole(0),
  delay: TIMEOUT,
  factor: between(1, 1e6),
  maxDelay: TIMEOUT,
  jitter: between(0, 1),
  errors: listOf("errors", ERROR, 1, ERRORS_MAX),
};

/** What `retries` of `Client.with` must be. */
export const RETRIES: Kind = either(whole(0), {
  wanted: 'a policy such as { times: 3, delay: "1s" }',
  accepts: (value) => typeof value === "object" && value !== null && !Array.isArray(value),
});

/** @throws {TypeError | RangeError} If something in a policy is unknown or has a wrong value. */
export function checkRetries(retries: number | RetryPolicy | undefined): void {
  if (typeof retries !== "object") return;
  checkOptions("retries", retries, POLICY);
  if (retries.times === undefined) {
    throw wrongArgument('"retries" needs "times": how often a task runs again');
  }
}

/** Returns how often something is tried again. */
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

/** `Infinity` can't be written in every encoding, and means the same as very long. */
function secondsOf(time: number | string): number {
  return Math.min(timeoutMs(time) / 1000, Number.MAX_SAFE_INTEGER);
}

function nameOf(error: string | ErrorClass): string {
  return typeof error === "string" ? error : error.name;
}
