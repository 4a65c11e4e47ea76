/** The ends of passes: they consume the rows, and make the task's result. */

import { aggregate, copierOf } from "./aggregates.ts";
import { hashOf, KeyIndex } from "./keys.ts";
import { WatchedFold } from "./neutrality.ts";
import type { Batches, End, Fold, Keying, UserFunction } from "./pass.ts";
import { checked } from "../../common/tasks/checks.ts";
import type { PassContext } from "./pass_context.ts";
import {
  BATCH_ROWS,
  type Chunk,
  chunkOf,
  chunksOfRows,
  packParts,
  partOf,
  pieceOf,
} from "../../common/tasks/pieces.ts";
import { compareBy } from "../../../protocol/values/serialize.ts";
import { sum } from "../../../internal/sum.ts";
import { slicesOf } from "./slicing.ts";
import { sortedRun } from "./sorting.ts";
import { collect } from "./steps.ts";
import { Parts } from "../../common/tasks/parts.ts";

/** Reads `batches`, and returns the result that {@linkcode End} describes. */
export async function endRows(end: End, batches: Batches, context: PassContext): Promise<object> {
  const { index = 0, slices = 1 } = context.input;
  switch (end.kind) {
    case "count":
    case "reduce":
    case "topK":
      return context.output(await aggregate(end, batches));
    case "rows":
      return context.output(await collect(batches, end.limit));
    case "write": {
      await (await import("../../formats/output_folder.ts")).checkOwner(end.destination);
      const write = end.destination.sink.options.singleFile
        ? (await import("./single_file.ts")).stageRows
        : (await import("../../formats/write.ts")).writePart;
      return context.output(await write(end.destination, index, checked(batches)));
    }
    case "part":
      return new Parts([partOf(await allChunks(batches, context))]);
    case "piece": {
      const piece = pieceOf(await allChunks(batches, context));
      // Its rows may then change, but not which of them are missing.
      return end.isCheckedLater ? compareBy(context.omissions ?? 0, piece) : piece;
    }
    case "slices": {
      const all = await Array.fromAsync(batches);
      const rows = sum(all, ({ length }) => length);
      return slicesOf(
        all,
        Array.from({ length: slices - 1 }, (_, i) => Math.ceil((i + 1) * rows / slices)),
        context,
      );
    }
    case "run":
      return await sortedRun(batches, end, context);
    case "table": {
      const buckets = await bucketsByKey(batches, end, 1);
      return pieceOf([...context.notesFor(0), ...buckets.finish()]);
    }
    case "shuffle": {
      const count = end.bounds.at(-1) ?? 1;
      const buckets = await bucketsByKey(batches, end, count);
      return packParts([...context.notesForAll(count), ...buckets.finish()], end.bounds);
    }
  }
}

/** Serializes rows in their order, after the notes. */
async function allChunks(batches: Batches, context: PassContext): Promise<Chunk[]> {
  const chunks: Chunk[][] = [];
  for await (const rows of batches) chunks.push(chunksOfRows(rows));
  return [...context.notesFor(0), ...chunks.flat()];
}

/** Serializes rows with their keys, for the `count` partitions that the keys belong to. */
async function bucketsByKey(batches: Batches, keying: Keying, count: number): Promise<Buckets> {
  const { key = (row) => row, reduce } = keying;
  if (reduce === undefined) {
    const buckets = new Buckets(count, false);
    for await (const batch of batches) for (const row of batch) buckets.add(key(row), row);
    return buckets;
  }
  const index = new KeyIndex();
  const { values, suspect = false } = reduce === "first"
    ? { values: await firsts(batches, key, index) }
    : await folds(batches, key, index, reduce);
  const buckets = new Buckets(count, suspect);
  values.forEach((value, number) => buckets.add(index.keys[number], value));
  return buckets;
}

/** Returns the first row of each key. */
async function firsts(batches: Batches, key: UserFunction, index: KeyIndex): Promise<unknown[]> {
  const rows: unknown[] = [];
  for await (const batch of batches) {
    for (const row of batch) if (index.add(key(row)) === rows.length) rows.push(row);
  }
  return rows;
}

/** Returns the fold of each key's rows, and whether combining them may count `initial` twice. */
async function folds(
  batches: Batches,
  key: UserFunction,
  index: KeyIndex,
  reduction: Fold,
): Promise<{ values: unknown[]; suspect: boolean }> {
  const watched = new WatchedFold(reduction);
  const newTotal = copierOf(reduction.initial);
  const totals: unknown[] = [];
  for await (const batch of batches) {
    for (let i = 0; i < batch.length; i++) {
      const number = index.add(key(batch[i]));
      totals[number] = watched.fold(number < totals.length ? totals[number] : newTotal(), batch[i]);
    }
  }
  const { totals: values, isSuspect } = watched.finish(totals);
  return { values, suspect: isSuspect };
}

/** Collects rows by the partition of their key, and serializes each batch as soon as it is full. */
class Buckets {
  readonly #count: number;
  readonly #isSuspect: boolean;
  readonly #open: ({ keys: unknown[]; rows: unknown[] } | undefined)[];
  readonly #chunks: Chunk[] = [];

  constructor(count: number, isSuspect: boolean) {
    this.#isSuspect = isSuspect;
    this.#count = count;
    this.#open = Array.from({ length: count });
  }

  add(key: unknown, row: unknown): void { // hot: per row
    const target = hashOf(key) % this.#count;
    const batch = this.#open[target] ??= { keys: [], rows: [] };
    batch.keys.push(key);
    if (batch.rows.push(row) >= BATCH_ROWS) this.#flush(target);
  }

  finish(): Chunk[] {
    for (let target = 0; target < this.#count; target++) this.#flush(target);
    return this.#chunks;
  }

  #flush(target: number): void {
    const batch = this.#open[target];
    if (batch === undefined) return;
    this.#chunks.push(chunkOf(this.#isSuspect ? { ...batch, isSuspect: true } : batch, target));
    this.#open[target] = undefined;
  }
}
