/** Parses the columns of `dask sql --types` and `--columns`, which are declared as in `CREATE TABLE`. */

import {
  type ParquetColumns,
  type ParquetType,
  parseParquetType,
} from "../../../collections/formats/common/parquet_columns.ts";
import { UsageError } from "../../flags/flags.ts";

/** SQL types that have another name as column types. The others, such as `bigint`, are spelled alike. */
const COLUMN_TYPES: ReadonlyMap<string, string> = new Map([
  ["varchar", "string"],
  ["text", "string"],
  ["integer", "int32"],
  ["int", "int32"],
  ["double", "number"],
  ["date", "day"],
  ["timestamp", "instant(us)"],
  ["timestamp_ns", "instant(ns)"],
  ["time", "time(us)"],
  ["time_ns", "time(ns)"],
]);

/** A name, which may be in double quotes, and a type, up to the next comma outside of parentheses. */
const DECLARATION = /\s*(?:"((?:[^"]|"")+)"|([^\s",]+))\s+((?:[^,(]|\([^)]*\))+)(?:,|$)/gy;

/**
 * Returns the option named `flag` for a text such as `id bigint, "Net amount" decimal(9,2)`. As in SQL, every
 * column may be null.
 *
 * @throws {UsageError} If the text is malformed, repeats a name, or has an unknown type.
 */
export function parseColumns(text: string, flag: string): ParquetColumns {
  const columns = new Map<string, ParquetType>();
  let end = 0;
  for (const { 0: whole, 1: quoted, 2: plain = "", 3: type = "" } of text.matchAll(DECLARATION)) {
    const name = quoted?.replaceAll('""', '"') ?? plain;
    if (columns.has(name)) throw new UsageError(`--${flag} has the column "${name}" twice`);
    columns.set(name, columnType(flag, name, type.trim()));
    end += whole.length;
  }
  const rest = text.slice(end).trim();
  if (columns.size > 0 && rest === "") return Object.fromEntries(columns);
  throw new UsageError(`--${flag} needs names with types, such as "id bigint, city varchar", got "${rest}"`);
}

function columnType(flag: string, name: string, given: string): ParquetType {
  const [, item = "", lists = ""] =
    /^(.*?)((?:\[\])*)$/s.exec(given.toLowerCase().replace(/\s+(?=\W)|(?<=\W)\s+/g, "")) ??
      [];
  const type = `${COLUMN_TYPES.get(item) ?? item}?${lists.replaceAll("[]", "[]?")}`;
  if (parseParquetType(type) !== undefined) return type as ParquetType;
  throw new UsageError(
    `--${flag}: "${given}" is not a type for the column "${name}". Use bigint, boolean, decimal(9,2), json, ` +
      `${[...COLUMN_TYPES.keys()].join(", ")}, or a list such as varchar[]`,
  );
}
