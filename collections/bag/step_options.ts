/** The options of a Bag's steps: their public types, and what a step keeps of them. */

import { NAMELESS } from "../../client/functions/common/function_labels.ts";
import { type AnyFunction, labelOfValue, ownBody } from "../../client/functions/function_source.ts";
import { checkLimit, LIMIT_OPTIONS, limitOf } from "../../client/options/limit_options.ts";
import {
  checkRetries,
  RETRIES,
  retryAnnotations,
  type RetryPolicy,
} from "../../client/options/retry_policy.ts";
import { RUN_TIMEOUT } from "../../client/options/task_options.ts";
import { closure } from "../../client/submit/closure.ts";
import type { FailedRow, FailedRowHandler } from "../common/failed_rows.ts";
import { timeoutMs } from "../../internal/async/deadline.ts";
import { wrongArgument } from "../../internal/errors.ts";
import { FUNCTION, whole } from "../../internal/options/validators.ts";
import type { TaskLimit } from "../../protocol/messages/types/task_limit.ts";
import { checkOptions, type Validators } from "../../runtime/options/options.ts";
import type { FunctionStep, StepSettings } from "./tasks/pass.ts";

/**
 * Options of `map`, `filter` and `flatMap`. They count calls of the step's function, which are rows, and are
 * not part of the keys of a cache. With any of them, `currentTask()` describes the current call.
 */
export interface StepOptions<T = unknown> {
  /**
   * Maximum number of calls at once, in the whole cluster. They overlap within a thread, so it suits
   * functions that wait. Default: no limit with a `rate`, and otherwise one call at a time in each task.
   */
  concurrency?: number;
  /**
   * Maximum number of calls that start per period in the whole cluster, such as `"100/s"` or `"500/min"`.
   * Retries count too. Default: no limit.
   */
  rate?: string;
  /**
   * Name under which `rate` and `concurrency` are shared with other steps and tasks, also across clients.
   * Default: only the steps of one client that have the same function and numbers share them.
   */
  limitName?: string;
  /** Number of times that a failed call is repeated at once; or a policy with back-off. Default: 0. */
  retries?: number | RetryPolicy;
  /**
   * Time limit for one attempt: milliseconds, or a string such as `"30s"`. It aborts `currentTask().signal`,
   * and the attempt fails with a `TaskTimeoutError`. Code that never awaits can't time out. Default: none.
   */
  timeout?: number | string;
  /**
   * Makes the job go on without the rows that fail for good. It is called in this program for each, and
   * awaited, before the job returns or replaces any output. If it throws, the job fails with that error.
   * Default: the first such row fails the job.
   */
  onFailedRow?: (failed: FailedRow<T>) => unknown;
}

/** Options of `mapBatches`. The others count batches, and a batch fails with all its rows. */
export interface BatchOptions<T = unknown> extends StepOptions<T> {
  /** Number of rows in a batch. The last batch of a partition may have fewer. */
  size: number;
}

/** The limit of a step, and the function that it belongs to, with the values of its outer variables. */
export interface StepLimit {
  readonly limit: TaskLimit;
  readonly functionName: string;
  readonly functionHash: string;
}

/** A step, with what only the client needs to know about it. */
export interface PlannedStep {
  readonly step: FunctionStep;
  readonly settings: StepSettings;
  readonly limit: StepLimit | undefined;
  readonly onFailedRow: FailedRowHandler | undefined;
}

const STEP_OPTIONS: Validators<StepOptions> = {
  ...LIMIT_OPTIONS,
  retries: RETRIES,
  timeout: RUN_TIMEOUT,
  onFailedRow: FUNCTION,
};
const BATCH_OPTIONS: Validators<BatchOptions> = { ...STEP_OPTIONS, size: whole(1) };

/**
 * Checks the options of a step.
 *
 * @param fn The function, as it is sent.
 * @throws {TypeError | RangeError} If an option is unknown or has an invalid value.
 */
export function plannedStep(
  kind: FunctionStep["kind"],
  fn: AnyFunction,
  given: StepOptions<never> | undefined = {},
): PlannedStep {
  const [what, options] = [`Bag.${kind}`, given as Partial<BatchOptions>];
  checkOptions(what, options, kind === "mapBatches" ? BATCH_OPTIONS : STEP_OPTIONS);
  const { size, retries, onFailedRow } = options;
  if (kind === "mapBatches" && size === undefined) {
    throw wrongArgument(`${what} needs the option "size": the number of rows in a batch`);
  }
  checkRetries(retries);
  checkLimit(options, what);
  const [limit, timeout] = [limitOf(options), timeoutMs(options.timeout)];
  const settings: StepSettings = {
    label: labelOfValue(fn),
    hasOptions: Object.values(options).some((value) => value !== undefined),
    isLimited: limit !== undefined,
    ...retries !== undefined && retryAnnotations(retries),
    ...timeout < Infinity && { timeout },
  };
  const step = { kind, fn: fn as FunctionStep["fn"], ...size !== undefined && { size } };
  if (limit === undefined) return { step, settings, limit, onFailedRow };
  const functionName = /^\w+$/.test(settings.label) ? settings.label : NAMELESS; // not a file and line
  // Hashed as a value, because a task's own function could not be a generator.
  const functionHash = ownBody(closure({ fn }, () => fn), plannedStep).hash;
  return { step, settings, limit: { limit, functionName, functionHash }, onFailedRow };
}
