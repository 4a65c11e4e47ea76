/** Reads one of DuckDB's tables as an array for each column. */

import { type ColumnArray, joinedArrays } from "../common/column_arrays.ts";
import { batchesIn } from "./column_batches.ts";
import type { Type } from "./duckdb.ts";
import type { Session } from "./session.ts";
import { type Form, toJavaScript } from "./to_javascript.ts";

/** The SQL types and the declared types whose values are `number`s in JavaScript, and those of `bigint`s. */
const NUMBERS = /^(?:U?(?:TINYINT|SMALLINT|INTEGER)|FLOAT|DOUBLE|DECIMAL|number|int32)$/;
const BIGINTS = /^(?:U?(?:BIGINT|HUGEINT)|BIGNUM|TIME|TIME_NS|bigint|timestamp\(\w+\))$/;

/** Returns the columns of a temporary table, in order, with the values that `rowsIn` would give. */
export async function columnsIn(
  session: Session,
  table: string,
  formOf: (name: string) => Form,
): Promise<ColumnArray[]> {
  const { duckdb } = session;
  const { names, types } = await session.columnsOfQuery(`from ${table}`);
  const columns = names.map((name, i) => {
    const [type, form] = [types[i] as Type, formOf(name)];
    const kind = typeof form === "string" ? duckdb.DuckDBTypeId[type.typeId] ?? "" : form.kind;
    return { kind, convert: toJavaScript(duckdb, name, type, form), parts: [packed(kind, [])] };
  });
  for await (const batch of batchesIn(session, table, types)) {
    columns.forEach(({ kind, convert, parts }, i) => parts.push(packed(kind, batch[i]?.map(convert) ?? [])));
  }
  return columns.map(({ parts }) => joinedArrays(parts));
}

/** Puts values into a typed array, unless that would change one. */
function packed(kind: string, values: unknown[]): ColumnArray {
  if (NUMBERS.test(kind) && !values.includes(null)) return new Float64Array(values as number[]);
  if (BIGINTS.test(kind) && values.every(isInt64)) return new BigInt64Array(values as bigint[]);
  return values;
}

function isInt64(value: unknown): boolean {
  return typeof value === "bigint" && BigInt.asIntN(64, value) === value;
}
