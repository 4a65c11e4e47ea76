/**
 * Converts JavaScript values to those of DuckDB's binding. They must fit their type as for `writeParquet`.
 */

import type { Declared } from "../../../formats/common/parquet_columns.ts";
import { epochNanosOf } from "../../../formats/common/times.ts";
import { encoderOf, temporalType } from "../../../formats/parquet/parquet_encoders.ts";
import type { DuckDb, Type } from "./duckdb.ts";

type Convert = (value: unknown) => unknown;

/** Returns the converter of a column. It throws a `BadRowError` for a value that does not fit. */
export function toDuckDb(duckdb: DuckDb, name: string, type: Declared): Convert {
  const [encode, wrap] = [encoderOf(name, type), wrapperOf(duckdb, type)];
  return (value) => wrap(encode(value));
}

function wrapperOf(duckdb: DuckDb, type: Declared): Convert {
  const wrap = presentWrapper(duckdb, type) as Convert;
  return (encoded) => encoded === null ? null : wrap(encoded);
}

function presentWrapper(duckdb: DuckDb, type: Declared): (encoded: never) => unknown {
  switch (type.kind) {
    case "string":
    case "number":
    case "bigint":
    case "boolean":
    case "int32":
      return (value) => value;
    case "date":
      return (date: Date) => duckdb.timestampValue(BigInt(date.getTime()) * 1000n);
    case "day":
      return duckdb.dateValue;
    case "instant(us)":
    case "timestamp(us)":
      return duckdb.timestampValue;
    case "instant(ns)":
    case "timestamp(ns)":
      return duckdb.timestampNanosValue;
    case "time(us)":
      return duckdb.timeValue;
    case "time(ns)":
      return duckdb.timeNSValue;
    case "bytes":
      return duckdb.blobValue;
    case "json":
      return (value) => JSON.stringify(value);
    case "decimal":
      return (units: bigint) => duckdb.decimalValue(units, type.precision, type.scale);
    case "list":
    case "map": {
      const wrap = wrapperOf(duckdb, type.item);
      return (items: unknown[]) => duckdb.listValue(items.map(wrap));
    }
    case "struct": {
      const fields = type.fields.map(({ name, type }) => ({ name, wrap: wrapperOf(duckdb, type) }));
      return (struct: Record<string, unknown>) =>
        duckdb.structValue(Object.fromEntries(fields.map(({ name, wrap }) => [name, wrap(struct[name])])));
    }
  }
}

/**
 * Converts a value of the `sql` template. An integer gets the type that it would have as a literal. That
 * includes `-0`: as a `DOUBLE`, it would round a `BIGINT` that it is added to.
 */
export function parameterOf(duckdb: DuckDb, value: unknown): { value: unknown; type: Type } {
  const items: readonly unknown[] = Array.isArray(value) ? value : [value];
  const type = typeOfItems(duckdb, items.filter((item) => item !== null));
  const converted = items.map((item) => {
    const nanos = epochNanosOf(item);
    if (nanos !== undefined) {
      return type === duckdb.TIMESTAMP
        ? duckdb.timestampValue(nanos / 1000n)
        : duckdb.timestampNanosValue(nanos);
    }
    if (item instanceof Uint8Array) return duckdb.blobValue(item);
    if (typeof item !== "number" && typeof item !== "bigint") return item;
    return type === duckdb.INTEGER || type === duckdb.DOUBLE ? Number(item) : BigInt(item);
  });
  return Array.isArray(value)
    ? { value: duckdb.listValue(converted), type: duckdb.LIST(type) }
    : { value: converted[0], type };
}

function typeOfItems(duckdb: DuckDb, items: readonly unknown[]): Type {
  const [first] = items;
  if (first === undefined) return duckdb.SQLNULL;
  if (epochNanosOf(first) !== undefined) {
    return items.some((item) => temporalType(item) === "instant(ns)")
      ? duckdb.TIMESTAMP_NS
      : duckdb.TIMESTAMP;
  }
  if (first instanceof Uint8Array) return duckdb.BLOB;
  if (typeof first === "string") return duckdb.VARCHAR;
  if (typeof first === "boolean") return duckdb.BOOLEAN;
  if (typeof first === "number" && !items.every(Number.isSafeInteger)) return duckdb.DOUBLE;
  const integers = items.map((item) => BigInt(item as number));
  const fit = (bits: number) => integers.every((integer) => BigInt.asIntN(bits, integer) === integer);
  return fit(32) ? duckdb.INTEGER : fit(64) ? duckdb.BIGINT : duckdb.HUGEINT;
}
