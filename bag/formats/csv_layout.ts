/**
 * Works out a CSV file's delimiter, header and decimal separators from its first records. Where these allow
 * two readings, it refuses the file and names the option that decides.
 *
 * @module
 */

import { BadValue, locateColumns, nameSearch, parseType } from "./columns.ts";
import { CsvSyntax, type Dialect } from "./csv_syntax.ts";
import { converterOf, type Decimal, decimalOf } from "./csv_values.ts";
import type { ColumnType } from "./format.ts";
import { BadFileError, type PlanRequest, quoted } from "./reader.ts";
import { type Sample, sampleText, type TextLayout } from "./text_file.ts";

/** Finding a block's boundary may read this far ahead, so it is lower than the limit for lines. */
const MAX_RECORD_BYTES = 2 * 1024 * 1024;
const DELIMITERS = [",", ";", "\t", "|"];
/** Number of lines in which a header is looked for. */
const TITLE_LINES = 50;
/** Number of records that show the delimiter and the decimal separators. */
const SAMPLE_RECORDS = 200;

/** A column to read. */
export interface CsvColumn {
  readonly name: string;
  readonly index: number;
  readonly type: ColumnType;
  readonly decimal: Decimal | undefined;
}

/** How to read a CSV file. */
export interface CsvLayout extends TextLayout, Dialect {
  /** Number of fields in each record. */
  readonly width: number;
  readonly columns: readonly CsvColumn[];
  /** Indexes of fields that must be empty, because all columns are wanted and these have no name. */
  readonly unnamed: readonly number[];
}

/** The start of a file as whole lines, each with its newline. */
interface Head {
  readonly request: PlanRequest;
  readonly newline: "\n" | "\r";
  readonly lines: readonly string[];
}

/** One way to read the start of a file. */
interface Reading {
  readonly dialect: Dialect;
  readonly names: readonly string[];
  /** Indexes of the header's first line, and of the first line after it. */
  readonly line: number;
  readonly dataLine: number;
  /** Returns the fields of the first records after the header. */
  records(): string[][];
}

/** Returns the layout of a file, or `undefined` if the file is empty. */
export async function csvLayout(request: PlanRequest): Promise<CsvLayout | undefined> {
  const limit = request.options.maxRecordSize ?? MAX_RECORD_BYTES;
  const sample = await sampleText(request, limit);
  try {
    return layoutOf(request, sample);
  } catch (error) {
    // The header may lie beyond the first sample.
    if (sample.isWhole || !(error instanceof BadFileError)) throw error;
    return layoutOf(request, await sampleText(request, limit, Math.max(limit, MAX_RECORD_BYTES)));
  }
}

function layoutOf(request: PlanRequest, { layout, bytes, isWhole }: Sample): CsvLayout | undefined {
  const { options, file } = request;
  // Files with CR line ends can have LF inside quotes, so the first line end outside quotes decides.
  const raw = bytes.toString("latin1");
  const newline = /^[^\r\n]*\r+[^\r\n]/.test(raw.replace(/"[^"]*"/g, "x")) ? "\r" : "\n";
  const lines = new TextDecoder(layout.encoding, { ignoreBOM: true }).decode(bytes).split(newline)
    .slice(0, isWhole ? undefined : -1).map((line) => line + newline);
  const head: Head = { request, newline, lines };

  let first = options.skipLines ?? 0;
  const declared = /^"?sep=([\t -~])"?\r?\n?$/i.exec(lines[first] ?? "")?.[1]; // a hint for Excel
  if (declared !== undefined) first++;
  const given = options.delimiter ?? declared;
  first = lines.findIndex((line, index) => index >= first && !/^[\s,;|]*$/.test(line));
  if (first < 0 && isWhole) return undefined;
  if (first < 0) {
    const reason =
      `no line ends in the first ${bytes.length} bytes of data. If that is right, raise maxRecordSize.`;
    throw new BadFileError(file, undefined, reason);
  }

  const reading = chooseReading(head, first, given === undefined ? DELIMITERS : [given]);
  let offset = 0;
  for (let line = 0; line < reading.dataLine; line++) offset = raw.indexOf(newline, offset) + 1 || raw.length;
  const columns = columnsOf(head, reading);
  refuseDataAbove(head, first, reading, columns);
  const used = new Set(columns.map(({ index }) => index));
  return {
    ...layout,
    ...reading.dialect,
    dataStart: layout.dataStart + offset,
    width: reading.names.length,
    columns,
    unnamed: options.columns ? [] : [...reading.names.keys()].filter((index) => !used.has(index)),
  };
}

/** Finds the header: the first line with all wanted columns, or without `columns` the first line. */
function chooseReading(head: Head, first: number, delimiters: readonly string[]): Reading {
  const { columns, header } = head.request.options;
  const readingsAt = (line: number) =>
    delimiters.flatMap((delimiter) => readingAt(head, line, delimiter) ?? []);
  const wanted = Object.keys(columns ?? {});
  if (columns !== undefined && header === undefined) {
    let closest: { reading: Reading; score: number } | undefined;
    for (let line = first; line < first + TITLE_LINES; line++) {
      const complete = readingsAt(line).filter((reading) => {
        const search = nameSearch(reading.names);
        const found = wanted.filter((name) => search(name).length > 0).length;
        const score = found + (line === first ? 1 - 1 / reading.names.length : 0);
        if (closest === undefined || score > closest.score) closest = { reading, score };
        return found === wanted.length;
      });
      if (complete.length > 0) return chooseDelimiter(head, complete);
    }
    if (closest !== undefined) return closest.reading; // `columnsOf` says what it lacks
  }
  const readings = readingsAt(first);
  if (readings.length === 0) throw refusal(head, first, "the header has a misplaced or unclosed quote.");
  return chooseDelimiter(head, readings);
}

/** Chooses among readings of the same line that differ in their delimiter. */
function chooseDelimiter(head: Head, readings: readonly Reading[]): Reading {
  const { columns, delimiter } = head.request.options;
  const fits = (reading: Reading) =>
    reading.records().filter((r) => r.length === reading.names.length).length;
  const split = readings.filter(({ names }) => names.length > 1);
  if (split.length > 0) {
    const [best, second] = split.sort((a, b) => fits(b) - fits(a)) as [Reading, Reading?];
    if (second === undefined || fits(best) > fits(second)) return best;
    const both = [best, second].map(({ dialect }) => quoted(dialect.delimiter)).join(" or ");
    throw refusal(head, best.line, `the delimiter could be ${both}. Pass the option delimiter.`);
  }
  const [only] = readings as [Reading];
  if (delimiter !== undefined) return only;
  // In a single column of numbers, a comma belongs to the number.
  if (Object.values(columns ?? {}).some((type) => parseType(type).base === "number")) {
    return readings.find((reading) => reading.dialect.delimiter === ";") ?? only;
  }
  if (readings.some((reading) => reading.records().filter((r) => r.length > 1).length > fits(reading))) {
    const reason =
      "the header has one field, but the rows have more. If the line is a title, pass columns or " +
      "skipLines. Otherwise pass delimiter.";
    throw refusal(head, only.line, reason);
  }
  return only;
}

function readingAt({ lines, newline, request }: Head, line: number, delimiter: string): Reading | undefined {
  const { header } = request.options;
  const parts = lines[line]?.split(delimiter) ?? [];
  const isPadded = delimiter !== " " && parts.length > 1 &&
    parts.slice(1).every((part) => /^ +\S/.test(part));
  const dialect = { delimiter, newline, isPadded: isPadded && header === undefined };
  const syntax = new CsvSyntax(dialect);
  const text = lines.slice(line).join("");
  const end = header === undefined ? syntax.recordEnd(text, 0) : 0;
  const names = header ?? (end < 0 ? undefined : syntax.fieldsOf(text.slice(0, end)));
  if (names === undefined) return undefined;
  let records: string[][] | undefined;
  return {
    dialect,
    names: names.map((name) => name.trim()),
    line,
    dataLine: line + text.slice(0, end).split(newline).length - 1,
    records() {
      if (records !== undefined) return records;
      records = [];
      for (let at = end, next; records.length < SAMPLE_RECORDS && (next = syntax.recordEnd(text, at)) > 0;) {
        const record = text.slice(at, at = next);
        if (!syntax.isBlank(record)) records.push(syntax.fieldsOf(record) ?? []);
      }
      return records;
    },
  };
}

function columnsOf(head: Head, { names, line, records }: Reading): CsvColumn[] {
  const { options, firstLayout } = head.request;
  const hint = options.header === undefined && names.some((name) => name.includes("\ufffd"))
    ? 'the header is not valid UTF-8. Pass the file\'s encoding, such as { encoding: "windows-1252" }.'
    : undefined;
  if (options.columns === undefined) {
    if (hint !== undefined) throw refusal(head, line, hint);
    // A first column without a name is the index that pandas and R write.
    const named = [...names.entries()].filter(([index, name]) => name !== "" || index === 0);
    if (new Set(named.map(([, name]) => name)).size < named.length) {
      const twice = named.find(([index, name]) => names.indexOf(name) < index)?.[1] ?? "";
      const advice = "Pass columns, or new names with header and { skipLines: 1 }.";
      throw refusal(head, line, `the file has more than one column ${quoted(twice)}. ${advice}`);
    }
    // Files that spell the same header differently give rows with the first file's spelling.
    const known = (firstLayout as CsvLayout | undefined)?.columns.flatMap(({ name }) => name || []) ?? [];
    const places = locateColumns(names, known);
    if (typeof places === "string") {
      const advice = "Each file needs a header with the first file's columns. Pass columns to read fewer.";
      throw refusal(head, line, `${places} ${advice}`);
    }
    const spelling = new Map(places.map((index, i) => [index, known[i]]));
    return named.map(([index, name]) => (
      { name: spelling.get(index) ?? name, index, type: "string", decimal: undefined }
    ));
  }
  const indexes = locateColumns(names, Object.keys(options.columns));
  if (typeof indexes === "string") {
    throw refusal(head, line, hint ?? `${indexes} For a file without a header, pass the option header.`);
  }
  return Object.entries(options.columns).map(([name, type], position) => {
    const index = indexes[position] as number;
    const fields = () =>
      records().flatMap((record) => record.length === names.length ? record[index] ?? [] : []);
    const isNumber = parseType(type).base === "number";
    return { name, index, type, decimal: isNumber ? options.decimal ?? decimalOf(fields()) : undefined };
  });
}

/** Lines above the header are dropped as a title, so none of them may be a complete row. */
function refuseDataAbove(head: Head, first: number, reading: Reading, columns: readonly CsvColumn[]): void {
  const syntax = new CsvSyntax(reading.dialect);
  for (let line = first; line < reading.line; line++) {
    const fields = syntax.fieldsOf(head.lines[line] ?? "");
    const isRow = fields?.length === reading.names.length &&
      columns.every(({ index, type, decimal }) =>
        fields[index] &&
        !(converterOf(type, decimal, reading.dialect.delimiter)(fields[index]) instanceof BadValue)
      ) && fields.filter((field) => field !== "").length >= Math.min(2, fields.length);
    if (isRow) {
      const advice = `If it is a title, pass { skipLines: ${reading.line} }.`;
      throw refusal(
        head,
        line,
        `this looks like a row, but the header is on line ${reading.line + 1}. ${advice}`,
      );
    }
  }
}

function refusal({ request }: Head, line: number, reason: string): Error {
  return new BadFileError(request.file, `line ${line + 1}`, reason);
}
