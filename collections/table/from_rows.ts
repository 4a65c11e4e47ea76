/** `fromRows`: makes a Table from objects in the client's memory. */

import { from } from "../bag/sources.ts";
import type { Submitter } from "../../client/client.ts";
import { submitterOf } from "../common/submitter.ts";
import {
  declaredFields,
  PARQUET_COLUMNS,
  type ParquetColumns,
  type ParquetType,
} from "../formats/common/parquet_columns.ts";
import { type Inferred, widerType } from "../formats/common/parquet_parts.ts";
import { quoted } from "../formats/common/reader.ts";
import { BadRowError, typeName } from "../formats/common/writer.ts";
import { encoderOf, temporalType } from "../formats/parquet/parquet_encoders.ts";
import { wrongArgument } from "../../internal/errors.ts";
import { checkArgument, listFrom } from "../../runtime/options/options.ts";
import type { FromRows } from "./row_types.ts";
import { fromBag } from "./sources.ts";
import type { Table } from "./table.ts";

const PARTITION_ROWS = 100_000;
/** Ends the walk of a cycle. Column types may be nested a little deeper. */
const DEPTH_MAX = 30;
const PASS_COLUMNS = 'Pass the types, as in fromRows(client, rows, { id: "int32", extra: "json" })';

/**
 * Returns a Table of some objects, such as a small table for a join. Each job sends them to the workers.
 *
 * Without `columns`, each property of any row is a column, whose type follows from all its values. Numbers
 * are `INTEGER` if all are integers of 32 bits, and otherwise `DOUBLE`. Arrays are lists, and objects are
 * structs. A missing property is `NULL`.
 *
 * ```ts
 * // needs --allow-ffi --allow-write
 * import { Client } from "jsr:@dask/distributed";
 * import { fromRows } from "jsr:@dask/distributed/table";
 *
 * await using client = await Client.connect();
 * const rates = fromRows(client, [{ currency: "NOK", rate: 0.09 }, { currency: "CHF", rate: 1.07 }]);
 * console.log(await rates.filter("rate > 1").toArray()); // [ { currency: "CHF", rate: 1.07 } ]
 * ```
 *
 * @param client A client, or the result of `client.with(options)`.
 * @param columns The properties to take, with their types, as in `Table.as`.
 * @throws {TypeError} If a value does not fit its column, or there are neither rows nor `columns`.
 */
export function fromRows<T extends object, const C extends ParquetColumns = never>(
  client: Submitter,
  rows: Iterable<T>,
  columns?: C,
): Table<FromRows<T, C>> {
  const submitter = submitterOf("fromRows", client);
  const list = listFrom("fromRows", "an array of objects", rows);
  const other = list.findIndex((row) => !isStruct(row));
  if (other >= 0) throw wrongArgument(`fromRows: row ${other} is ${typeName(list[other])}, not an object`);
  if (columns !== undefined) checkArgument("fromRows", "columns", columns, PARQUET_COLUMNS);
  const types: ParquetColumns = columns ?? columnsOf(list, []);
  for (const { name, type } of declaredFields(types)) {
    const encode = encoderOf(name, type);
    list.forEach((row, i) => {
      try {
        encode(propertyOf(row, name));
      } catch (cause) {
        if (!(cause instanceof BadRowError)) throw cause;
        throw wrongArgument(`fromRows: in row ${i}, ${cause.message}`, { cause });
      }
    });
  }
  const partitions = Math.max(Math.ceil(list.length / PARTITION_ROWS), 1);
  return fromBag(from(submitter, list, { partitions }), types).as(types) as Table<FromRows<T, C>>;
}

/** Returns the types of the properties of some objects. @param path The names that lead to them. */
function columnsOf(rows: readonly object[], path: readonly string[]): ParquetColumns {
  const names = new Set<string>();
  for (const row of rows) for (const name of Object.keys(row)) names.add(name);
  if (names.size === 0) {
    const what = path.length === 0 ? "the rows have" : `the column ${quoted(path.join("."))} has`;
    throw wrongArgument(`fromRows: ${what} no properties, so the types are unknown. ${PASS_COLUMNS}`);
  }
  return Object.fromEntries(
    Array.from(names, (name) => [name, typeOf(rows.map((row) => propertyOf(row, name)), [...path, name])]),
  );
}

function typeOf(all: readonly unknown[], path: readonly string[]): ParquetType {
  const refuse = (what: string): never => {
    throw wrongArgument(`fromRows: the column ${quoted(path.join("."))} has ${what}. ${PASS_COLUMNS}`);
  };
  if (path.length > DEPTH_MAX) refuse(`more than ${DEPTH_MAX} levels`);
  const values = all.filter((value) => value !== null && value !== undefined);
  if (values.length === 0) return "string?";
  if (values.every(Array.isArray)) return [typeOf(values.flat(), [...path, "item"])];
  if (values.every(isStruct)) return columnsOf(values, path);
  if (values.every((value) => typeof value === "number" && Object.is(value | 0, value))) return "int32?";
  let type = scalarType(values[0]);
  for (const value of values) {
    const own = scalarType(value);
    type = type && own && widerType(type, own);
    if (type === undefined) refuse([...new Set([typeName(values[0]), typeName(value)])].join(" and "));
  }
  return `${type as Inferred}?`;
}

function scalarType(value: unknown): Inferred | undefined {
  const type = typeof value;
  if (type === "string" || type === "number" || type === "bigint" || type === "boolean") return type;
  return value instanceof Date ? "date" : value instanceof Uint8Array ? "bytes" : temporalType(value);
}

function isStruct(value: unknown): value is object {
  return Object.prototype.toString.call(value) === "[object Object]";
}

function propertyOf(row: object, name: string): unknown {
  return Object.hasOwn(row, name) ? (row as Record<string, unknown>)[name] : undefined;
}
