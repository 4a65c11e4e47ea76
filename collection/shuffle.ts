/** The graph of a shuffle. It moves chunks (`tasks/pieces.ts`), whatever they contain. */

import type { Future } from "../client/futures/future.ts";
import { type Delayed, delayed } from "../client/graph/delayed.ts";
import type { TaskOptions } from "../client/options/task_options.ts";
import { commonTask, labelled } from "./task_functions.ts";
import type { Piece } from "./tasks/contract.ts";

/** A piece, or the task or Future that gives it. */
export type LaterPiece<P = Piece> = P | Delayed<P> | Future<P>;

/** Makes a task of a later round of a shuffle. */
export type Regroup<P> = (input: { pieces: Delayed<P>[]; bounds: readonly number[] }) => Delayed<P[]>;

/** Maximum number of inputs of a task, and of pieces in its result, in shuffles and reductions. */
export const BRANCHES_MAX = 16;

/**
 * Options of tasks that only move bytes. A cache has the same bytes in the results of the passes before. They
 * are pure, so that only those passes decide whether recomputed rows count as changed.
 */
export const MOVING: TaskOptions = { cache: false, pure: true };

/**
 * Moves the chunks of `length` partitions to the `count` partitions that are their targets. Returns the
 * pieces of each, with the chunks in their original order.
 *
 * A task for each pair of an old and a new partition would be quadratic. So the shuffle goes in rounds, as in
 * Dask's Bag (`groupby_tasks` in dask/bag/core.py). Each round divides a range of new partitions into at most
 * {@linkcode BRANCHES_MAX} narrower ranges, and concatenates as many consecutive pieces of each. A task then
 * holds about as much as an old or a new partition.
 *
 * @param divideAll Returns a task for each old partition, which gives `packPieces(chunks, bounds)`.
 * @param regroup Returns a task that divides the rows of some pieces again. Default: it moves their chunks.
 * @param pick Returns the task that takes one piece out of a result.
 */
export function shuffleInRounds<P = Piece>(
  length: number,
  count: number,
  divideAll: (bounds: readonly number[]) => readonly Delayed<P[]>[],
  regroup: Regroup<P> = commonTask("regroup", {
    name: "shuffle",
    shared: undefined,
    options: MOVING,
  }) as never,
  pick: (pieces: Delayed<P[]>, index: number) => Delayed<P> = piecePicker<P>(),
): LaterPiece<P>[][] {
  const rounds = Math.max(1, roundsFor(length), roundsFor(count));
  const [fanIn, fanOut] = [rootOf(length, rounds), rootOf(count, rounds)];
  const divide = (low: number, high: number) => boundsOf(low, high, Math.min(fanOut, high - low));

  /** Finishes the shuffle of the results `divided`, whose pieces are for the ranges between `bounds`. */
  const finish = (
    divided: readonly Delayed<P[]>[],
    bounds: readonly number[],
    left: number,
  ): LaterPiece<P>[][] =>
    bounds.slice(1).flatMap((high, i) => {
      const pieces = divided.map((result) => pick(result, i));
      if (left === 0) return [pieces];
      const narrower = divide(bounds[i] as number, high);
      const runs = runsOf(pieces, Math.ceil(pieces.length / fanIn));
      return finish(runs.map((run) => regroup({ pieces: run, bounds: narrower })), narrower, left - 1);
    });

  const bounds = divide(0, count);
  return finish(divideAll(bounds), bounds, rounds - 1);
}

/** Sent as source with a numeric index, so that workers don't copy the other pieces (`docs/tuning.md`). */
function takePiece(pieces: Piece[], index: number) {
  return pieces[+index] as Piece;
}

/** Returns the delayed `takePiece`, whose tasks are shown as `label`. */
export function piecePicker<P = Piece>(
  label = "shuffle",
): (pieces: Delayed<P[]>, index: number) => Delayed<P> {
  return delayed(labelled(takePiece, label), MOVING) as never;
}

/** Returns the number of rounds in which {@linkcode BRANCHES_MAX} branches reach `count`. */
function roundsFor(count: number): number {
  return count <= 1 ? 0 : 1 + roundsFor(Math.ceil(count / BRANCHES_MAX));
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
