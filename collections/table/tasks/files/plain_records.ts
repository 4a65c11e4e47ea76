/**
 * Describes the *plain* records of CSV and NDJSON: those that DuckDB is known to read as a Bag does. Outside
 * of them it is more lenient: it reads `2.6` as the integer 3, `1_0` as 10, and a blank row as data.
 */

import { Buffer } from "node:buffer";
import { parseType } from "../../../formats/common/columns.ts";
import type { ReadCsvOptions, Split } from "../../../formats/common/format.ts";
import type { Declared, Field } from "../../../formats/common/parquet_columns.ts";
import { isDouble, type Shape } from "../../../formats/common/shapes.ts";
import { BadRowError } from "../../../formats/common/writer.ts";
import { ISO_CLOCK as CLOCK, ISO_DAY as DAY } from "../../../formats/csv/csv_dates.ts";
import type { CsvColumn, CsvLayout } from "../../../formats/csv/csv_layout.ts";
import { csvColumnsOf } from "../../../formats/csv/csv_reader.ts";
import { jsonFieldsOf } from "../../../formats/json_columns.ts";
import { encoderOf } from "../../../formats/parquet/parquet_encoders.ts";
import { identifier, literal, RESERVED, sqlTypeOf } from "../common/sql_text.ts";

/** How DuckDB reads the plain records of a split. */
export interface PlainReader {
  /** Whether some lines have only plain records. The text has one character for each byte of their UTF-8. */
  isPlain(text: string): boolean;
  /** The SQL for each column that the records have, by name. */
  readonly columns: ReadonlyMap<string, string>;
  /** Returns what follows `from` in the query of a file that has only such records. */
  from(path: string): string;
}

const r = String.raw;
/** The UTF-8 of a character that `trim` removes, other than LF. */
const SPACE = r`(?:[ \t\v\f\r]|\xc2\xa0|\xe1\x9a\x80|\xe2\x80[\x80-\x8a\xa8\xa9\xaf]|\xe2\x81\x9f|` +
  r`\xe3\x80\x80|\xef\xbb\xbf)`;
/** Integers that a double holds exactly, decimals, and exponents far from overflow. */
const NUMBER = r`-?(?:0|[1-9]\d{0,14})(?:\.\d{1,20})?(?:[eE][+-]?\d\d?)?`;
/** DuckDB would drop any further digits. */
const [MICROS, NANOS] = [r`(?:\.\d{1,6}0{0,3})?`, r`(?:\.\d{1,9})?`];
const TIMESTAMP = `${DAY}(?:[T ]${CLOCK}${MICROS}Z?)?`;
/** 64 bits of nanoseconds reach from 1677 to 2262. */
const TIMESTAMP_NS = `(?=1[7-9]|2[01])${DAY}(?:[T ]${CLOCK}${NANOS}Z?)?`;

type Patterns = Partial<Record<Declared["kind"], string>>;

const DATES: Patterns = {
  date: TIMESTAMP,
  day: DAY,
  "instant(us)": TIMESTAMP,
  "instant(ns)": TIMESTAMP_NS,
  "timestamp(us)": TIMESTAMP,
  "timestamp(ns)": TIMESTAMP_NS,
};
const TIMES: Patterns = { ...DATES, "time(us)": CLOCK + MICROS, "time(ns)": CLOCK + NANOS };

const INTEGER = r`-?(?:0|[1-9]\d{0,17}|[1-8]\d{18})`;
const BOOLEAN = "(?:true|false|True|False|TRUE|FALSE)";
/** Stands for the numbers of an inferred column in an expression, until `testOf` replaces it. */
const INFERRED_NUMBER = "(?#number)";
/** A double keeps any 15 digits. In an inferred column, other numbers need a further check. */
const SHORT_NUMBER = r`-?(?:0|[1-9]\d{0,8})(?:\.\d{1,6})?`;
const LONG_NUMBERS = /[\d.]{17,}(?:e[+-]?\d+)?/gi;

const CSV_VALUES: Patterns = {
  number: NUMBER,
  bigint: r`-?\d{1,18}`,
  int32: r`-?\d{1,9}`,
  boolean: `(?:${BOOLEAN}|[01])`,
  ...TIMES,
};
/** An inferred type takes fewer values than a declared one. */
const INFERRED_VALUES: Patterns = {
  ...CSV_VALUES,
  number: INFERRED_NUMBER,
  bigint: INTEGER,
  boolean: BOOLEAN,
};

const JSON_STRING = r`"[^"\\\0-\x1f]*(?:\\(?:["\\/bfnrt]|u[\da-fA-F]{4})[^"\\\0-\x1f]*)*"`;
const JSON_VALUES: Patterns = {
  string: JSON_STRING,
  number: NUMBER,
  bigint: INTEGER,
  int32: r`-?(?:0|[1-9]\d{0,8})`,
  boolean: "(?:true|false)",
  ...Object.fromEntries(Object.entries(TIMES).map(([kind, text]) => [kind, `"${text}"`])),
};
const JSON_SCALAR = r`${JSON_STRING}|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d\d?)?|true|false|null`;
/** The nesting up to which the values of other properties are plain. */
const JSON_DEPTH = 3;

/** Returns `undefined` if no record of this split is plain. */
export function plainReader(split: Split): PlainReader | undefined {
  return split.format === "csv" ? plainCsv(split) : plainNdjson(split);
}

/** @param record The source of a regular expression for one plain record, with its line end. */
function testOf(record: string): PlainReader["isPlain"] {
  const withNumbers = (number: string) =>
    new RegExp(`(?:${record.replaceAll(INFERRED_NUMBER, number)})*`, "y");
  const [short, long] = [withNumbers(SHORT_NUMBER), withNumbers(NUMBER)];
  const isExact = (number: string) => !number.includes(".") || isDouble(number);
  return (text) =>
    matchesAll(short, text) ||
    record.includes(INFERRED_NUMBER) && matchesAll(long, text) &&
      (text.match(LONG_NUMBERS) ?? []).every(isExact);
}

function matchesAll(records: RegExp, text: string): boolean {
  records.lastIndex = 0;
  try {
    return records.test(text) && records.lastIndex === text.length;
  } catch {
    return false; // a line of several megabytes can exhaust the stack of a regular expression
  }
}

function plainCsv(split: Split): PlainReader | undefined {
  const [layout, options] = [split.layout as CsvLayout, split.options];
  const { delimiter, quote, escape, newline, width, header, comment, maxRecordSize } = layout;
  const isUsual = ",;|\t\x01".includes(delimiter) && quote === '"' && escape === '"' && newline === "\n";
  if (!isUsual || width < 2 || layout.isPadded || layout.isEscaped || options.nulls !== undefined) {
    return undefined;
  }
  const separator = RegExp.escape(delimiter);
  // DuckDB ignores spaces before an opening quote.
  const fields = new Array<string>(width).fill(
    r`(?:[^"${separator}\r\n\0]*|"[^"\r\n\0]*(?:""[^"\r\n\0]*)*")`,
  );
  const types = new Array<string>(width).fill("VARCHAR");
  for (const index of layout.unnamed) fields[index] = "";
  const columns = new Map<string, string>();
  for (const column of csvColumnsOf(split).filter(({ index }) => index >= 0)) {
    const [{ name, index, shape }, type] = [column, parseType(column.type)];
    const { kind, isNullable } = type;
    columns.set(name, kind === "string" && !isNullable ? `coalesce(c${index}, '')` : `c${index}`);
    if (kind === "string" && shape !== "null") continue;
    const value = csvValue(type, column, options, shape === undefined ? CSV_VALUES : INFERRED_VALUES);
    fields[index] = `(?:${value}|"${value}"${isNullable ? "|" : ""})`;
    types[index] = sqlTypeOf(type);
  }
  // These rows are skipped or refused by a Bag.
  const others = [
    r`(?:${SPACE}|[${separator}"])*\n`,
    exactly("\ufeff"),
    ...comment === "" ? [] : [exactly(comment)],
  ];
  if (header.length > 1 && !layout.isOwn) {
    others.push(
      header.map((name) => `${SPACE}*"?${SPACE}*${exactly(name.replaceAll('"', '""'))}${SPACE}*"?`).join(
        separator,
      ),
    );
  }
  const settings = [
    `columns = {${types.map((type, index) => `c${index}: '${type}'`).join(", ")}}`,
    `delim = ${
      literal(delimiter)
    }, quote = '"', escape = '"', new_line = '\\n', header = false, auto_detect = false`,
    `compression = 'none', hive_partitioning = false, max_line_size = ${3 * maxRecordSize}`,
  ];
  return {
    isPlain: testOf(`(?!${others.join("|")})${fields.join(separator)}\\n`),
    columns,
    from: (path) => `read_csv(${literal(path)}, ${settings.join(", ")})`,
  };
}

function csvValue(type: Declared, { numbers }: CsvColumn, options: ReadCsvOptions, values: Patterns): string {
  if (type.kind in DATES && options.dateFormat !== undefined) return "(?!)";
  const hasPoints = (numbers.decimal ?? options.decimal) === ".";
  if (type.kind === "decimal") return decimalValue(type, hasPoints);
  return type.kind === "number" && !hasPoints ? r`-?(?:0|[1-9]\d{0,14})` : values[type.kind] ?? "(?!)";
}

/** Matches the numbers that fit a decimal. DuckDB would round a longer fraction. */
function decimalValue({ precision, scale }: Declared & { kind: "decimal" }, hasPoints = true): string {
  const whole = precision > scale ? r`(?:0|[1-9]\d{0,${precision - scale - 1}})` : "0";
  return `-?${whole}${scale > 0 && hasPoints ? r`(?:\.\d{1,${scale}})?` : ""}`;
}

function plainNdjson(split: Split): PlainReader | undefined {
  const { options, fromFolders = {}, layout, inferred } = split;
  const declared = jsonFieldsOf(split);
  const fields = declared.filter(({ name }) => !Object.hasOwn(fromFolders, name));
  if ((layout as CsvLayout).newline !== "\n") return undefined;
  const ofFolders = declared.filter((field) => !fields.includes(field));
  if (!ofFolders.every((field) => fits(field, fromFolders[field.name]))) return undefined;
  // A row's own property wins over its folder, and `includePath` must not replace one.
  const { includePath = false } = options;
  const absent = [
    ...Object.keys(fromFolders),
    ...includePath === false ? [] : [includePath === true ? "path" : includePath],
  ];
  const members = fields.map(({ name, type, shape }) => `${keyOf(name)}: ?${jsonValue(type, shape)}`);
  const known = [...fields.map(({ name }) => name), ...absent, RESERVED].map(keyOf).join("|");
  // Only declared columns may leave out a property that nobody knows of.
  const other = inferred === undefined ? r`"[^"\\\0-\x1f]*"` : Array.from(inferred.keys(), keyOf).join("|");
  members.push(`(?!${known})(?:${other || "(?!)"}): ?${anyJson(JSON_DEPTH)}`);
  const types = fields.map(({ name, type }) => `${identifier(name)}: ${literal(sqlTypeOf(type))}`);
  // DuckDB needs a column even to count rows.
  const settings =
    `columns = {${
      types.join(", ") || `${RESERVED}: 'BOOLEAN'`
    }}, format = 'newline_delimited', records = true, ` +
    "compression = 'uncompressed', hive_partitioning = false";
  return {
    isPlain: testOf(`${sequence("{", members.join("|"), "}")}\\n`),
    columns: new Map(fields.map(({ name }) => [name, `file.${identifier(name)}`])),
    from: (path) => `read_json(${literal(path)}, ${settings}) as file where ${allPresent(fields)}`,
  };
}

/** Whether a value has the type of its column. If not, DuckDB's cast might round it. */
function fits({ name, type }: Field<Declared>, value: unknown): boolean {
  try {
    encoderOf(name, type)(value);
    return true;
  } catch (error) {
    if (error instanceof BadRowError) return false;
    throw error;
  }
}

/** Returns a condition that fails the query if a row lacks a property that it needs. */
function allPresent(fields: readonly Field<Declared>[]): string {
  const missing = fields.filter(({ type }) => !type.isNullable).map(({ name }) =>
    `file.${identifier(name)} is null`
  );
  return `case when ${["false", ...missing].join(" or ")} then error('A property is missing') else true end`;
}

function keyOf(name: string): string {
  return exactly(JSON.stringify(name));
}

/** Returns an expression for the UTF-8 of a text. */
function exactly(text: string): string {
  return RegExp.escape(Buffer.from(text).toString("latin1"));
}

function jsonValue(type: Declared, shape?: Shape): string {
  if (shape === "null") return "null";
  const value = type.kind === "list"
    ? sequence("[", jsonValue(type.item, (shape as { item: Shape } | undefined)?.item), "]")
    : type.kind === "number" && shape !== undefined
    ? INFERRED_NUMBER
    : type.kind === "decimal"
    ? decimalValue(type)
    : JSON_VALUES[type.kind] ?? "(?!)";
  return type.isNullable ? `(?:${value}|null)` : value;
}

function anyJson(depth: number): string {
  if (depth === 0) return `(?:${JSON_SCALAR})`;
  const inner = anyJson(depth - 1);
  return `(?:${JSON_SCALAR}|${sequence("[", inner, "]")}|${sequence("{", `${JSON_STRING}: ?${inner}`, "}")})`;
}

/** Returns an expression for items in brackets, with commas between them. */
function sequence(open: string, item: string, close: string): string {
  return r`\x${open.charCodeAt(0).toString(16)}(?:(?:${item})(?:, ?(?![\]}])|(?=[\]}])))*\x${
    close.charCodeAt(0).toString(16)
  }`;
}
