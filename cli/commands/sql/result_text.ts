/** Lays out the rows of a result as a table for a terminal, one batch at a time. */

import { AlignedText, type TextRow } from "../../../collections/table/output/aligned_text.ts";
import type { Schema } from "../../../collections/table/tasks/common/contract.ts";

/**
 * Yields the text of a table, with a line for each row. Nothing is yielded before the first rows, so a job
 * that fails early prints only its error.
 */
export async function* resultText(
  columns: Schema,
  batches: AsyncIterable<readonly TextRow[]>,
): AsyncGenerator<string> {
  const table = new AlignedText(columns);
  for await (const batch of batches) if (batch.length > 0) yield table.lines(batch);
  yield table.lines([]); // the head, if there were no rows
}
