/**
 * Reads CSV. Runs of regular records are parsed by uDSV; every other record is examined on its own, and is
 * read, ignored as blank, or reported.
 */

import { Buffer } from "node:buffer";
import { initParser } from "udsv";
import { BadValue, parseType, rowTemplate } from "../common/columns.ts";
import { type CsvColumn, type CsvLayout, csvLayout, QUOTE_ADVICE } from "./csv_layout.ts";
import { unifyCsv } from "./csv_schema.ts";
import { fieldShaper, inferredConverter } from "./csv_shapes.ts";
import { CsvSyntax } from "./csv_syntax.ts";
import { type Converter, converterOf } from "./csv_values.ts";
import type { ColumnType, ReadCsvOptions, Split } from "../common/format.ts";
import { unescapeFormula } from "../common/formulas.ts";
import { quoted, type Reader } from "../common/reader.ts";
import { type Shape, typeOfShape } from "../common/shapes.ts";
import { blocksOf } from "../common/text_file.ts";
import { type BoundaryFinder, cutText, invalidText, TextSplit } from "../common/text_split.ts";

/** To find where a sample begins, quoted fields are taken to be shorter. A proof may read megabytes. */
const SAMPLE_RECORD_BYTES = 8192;
const EMPTY_BATCH_ROWS = 4096;

/** Reads CSV files with a header, or with the names in the option `header`. */
export const csvReader: Reader = {
  async plan(request) {
    const layout = await csvLayout(request);
    return layout === undefined ? [] : blocksOf(request, layout);
  },

  unify: unifyCsv,

  columnsOf: (split) =>
    csvColumnsOf(split).map(({ name, type, index }) => ({ name, type, isInFile: index >= 0 })),

  samplerOf({ layout, options }, samples) {
    const columns = (layout as CsvLayout).columns.filter(({ type }) => type === "string?")
      .map(({ name, numbers }) => ({ name, shapeOf: fieldShaper({ ...options, ...numbers }) }));
    return (rows) => {
      for (const { name, shapeOf } of columns) {
        const sample = samples.of(name);
        for (let i = 0; i < rows.length && !sample.isText; i++) { // hot: per value
          const field = rows[i]?.[name] as string | null ?? "";
          if (!sample.has(field)) sample.add(field, shapeOf(field));
        }
      }
    };
  },

  cut: (storage, split, size) => cutText(storage, split, size, csvFinderOf(split)),

  async *read(storage, split, onSkip) {
    const layout = split.layout as CsvLayout;
    const { newline, maxRecordSize } = layout;
    const syntax = new CsvSyntax(layout);
    const parser = new RecordParser(syntax, split);
    const input = new TextSplit(storage, split, csvFinderOf(split), onSkip);
    /** A record whose quoted field continues in the next piece, and the line on which it begins. */
    let open = "";
    let openLine = 0;
    // Spreadsheets leave empty rows at the end of a file. So these wait for a row that has a value.
    const dropsLastRows = split.options.inferTypes === true && !layout.isOwn;
    let waiting = 0;
    for await (const piece of input.pieces()) {
      if (open === "") openLine = input.line;
      else {
        const end = syntax.recordEnd(piece, 0, true);
        if (Buffer.byteLength(open) + (end < 0 ? piece.length : end) > maxRecordSize) {
          throw await input.overlong(openLine, "a quote is not closed, or the record");
        }
        if (end < 0) {
          open += piece;
          input.line += count(piece, newline);
          continue;
        }
      }
      const text = open + piece;
      const { rows, starts, faults, end, emptyRows } = parser.parse(text);
      let [line, counted] = [openLine, 0];
      for (const { position, reason, isFatal } of faults) {
        line += count(text.slice(counted, counted = position), newline);
        if (isFatal) throw await input.fault(line, reason);
        await input.badRow(line, reason);
      }
      if (dropsLastRows) {
        rows.length -= emptyRows;
        if (rows.length > 0) yield* parser.emptyRows(waiting);
        waiting = (rows.length > 0 ? 0 : waiting) + emptyRows;
      }
      yield input.located(rows, lineFinder(text, starts, openLine, newline));
      input.line += count(piece, newline);
      open = text.slice(end);
      openLine = input.line - count(open, newline);
    }
    if (split.sampleSize !== undefined) return;
    if (waiting > 0 && !await input.isFollowedOnlyBy((text) => syntax.isBlank(text))) {
      yield* parser.emptyRows(waiting);
    }
    // This check also proves that the next split begins at a record boundary.
    if (open !== "") {
      const reason =
        `a quote is not closed within ${maxRecordSize} bytes (maxRecordSize), or before the file ends.${QUOTE_ADVICE}`;
      throw await input.fault(openLine, reason);
    }
  },
};

/** Returns the columns of a split. Those that have an inferred type also have its shape. */
export function csvColumnsOf(
  { layout, inferred }: Pick<Split, "layout" | "inferred">,
): (CsvColumn & { readonly shape?: Shape })[] {
  return (layout as CsvLayout).columns.map((column) => {
    const shape = inferred?.get(column.name);
    return shape === undefined ? column : { ...column, shape, type: typeOfShape(shape) as ColumnType };
  });
}

/** Returns a function that finds the line of a record in `text`. It is fastest for ascending indexes. */
function lineFinder(
  text: string,
  starts: readonly number[],
  firstLine: number,
  newline: string,
): (index: number) => number {
  let [position, line] = [0, firstLine];
  return (index) => {
    const start = starts[index] as number;
    if (start < position) [position, line] = [0, firstLine];
    for (; position < start; line++) position = text.indexOf(newline, position) + 1;
    return line;
  };
}

/** Returns the function that finds where the records of a split begin. */
export function csvFinderOf(split: Split): BoundaryFinder {
  const layout = split.layout as CsvLayout;
  const syntax = new CsvSyntax(layout);
  const limit = split.sampleSize === undefined ? layout.maxRecordSize : SAMPLE_RECORD_BYTES;
  return (window, endsFile) => syntax.findBoundary(window, endsFile, limit);
}

/** A record that can't be read, and its position in the text. */
interface Fault {
  readonly position: number;
  readonly reason: string;
  /** Whether skipping the record could lose good rows. */
  readonly isFatal: boolean;
}

interface Parsed {
  readonly rows: unknown[];
  /** The position of each row in the text. */
  readonly starts: number[];
  readonly faults: Fault[];
  /** How many of the last rows have only empty fields. */
  emptyRows: number;
  /** Where the complete records end. */
  end: number;
}

class RecordParser {
  readonly #syntax: CsvSyntax;
  readonly #layout: CsvLayout;
  readonly #options: ReadCsvOptions;
  readonly #template: Record<string, unknown>;
  /** Whether a record of empty fields is a row of nulls, and not an empty row of a spreadsheet. */
  readonly #keepsEmptyRows: boolean;
  readonly #columns: readonly { name: string; index: number; convert: Converter }[];
  /** For each line end that the file may use: its regular record, and a parser for runs of those. */
  readonly #runs: readonly { record: RegExp; split: (text: string) => string[][] }[];

  constructor(syntax: CsvSyntax, split: Split) {
    const [layout, options, columns] = [split.layout as CsvLayout, split.options, csvColumnsOf(split)];
    const { delimiter, newline, width, isEscaped } = layout;
    this.#syntax = syntax;
    this.#layout = layout;
    this.#options = options;
    this.#template = rowTemplate(columns.map(({ name }) => name));
    for (const { name, type } of columns) {
      if (options.columns === undefined && type === "string") this.#template[name] = "";
    }
    const present = columns.filter(({ index }) => index >= 0);
    this.#keepsEmptyRows = present.every(({ type }) => parseType(type).isNullable);
    this.#columns = present.map(({ name, index, type, shape, numbers }) => {
      const own = { ...options, ...numbers };
      const convert = shape === undefined ? converterOf(type, own) : inferredConverter(name, shape, own);
      return { name, index, convert: isEscaped ? (field) => convert(unescapeFormula(field)) : convert };
    });
    this.#runs = (newline === "\n" ? ["\n", "\r\n"] : ["\r"]).map((row) => {
      const cols = new Array(width).fill({ name: "", type: "s" });
      const schema = { skip: 0, col: delimiter, row, encl: '"', esc: '"', trim: false, cols };
      const { stringArrs } = initParser(schema);
      return { record: syntax.regularRecord(width, row), split: (text) => stringArrs(text) };
    });
  }

  /** Parses the complete records of `text`, which begins with a record and ends with a newline. */
  parse(text: string): Parsed {
    const parsed: Parsed = { rows: [], starts: [], faults: [], emptyRows: 0, end: 0 };
    const isIntact = text.isWellFormed(); // see `TextSplit.pieces`
    while (
      parsed.end < text.length && (isIntact && this.#parseRun(text, parsed) || this.#parseOne(text, parsed))
    );
    return parsed;
  }

  /** Yields this many rows of nulls, in batches. */
  *emptyRows(count: number): Generator<unknown[]> {
    for (let left = count; left > 0; left -= EMPTY_BATCH_ROWS) {
      yield Array.from({ length: Math.min(left, EMPTY_BATCH_ROWS) }, () => ({ ...this.#template }));
    }
  }

  #parseRun(text: string, parsed: Parsed): boolean {
    for (const { record, split } of this.#runs) {
      const starts = [record.lastIndex = parsed.end];
      while (record.test(text)) starts.push(record.lastIndex);
      if (starts.length === 1) continue;
      const run = text.slice(parsed.end, parsed.end = starts.at(-1) as number);
      const [records, hasQuotes] = [split(run), run.includes('"')];
      for (let i = 0; i < records.length; i++) { // hot: per row
        const [start, end] = [starts[i] as number, starts[i + 1] as number];
        if (hasQuotes && this.#isInDoubt(text, start, end, parsed)) continue;
        this.#add(records[i] as string[], start, parsed);
      }
      return true;
    }
    return false;
  }

  #parseOne(text: string, parsed: Parsed): boolean {
    const { width, newline } = this.#layout;
    const position = parsed.end;
    const end = this.#syntax.recordEnd(text, position);
    if (end < 0) return false;
    const record = text.slice(position, parsed.end = end);
    if (this.#syntax.isComment(record) || /^\cZ\s*$/.test(record)) return true; // DOS ends files with Ctrl-Z
    const fields = this.#syntax.fieldsOf(record);
    const isBlank = this.#syntax.isBlank(record);
    if (isBlank && !(this.#keepsEmptyRows && fields?.length === width)) return true;
    if (this.#isInDoubt(text, position, end, parsed)) return true;
    while (this.#options.shortRows === "pad" && fields !== undefined && fields.length < width) {
      fields.push("");
    }
    if (!record.isWellFormed()) {
      parsed.faults.push({ position, reason: invalidText(this.#layout), isFatal: false });
    } else if (fields?.length === width) this.#add(fields, position, parsed, isBlank);
    else {
      const reason = fields === undefined
        ? `the row has a misplaced quote or line break. Inside quotes, a quote must be written as "".${QUOTE_ADVICE}`
        : `the row has ${fields.length} ${fields.length === 1 ? "field" : "fields"} instead of ${width}.` +
          (fields.length < width ? ' To fill short rows with empty fields, pass { shortRows: "pad" }.' : "");
      // If a bad record has several lines, a stray quote may have joined good rows to it.
      const isFatal = count(record, newline) > 1;
      parsed.faults.push({ position, reason: isFatal && fields ? reason + QUOTE_ADVICE : reason, isFatal });
    }
    return true;
  }

  /** Adds a fault if a record has several lines, each of which would be a row if its quotes were text. */
  #isInDoubt(text: string, position: number, end: number, { faults }: Parsed): boolean { // hot: per row
    const { newline, delimiter, width, isOwn } = this.#layout;
    if (text.indexOf(newline, position) === end - 1 || isOwn || width < 2) return false;
    if (this.#options.quote !== undefined || this.#options.escape !== undefined) return false;
    if (text.slice(position, end - 1).split(newline).some((line) => count(line, delimiter) !== width - 1)) {
      return false;
    }
    const reason =
      "a quote joins lines that each look like a row. If quotes are ordinary text in this file, " +
      `pass { quote: false }, and otherwise { quote: '"' }.`;
    faults.push({ position, reason, isFatal: true });
    return true;
  }

  #isHeader(fields: readonly string[]): boolean { // hot: per row
    const { header, isOwn } = this.#layout;
    return header.length > 1 && fields[1] === header[1] && !isOwn &&
      fields.every((field, index) => field.trim() === (header[index] ?? ""));
  }

  #add(fields: readonly string[], position: number, parsed: Parsed, isBlank = false): void {
    const { rows, starts, faults } = parsed;
    if (this.#isHeader(fields)) {
      return void faults.push({ position, reason: "the row repeats the header.", isFatal: false });
    }
    const row = { ...this.#template };
    for (const { name, index, convert } of this.#columns) {
      const field = fields[index] as string;
      const value = convert(field);
      if (value instanceof BadValue) {
        const reason = `${quoted(field)} in the column ${quoted(name)} ${value.message}`;
        faults.push({ position, reason, isFatal: value.isAmbiguous });
        return;
      }
      row[name] = value;
    }
    for (const index of this.#layout.unnamed) {
      if (fields[index] === "") continue;
      const reason =
        `column ${index + 1} has a value but no name. Pick the named ones with columns, or name ` +
        "all with header and { skipLines: 1 }. If the first line is a title, pass columns or skipLines. " +
        "If it is a row, pass { header: false }.";
      faults.push({ position, reason, isFatal: true });
      return;
    }
    rows.push(row);
    starts.push(position);
    parsed.emptyRows = isBlank ? parsed.emptyRows + 1 : 0;
  }
}

function count(text: string, character: string): number {
  let found = 0;
  for (let at = -1; (at = text.indexOf(character, at + 1)) >= 0;) found++;
  return found;
}
