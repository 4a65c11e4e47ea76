/** The graph of a shuffle. Tasks return their rows in parts, and each later task takes one part of many. */

import type { Future } from "../../client/futures/future.ts";
import type { Delayed } from "../../client/graph/delayed.ts";
import type { TaskOptions } from "../../client/options/task_options.ts";
import { rangeName } from "../../protocol/messages/types/part_ranges.ts";
import { commonTask } from "./task_functions.ts";
import type { Piece } from "./tasks/contract.ts";
import type { Parts, RangeOf } from "./tasks/parts.ts";

/** One part of the result of a task. */
export type LaterPart = RangeOf<Delayed<Parts>>;

/** Rows of a Bag, or what will give them. */
export type LaterPiece = Piece | Delayed<Piece | Parts> | Future<Piece | Parts> | LaterPart;

/** Makes a task of a later round of a shuffle. */
export type Regroup = (input: { pieces: LaterPart[]; bounds: readonly number[] }) => Delayed<Parts>;

/** Maximum number of inputs of a task in a reduction. */
export const BRANCHES_MAX = 16;

/**
 * Maximum number of inputs of a task in a shuffle, and of parts in its result. With more, the many small
 * parts would cost more than another round.
 */
export const SHUFFLE_BRANCHES_MAX = 128;

/**
 * Options of tasks that only move bytes. A cache has the same bytes in the results of the passes before. They
 * are pure, so that only those passes decide whether recomputed rows count as changed.
 */
export const MOVING: TaskOptions = { cache: false, pure: true };

/** Returns the argument by which a task takes only the parts of a result from `start` up to `end`. */
export function partAt<P extends Delayed<Parts> | Future<Parts>>(
  result: P,
  start: number,
  end = start + 1,
): RangeOf<P> {
  return { [rangeName([start, end])]: result };
}

/**
 * Moves the rows of `length` partitions to the `count` partitions that are their targets. Returns the parts
 * of each, in the order of the old partitions.
 *
 * A part for each pair of an old and a new partition would be quadratic. So a wide shuffle goes in rounds, as
 * in Dask's Bag (`groupby_tasks` in dask/bag/core.py). Each round divides a range of new partitions into at
 * most {@linkcode SHUFFLE_BRANCHES_MAX} narrower ranges, and joins as many consecutive parts of each. A task
 * then holds about as much as an old or a new partition.
 *
 * @param divideAll Returns a task for each old partition, which gives a part for each range between `bounds`.
 * @param regroup Returns a task that divides the rows of some parts again. Default: it moves a Bag's chunks.
 */
export function shuffleInRounds(
  length: number,
  count: number,
  divideAll: (bounds: readonly number[]) => readonly Delayed<Parts>[],
  regroup: Regroup = commonTask("regroup", { name: "shuffle", shared: undefined, options: MOVING }),
): LaterPart[][] {
  const rounds = Math.max(1, roundsFor(length), roundsFor(count));
  const [fanIn, fanOut] = [rootOf(length, rounds), rootOf(count, rounds)];
  const divide = (low: number, high: number) => boundsOf(low, high, Math.min(fanOut, high - low));

  /** Finishes the shuffle of the results `divided`, whose parts are for the ranges between `bounds`. */
  const finish = (
    divided: readonly Delayed<Parts>[],
    bounds: readonly number[],
    left: number,
  ): LaterPart[][] =>
    bounds.slice(1).flatMap((high, i) => {
      const parts = divided.map((result) => partAt(result, i));
      if (left === 0) return [parts];
      const narrower = divide(bounds[i] as number, high);
      const runs = runsOf(parts, Math.ceil(parts.length / fanIn));
      return finish(runs.map((run) => regroup({ pieces: run, bounds: narrower })), narrower, left - 1);
    });

  const bounds = divide(0, count);
  return finish(divideAll(bounds), bounds, rounds - 1);
}

/** Returns the number of rounds in which {@linkcode SHUFFLE_BRANCHES_MAX} branches reach `count`. */
function roundsFor(count: number): number {
  return count <= 1 ? 0 : 1 + roundsFor(Math.ceil(count / SHUFFLE_BRANCHES_MAX));
}

/** Returns the smallest whole number whose power of `exponent` is at least `count`. */
function rootOf(count: number, exponent: number): number {
  let root = 1;
  while (root ** exponent < count) root++;
  return root;
}

/** Returns the `count + 1` bounds that divide a range evenly. */
export function boundsOf(low: number, high: number, count: number): number[] {
  return Array.from({ length: count + 1 }, (_, i) => low + Math.ceil(i * (high - low) / count));
}

/** Divides `items` evenly into `count` consecutive runs. */
export function runsOf<T>(items: readonly T[], count: number): T[][] {
  const bounds = boundsOf(0, items.length, count);
  return bounds.slice(1).map((end, i) => items.slice(bounds[i], end));
}
