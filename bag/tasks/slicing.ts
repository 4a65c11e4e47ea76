/** Cuts the rows of a partition into consecutive pieces. */

import type { Piece } from "../../collection/tasks/contract.ts";
import { type Chunk, chunksOfRows, pieceOf } from "../../collection/tasks/pieces.ts";
import { sliceOf } from "../../formats/common/row_places.ts";
import type { PassContext } from "./pass_context.ts";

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
