/** Plans a sort, and makes the key that divides its rows into ranges. */

import type { Column, Direction, Work } from "../common/contract.ts";
import { identifier } from "../common/sql_text.ts";
import type { DuckDb, Type } from "../engine/duckdb.ts";
import type { Session } from "../engine/session.ts";

/**
 * The functions that `ORDER BY` applies to a type, and `create_sort_key` does not. Without the first, a month
 * would come after 31 days.
 */
const COLLATIONS: Readonly<Record<string, string>> = {
  INTERVAL: "normalized_interval",
  TIME_TZ: "timetz_byte_comparable",
  BIT: "bitstring_byte_comparable",
  VARIANT: "variant_comparator",
};

/** Returns the work that sorts rows by some columns, and keeps the first `limit` of them. */
export async function sortOf(
  session: Session,
  order: readonly (readonly [Column, Direction])[],
  limit: number | undefined,
): Promise<Work> {
  const columns = order.map(([column]) => column);
  const types = await session.typesOf(columns.map(({ type }) => type));
  const terms = columns.map(({ name }, i) => {
    const direction = order[i]?.[1] ?? "asc";
    return {
      value: collated(session.duckdb, identifier(name), types[i] as Type),
      direction: direction.includes("nulls") ? direction : `${direction} nulls last`,
    };
  });
  // The constant text makes the key a BLOB. One of up to 8 bytes would be a BIGINT.
  const key = `create_sort_key(${
    terms.map(({ value, direction }) => `${value}, '${direction}'`).join(", ")
  }, '', 'asc nulls last')`;
  const rest = limit === undefined ? "" : ` limit ${limit}`;
  const clause = `select * order by ${
    terms.map(({ value, direction }) => `${value} ${direction}`).join(", ")
  }${rest}`;
  return { kind: "sort", key, clause, hasLimit: limit !== undefined };
}

/** Returns an expression whose sort key has the order that `ORDER BY` gives to `value`. */
function collated(duckdb: DuckDb, value: string, type: Type): string {
  const id = duckdb.DuckDBTypeId[type.typeId] ?? "";
  if (COLLATIONS[id] !== undefined) return `${COLLATIONS[id]}(${value})`;
  if (id === "LIST" || id === "ARRAY") {
    const item = collated(duckdb, "item", type.valueType);
    return item === "item" ? value : `list_transform(${value}, lambda item: ${item})`;
  }
  if (id !== "STRUCT") return value;
  const plain = type.entryTypes.map((_, i) => `struct_extract_at(${value}, ${i + 1})`);
  const fields = plain.map((field, i) => collated(duckdb, field, type.entryTypes[i] as Type));
  if (fields.every((field, i) => field === plain[i])) return value;
  return `case when ${value} is not null then row(${fields.join(", ")}) end`;
}
