/** Counts the rows of a partition, and cuts them into consecutive pieces. */

import { createHash } from "node:crypto";
import type { Piece } from "../../collection/tasks/contract.ts";
import { type Chunk, chunksIn, chunksOfRows, pieceOf } from "../../collection/tasks/pieces.ts";
import { sliceOf } from "../../formats/common/row_places.ts";
import { type BagOutput, PassContext } from "./pass_context.ts";

/**
 * Returns the size of a piece with its notes.
 *
 * @param takesFailures Whether to return its failed rows too, and then a hash of the rows that it has.
 */
export function countRows(
  takesFailures: boolean,
  piece: Piece,
): BagOutput<{ rows: number; bytes: number; digest?: string }> {
  const [context, hash] = [new PassContext({}, takesFailures), createHash("sha256")];
  const size = { rows: 0, bytes: 0 };
  for (const { bytes } of chunksIn([piece])) {
    const { length } = context.decode(bytes).rows;
    if (length === 0) continue;
    size.rows += length;
    size.bytes += bytes.length;
    if (context.omissions !== undefined) hash.update(bytes); // the notes come first
  }
  return context.output({ ...size, ...context.omissions !== undefined && { digest: hash.digest("hex") } });
}

/**
 * Cuts the rows of some pieces after the given numbers of rows.
 *
 * @param input With the `digest` from `countRows`, the keys of later tasks say exactly which rows they get.
 * So the slices count as complete, and one failed row does not keep all calls for the others out of a cache.
 */
export function slice(
  _: undefined,
  { pieces, cuts, digest }: { pieces: readonly Piece[]; cuts: readonly number[]; digest?: string },
): Piece[] {
  const context = new PassContext({}, digest === undefined);
  return slicesOf(context.read(pieces).map(({ rows }) => rows), cuts, context);
}

/**
 * Returns one piece more than there are `cuts`, which are ascending numbers of rows. The last has the rest.
 */
export function slicesOf(
  batches: Iterable<unknown[]>,
  cuts: readonly number[],
  context: PassContext,
): Piece[] {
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
  return slices.map((chunks, i) => pieceOf([...context.notesFor(i), ...chunks]));
}
