/** Checks the options `rate`, `concurrency` and `limitName`, and converts them to a graph's annotation. */

import { wrongArgument } from "../../internal/errors.ts";
import type { Validators } from "../../runtime/options/options.ts";
import { text, whole } from "../../internal/options/validators.ts";
import {
  isRate,
  type Rate,
  RATE_COUNT_MAX,
  type TaskLimit,
} from "../../protocol/messages/types/task_limit.ts";

/**
 * Limits on tasks, across the cluster. The scheduler holds back the tasks that exceed them, so a waiting task
 * occupies no thread. Dask's Python scheduler does not support limits, and submitting to it throws.
 *
 * ```ts
 * import { Client } from "jsr:@dask/distributed";
 *
 * await using client = await Client.connect();
 * const polite = client.with({ rate: "20/s", concurrency: 5, limitName: "example.com" });
 * console.log(await client.gather(polite.map((page: number) => page * 2, [1, 2, 3]))); // [ 2, 4, 6 ]
 * ```
 */
export interface LimitOptions {
  /**
   * Maximum number of starts per period, such as `"20/s"`, `"100/min"`, `"5000/h"` or `"1/10s"`. Starts are
   * spread evenly over the period, and each retry counts as one. The period can be a second to a week.
   * Default: no limit.
   */
  rate?: string;
  /**
   * Maximum number of the tasks that run at once. A task stops counting when it is cancelled, although it may
   * take a moment to stop. Default: no limit.
   */
  concurrency?: number;
  /**
   * Name under which tasks share their `rate` and `concurrency`, also across clients. If they give different
   * numbers, the strictest of the ready and running tasks apply to all. Default: the tasks of one client that
   * have the same numbers share a limit.
   */
  limitName?: string;
}

const UNITS: readonly (readonly [pattern: RegExp, seconds: number])[] = [
  [/^(s|sec|seconds?)$/, 1],
  [/^(m|min|minutes?)$/, 60],
  [/^(h|hours?)$/, 3600],
  [/^(d|days?)$/, 86_400],
];

/** Parses a rate such as `"20/s"` or `"1/10s"`; undefined if it is malformed or out of range. */
function parseRate(rate: string): Rate | undefined {
  const [, count, units = "1", unit = ""] = /^(\d+) ?\/ ?(?:(\d+(?:\.\d+)?) ?)?([a-z]+)$/.exec(rate) ?? [];
  const parsed = [Number(count), Number(units) * (UNITS.find(([pattern]) => pattern.test(unit))?.[1] ?? NaN)];
  return isRate(parsed) ? parsed : undefined;
}

/** Validators for {@linkcode LimitOptions}. */
export const LIMIT_OPTIONS: Validators<LimitOptions> = {
  rate: {
    wanted: `a whole number from 1 to ${RATE_COUNT_MAX} per period of a second to a week, such as "20/s", ` +
      '"100/min" or "1/10s"',
    accepts: (value) => typeof value === "string" && parseRate(value) !== undefined,
  },
  concurrency: whole(1),
  limitName: text(1, 200),
};

/** @throws {TypeError} If a limit has a name but no numbers, so that it would limit nothing. */
export function checkLimit({ rate, concurrency, limitName }: LimitOptions, what: string): void {
  if (limitName === undefined || rate !== undefined || concurrency !== undefined) return;
  throw wrongArgument(`"limitName" of ${what} also needs "rate" or "concurrency"`);
}

/** Returns the annotation for validated options; undefined if they set no limit. */
export function limitOf({ rate: text, concurrency, limitName: name }: LimitOptions): TaskLimit | undefined {
  const rate = text === undefined ? undefined : parseRate(text);
  if (rate === undefined && concurrency === undefined) return undefined;
  return {
    ...name !== undefined && { name },
    ...rate !== undefined && { rate },
    ...concurrency !== undefined && { concurrency },
  };
}
