/** Columns in the names of folders, such as `year=2024/`, as Hive, Spark, pyarrow and DuckDB write them. */

import { isInstant, nanosOfPlainTime } from "../../internal/temporal.ts";
import type { FileInfo } from "../../storage/storage.ts";
import { BadValue, nameSearch } from "./common/columns.ts";
import { converterOf } from "./csv/csv_values.ts";
import type { ColumnType, ColumnValues, Source } from "./common/format.ts";
import { TEXT_TYPE } from "./common/parquet_columns.ts";
import { BadFileError, type FileColumn, quoted } from "./common/reader.ts";
import { BadRowError, typeName } from "./common/writer.ts";

/** Matches the name of such a folder. */
export const HIVE_FOLDER = /^([^=]+)=([^=]*)$/;
const NULL = "__HIVE_DEFAULT_PARTITION__";
const NOT_NULLABLE = new BadValue('is null. To allow that, add "?" to its type.');

/** A file, with the text of each column in its path; `null` for a missing value. */
export interface HiveFile {
  readonly file: FileInfo;
  readonly texts: ReadonlyMap<string, string | null>;
  /** The types that the file's manifest gives these columns. */
  readonly types: Readonly<Record<string, keyof ColumnValues>> | undefined;
}

/** Returns the columns in the folders of a path with slashes. */
export function textsIn(path: string): Map<string, string | null> {
  const texts = new Map<string, string | null>();
  for (const folder of path.includes("=") ? path.split("/").slice(0, -1) : []) {
    const [, name, text = ""] = HIVE_FOLDER.exec(folder) ?? [];
    if (name !== undefined) texts.set(decoded(name), text === NULL || text === "NULL" ? null : decoded(text));
  }
  return texts;
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text; // such as "50%"
  }
}

/** Returns the columns that a file's folders give, under the names that rows have for them. */
export function folderColumnsOf(
  { texts }: HiveFile,
  { options: { columns } }: Source,
): Map<string, string | null> {
  if (columns === undefined || texts.size === 0) return new Map(texts);
  const [search, values] = [nameSearch([...texts.keys()]), [...texts.values()]];
  return new Map(
    Object.keys(columns).flatMap((name) => search(name).slice(0, 1).map((i) => [name, values[i] ?? null])),
  );
}

/**
 * Returns a function that gives the values of a file's folders, for the columns that the file itself lacks. A
 * column has one type in all files. The function throws a `BadFileError` if a value does not fit it.
 */
export function folderValues(
  files: readonly HiveFile[],
  source: Source,
): (file: HiveFile, columns: readonly FileColumn[]) => Record<string, unknown> {
  const isTyped = source.format === "parquet" || source.options.inferTypes === true;
  const isText = source.format === "csv" && !isTyped;
  const names = [...new Set(files.flatMap((file) => [...folderColumnsOf(file, source).keys()]))];
  const converters = new Map<string, Converter>();
  return (file, columns) => {
    const [texts, search] = [folderColumnsOf(file, source), nameSearch(columns.map(({ name }) => name))];
    return Object.fromEntries(names.flatMap((name) => {
      const own = columns[search(name)[0] ?? -1];
      if (own?.isInFile === true || (own !== undefined && !texts.has(name))) return [];
      if (!converters.has(name)) {
        converters.set(
          name,
          textConverter(own?.type ?? (isText ? "string" : `${defaultType(name, files, isTyped)}?`), source),
        );
      }
      const text = texts.get(name) ?? null;
      const value = converters.get(name)?.(text);
      if (!(value instanceof BadValue)) return [[own?.name ?? name, value]];
      throw new BadFileError(
        file.file,
        undefined,
        `${quoted(text ?? NULL)} in the folder ${quoted(name)} ${reasonOf(value, source)}`,
      );
    }));
  };
}

/** Returns the message of a converter, without its advice if the source's reader lacks that option. */
function reasonOf({ message }: BadValue, { format, options: { isForTable } }: Source): string {
  const hasColumns = format !== "parquet" || !isForTable;
  if (hasColumns && (format === "csv" || !message.includes("dateFormat"))) return message;
  return `${message.split(/(?<=\.) /)[0]} Rename the folder.`;
}

type Converter = (text: string | null) => unknown;

/** @param type A column type. The text stays as it is for one that CSV lacks. */
function textConverter(
  type: string,
  { format, options: { dateFormat, nulls, isForTable } }: Source,
): Converter {
  const mark = type.endsWith("?") ? "?" : "";
  const plain = TEXT_TYPE.accepts(type) ? type as ColumnType : `string${mark}` as const;
  const convert = converterOf(plain, { decimal: ".", dateFormat, nulls, isForTable });
  // Only CSV has no null apart from the empty string.
  const ofNull = mark === "" && format !== "csv" ? NOT_NULLABLE : convert("");
  return (text) => {
    if (text === null) return ofNull;
    // A writer names a folder after the `bigint` of such a column.
    if (plain.startsWith("timestamp") && /^-?\d+$/.test(text)) return BigInt(text);
    return plain.startsWith("string") && text === "" ? text : convert(text);
  };
}

/**
 * Returns the type of a column without `columns`.
 *
 * @param isTyped Whether the rows have more types than JSON. The column then has DuckDB's.
 */
function defaultType(name: string, files: readonly HiveFile[], isTyped: boolean): keyof ColumnValues {
  const having = files.filter(({ texts }) => (texts.get(name) ?? null) !== null);
  const [written, other] = new Set(having.map(({ types }) => types?.[name]));
  if (
    written !== undefined && having.every(({ types }) => types?.[name] !== undefined) && other === undefined
  ) return written;
  const all = (pattern: RegExp) => having.every(({ texts }) => pattern.test(texts.get(name) as string));
  if (!isTyped) return all(/^(?:0|-?[1-9]\d{0,14})$/) ? "number" : "string";
  if (all(/^(?:0|-?[1-9]\d{0,17})$/)) return "bigint";
  return all(/^\d{4}-(?:0[1-9]|1[0-2])-[0-3]\d(?:[ T]\d\d:\d\d:\d\d(?:\.\d{1,3})?Z?)?$/) ? "date" : "string";
}

/**
 * Returns the name of the folder for a value of a column, and the type of the value.
 *
 * @throws {BadRowError} If the value has no such text.
 */
export function folderOf(
  name: string,
  value: unknown,
): [folder: string, type: keyof ColumnValues | undefined] {
  const named = (text: string) => `${encoded(name)}=${text}`;
  if (value === null || value === undefined) return [named(NULL), undefined];
  if (value instanceof Date && !Number.isNaN(value.getTime())) {
    return [named(encoded(value.toISOString().replace("T00:00:00.000Z", ""))), "date"];
  }
  if (isInstant(value)) return [named(encoded(String(value))), "instant(ns)"];
  if (nanosOfPlainTime(value) !== undefined) return [named(encoded(String(value))), "time(ns)"];
  const type = typeof value;
  if (
    type === "number" || type === "bigint" || type === "boolean" ||
    type === "string" && String(value).isWellFormed()
  ) {
    // Escape the first letter of text that would be read as null.
    const text = encoded(String(value)).replace(/^N(?=ULL$)/, "%4E").replace(/^_(?=_HIVE_DEFAULT)/, "%5F");
    return [named(text), type];
  }
  throw new BadRowError(`a folder can't be named after ${typeName(value)}, in the column ${quoted(name)}.`);
}

function encoded(text: string): string {
  return encodeURIComponent(text).replaceAll("*", "%2A");
}
