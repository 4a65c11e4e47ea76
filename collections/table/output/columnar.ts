/** Fetches the rows of a Table by column. Workers convert them, so the client needs no library. */

import { concatenate } from "../../../internal/bytes.ts";
import { lastStage } from "../planning/build.ts";
import type { CheckedQuery } from "../planning/plans.ts";
import { outputsOf } from "../graph/results.ts";
import { type ColumnArray, joinedArrays } from "../tasks/common/column_arrays.ts";
import type { ArrowPart, Step } from "../tasks/common/contract.ts";

/**
 * The values of a column whose rows have the type `T`. Numbers are in a `Float64Array` and `bigint`s in a
 * `BigInt64Array`, unless one is `NULL` or needs more than 64 bits.
 */
export type ColumnOf<T> = unknown extends T ? Float64Array | BigInt64Array | unknown[]
  : [T] extends [number] ? Float64Array
  : [T] extends [bigint] ? BigInt64Array
  : [T] extends [number | null] ? Float64Array | T[]
  : [T] extends [bigint | null] ? BigInt64Array | T[]
  : T[];

/** The result of `Table.toColumns` for rows of the type `R`. */
export type Columns<R> = { -readonly [Name in keyof R]: ColumnOf<R[Name]> };

/** Returns the values of each column of a query. */
export async function allColumns(query: CheckedQuery): Promise<Record<string, ColumnArray>> {
  const parts = await outputsOf<ColumnArray[]>(query.stages, await lastStage(query), "columns");
  const { schema } = query.steps.at(-1) as Step;
  return Object.fromEntries(
    schema.map(({ name }, i) => [name, joinedArrays(parts.map((columns) => columns[i] as ColumnArray))]),
  );
}

/** Returns the rows of a query as one stream in Arrow's IPC format. */
export async function arrowStream(query: CheckedQuery): Promise<Uint8Array<ArrayBuffer>> {
  const parts = await outputsOf<ArrowPart>(query.stages, await lastStage(query), "arrow");
  const { schema, end } = parts[0] as ArrowPart;
  return concatenate([schema, ...parts.flatMap(({ batches }) => batches), end]);
}
