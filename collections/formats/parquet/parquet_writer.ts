/** Writes Parquet with hyparquet-writer and Snappy, and holds one row group in memory at a time. */

import { ByteWriter, ParquetWriter } from "hyparquet-writer";
import { type Declared, declaredFields, type Field } from "../common/parquet_columns.ts";
import { encoderOf, schemaOf, temporalType } from "./parquet_encoders.ts";
import { type Inferred, widerType, writtenFields } from "../common/parquet_parts.ts";
import { type Batches, type Encoding, sizeOf, Table } from "../common/writer.ts";

/** A row group ends at this many rows, or at about this many bytes. */
const GROUP_ROWS = 100_000;
const GROUP_BYTES = 16 * 1024 * 1024;

type Row = readonly unknown[];

/**
 * Writes rows as Parquet. Without `columns`, the first values of each column that are not null decide its
 * type.
 */
export async function* encodeParquet(batches: Batches, encoding: Encoding): AsyncGenerator<Uint8Array> {
  const declared = encoding.options.columns && declaredFields(encoding.options.columns);
  const file = new FileEncoder(declared);
  for await (const { names, rows } of rowGroups(batches, encoding)) {
    if (declared === undefined) {
      encoding.columns = names.map((name, index) => ({
        name,
        type: encoding.columns?.[index]?.type ?? inferredType(rows, index),
      }));
    }
    yield file.rowGroup(declared ?? writtenFields(encoding.columns ?? []), rows);
  }
  yield file.footer();
}

/** Makes the bytes of a file, piece by piece. */
export class FileEncoder {
  readonly #output = new ByteWriter();
  readonly #writer: ParquetWriter;

  /** @param fields The columns of a file that gets no rows. */
  constructor(fields: readonly Field<Declared>[] = []) {
    this.#writer = new ParquetWriter({ writer: this.#output, schema: schemaOf(fields) });
  }

  /** Encodes a row group. A column's type may differ from that in earlier groups if it had only nulls. */
  rowGroup(fields: readonly Field<Declared>[], rows: readonly Row[]): Uint8Array {
    const columnData = fields.map(({ name, type }, index) => {
      const encode = encoderOf(name, type);
      const data = rows.map((row) => encode(row[index]));
      // The library's dictionaries take 0 and -0 for the same value.
      return data.some(hasNegativeZero) ? { name, data, encoding: "PLAIN" as const } : { name, data };
    });
    this.#writer.schema = schemaOf(fields);
    void this.#writer.write({ columnData, rowGroupSize: rows.length }); // synchronous with a ByteWriter
    return this.#drain();
  }

  /** Encodes the end of the file. */
  footer(): Uint8Array {
    // The pages of a column without values are the same for every type, so only the footer must agree.
    const types = this.#writer.schema.flatMap(({ type }) => type ?? []);
    for (const { columns } of this.#writer.row_groups) {
      columns.forEach(({ meta_data: chunk }, index) => Object.assign(chunk ?? {}, { type: types[index] }));
    }
    void this.#writer.finish();
    return this.#drain();
  }

  #drain(): Uint8Array {
    const bytes = this.#output.getBytes().slice();
    this.#output.index = 0; // `offset` keeps counting the bytes of the file
    return bytes;
  }
}

async function* rowGroups(
  batches: Batches,
  encoding: Encoding,
): AsyncGenerator<{ names: readonly string[]; rows: Row[] }> {
  let table: Table | undefined;
  let rows: Row[] = [];
  let bytes = 0;
  for await (const batch of batches) {
    table ??= new Table(encoding, batch[0]);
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

function inferredType(rows: readonly Row[], index: number): Inferred | undefined {
  const value = rows.find((row) => (row[index] ?? null) !== null)?.[index];
  const type = typeof value;
  if (type === "undefined") return undefined;
  if (type === "number") return rows.some((row) => typeof row[index] === "bigint") ? "bigint" : type;
  if (type === "string" || type === "bigint" || type === "boolean") return type;
  let widest: Inferred | undefined = value instanceof Date ? "date" : temporalType(value);
  if (widest === undefined) return value instanceof Uint8Array ? "bytes" : "json";
  for (const row of rows) {
    const own = row[index] instanceof Date ? undefined : temporalType(row[index]);
    if (own !== undefined) widest = widerType(widest, own) ?? widest;
  }
  return widest;
}

function hasNegativeZero(value: unknown): boolean {
  if (typeof value !== "object") return Object.is(value, -0);
  return value !== null && !(value instanceof Date || value instanceof Uint8Array) &&
    Object.values(value).some(hasNegativeZero);
}
