/**
 * Bags: collections of rows that may be larger than memory, read from files and processed on a cluster.
 *
 * ```ts
 * import { Client } from "jsr:@dask/distributed";
 * import { from } from "jsr:@dask/distributed/bag";
 *
 * await using client = await Client.connect();
 * const lengths = await from(client, ["one", "two", "three"])
 *   .reduceBy((word) => word.length, (count) => count + 1, 0, (a, b) => a + b)
 *   .topK(1, ([, count]) => count);
 * console.log(lengths); // [ [ 3, 2 ] ]
 * ```
 *
 * @module
 */

export {
  Bag,
  type IterateOptions,
  type JoinOptions,
  type PersistedBag,
  type Rows,
  type Score,
  type ShuffleOptions,
  type SortKey,
  type SortOptions,
} from "./collections/bag/bag.ts";
export type { BatchOptions, StepOptions } from "./collections/bag/step_options.ts";
export type { FailedRow } from "./collections/common/failed_rows.ts";
export type {
  Columns,
  ColumnType,
  ReadCsvOptions,
  ReadNdjsonOptions,
  ReadOptions,
  ReadParquetOptions,
  ReadTextOptions,
  RowOf,
  WriteCsvOptions,
  WriteOptions,
  WriteParquetOptions,
  WriteTextOptions,
} from "./collections/formats/common/format.ts";
export type {
  ParquetColumns,
  ParquetRow,
  ParquetType,
} from "./collections/formats/common/parquet_columns.ts";
export type { JobOptions, SkippedRows } from "./collections/common/job.ts";
export type { Written } from "./collections/common/output.ts";
export {
  from,
  type FromOptions,
  type Paths,
  readCsv,
  readJson,
  readNdjson,
  readParquet,
  readText,
} from "./collections/bag/sources.ts";
export type { HttpOptions, S3Options, StorageOptions } from "./storage/backend.ts";
