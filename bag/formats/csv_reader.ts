/**
 * Reads CSV. Runs of regular records are parsed by uDSV; every other record is examined on its own, and is
 * read, ignored as blank, or reported.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { initParser } from "udsv";
import { BadValue, rowTemplate } from "./columns.ts";
import { type CsvLayout, csvLayout } from "./csv_layout.ts";
import { CsvSyntax } from "./csv_syntax.ts";
import { type Converter, converterOf } from "./csv_values.ts";
import { quoted, type Reader } from "./reader.ts";
import { blocksOf } from "./text_file.ts";
import { TextSplit } from "./text_split.ts";

/** Reads CSV files with a header, or with the names in the option `header`. */
export const csvReader: Reader = {
  async plan(request) {
    const layout = await csvLayout(request);
    return layout === undefined ? [] : blocksOf(request, layout);
  },

  async *read(storage, split, onSkip) {
    const layout = split.layout as CsvLayout;
    const { newline, maxRecordSize } = layout;
    const syntax = new CsvSyntax(layout);
    const parser = new RecordParser(syntax, layout);
    const findBoundary = (window: string, endsFile: boolean) =>
      syntax.findBoundary(window, endsFile, maxRecordSize);
    const input = new TextSplit(storage, split, findBoundary, onSkip);
    /** A record whose quoted field continues in the next piece, and the line on which it begins. */
    let open = "";
    let openLine = 0;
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
      const { rows, faults, end } = parser.parse(text);
      let [line, counted] = [openLine, 0];
      for (const { position, reason, isFatal } of faults) {
        line += count(text.slice(counted, counted = position), newline);
        if (isFatal) throw await input.fault(line, reason);
        await input.badRow(line, reason);
      }
      yield rows;
      input.line += count(piece, newline);
      open = text.slice(end);
      openLine = input.line - count(open, newline);
    }
    // This check also proves that the next split begins at a record boundary.
    if (open !== "") {
      const reason =
        `a quote is not closed within ${maxRecordSize} bytes (maxRecordSize), or before the file ends.`;
      throw await input.fault(openLine, reason);
    }
  },
};

/** A record that can't be read, and its position in the text. */
interface Fault {
  readonly position: number;
  readonly reason: string;
  /** Whether skipping the record could lose good rows. */
  readonly isFatal: boolean;
}

interface Parsed {
  readonly rows: unknown[];
  readonly faults: Fault[];
  /** Where the complete records end. */
  end: number;
}

class RecordParser {
  readonly #syntax: CsvSyntax;
  readonly #layout: CsvLayout;
  readonly #template: Record<string, unknown>;
  readonly #columns: readonly { name: string; index: number; convert: Converter }[];
  /** For each line end that the file may use: its regular record, and a parser for runs of those. */
  readonly #runs: readonly { record: RegExp; split: (text: string) => string[][] }[];

  constructor(syntax: CsvSyntax, layout: CsvLayout) {
    const { columns, delimiter, newline, width } = layout;
    this.#syntax = syntax;
    this.#layout = layout;
    this.#template = rowTemplate(columns.map(({ name }) => name));
    this.#columns = columns.map(({ name, index, type, decimal }) => (
      { name, index, convert: converterOf(type, decimal, delimiter) }
    ));
    this.#runs = (newline === "\n" ? ["\n", "\r\n"] : ["\r"]).map((row) => {
      const cols = new Array(width).fill({ name: "", type: "s" });
      const schema = { skip: 0, col: delimiter, row, encl: '"', esc: '"', trim: false, cols };
      const { stringArrs } = initParser(schema);
      return { record: syntax.regularRecord(width, row), split: (text) => stringArrs(text) };
    });
  }

  /** Parses the complete records of `text`, which begins with a record and ends with a newline. */
  parse(text: string): Parsed {
    const parsed: Parsed = { rows: [], faults: [], end: 0 };
    while (parsed.end < text.length && (this.#parseRun(text, parsed) || this.#parseOne(text, parsed)));
    return parsed;
  }

  #parseRun(text: string, parsed: Parsed): boolean {
    for (const { record, split } of this.#runs) {
      const starts = [record.lastIndex = parsed.end];
      while (record.test(text)) starts.push(record.lastIndex);
      if (starts.length === 1) continue;
      const records = split(text.slice(parsed.end, parsed.end = starts.at(-1) as number));
      for (let i = 0; i < records.length; i++) this.#add(records[i] as string[], starts[i] as number, parsed);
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
    if (this.#syntax.isBlank(record) || /^\cZ\s*$/.test(record)) return true; // DOS ends files with Ctrl-Z
    const fields = this.#syntax.fieldsOf(record);
    if (fields?.length === width) this.#add(fields, position, parsed);
    else {
      const reason = fields === undefined
        ? 'the row has a misplaced quote or line break. Inside quotes, a quote must be written as "".'
        : `the row has ${fields.length} ${fields.length === 1 ? "field" : "fields"} instead of ${width}.`;
      // If a bad record has several lines, a stray quote may have joined good rows to it.
      parsed.faults.push({ position, reason, isFatal: count(record, newline) > 1 });
    }
    return true;
  }

  #add(fields: readonly string[], position: number, { rows, faults }: Parsed): void {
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
        `column ${index + 1} has a value but no name. If the first line is a title, pass columns or ` +
        "skipLines.";
      faults.push({ position, reason, isFatal: true });
      return;
    }
    rows.push(row);
  }
}

function count(text: string, character: string): number {
  let found = 0;
  for (let at = -1; (at = text.indexOf(character, at + 1)) >= 0;) found++;
  return found;
}
