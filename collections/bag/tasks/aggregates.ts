/** The ends of passes that reduce a Bag to one value: the result of a partition, and the merge of results. */

import { isPromiseLike } from "../../../internal/async/promise_like.ts";
import { wrongArgument } from "../../../internal/errors.ts";
import { described } from "../../../internal/options/described.ts";
import { checkNeutral, WatchedFold } from "./neutrality.ts";
import type { Aggregate, Batches, Fold } from "./pass.ts";
import { BATCH_ROWS, fromBytes, toBytes } from "../../common/tasks/pieces.ts";
import { type Comparable, comparableTime, compareKeys } from "./sort_keys.ts";

/** A row with the value that `topK` ranks it by. */
export type Scored = readonly [score: Comparable, row: unknown];

/** The result of `reduce` for some partitions; null if they have no rows. */
export type Folded = {
  readonly total: unknown;
  /** Whether combining it may count `initial` twice (`neutrality.ts`). */
  readonly isSuspect: boolean;
} | null;

/** Reduces the rows of one partition. */
export async function aggregate(end: Aggregate, batches: Batches): Promise<unknown> {
  switch (end.kind) {
    case "count": {
      let count = 0;
      for await (const batch of batches) count += batch.length;
      return count;
    }
    case "reduce":
      return await totalOf(batches, end);
    case "topK":
      return await topOf(batches, end);
  }
}

/** Merges the results of consecutive partitions. */
export function mergeAggregates(end: Aggregate, results: readonly unknown[]): unknown {
  switch (end.kind) {
    case "count":
      return (results as number[]).reduce((a, b) => a + b);
    case "reduce":
      return combined(results as Folded[], end);
    case "topK":
      return highest((results as Scored[][]).flat(), end.count);
  }
}

/**
 * Returns the final total of `fold` or `combine`.
 *
 * @throws {TypeError} If it is a promise: the function was then also given promises as totals.
 */
export function checkTotal(total: unknown): unknown {
  if (!isPromiseLike(total)) return total;
  throw wrongArgument("The functions fold and combine of a Bag must be synchronous: await in map() first");
}

/** Returns a function that returns a new copy of `value` at each call. */
export function copierOf(value: unknown): () => unknown {
  if (typeof value !== "object" || value === null) return () => value;
  const bytes = toBytes(value, "initial");
  return () => fromBytes(bytes);
}

async function totalOf(batches: Batches, reduction: Fold): Promise<Folded> {
  const watched = new WatchedFold(reduction);
  let total = copierOf(reduction.initial)();
  let hasRows = false;
  for await (const batch of batches) {
    hasRows ||= batch.length > 0;
    for (let i = 0; i < batch.length; i++) total = watched.fold(total, batch[i]);
  }
  if (!hasRows) return null;
  const { totals, isSuspect } = watched.finish(checkTotal(total));
  return { total: totals, isSuspect };
}

function combined(results: readonly Folded[], reduction: Fold): Folded {
  const parts = results.filter((part) => part !== null);
  if (parts.length < 2) return parts[0] ?? null;
  const total = checkTotal(parts.map((part) => part.total).reduce((a, b) => reduction.combine(a, b)));
  const suspect = parts.some((part) => part.isSuspect);
  if (suspect) checkNeutral(reduction, total);
  return { total, isSuspect: suspect };
}

async function topOf(batches: Batches, { count, score }: Aggregate & { kind: "topK" }): Promise<Scored[]> {
  let candidates: Scored[] = [];
  /** The score that `count` earlier rows have reached. */
  let threshold: Scored[0] | undefined;
  for await (const batch of batches) {
    for (const row of batch) {
      const value = checkScore(score === undefined ? row : score(row));
      if (threshold !== undefined && compare(value, threshold) <= 0) continue;
      if (candidates.push([value, row]) < 2 * count + BATCH_ROWS) continue;
      candidates = highest(candidates, count);
      threshold = candidates.at(-1)?.[0];
    }
  }
  return highest(candidates, count);
}

/** The sort is stable, so the earlier of two rows with equal scores comes first. */
function highest(candidates: Scored[], count: number): Scored[] {
  return candidates.sort(([a], [b]) => compare(b, a)).slice(0, count);
}

function compare(a: Scored[0], b: Scored[0]): number {
  if ((typeof a === "string") !== (typeof b === "string")) {
    throw wrongArgument(
      `Bag.topK can't compare ${described(a)} with ${described(b)}: use scores of one type`,
    );
  }
  return compareKeys(a, b, 1);
}

function checkScore(given: unknown): Scored[0] {
  const score = given instanceof Date ? given.getTime() : given;
  if (typeof score === "string" || typeof score === "bigint") return score;
  if (typeof score === "number" && !Number.isNaN(score)) return score;
  const time = comparableTime(score);
  if (time !== undefined) return time;
  throw wrongArgument(
    `Bag.topK can't rank a row by ${described(score)}: a score must be a number, bigint, string, Date, ` +
      "Instant or PlainTime. Filter such rows out first",
  );
}
