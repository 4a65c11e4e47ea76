/**
 * The tasks of `sortBy`. Each partition is sorted into a *run*, and gives evenly spaced samples of it. One
 * task chooses the *cuts* between the new partitions from all samples. The runs are divided at these cuts and
 * shuffled, and each new partition merges what it gets.
 *
 * Rows with equal keys are ordered by their partition and their position in its run. That makes the sort
 * stable, and lets a cut divide a frequent key.
 */

import { checkTask } from "../../common/tasks/checks.ts";
import type { Piece, Pieces } from "../../common/tasks/contract.ts";
import {
  BATCH_ROWS,
  type Chunk,
  chunkOf,
  chunksIn,
  eachPiece,
  fromBytes,
  packParts,
  partOf,
  toBytes,
} from "../../common/tasks/pieces.ts";
import { sum } from "../../../internal/sum.ts";
import type { Batches, End } from "./pass.ts";
import { PassContext } from "./pass_context.ts";
import { type Comparable, comparableOf, compareKeys } from "./sort_keys.ts";
import { partOfBytes, Parts } from "../../common/tasks/parts.ts";

/** The place of a row in the order of all rows. */
type Rank = readonly [key: Comparable, partition: number, position: number];

/** The samples of one run. */
interface Samples {
  readonly rows: number;
  readonly ranks: readonly Rank[];
}

/** What the tasks of one sort share. */
export interface Order {
  /** 1 for ascending order, and -1 for descending. */
  readonly sign: number;
}

/** Its multiples spread evenly between 0 and 1. */
const GOLDEN_RATIO = (Math.sqrt(5) - 1) / 2;

/**
 * Sorts a partition. Returns its samples and its run as two parts. The run's first chunk has the first key of
 * each further chunk and the last key of all, so that most chunks can be moved without being decoded.
 */
export async function sortedRun(
  batches: Batches,
  { key, sign, samples }: End & { kind: "run" },
  context: PassContext,
): Promise<Parts> {
  const [keys, rows]: [Comparable[], unknown[]] = [[], []];
  for await (const batch of batches) {
    for (let i = 0; i < batch.length; i++) { // hot: per row
      keys.push(comparableOf(key(batch[i])));
      rows.push(batch[i]);
    }
  }
  const order = orderOf(keys, sign);
  const keyAt = (position: number) => keys[order[position] as number] as Comparable;
  const [chunks, edges]: [Chunk[], Comparable[]] = [[], []];
  for (let start = 0; start < order.length; start += BATCH_ROWS) {
    checkTask();
    const own = order.slice(start, start + BATCH_ROWS);
    edges.push(keyAt(start));
    chunks.push(chunkOf({ rows: own.map((i) => rows[i]), keys: own.map((i) => keys[i]) }));
  }
  if (order.length > 0) edges.push(keyAt(order.length - 1));

  // Similar partitions would otherwise all give the same few quantiles.
  const [partition, length] = [context.input.index as number, Math.min(samples, order.length)];
  const shift = (0.5 + partition * GOLDEN_RATIO) % 1;
  const ranks = Array.from({ length }, (_, i): Rank => {
    const position = Math.floor((i + shift) * order.length / length);
    return [keyAt(position), partition, position];
  });
  const { skipped, failures, omissions } = context;
  const head = chunkOf({
    rows: [],
    keys: edges,
    skipped,
    failures,
    ...omissions !== undefined && { omissions },
  });
  const sampled: Samples = { rows: order.length, ranks };
  return new Parts([partOfBytes(toBytes(sampled, "keys"), length), partOf([head, ...chunks])]);
}

/** Returns the first rank of each new partition but the first, so that they get about equally many rows. */
export function chooseCuts({ sign, count }: Order & { count: number }, samples: readonly Pieces[]): Piece {
  const all = Array.from(eachPiece(samples), (piece) => fromBytes(piece) as Samples);
  const total = sum(all, ({ rows }) => rows);
  const weighted = all.flatMap(({ rows, ranks }) =>
    ranks.map((rank) => ({ rank, rows: rows / ranks.length }))
  );
  weighted.sort((a, b) => compareRanks(a.rank, b.rank, sign));
  const cuts: Rank[] = [];
  let before = 0;
  for (const { rank, rows } of weighted) {
    while (cuts.length < count - 1 && before + rows / 2 >= total * (cuts.length + 1) / count) cuts.push(rank);
    before += rows;
  }
  return toBytes(cuts, "keys");
}

/**
 * Divides the run from `sortedRun` of the partition `index` at the cuts. Returns the first round of its
 * shuffle.
 */
export function divideRun(
  { sign, bounds }: Order & { bounds: readonly number[] },
  input: { run: Pieces; cuts: Piece; index: number },
): Parts {
  const context = new PassContext();
  const cuts = fromBytes(input.cuts) as Rank[];
  const [head, ...chunks] = chunksIn([input.run]);
  const edges = context.decode((head as Chunk).bytes).keys as Comparable[];
  let target = 0;
  const reachesNext = (key: unknown, position: number) =>
    target < cuts.length &&
    compareRanks([key as Comparable, input.index, position], cuts[target] as Rank, sign) >= 0;

  const divided = chunks.flatMap((chunk, c): Chunk[] => {
    const first = c * BATCH_ROWS;
    while (reachesNext(edges[c], first)) target++;
    if (!reachesNext(edges[c + 1], first + BATCH_ROWS)) return [{ ...chunk, target }];
    const { rows, keys } = context.decode(chunk.bytes);
    const parts: Chunk[] = [];
    for (let start = 0, end = 0; start < rows.length; start = end) {
      while (reachesNext(keys[start], first + start)) target++;
      while (end < rows.length && !reachesNext(keys[end], first + end)) end++;
      parts.push(chunkOf({ rows: rows.slice(start, end), keys: keys.slice(start, end) }, target));
    }
    return parts;
  });
  return packParts([...context.notesForAll(bounds.at(-1) as number), ...divided], bounds);
}

/** Merges the parts of runs that a new partition has got, in the order of their old partitions. */
export function* mergedRuns(
  pieces: readonly Pieces[] | undefined,
  { sign }: Order,
  context: PassContext,
): Generator<unknown[]> {
  const [keys, rows]: [Comparable[], unknown[]] = [[], []];
  for (const batch of context.read(pieces)) {
    for (let i = 0; i < batch.rows.length; i++) { // hot: per row
      keys.push(batch.keys[i] as Comparable);
      rows.push(batch.rows[i]);
    }
  }
  const order = orderOf(keys, sign); // the engine's sort finds the runs, and only merges them
  for (let start = 0; start < order.length; start += BATCH_ROWS) {
    yield order.slice(start, start + BATCH_ROWS).map((i) => rows[i]);
  }
}

/** Returns the indexes of the keys in sorted order. Those of equal keys stay in theirs. */
function orderOf(keys: readonly Comparable[], sign: number): number[] {
  return keys.map((_, i) => i).sort((a, b) =>
    compareKeys(keys[a] as Comparable, keys[b] as Comparable, sign)
  );
}

function compareRanks(a: Rank, b: Rank, sign: number): number {
  return compareKeys(a[0], b[0], sign) || a[1] - b[1] || a[2] - b[2];
}
