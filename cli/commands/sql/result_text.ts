/** Lays out the rows of a result as a table for a terminal, one batch at a time. */

import { printable } from "../../../internal/escape_for_display.ts";
import type { Schema } from "../../../table/tasks/common/contract.ts";
import type { TextRow } from "../../../table/text_rows.ts";

/** A longer value is printed whole, but does not widen the other rows. */
const WIDTH_MAX = 60;

const NUMBER = /^(?:U?(?:TINYINT|SMALLINT|INTEGER|BIGINT|HUGEINT)|BIGNUM|FLOAT|DOUBLE|DECIMAL\([\d,]+\))$/;

/**
 * Yields the text of a table, with a line for each row. Columns are as wide as the batches so far need.
 * Nothing is yielded before the first batch, so a job that fails early prints only its error.
 */
export async function* resultText(
  columns: Schema,
  batches: AsyncIterable<readonly TextRow[]> | Iterable<readonly TextRow[]>,
): AsyncGenerator<string> {
  const head = columns.map(({ name }) => printable(name));
  const isNumber = columns.map(({ type }) => NUMBER.test(type));
  let widths = head.map(({ length }) => length);
  const padded = (text: string, i: number): string =>
    isNumber[i] ? text.padStart(widths[i] ?? 0) : i === head.length - 1 ? text : text.padEnd(widths[i] ?? 0);
  const line = (texts: readonly string[]): string => `${texts.map(padded).join("  ")}\n`;
  const header = (): string => line(head) + line(widths.map((width) => "─".repeat(width)));
  let isFirst = true;
  for await (const batch of batches) {
    if (batch.length === 0) continue;
    const rows = batch.map((row) => row.map((value) => value === null ? "NULL" : printable(value)));
    widths = widths.map((width, i) =>
      rows.reduce((most, row) => Math.max(most, Math.min(row[i]?.length ?? 0, WIDTH_MAX)), width)
    );
    yield (isFirst ? header() : "") + rows.map(line).join("");
    isFirst = false;
  }
  if (isFirst) yield header();
}
