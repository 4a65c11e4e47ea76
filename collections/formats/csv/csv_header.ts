/** Tells whether the first line of a CSV file could be a row, which would be lost as the header. */

import { BadValue, TwoReadings } from "../common/columns.ts";
import { timeShaper } from "./csv_shapes.ts";
import { type FieldOptions, missingTest, numberText } from "./csv_values.ts";

/** What a field holds. A `"placeholder"`, such as `NA` or `inf`, may stand among numbers or dates. */
type Kind = "number" | "date" | "placeholder" | "empty" | "text";

/** Also matches dates that no column type reads, such as `1/15/24`, `15-Jan-24` and MySQL's `0000-00-00`. */
const LIKE_DATE = /^\d{1,4}([-/.])(?:\d\d?|[A-Z][a-z]{2})\1\d{2,4}(?:$|[ T]\d)/;
const UNIT = /\s?[\p{Sc}%]\s?/u;

/**
 * Whether a line has a number in each column of numbers, and a date in each column of dates. If there are no
 * such columns, it must have no text, or be the only line. A line of only numbers may always be a row.
 *
 * @param records Returns the first records below the line.
 */
export function mayBeRow(
  line: readonly string[],
  records: () => readonly (readonly string[])[],
  options: FieldOptions,
): boolean {
  const kindOf = kindFinder(options);
  const own = line.map(kindOf);
  if (!own.some(isTyped)) return false;
  if (own.every((kind) => kind === "number")) return true;
  const fits = own.flatMap((kind, index) => {
    const below = records().map((record) => kindOf(record[index] ?? ""))
      .filter((one) => one === "text" || isTyped(one));
    // The majority decides, because numbers may have a stray cell, and a title may be "1776".
    if (2 * below.filter(isTyped).length <= below.length) return [];
    return kind === "placeholder" || isTyped(kind) && below.includes(kind);
  });
  return fits.length > 0 ? fits.every(Boolean) : records().length === 0 || !own.includes("text");
}

/** Whether {@linkcode mayBeRow} could be true for a header, whatever its rows are. */
export function hasNumberOrDate(names: readonly string[]): boolean {
  return names.map(kindFinder({})).some(isTyped);
}

function isTyped(kind: Kind): boolean {
  return kind === "number" || kind === "date";
}

function kindFinder(options: FieldOptions): (field: string) => Kind {
  const isMissing = missingTest(options);
  const shapers = [...new Set([options.dateFormat, undefined])].map(timeShaper);
  return (field) => {
    const text = field.trim();
    if (text === "") return "empty";
    if (isMissing(text) || /^(?:nan|[+-]?inf(?:inity)?)$/i.test(text)) return "placeholder";
    if (!/\d/.test(text)) return "text";
    const number = numberText(text.replace(UNIT, ""), {});
    if (!(number instanceof BadValue) || number instanceof TwoReadings) return "number";
    return LIKE_DATE.test(text) || shapers.some((shapeOf) => shapeOf(text) !== "string") ? "date" : "text";
  };
}
