/** The columns that a file's path gives to all its rows: folders such as `year=2024/`, and `includePath`. */

import type { Source, Split } from "../../../formats/common/format.ts";
import { epochNanosOf, TIME_STEPS, timestampText } from "../../../formats/common/times.ts";
import { temporalType } from "../../../formats/parquet/parquet_encoders.ts";
import { displayUrl } from "../../../../storage/storage.ts";
import type { Column, Schema } from "../common/contract.ts";
import { literal, sqlTypeOf } from "../common/sql_text.ts";

const TYPES: Readonly<Record<string, string>> = { number: "DOUBLE", bigint: "BIGINT", boolean: "BOOLEAN" };

/** Returns the values of these columns for a split, by name. */
export function pathColumnsOf({ fromFolders = {}, options, file }: Split): Map<string, unknown> {
  const [values, name] = [new Map(Object.entries(fromFolders)), pathName(options)];
  return name === undefined ? values : values.set(name, displayUrl(file.url));
}

/** Adds the columns that only paths have to those of the files. */
export function withPathColumns(own: Schema, { options }: Source, splits: readonly Split[]): Schema {
  const values = Map.groupBy(
    splits.flatMap(({ fromFolders = {} }) => Object.entries(fromFolders)),
    ([name]) => name,
  );
  for (const { name } of own) values.delete(name);
  const added = Array.from(
    values,
    ([name, all]): Column => ({ name, type: pathTypeOf(all.map(([, value]) => value)) }),
  );
  const name = pathName(options);
  return [...own, ...added, ...name === undefined ? [] : [{ name, type: "VARCHAR" }]];
}

/** Returns the SQL for a value of such a column. */
export function constantOf(value: unknown, type: string): string {
  if (value === null || value === undefined) return `null::${type}`;
  if (type === "JSON") return `(${literal(JSON.stringify(value))})::JSON`;
  const nanos = typeof value === "bigint" && type.startsWith("TIMESTAMP") ? value : epochNanosOf(value);
  const text = nanos === undefined ? String(value) : String(timestampText(nanos)).slice(0, -1);
  return `(${literal(text)})::${type}`;
}

function pathName({ includePath = false }: Source["options"]): string | undefined {
  return includePath === false ? undefined : includePath === true ? "path" : includePath;
}

/** Returns the type of a column that has these values of folders. */
export function pathTypeOf(values: readonly unknown[]): string {
  const present = values.filter((value) => value !== null);
  const kinds = present.flatMap((value) => temporalType(value) ?? []);
  const kind = kinds.find((one) => one.endsWith("(ns)")) ?? kinds[0];
  if (kind !== undefined) return sqlTypeOf({ kind, isNullable: true });
  if (!(present[0] instanceof Date)) return TYPES[typeof present[0]] ?? "VARCHAR";
  return present.every((date) => (epochNanosOf(date) ?? 0n) % TIME_STEPS.day === 0n) ? "DATE" : "TIMESTAMP";
}
