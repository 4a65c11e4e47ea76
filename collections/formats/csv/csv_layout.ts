/**
 * Works out a CSV file's delimiter, header and decimal separators from its first records. Where these allow
 * two readings, it refuses the file and names the option that decides.
 */

import { BadValue, locateColumns, nameSearch, parseType } from "../common/columns.ts";
import { mayBeRow } from "./csv_header.ts";
import { CsvSyntax, type Dialect } from "./csv_syntax.ts";
import { converterOf, hasSeparator, type NumberForm, numberFormOf } from "./csv_values.ts";
import type { ColumnType } from "../common/format.ts";
import { unescapeFormula } from "../common/formulas.ts";
import { BadFileError, type PlanRequest, quoted } from "../common/reader.ts";
import { refuseWebPage, type Sample, sampleText, type TextLayout } from "../common/text_file.ts";

/** Finding a block's boundary may read this far ahead, so it is lower than the limit for lines. */
const MAX_RECORD_BYTES = 2 * 1024 * 1024;
const DELIMITERS = [",", ";", "\t", "|", "\x01"];
/** Number of lines in which a header is looked for. */
const TITLE_LINES = 50;
/** Number of records that show the delimiter and the decimal separators. */
const SAMPLE_RECORDS = 200;

/** Ends a message about a quote that may be ordinary text. */
export const QUOTE_ADVICE =
  " If quotes are ordinary text in this file, pass { quote: false }; if a backslash " +
  'escapes them, { escape: "\\\\" }.';

/** A column to read. */
export interface CsvColumn {
  readonly name: string;
  /** The index of its field; -1 if the file lacks it. */
  readonly index: number;
  readonly type: ColumnType;
  readonly numbers: NumberForm;
}

/** How to read a CSV file. */
export interface CsvLayout extends TextLayout, Dialect {
  /** Number of fields in each record. */
  readonly width: number;
  readonly columns: readonly CsvColumn[];
  /** Indexes of fields that must be empty, because they have no name and their values would be lost. */
  readonly unnamed: readonly number[];
  /** The names in the file's header; empty if it has none. */
  readonly header: readonly string[];
  /** Whether a Bag has written the file, so that no row can show a guess to be wrong. */
  readonly isOwn: boolean;
  /** Whether a `'` before a formula is removed. */
  readonly isEscaped: boolean;
}

/** The start of a file as whole lines, each with its newline. */
interface Head {
  readonly request: PlanRequest;
  readonly newline: "\n" | "\r";
  readonly lines: readonly string[];
  /** Set if the option `header` says that the file has none: the names of its columns, or false. */
  readonly header: readonly string[] | false | undefined;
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
  refuseWebPage(request.file, sample);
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
  const newline = /^[^\r\n]*\r+[^\r\n]/.test(options.quote === false ? raw : raw.replace(/"[^"]*"/g, "x"))
    ? "\r"
    : "\n";
  const lines = new TextDecoder(layout.encoding, { ignoreBOM: true }).decode(bytes).split(newline)
    .slice(0, isWhole ? undefined : -1).map((line) => line + newline);
  const header = options.header === true ? undefined : options.header;
  const head: Head = { request, newline, lines, header };

  let first = options.skipLines ?? 0;
  const declared = /^"?sep=([\t -~])"?\r?\n?$/i.exec(lines[first] ?? "")?.[1]; // a hint for Excel
  if (declared !== undefined) first++;
  const given = options.delimiter ?? declared;
  const isIgnored = (line: string) =>
    /^[\s,;|]*$/.test(line) || (options.comment !== undefined && line.startsWith(options.comment));
  first = lines.findIndex((line, index) => index >= first && !isIgnored(line));
  if (first < 0 && isWhole) return undefined;
  if (first < 0) {
    const reason =
      `no line ends in the first ${bytes.length} bytes of data. If that is right, raise maxRecordSize.`;
    throw new BadFileError(file, undefined, reason);
  }

  const reading = chooseReading(head, first, given === undefined ? DELIMITERS : [given]);
  refuseRowAsHeader(head, reading);
  let offset = 0;
  for (let line = 0; line < reading.dataLine; line++) offset = raw.indexOf(newline, offset) + 1 || raw.length;
  const columns = columnsOf(head, reading);
  refuseDataAbove(head, first, reading, columns);
  if (!request.isOwn && header === undefined) refuseDoubtfulHeader(head, reading);
  const { names } = reading;
  const width = widthOf(reading);
  const used = new Set(columns.map(({ index }) => index));
  const firstUnnamed = options.columns === undefined ? 0 : names.length;
  return {
    ...layout,
    ...reading.dialect,
    dataStart: layout.dataStart + offset,
    headerLines: reading.dataLine,
    width,
    columns,
    unnamed: Array.from({ length: width }, (_, index) => index).filter((index) =>
      index >= firstUnnamed && !used.has(index)
    ),
    header: header === undefined ? names : [],
    isOwn: request.isOwn,
    isEscaped: options.escapeFormulas ?? request.isEscaped,
  };
}

/** Returns the number of fields in a record. Either the header or all rows may end with a delimiter. */
function widthOf({ names, records }: Reading): number {
  const all = (test: (record: readonly string[]) => boolean) => records().length > 0 && records().every(test);
  if (all((record) => record.length === names.length + 1 && record.at(-1) === "")) return names.length + 1;
  const isHeaderLonger = names.length > 1 && names.at(-1) === "" &&
    all(({ length }) => length === names.length - 1);
  return isHeaderLonger ? names.length - 1 : names.length;
}

/** Refuses a first line that could be a row, unless the options or a manifest show that it is the header. */
function refuseRowAsHeader(head: Head, { names, records, line }: Reading): void {
  const { options, isOwn, folderColumns, firstLayout } = head.request;
  const inFolders = nameSearch(folderColumns);
  // Where names are known, from the options or the first file, a line without them is refused later.
  const hasNames = firstLayout !== undefined && options.columns === undefined ||
    Object.keys(options.columns ?? options.types ?? {}).some((name) => inFolders(name).length === 0);
  if (isOwn || options.header !== undefined || hasNames || !mayBeRow(names, records, options)) return;
  const reason = "this line could be a row or the header, because it has numbers or dates as a row would. " +
    "If it is a row, pass { header: false }, which names the columns column0, column1 and so on, or give " +
    "header a list of names. If it is the header, pass { header: true }.";
  throw refusal(head, line, reason);
}

/** Refuses a header that the lines below it show to be something else. */
function refuseDoubtfulHeader(head: Head, { names, line, dataLine, dialect, records }: Reading): void {
  const { columns, skipLines, delimiter, comment } = head.request.options;
  const isName = (field: string) => field !== "" && !isNumeric(field);
  if (columns !== undefined && skipLines === undefined) {
    const [syntax, wanted] = [new CsvSyntax(dialect), Object.keys(columns)];
    const own = nameSearch(names);
    // A title has empty or numeric fields where a later line, which also has the wanted names, has none.
    const better = names.every((name, index) => isName(name) || index === 0 && name === "")
      ? -1
      : head.lines.slice(dataLine, line + TITLE_LINES).findIndex((text) => {
        const fields = syntax.fieldsOf(text)?.map((field) => field.trim()) ?? [];
        const search = nameSearch(fields);
        return fields.filter(isName).length > names.filter(isName).length &&
          wanted.every((name) => own(name).length === 0 || search(name).length > 0);
      });
    if (better < 0) return;
    throw refusal(
      head,
      line,
      `this line or line ${dataLine + better + 1} could be the header. Pass { skipLines: ${line} } or ` +
        `{ skipLines: ${dataLine + better} }.`,
    );
  }
  if (columns !== undefined || skipLines !== undefined) return;
  const [text = "", next = ""] = head.lines.slice(line, line + 2);
  const hasDelimiters = records().some((record) =>
    DELIMITERS.some((one) => record.join(dialect.delimiter).includes(one))
  );
  if (
    comment === undefined && text.startsWith("#") &&
    (names.length === 1 ? hasDelimiters : /^#\s/.test(text) && /^#\s/.test(next))
  ) {
    throw refusal(head, line, 'this looks like a comment. Pass { comment: "#" }, or else { skipLines: 0 }.');
  }
  const words = (field = "") => field.trim().split(/ +/);
  const isSpaced = delimiter === undefined && names.length === 1 && words(names[0]).length > 1 &&
    records().length > 0 &&
    records().every(([field]) =>
      words(field).length === words(names[0]).length &&
      words(field).filter(isNumeric).length >= (words(field).length > 2 ? 1 : 2)
    );
  if (isSpaced) {
    throw refusal(
      head,
      line,
      'the delimiter could be a space. Pass { delimiter: " " }, or else { delimiter: "," }.',
    );
  }
}

function isNumeric(field: string): boolean {
  return /^[+-]?[\d.,]+$/.test(field);
}

/** Finds the header: the first line with all wanted columns, or without `columns` the first line. */
function chooseReading(head: Head, first: number, delimiters: readonly string[]): Reading {
  const [{ header }, { columns }] = [head, head.request.options];
  const readingsAt = (line: number) =>
    delimiters.flatMap((delimiter) => readingAt(head, line, delimiter) ?? []);
  const wanted = Object.keys(columns ?? {}).filter((name) => !head.request.folderColumns.includes(name));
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
    if (closest !== undefined) return closest.reading; // `columnsOf` says what it lacks, unless it may
  }
  const readings = readingsAt(first);
  if (readings.length === 0) {
    throw refusal(
      head,
      first,
      `the ${header === false ? "row" : "header"} has a misplaced or unclosed quote.${QUOTE_ADVICE}`,
    );
  }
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
  if (Object.values(columns ?? {}).some(hasSeparator)) {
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

function readingAt(head: Head, line: number, delimiter: string): Reading | undefined {
  const { lines, newline, request, header } = head;
  const { quote: given = '"', comment = "", escapeFormulas = request.isEscaped } = request.options;
  const quote = given || "";
  const parts = lines[line]?.split(delimiter) ?? [];
  const isPadded = delimiter !== " " && parts.length > 1 &&
    parts.slice(1).every((part) => /^ +\S/.test(part));
  const dialect = {
    delimiter,
    newline,
    isPadded: isPadded && header === undefined,
    quote,
    escape: request.options.escape ?? quote,
    comment,
  };
  const syntax = new CsvSyntax(dialect);
  const text = lines.slice(line).join("");
  const firstEnd = syntax.recordEnd(text, 0);
  const fields = firstEnd < 0 ? undefined : syntax.fieldsOf(text.slice(0, firstEnd));
  const names = header === false ? fields?.map((_, index) => defaultName(index)) : header ?? fields;
  const end = header === undefined ? firstEnd : 0;
  if (names === undefined) return undefined;
  let records: string[][] | undefined;
  return {
    dialect,
    names: names.map((name) =>
      (escapeFormulas && header === undefined ? unescapeFormula(name) : name).trim()
    ),
    line,
    dataLine: line + text.slice(0, end).split(newline).length - 1,
    records() {
      if (records !== undefined) return records;
      records = [];
      for (let at = end, next; records.length < SAMPLE_RECORDS && (next = syntax.recordEnd(text, at)) > 0;) {
        const record = text.slice(at, at = next);
        if (!syntax.isBlank(record) && !syntax.isComment(record)) records.push(syntax.fieldsOf(record) ?? []);
      }
      return records;
    },
  };
}

/** Returns the name of a column that has none, as in DuckDB. */
function defaultName(index: number): string {
  return `column${index}`;
}

function columnsOf(head: Head, reading: Reading): CsvColumn[] {
  const { names, line, records, dialect } = reading;
  const { options, firstLayout, folderColumns, isOwn } = head.request;
  const hint = head.header === undefined && names.some((name) => name.includes("\ufffd"))
    ? 'the header is not valid UTF-8. Pass the file\'s encoding, such as { encoding: "windows-1252" }.'
    : undefined;
  const width = widthOf(reading);
  const numbersAt = (index: number): NumberForm => {
    if (options.decimal !== undefined) return { decimal: options.decimal };
    const fields = records().flatMap((record) => record.length === width ? record[index] ?? [] : []);
    return numberFormOf(fields, dialect.delimiter === "," || isOwn);
  };
  if (options.columns === undefined) {
    if (hint !== undefined) throw refusal(head, line, hint);
    // A first column without a name is the index that pandas and R write.
    const named = [...names.entries()].filter(([index, name]) => name !== "" || index === 0);
    if (new Set(named.map(([, name]) => name)).size < named.length) {
      const twice = named.find(([index, name]) => names.indexOf(name) < index)?.[1] ?? "";
      const advice = "Pass columns, or new names with header and { skipLines: 1 }.";
      throw refusal(head, line, `the file has more than one column ${quoted(twice)}. ${advice}`);
    }
    // Columns may have been added or dropped over time. A file that differs in both ways is another table.
    const known = (firstLayout as CsvLayout | undefined)?.header.filter((name) => name !== "") ?? [];
    const places = locateColumns(names, known);
    if (
      typeof places === "string" &&
      typeof locateColumns(known, named.flatMap(([, name]) => name || [])) === "string"
    ) {
      const advice = "Each file needs a header with the first file's columns. Pass columns to read fewer.";
      throw refusal(head, line, `${places} ${advice}`);
    }
    const final = options.isForTable && names[0] === "" ? names.with(0, defaultName(0)) : names;
    const search = nameSearch(final);
    const declared = new Map(
      Object.entries(options.types ?? {}).map(([name, type]) => {
        const [index, second] = search(name);
        if (second !== undefined) throw refusal(head, line, locateColumns(final, [name]) as string);
        return [index, { name, type }];
      }),
    );
    return named.map(([index]) => {
      const { name, type } = declared.get(index) ??
        { name: final[index] as string, type: textType(options) };
      const mayHaveNumbers = declared.has(index) ? hasSeparator(type) : options.inferTypes === true;
      return { name, index, type, numbers: mayHaveNumbers ? numbersAt(index) : {} };
    });
  }
  const search = nameSearch(names);
  const all = Object.entries(options.columns);
  const isAny = all.some(([name]) => search(name).length > 0) ||
    all.every(([name]) => folderColumns.includes(name));
  const mayLack = ([name, type]: [string, ColumnType]) =>
    folderColumns.includes(name) || parseType(type).isNullable;
  const present = all.filter((column) => search(column[0]).length > 0 || !isAny || !mayLack(column)).map((
    [name],
  ) => name);
  const indexes = locateColumns(names, present);
  if (typeof indexes === "string") {
    const advice = firstLayout === undefined ? "" : ' If only some files have it, add "?" to its type.';
    throw refusal(
      head,
      line,
      hint ?? `${indexes}${advice} For a file without a header, pass the names of its columns as header.`,
    );
  }
  const places = new Map(present.map((name, i) => [name, indexes[i]]));
  return all.map(([name, type]) => {
    const index = places.get(name) ?? -1;
    return { name, index, type, numbers: hasSeparator(type) ? numbersAt(index) : {} };
  });
}

/** Returns the type in which a column is read that is neither declared nor inferred. */
export function textType({ inferTypes }: PlanRequest["options"]): ColumnType {
  return inferTypes === true ? "string?" : "string";
}

/** Lines above the header are dropped as a title, so none of them may be a complete row. */
function refuseDataAbove(head: Head, first: number, reading: Reading, columns: readonly CsvColumn[]): void {
  const syntax = new CsvSyntax(reading.dialect);
  for (let line = first; line < reading.line; line++) {
    const fields = syntax.fieldsOf(head.lines[line] ?? "");
    const isRow = fields?.length === reading.names.length &&
      !syntax.isComment(head.lines[line] ?? "") &&
      columns.every(({ index, type, numbers }) =>
        index < 0 ||
        fields[index] &&
          !(converterOf(type, { ...head.request.options, ...numbers })(fields[index]) instanceof BadValue)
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
