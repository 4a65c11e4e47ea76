/** Lays out rows as a table for a terminal. */

import { printable } from "../../../internal/escape_for_display.ts";
import type { Schema } from "../tasks/common/contract.ts";
import { isNumeric } from "../tasks/common/sql_text.ts";

/** The values of a row as text, in the order of the columns. */
export type TextRow = readonly (string | null)[];

/** A longer value is printed whole, but does not widen the other rows. */
const WIDTH_MAX = 60;
const GAP = "  ";

/** The characters that take two cells of a terminal, and those that take none. */
const WIDE = /[\p{Emoji_Presentation}\p{Ideographic}\u3000-\u30ff\uac00-\ud7a3\uff01-\uff60]/gu;
const COMBINING = /[\p{Mn}\p{Me}]/gu;

/** A table whose rows come in batches. Its columns are as wide as the batches so far need. */
export class AlignedText {
  readonly #isNumeric: readonly boolean[];
  /** Empty once it has been printed. */
  #head: readonly TextRow[];
  readonly #widths: number[];

  /** @param head The lines above the rule. */
  constructor(columns: Schema, head: readonly TextRow[] = [columns.map(({ name }) => name)]) {
    this.#isNumeric = columns.map(({ type }) => isNumeric(type));
    this.#head = head;
    this.#widths = columns.map(() => 0);
  }

  /**
   * Returns a line for each row, after the head if these are the first.
   *
   * @param lineWidth The columns that don't fit into this many cells follow below, as a table of their own.
   */
  lines(batch: readonly TextRow[], lineWidth = Infinity): string {
    const [head, rows] = [this.#measured(this.#head, Infinity), this.#measured(batch, WIDTH_MAX)];
    const rule = head.length > 0 ? [this.#widths.map((width) => "─".repeat(width))] : [];
    this.#head = [];
    const all = [...head, ...rule, ...rows];
    return this.#groups(lineWidth).map((group) => all.map((row) => this.#line(row, group)).join("")).join(
      "\n",
    );
  }

  /** Returns the texts to print, and widens the columns for them. */
  #measured(rows: readonly TextRow[], widthMax: number): string[][] {
    return rows.map((row) =>
      row.map((value, i) => {
        const text = value === null ? "NULL" : printable(value);
        this.#widths[i] = Math.max(this.#widths[i] ?? 0, Math.min(widthOf(text), widthMax));
        return text;
      })
    );
  }

  /** Returns the positions of the columns that share a line. */
  #groups(lineWidth: number): number[][] {
    const groups: number[][] = [];
    let used = 0;
    for (const [i, width] of this.#widths.entries()) {
      if (i === 0 || used + width > lineWidth) {
        groups.push([]);
        used = 0;
      }
      groups.at(-1)?.push(i);
      used += width + GAP.length;
    }
    return groups;
  }

  #line(row: readonly string[], group: readonly number[]): string {
    const cells = group.map((i) => {
      const text = row[i] ?? "";
      const padding = " ".repeat(Math.max((this.#widths[i] ?? 0) - widthOf(text), 0));
      return this.#isNumeric[i] ? padding + text : i === group.at(-1) ? text : text + padding;
    });
    return `${cells.join(GAP)}\n`;
  }
}

/** Returns the number of cells that a terminal gives to a printable text. */
function widthOf(text: string): number {
  if (!/[^ -\u02ff]/.test(text)) return text.length;
  return [...text.replace(COMBINING, "").replace(WIDE, "  ")].length;
}
