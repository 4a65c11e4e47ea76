/**
 * Detects an `initial` of `reduce` or `reduceBy` that is counted once per partition, and so makes the result
 * wrong. A job is refused only on evidence, because many right reductions have an `initial` that is not
 * strictly neutral: a maximum from 5, a sum from `null`, or strings joined by commas from `""`.
 *
 * A task that folds rows can only raise a suspicion, because its totals may never be combined. The task that
 * combines them decides. All trials use copies, because the user's functions may modify their arguments.
 *
 * @module
 */

import { isPromiseLike } from "../../internal/async/promise_like.ts";
import { hasSameBytes } from "../../internal/bytes.ts";
import { wrongArgument } from "../../internal/errors.ts";
import { described } from "../../internal/options/options.ts";
import type { Fold, UserFunction } from "./pass.ts";
import { fromBytes, toBytes } from "./pieces.ts";

/**
 * Whether combining two totals of `row` differs from folding it twice. `fold` is called only if
 * `combine(initial, initial)` differs from `initial`, so ordinary reductions see no extra rows.
 */
export function isSuspect({ fold, initial, combine }: Fold, row: unknown): boolean {
  return isEvident(() => {
    if (!differs(trial(combine, initial, initial), initial)) return false;
    const once = trial(fold, initial, row);
    return differs(trial(combine, once, once), trial(fold, once, row));
  });
}

/**
 * Checks a total that was combined from suspect ones.
 *
 * @throws {TypeError} If one more `initial` would change it: it then depends on the number of partitions.
 */
export function checkNeutral({ initial, combine }: Omit<Fold, "fold">, total: unknown): void {
  if (!isEvident(() => differs(trial(combine, initial, total), total))) return;
  throw wrongArgument(
    `The initial value of reduce or reduceBy, ${described(initial)}, is not neutral: each partition starts ` +
      "from it, so the result would count it more than once. Pass a value that combine ignores, such as 0 " +
      "for a sum or [] for a list, and add yours to the result",
  );
}

/** An error is no evidence: the user's functions need not accept arguments that the job never gives them. */
function isEvident(test: () => boolean): boolean {
  try {
    return test();
  } catch {
    return false;
  }
}

function trial(fn: UserFunction, ...args: unknown[]): unknown {
  const result = fn(...args.map((value) => fromBytes(toBytes(value, "total"))));
  if (!isPromiseLike(result)) return result;
  result.then(undefined, () => {}); // the job's own call reports that the function is asynchronous
  throw new TypeError("The function is asynchronous");
}

/** Whether two values differ in content. NaN differs from nothing: a mean of no rows is 0 / 0. */
function differs(a: unknown, b: unknown): boolean {
  if (typeof a !== "object" || typeof b !== "object" || a === null || b === null) {
    return a !== b && !Number.isNaN(a) && !Number.isNaN(b);
  }
  if (hasSameBytes(toBytes(a, "total"), toBytes(b, "total"))) return false;
  const [left, right] = [entriesOf(a), entriesOf(b)];
  // Without entries, the difference is in the members of a Set, a date, or private fields.
  if (left.size !== right.size || left.size === 0) return true;
  return left.entries().some(([key, value]) => differs(value, right.get(key)));
}

function entriesOf(value: object): ReadonlyMap<unknown, unknown> {
  return value instanceof Map ? value : new Map(Object.entries(value));
}
