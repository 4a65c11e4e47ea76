/** The functions that make a Table from files or from a Bag. */

import { Bag } from "../bag/bag.ts";
import type { Paths } from "../bag/sources.ts";
import type { Submitter } from "../../client/client.ts";
import { submitterOf } from "../common/submitter.ts";
import type {
  Columns,
  InferOptions,
  ReadCsvOptions as CsvOptions,
  ReadOptions,
  ReadTextOptions,
  Source,
} from "../formats/common/format.ts";
import { declaredFields, PARQUET_COLUMNS, type ParquetColumns } from "../formats/common/parquet_columns.ts";
import { tableSourceOf } from "../formats/options.ts";
import { wrongArgument } from "../../internal/errors.ts";
import type { Validator } from "../../internal/options/validators.ts";
import { checkArgument } from "../../runtime/options/options.ts";
import { planOfBag } from "./planning/bags.ts";
import type { Declaring, ReadRow, Row, TableRow } from "./row_types.ts";
import { newTable, type Table } from "./table.ts";

/** Options of {@linkcode readParquet}. */
export type ReadParquetOptions = Omit<ReadOptions, "badRows">;

/** Options of {@linkcode readCsv}. */
export interface ReadCsvOptions<C extends Columns = Columns, T extends Columns = Columns>
  extends CsvOptions<C>, InferOptions<T> {
  /** The only columns to read, with their types. Default: all, with inferred types. */
  readonly columns?: C | undefined;
  /** With `false`, the columns that are not declared are text, and an empty field is `""`. Default: true. */
  readonly inferTypes?: boolean | undefined;
}

/** Options of {@linkcode readNdjson}. */
export interface ReadNdjsonOptions<
  C extends ParquetColumns = ParquetColumns,
  T extends ParquetColumns = ParquetColumns,
> extends ReadTextOptions, InferOptions<T> {
  /** The only properties to read, with their types. Default: all, with inferred types. */
  readonly columns?: C | undefined;
}

/**
 * Returns a Table of the rows of Parquet files, with the columns of all files, in DuckDB's types. A job reads
 * only the columns that it needs, and only the folders such as `year=2024/` that its filters allow.
 *
 * ```ts
 * // needs --allow-ffi --allow-write
 * import { Client } from "jsr:@dask/distributed";
 * import { from } from "jsr:@dask/distributed/bag";
 * import { readParquet } from "jsr:@dask/distributed/table";
 *
 * await using client = await Client.connect();
 * const folder = await Deno.makeTempDir();
 * await from(client, [{ amount: 3 }, { amount: 4 }]).writeParquet(folder);
 * console.log(await readParquet(client, folder).filter("amount > 3").toArray()); // [ { amount: 4 } ]
 * await Deno.remove(folder, { recursive: true });
 * ```
 *
 * @param client A client, or the result of `client.with(options)`.
 * @throws {TypeError} If a path or an option is invalid.
 */
export function readParquet(client: Submitter, paths: Paths, options: ReadParquetOptions = {}): Table {
  const source = tableSourceOf("parquet", paths, options);
  const other = (["columns", "badRows"] as const).find((name) => source.options[name] !== undefined);
  if (other === undefined) return read("readParquet", client, source);
  throw wrongArgument(
    `readParquet of a Table has no option "${other}". Use select, or read a Bag and pass it to fromBag`,
  );
}

/**
 * Returns a Table of the records of CSV files. Each job infers the types that are not declared from a sample
 * of the files, and an empty field is `NULL`. A later value that does not fit fails the job with `BAD_FILE`.
 *
 * ```ts
 * // needs --allow-ffi --allow-write
 * import { Client } from "jsr:@dask/distributed";
 * import { readCsv } from "jsr:@dask/distributed/table";
 *
 * await using client = await Client.connect();
 * const path = await Deno.makeTempFile();
 * await Deno.writeTextFile(path, "zip,amount\n1010,3.5\n");
 * const sales = readCsv(client, path, { types: { zip: "string" } });
 * console.log(await sales.schema()); // { zip: "VARCHAR", amount: "DOUBLE" }
 * await Deno.remove(path);
 * ```
 *
 * @throws {TypeError} If a path or an option is invalid.
 */
export function readCsv<
  const C extends ParquetColumns = ParquetColumns,
  const T extends ParquetColumns = ParquetColumns,
  const Path extends boolean | string | undefined = false,
>(
  client: Submitter,
  paths: Paths,
  options: ReadCsvOptions & Declaring<C, T, Path> = {},
): Table<ReadRow<C, T, Path>> {
  return read("readCsv", client, tableSourceOf("csv", paths, options));
}

/**
 * Returns a Table of the objects in files with one JSON value per line. Without `columns`, each job infers
 * the columns from a sample of the files. A later value or property that does not fit fails the job with
 * `BAD_FILE`.
 *
 * ```ts
 * // needs --allow-ffi --allow-write
 * import { Client } from "jsr:@dask/distributed";
 * import { readNdjson } from "jsr:@dask/distributed/table";
 *
 * await using client = await Client.connect();
 * const path = await Deno.makeTempFile();
 * await Deno.writeTextFile(path, '{"id": 1}\n{"id": 2}\n');
 * console.log(await readNdjson(client, path).schema()); // { id: "BIGINT" }
 * await Deno.remove(path);
 * ```
 *
 * @throws {TypeError} If a path or an option is invalid.
 */
export function readNdjson<
  const C extends ParquetColumns = ParquetColumns,
  const T extends ParquetColumns = ParquetColumns,
  const Path extends boolean | string | undefined = false,
>(
  client: Submitter,
  paths: Paths,
  options: ReadNdjsonOptions & Declaring<C, T, Path> = {},
): Table<ReadRow<C, T, Path>> {
  return read("readNdjson", client, tableSourceOf("ndjson", paths, options));
}

/**
 * Returns a Table of some properties of a Bag's rows, in their order. Its jobs have the Bag's task options. A
 * value that does not fit its column fails the job.
 *
 * ```ts
 * // needs --allow-ffi --allow-write
 * import { Client } from "jsr:@dask/distributed";
 * import { from } from "jsr:@dask/distributed/bag";
 * import { fromBag } from "jsr:@dask/distributed/table";
 *
 * await using client = await Client.connect();
 * const table = fromBag(from(client, [{ word: "one" }]), { word: "string" });
 * console.log(await table.select({ loud: "upper(word)" }).toArray()); // [ { loud: "ONE" } ]
 * ```
 *
 * @param columns The names and types, as in the option `columns` of `Bag.writeParquet`.
 */
export function fromBag<const C extends ParquetColumns>(bag: Bag<object>, columns: C): Table<TableRow<C>> {
  checkArgument("fromBag", "bag", bag, BAG);
  checkArgument("fromBag", "columns", columns, PARQUET_COLUMNS);
  const { submitter, plan } = planOfBag(bag, declaredFields(columns));
  return newTable(submitter, plan);
}

/** Fewer than for a Bag, because DuckDB takes so little time for a block that starting a task counts. */
const BLOCKS = 8;

const BAG: Validator = {
  wanted: "a Bag, such as from(client, rows)",
  accepts: (value) => value instanceof Bag,
};

function read<R extends Row>(method: string, client: Submitter, source: Source): Table<R> {
  return newTable(submitterOf(method, client), { method, origin: { ...source, blocks: BLOCKS } });
}
