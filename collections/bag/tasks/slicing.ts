/** Cuts the rows of a partition into consecutive parts. */

import { createHash } from "node:crypto";
import type { Pieces } from "../../common/tasks/contract.ts";
import { type Chunk, chunksIn, chunksOfRows, partOf } from "../../common/tasks/pieces.ts";
import { sliceOf } from "../../formats/common/row_places.ts";
import { type BagOutput, PassContext } from "./pass_context.ts";
import { Parts } from "../../common/tasks/parts.ts";

/** Returns the notes of a partition, and a hash of the rows that it has if it lacks failed rows. */
export function takeFailures(_: undefined, piece: Pieces): BagOutput<string | undefined> {
  const [context, hash] = [new PassContext(), createHash("sha256")];
  for (const { rows, bytes } of chunksIn([piece])) {
    if (rows === 0) context.decode(bytes); // the notes come first
    else if (context.omissions !== undefined) hash.update(bytes);
  }
  return context.output(context.omissions === undefined ? undefined : hash.digest("hex"));
}

/**
 * Cuts the rows of some pieces after the given numbers of rows.
 *
 * @param input With the `digest` from `takeFailures`, the keys of later tasks say exactly which rows they
 * get. So the slices count as complete, and one failed row does not keep all calls for the others out of a
 * cache.
 */
export function slice(
  _: undefined,
  { pieces, cuts, digest }: { pieces: readonly Pieces[]; cuts: readonly number[]; digest?: string },
): Parts {
  const context = new PassContext({}, digest === undefined);
  return slicesOf(context.read(pieces).map(({ rows }) => rows), cuts, context);
}

/**
 * Returns one part more than there are `cuts`, which are ascending numbers of rows. The last has the rest.
 */
export function slicesOf(
  batches: Iterable<unknown[]>,
  cuts: readonly number[],
  context: PassContext,
): Parts {
  const slices = Array.from({ length: cuts.length + 1 }, (): Chunk[] => []);
  let [slice, before] = [0, 0];
  for (const batch of batches) {
    for (let start = 0; start < batch.length;) {
      while (before + start >= (cuts[slice] ?? Infinity)) slice++;
      const end = Math.min(batch.length, (cuts[slice] ?? Infinity) - before);
      for (const chunk of chunksOfRows(sliceOf(batch, start, end))) slices[slice]?.push(chunk);
      start = end;
    }
    before += batch.length;
  }
  return new Parts(slices.map((chunks, i) => partOf([...context.notesFor(i), ...chunks])));
}
