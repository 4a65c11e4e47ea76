/**
 * Columns in the names of folders, such as `year=2024/`, as Hive, Spark, pyarrow and DuckDB write them.
 *
 * @module
 */

import type { FileInfo } from "../../storage/storage.ts";
import { BadValue, nameSearch } from "./columns.ts";
import { converterOf } from "./csv_values.ts";
import type { ColumnType, ColumnValues, Source } from "./format.ts";
import { BadFileError, quoted } from "./reader.ts";
import { BadRowError, typeName } from "./writer.ts";

/** Matches the name of such a folder. */
export const HIVE_FOLDER = /^([^=]+)=([^=]*)$/;
const NULL = "__HIVE_DEFAULT_PARTITION__";
/** The types of Parquet's `columns` that text does not have, and those that stand for them. */
const SIMILAR: Readonly<Record<string, keyof ColumnValues>> = { int32: "number", day: "date" };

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

/**
 * Returns the values that folders give to the rows of each file. A column has one type in all files.
 *
 * @throws {BadFileError} If a value does not fit its type in `columns`.
 */
export function folderValues(
  files: readonly HiveFile[],
  { format, options: { columns } }: Source,
): Record<string, unknown>[] {
  const names = [...new Set(files.flatMap(({ texts }) => [...texts.keys()]))];
  const search = nameSearch(names);
  const wanted = columns === undefined
    ? names.map((name) => ({ name, from: name, type: `${defaultType(name, files, format)}?` }))
    : Object.entries(columns).flatMap(([name, type]) =>
      search(name).slice(0, 1).map((index) => ({ name, from: names[index] as string, type: String(type) }))
    );
  const converters = wanted.map(({ name, from, type }) => {
    const base = type.replace("?", "");
    const plain = SIMILAR[base] ?? (/^(?:number|bigint|boolean|date)$/.test(base) ? base : "string");
    // The fields of a CSV file are strings unless `columns` says otherwise, so a missing one is empty.
    const isNullable = type.endsWith("?") && !(format === "csv" && columns === undefined);
    const convert = converterOf(`${plain}${isNullable ? "?" : ""}` as ColumnType, { decimal: "." });
    return {
      name,
      from,
      convert: (text: string | null) => plain === "string" && text !== null ? text : convert(text ?? ""),
    };
  });
  return files.map(({ file, texts }) =>
    Object.fromEntries(converters.flatMap(({ name, from, convert }) => {
      if (!texts.has(from) && columns !== undefined) return []; // the file must have it, or allow null
      const text = texts.get(from) ?? null;
      const value = convert(text);
      if (!(value instanceof BadValue)) return [[name, value]];
      throw new BadFileError(
        file,
        undefined,
        `${quoted(text ?? NULL)} in the folder ${quoted(from)} ${value.message}`,
      );
    }))
  );
}

/** Returns the type of a column without `columns`. For Parquet, that is DuckDB's. */
function defaultType(name: string, files: readonly HiveFile[], format: Source["format"]): keyof ColumnValues {
  if (format === "csv") return "string";
  const having = files.filter(({ texts }) => (texts.get(name) ?? null) !== null);
  const [written, other] = new Set(having.map(({ types }) => types?.[name]));
  if (
    written !== undefined && having.every(({ types }) => types?.[name] !== undefined) && other === undefined
  ) return written;
  const all = (pattern: RegExp) => having.every(({ texts }) => pattern.test(texts.get(name) as string));
  if (format !== "parquet") return all(/^(?:0|-?[1-9]\d{0,14})$/) ? "number" : "string";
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
