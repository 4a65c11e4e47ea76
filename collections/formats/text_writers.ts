/** Writes text, NDJSON and CSV, as UTF-8 with LF line ends. */

import { needsEscape } from "./common/formulas.ts";
import { timestampText } from "./common/times.ts";
import { BadRowError, type Batches, type Encoding, Table, toJson, typeName } from "./common/writer.ts";
import { hasNumberOrDate } from "./csv/csv_header.ts";

const UTF8 = new TextEncoder();
/** Includes all usual delimiters, because a spreadsheet may split at another one than the file's. */
const NEEDS_QUOTES = /[",;|\t\r\n]|^\s|\s$|^\cZ/;

/** Writes each row, a string, as a line. */
export async function* encodeText(batches: Batches): AsyncGenerator<Uint8Array> {
  const lineOf = (row: unknown): string => {
    if (typeof row !== "string") throw new BadRowError(`a row is ${typeName(row)}. Map it to a string.`);
    if (!/[\r\n]/.test(row)) return textOf(row);
    throw new BadRowError(
      "a row has a line break, and would be read as several. Split it, or use writeNdjson.",
    );
  };
  for await (const batch of batches) yield UTF8.encode(`${batch.map(lineOf).join("\n")}\n`);
}

/** Writes one JSON value per line. */
export async function* encodeNdjson(batches: Batches): AsyncGenerator<Uint8Array> {
  for await (const batch of batches) yield UTF8.encode(`${batch.map((row) => toJson(row)).join("\n")}\n`);
}

/** Writes a header and one record per row. */
export async function* encodeCsv(batches: Batches, encoding: Encoding): AsyncGenerator<Uint8Array> {
  const { delimiter = ",", escapeFormulas = true, columns } = encoding.options;
  encoding.needsManifest = delimiter !== ","; // 1.234 could then have a separator of thousands
  const fieldOf = (value: unknown): string => {
    let text = textOf(value);
    if (escapeFormulas && typeof value !== "number" && needsEscape(text)) {
      text = `'${text}`;
      encoding.escaped++;
      encoding.needsManifest = true;
    }
    if (!NEEDS_QUOTES.test(text) && !text.includes(delimiter)) return text;
    encoding.needsManifest ||= text.includes("\n");
    return `"${text.replaceAll('"', '""')}"`;
  };
  const recordOf = (values: readonly unknown[]): string => {
    const record = values.map(fieldOf).join(delimiter);
    // Readers ignore a record with only delimiters as a blank line.
    return `${record.length < values.length ? '""' : ""}${record}\n`;
  };
  // A count of nanoseconds would be taken for one in the unit of the type's name.
  const timestamps = Object.values(Array.isArray(columns) ? {} : columns ?? {})
    .flatMap((type, index) => String(type).startsWith("timestamp") ? index : []);
  const withTimestamps = (values: readonly unknown[]) =>
    timestamps.length === 0 ? values : values.map((value, index) => {
      const text = typeof value === "bigint" && timestamps.includes(index) && timestampText(value);
      return typeof text === "string" ? text : value;
    });
  const headerOf = ({ names }: Table): string => {
    encoding.needsManifest ||= hasNumberOrDate(names);
    return recordOf(names);
  };
  let table: Table | undefined;
  for await (const batch of batches) {
    let text = table === undefined ? headerOf(table = new Table(encoding, batch[0])) : "";
    for (const row of batch) text += recordOf(withTimestamps(table.valuesOf(row)));
    yield UTF8.encode(text);
  }
  if (table === undefined && columns !== undefined) {
    yield UTF8.encode(headerOf(new Table(encoding, {})));
  }
}

function textOf(value: unknown): string {
  if (value === null || value === undefined) return "";
  if (typeof value === "string") {
    if (value.isWellFormed()) return value;
    throw new BadRowError("a string has a lone surrogate, which UTF-8 can't hold. Use toWellFormed().");
  }
  if (typeof value === "number" || typeof value === "bigint" || typeof value === "boolean") {
    return String(value);
  }
  const json = toJson(value);
  return json.startsWith('"') ? JSON.parse(json) : json; // such as a Date
}
