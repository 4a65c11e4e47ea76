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

export type { IterateOptions } from "./collections/bag/bag.ts";
export type { Paths } from "./collections/bag/sources.ts";
export type { JobOptions, SkippedRows } from "./collections/common/job.ts";
export type { Written } from "./collections/common/output.ts";
export type {
  InferOptions,
  ReadOptions,
  ReadTextOptions,
  WriteCsvOptions,
  WriteOptions,
  WriteTextOptions,
} from "./collections/formats/common/format.ts";
export type { ParquetColumns, ParquetType } from "./collections/formats/common/parquet_columns.ts";
export type { Expressions, JoinKeys, Key, SortOrder } from "./collections/table/planning/arguments.ts";
export { fromRows } from "./collections/table/from_rows.ts";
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
} from "./collections/table/planning/options.ts";
export type { ColumnOf, Columns } from "./collections/table/output/columnar.ts";
export {
  fromBag,
  readCsv,
  type ReadCsvOptions,
  readNdjson,
  type ReadNdjsonOptions,
  readParquet,
  type ReadParquetOptions,
} from "./collections/table/sources.ts";
export { query } from "./collections/table/query.ts";
export {
  column,
  decimal,
  type Expression,
  type Sql,
  sql,
  type SqlScalar,
  type SqlTable,
  type SqlValue,
} from "./collections/table/planning/sql.ts";
export type { ColumnStatistics } from "./collections/table/planning/summaries.ts";
export type { Row } from "./collections/table/row_types.ts";
export { type PersistedTable, Table } from "./collections/table/table.ts";
export type { Direction, JoinKind } from "./collections/table/tasks/common/contract.ts";
