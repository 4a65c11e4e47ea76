/**
 * Converts between a `VARIANT` and the struct in which DuckDB holds it. Parquet's own variants lack several
 * types, widen integers and sort the keys of objects, and SQL has no other way to take one apart.
 */

import { RESERVED } from "../common/sql_text.ts";
import type { Chunk, Vector } from "./duckdb.ts";
import type { Session } from "./session.ts";

/** The names of the two SQL functions. */
export const VARIANT_FUNCTIONS = {
  store: `${RESERVED}store_variant`,
  restore: `${RESERVED}restore_variant`,
} as const;

const LAYOUT = "STRUCT(keys VARCHAR[], children STRUCT(keys_index UINTEGER, values_index UINTEGER)[], " +
  '"values" STRUCT(type_id UTINYINT, byte_offset UINTEGER)[], "data" BLOB)';

/** Lets SQL call {@linkcode VARIANT_FUNCTIONS}. */
export async function defineVariantFunctions(session: Session): Promise<void> {
  await session.define(VARIANT_FUNCTIONS.store, ["VARIANT"], LAYOUT, copyLayout);
  await session.define(VARIANT_FUNCTIONS.restore, [LAYOUT], "VARIANT", copyLayout);
}

function copyLayout(input: Chunk, output: Vector): void {
  // `structVec` is private to the binding, whose version is fixed.
  const [from, to] = [input.getColumnVector(0), output].map((one) => one.structVec ?? one) as [
    Vector,
    Vector,
  ];
  for (let row = 0; row < input.rowCount; row++) to.setItem(row, from.getItem(row));
  to.flush();
}
