/**
 * Writes Parquet with hyparquet-writer and Snappy, and holds one row group in memory at a time.
 *
 * @module
 */

import { type BasicType, ByteWriter, ParquetWriter, schemaFromColumnData } from "hyparquet-writer";
import { parseType } from "./columns.ts";
import type { Columns, WriteCsvOptions } from "./format.ts";
import { parseJson, rawJSON } from "./json.ts";
import { quoted } from "./reader.ts";
import { BadRowError, type Batches, Table, toJson, typeName } from "./writer.ts";

/** A row group ends at this many rows, or at about this many bytes. */
const GROUP_ROWS = 100_000;
const GROUP_BYTES = 16 * 1024 * 1024;

const TYPES = {
  string: "STRING",
  number: "DOUBLE",
  bigint: "INT64",
  boolean: "BOOLEAN",
  date: "TIMESTAMP",
  bytes: "BYTE_ARRAY",
  json: "JSON",
} as const satisfies Record<string, BasicType>;

interface Column {
  readonly name: string;
  readonly base: keyof typeof TYPES;
  readonly isNullable: boolean;
}

/** Writes rows as Parquet. Without `columns`, the first row group decides the types. */
export async function* encodeParquet(batches: Batches, options: WriteCsvOptions): AsyncGenerator<Uint8Array> {
  const declared = options.columns as Columns | undefined;
  const output = new ByteWriter();
  const drain = (): Uint8Array => {
    const bytes = output.getBytes().slice();
    output.index = 0; // `offset` keeps counting the bytes of the file
    return bytes;
  };
  let columns: Column[] | undefined;
  let writer: ParquetWriter | undefined;
  for await (const { names, rows } of rowGroups(batches, declared)) {
    columns ??= names.map((name, index) => {
      if (declared?.[name] !== undefined) return { name, ...parseType(declared[name]) };
      const sample = rows.find((row) => (row[index] ?? null) !== null)?.[index] ?? "";
      return { name, base: kindOf(sample), isNullable: true };
    });
    writer ??= new ParquetWriter({
      writer: output,
      schema: schemaFromColumnData({
        columnData: columns.map(({ name, base, isNullable }) => (
          { name, data: [], type: TYPES[base], nullable: isNullable }
        )),
      }),
    });
    const columnData = columns.map((column, index) => (
      { name: column.name, data: rows.map((row) => checked(row[index], column)) }
    ));
    await writer.write({ columnData, rowGroupSize: rows.length });
    yield drain();
  }
  await writer?.finish();
  yield drain();
}

async function* rowGroups(
  batches: Batches,
  columns: Columns | undefined,
): AsyncGenerator<{ names: readonly string[]; rows: (readonly unknown[])[] }> {
  let table: Table | undefined;
  let rows: (readonly unknown[])[] = [];
  let bytes = 0;
  for await (const batch of batches) {
    table ??= new Table(columns, batch[0]);
    for (const row of batch) {
      const values = table.valuesOf(row);
      for (const value of values) bytes += sizeOf(value);
      if (rows.push(values) < GROUP_ROWS && bytes < GROUP_BYTES) continue;
      yield { names: table.names, rows };
      [rows, bytes] = [[], 0];
    }
  }
  if (table !== undefined && rows.length > 0) yield { names: table.names, rows };
}

function kindOf(value: unknown): Column["base"] {
  const type = typeof value;
  if (type === "string" || type === "number" || type === "bigint" || type === "boolean") return type;
  return value instanceof Date ? "date" : value instanceof Uint8Array ? "bytes" : "json";
}

/** Estimates the bytes of a value. For objects, it also checks that JSON can hold them. */
function sizeOf(value: unknown): number {
  if (typeof value === "string" || value instanceof Uint8Array) return 8 + value.length;
  return value !== undefined && kindOf(value) === "json" ? toJson(value).length : 8;
}

/** Returns the value to write. The library would truncate or coerce some that don't fit the column. */
function checked(value: unknown, { name, base, isNullable }: Column): unknown {
  if (base === "bigint" && Number.isSafeInteger(value)) return BigInt(value as number);
  if (value === null || value === undefined) {
    if (isNullable) return null;
  } else if (kindOf(value) === base) {
    // The library would round a `bigint`, and ignore `toJSON`.
    if (base === "json") return parseJson(toJson(value), rawJSON);
    const fits = typeof value === "bigint"
      ? BigInt.asIntN(64, value) === value
      : typeof value === "string"
      ? value.isWellFormed()
      : !(value instanceof Date && Number.isNaN(value.getTime()));
    if (fits) return value;
    throw new BadRowError(
      `Parquet can't hold the ${base} ${quoted(String(value))} in the column ${quoted(name)}.`,
    );
  }
  throw new BadRowError(
    `the column ${quoted(name)} has the type ${base}, but a row has ${
      typeName(value)
    }. Convert it, or pass ` +
      "columns with the right type.",
  );
}
