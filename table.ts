/**
 * Tables: dataframes that may be larger than memory, with SQL expressions and TypeScript between their steps.
 * Workers run them with DuckDB, which they download at its first use, and which needs `--allow-ffi`.
 *
 * ```typescript
 * import { Client } from "jsr:@dask/distributed";
 * import { readParquet } from "jsr:@dask/distributed/table";
 *
 * await using client = await Client.connect();
 * const busiest = await readParquet(client, "visits/*.parquet")
 *   .derive("host", "string", ["url"], (url: string) => new URL(url).host)
 *   .aggregate(["host"], { visits: "count(*)" })
 *   .sort({ visits: "desc" }, { limit: 3 })
 *   .toArray();
 * ```
 *
 * @module
 */

export type { IterateOptions } from "./bag/bag.ts";
export type { Paths } from "./bag/sources.ts";
export type { JobOptions, SkippedRows } from "./collection/job.ts";
export type { Written } from "./collection/output.ts";
export type {
  InferOptions,
  ReadOptions,
  ReadTextOptions,
  WriteCsvOptions,
  WriteOptions,
  WriteTextOptions,
} from "./formats/common/format.ts";
export type { ParquetColumns, ParquetType } from "./formats/common/parquet_columns.ts";
export type { Expressions, JoinKeys, Key, SortOrder } from "./table/arguments.ts";
export { fromRows } from "./table/from_rows.ts";
export type {
  AsofOptions,
  DistinctOptions,
  ExplodeOptions,
  JoinOptions,
  PartitionOptions,
  PivotOptions,
  PivotValue,
  SampleOptions,
  SetOptions,
  SortOptions,
  UnpivotOptions,
} from "./table/options.ts";
export type { ColumnOf, Columns } from "./table/columnar.ts";
export {
  fromBag,
  readCsv,
  type ReadCsvOptions,
  readNdjson,
  type ReadNdjsonOptions,
  readParquet,
  type ReadParquetOptions,
} from "./table/sources.ts";
export { query } from "./table/query.ts";
export {
  column,
  decimal,
  type Expression,
  type Sql,
  sql,
  type SqlScalar,
  type SqlTable,
  type SqlValue,
} from "./table/sql.ts";
export type { ColumnStatistics } from "./table/summaries.ts";
export type { Row } from "./table/row_types.ts";
export { type PersistedTable, Table } from "./table/table.ts";
export type { Direction, JoinKind } from "./table/tasks/common/contract.ts";
