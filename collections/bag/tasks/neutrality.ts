/**
 * Detects an `initial` of `reduce` or `reduceBy` that is counted once per partition, and so makes the result
 * wrong. A job is refused only on evidence, because many right reductions have an `initial` that is not
 * strictly neutral: a maximum from 5, a sum from `null`, or strings joined by commas from `""`.
 *
 * A task that folds rows can only raise a suspicion, because its totals may never be combined. The task that
 * combines them decides. Trials use copies of totals, because the user's functions may modify their
 * arguments. A field that a repeated call does not reproduce, such as a time, is no evidence.
 */

import { isPromiseLike } from "../../../internal/async/promise_like.ts";
import { hasSameBytes } from "../../../internal/bytes.ts";
import { wrongArgument } from "../../../internal/errors.ts";
import { described } from "../../../internal/options/described.ts";
import type { Fold, UserFunction } from "./pass.ts";
import { fromBytes, toBytes } from "../../common/tasks/pieces.ts";

/** A row that the job has folded into `initial`. */
interface Sample {
  readonly row: unknown;
  /** The row before it was folded; undefined if it can't be serialized. */
  readonly bytes: Uint8Array | undefined;
  /** A copy of the total that the job got. */
  readonly once: unknown;
}

/** Folds the rows of one partition, and finds out whether its totals are suspect. */
export class WatchedFold {
  /** Calls the user's `fold`. Read it for each row: it becomes that function once a row is sampled. */
  fold: UserFunction = (total, row) => this.#foldFirst(total, row);
  readonly #reduction: Fold;
  #sample: Sample | undefined;

  constructor(reduction: Fold) {
    this.#reduction = reduction;
  }

  /** Ordinary reductions, in which `combine(initial, initial)` is `initial`, see no extra rows. */
  #foldFirst(total: unknown, row: unknown): unknown {
    const { fold, initial, combine } = this.#reduction;
    const isDoubtful = attempt(() => differences(trial(combine, initial, initial), initial).length > 0);
    this.fold = isDoubtful ? (total, row) => this.#foldAndSample(total, row) : fold;
    return this.fold(total, row);
  }

  /** Samples the first row that changes a total. One that `fold` skips says little about the others. */
  #foldAndSample(total: unknown, row: unknown): unknown {
    const { fold, initial } = this.#reduction;
    const bytes = attempt(() => toBytes(row, "row"));
    const result = fold(total, row);
    const isSkipped = attempt(() => {
      this.#sample = { row, bytes, once: copyOf(result) };
      return differences(this.#sample.once, initial).length === 0;
    });
    if (!isSkipped) this.fold = fold;
    return result;
  }

  /**
   * Call it after the last row. Returns whether combining two totals of the sampled row differs from folding
   * it twice, and the totals to use from now on.
   */
  finish<T>(totals: T): { readonly totals: T; readonly isSuspect: boolean } {
    if (this.#sample === undefined) return { totals, isSuspect: false };
    const { row, bytes, once } = this.#sample;
    const { fold, initial, combine } = this.#reduction;
    const shows = (getRow: () => unknown) =>
      attempt(() => {
        const combined = trial(combine, once, once);
        const folded = call(fold, copyOf(once), getRow());
        const unstable = [
          ...differences(once, call(fold, copyOf(initial), getRow())),
          ...differences(combined, trial(combine, once, once)),
        ];
        return without(differences(combined, folded), unstable).length > 0;
      }) ?? false;
    const copyRow = () => fromBytes(bytes as Uint8Array);
    if (bytes !== undefined) {
      const isSuspect = shows(copyRow);
      if (isSuspect || attempt(() => isSame(once, call(fold, copyOf(initial), copyRow())))) {
        return { totals, isSuspect };
      }
    }
    // A copy lacks the row's methods and getters. Trials may modify the row itself, which a total may hold.
    return { totals: attempt(() => copyOf(totals)) ?? totals, isSuspect: shows(() => row) };
  }
}

/**
 * Checks a total that was combined from suspect ones.
 *
 * @throws {TypeError} If one more `initial` would change it: it then depends on the number of partitions.
 */
export function checkNeutral({ initial, combine }: Omit<Fold, "fold">, total: unknown): void {
  const isEvident = attempt(() => {
    const more = trial(combine, initial, total);
    // A coarse clock may not tick during the trials, but it gives a field one value for all arguments.
    const computed = [more, initial].flatMap((other) => differences(more, trial(combine, initial, other)));
    const unstable = differences(more, trial(combine, initial, total));
    return without(differences(more, total), unstable)
      .some((path) => computed.some((other) => path.startsWith(other) || other.startsWith(path)));
  });
  if (!isEvident) return;
  throw wrongArgument(
    `The initial value of reduce or reduceBy, ${described(initial)}, is not neutral: each partition starts ` +
      "from it, so the result would count it more than once. Pass a value that combine ignores, such as 0 " +
      "for a sum or [] for a list, and add yours to the result",
  );
}

/** An error is no evidence: the user's functions need not accept arguments that the job never gives them. */
function attempt<T>(run: () => T): T | undefined {
  try {
    return run();
  } catch {
    return undefined;
  }
}

function copyOf<T>(value: T): T {
  return fromBytes(toBytes(value, "total")) as T;
}

function trial(fn: UserFunction, ...args: unknown[]): unknown {
  return call(fn, ...args.map(copyOf));
}

function call(fn: UserFunction, ...args: unknown[]): unknown {
  const result = fn(...args);
  if (!isPromiseLike(result)) return result;
  result.then(undefined, () => {}); // the job's own call reports that the function is asynchronous
  throw new TypeError("The function is asynchronous");
}

function isSame(a: unknown, b: unknown): boolean {
  return hasSameBytes(toBytes(a, "total"), toBytes(b, "total"));
}

/** Returns the paths at which two values differ. NaN differs from nothing: a mean of no rows is 0 / 0. */
function differences(a: unknown, b: unknown, path = ""): string[] {
  if (typeof a !== "object" || typeof b !== "object" || a === null || b === null) {
    return a !== b && !Number.isNaN(a) && !Number.isNaN(b) ? [path] : [];
  }
  if (isSame(a, b)) return [];
  const [left, right] = [entriesOf(a), entriesOf(b)];
  // Without entries, the difference is in the members of a Set, a date, or private fields.
  if (left.size !== right.size || left.size === 0) return [path];
  return [...left].flatMap(([key, value]) => differences(value, right.get(key), `${path}${String(key)}\0`));
}

/** Returns the paths that are not at or below one of `ignored`. */
function without(paths: readonly string[], ignored: readonly string[]): string[] {
  const all = new Set(ignored);
  return paths.filter((path) => {
    for (let end = 0; end < path.length; end = path.indexOf("\0", end) + 1) {
      if (all.has(path.slice(0, end))) return false;
    }
    return !all.has(path);
  });
}

function entriesOf(value: object): ReadonlyMap<unknown, unknown> {
  return value instanceof Map ? value : new Map(Object.entries(value));
}
