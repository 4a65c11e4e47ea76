/** Builds SQL text. The client uses it too, so it loads no library. */

import type { Declared } from "../../../formats/common/parquet_columns.ts";
import { wrongArgument } from "../../../../internal/errors.ts";
import type { Clause, Column, Edge, Schema } from "./contract.ts";

/** Begins the names that this package gives to its own tables, columns and parameters. */
export const RESERVED = "__dask_";

/** In a shuffle: the column with the number of the partition that a row goes to. */
export const TARGET = `${RESERVED}target`;

/** Begins the names of the columns that have the states of aggregates. */
export const STATE = `${RESERVED}state_`;

/** The parameter that has the time at which the job began. */
export const NOW = `${RESERVED}now`;

/** The column of an input of the kind `position`. */
export const POSITION = `${RESERVED}position`;

/** The column that the step `number` adds. */
export const NUMBER = `${RESERVED}number`;

/** In the cells of a pivot: the column of its key. Those after it have this name, a space and a number. */
export const PIVOT_KEY = "pivot key";

/** About what a value takes besides its text, and what an item of a list or map takes. */
export const VALUE_BYTES = 8;

/** The largest precision of DuckDB's decimals. */
export const DECIMAL_DIGITS_MAX = 38;

const TYPES = {
  string: "VARCHAR",
  number: "DOUBLE",
  bigint: "BIGINT",
  boolean: "BOOLEAN",
  date: "TIMESTAMP",
  int32: "INTEGER",
  day: "DATE",
  "instant(us)": "TIMESTAMP",
  "instant(ns)": "TIMESTAMP_NS",
  "timestamp(us)": "TIMESTAMP",
  "timestamp(ns)": "TIMESTAMP_NS",
  "time(us)": "TIME",
  "time(ns)": "TIME_NS",
  bytes: "BLOB",
  json: "JSON",
};

/** Quotes the name of a column. */
export function identifier(name: string): string {
  return `"${name.replaceAll('"', '""')}"`;
}

/** Quotes a string. */
export function literal(text: string): string {
  return `'${text.replaceAll("'", "''").replaceAll("\0", "' || chr(0) || '")}'`;
}

/** Returns the form in which DuckDB compares names: it ignores the case of ASCII letters. */
export function folded(name: string): string {
  return name.replace(/[A-Z]+/g, (letters) => letters.toLowerCase());
}

/** Whether DuckDB takes two names for the same. */
export function isSameName(a: string, b: string): boolean {
  // hot: per pair of columns, so the cheap tests come first
  return a.length === b.length && a.toUpperCase() === b.toUpperCase() && folded(a) === folded(b);
}

/** Returns the column that `name` means. */
export function columnOf<T extends Pick<Column, "name">>(schema: readonly T[], name: string): T | undefined {
  return schema.find((column) => isSameName(column.name, name));
}

/** Returns a `select` clause. SQL has no rows without columns, so an empty one gets a placeholder. */
export function select(items: readonly string[]): Clause {
  return `select ${items.length > 0 ? items.join(", ") : `true as ${RESERVED}row`}`;
}

/** Returns the quoted names of some columns. */
export function namesOf(schema: Schema): string[] {
  return schema.map(({ name }) => identifier(name));
}

/** Returns an item of a `select` clause. */
export function named(expression: string, name: string): string {
  return `${expression} as ${identifier(name)}`;
}

/** Returns an expression in another type. `::` would not rename fields that differ only in case. */
export function cast(expression: string, type: string): string {
  return type.includes("STRUCT") ? `cast_to_type(${expression}, null::${type})` : `(${expression})::${type}`;
}

/** Returns the query that applies some clauses to the rows of `query`, one after the other. */
export function applied(query: string, ...clauses: readonly Clause[]): string {
  return clauses.reduce((input, clause) => `from (${input}) as ${RESERVED}rows ${clause}`, query);
}

/** Returns the query for the rows that have a match in `others`, or none. The edges lead from `others`. */
export function semiJoined(
  rows: string,
  how: "semi" | "anti",
  others: string,
  edges: readonly Edge[],
): string {
  const keys = select(edges.map(({ from }, i) => `${from.sql} as ${RESERVED}key_${i}`));
  const condition = edges.map(({ to }, i) => `${to.sql} = ${RESERVED}key_${i}`).join(" and ");
  return `from (${rows}) as ${RESERVED}left ${how} join (${applied(others, keys)}) on ${condition}`;
}

/** Returns a query in which each of these names stands for the rows of another query. */
export function withTables(
  tables: readonly (readonly [name: string, query: string])[],
  query: string,
  { isMaterialized = false } = {},
): string {
  const how = isMaterialized ? "materialized" : "not materialized";
  const views = tables.map(([name, rows]) => `${identifier(name)} as ${how} (${rows})`);
  return views.length === 0 ? `from (${query})` : `from (with ${views.join(", ")} from (${query}))`;
}

/** Returns a query that has these columns, and no rows. */
export function emptyQuery(schema: Schema): string {
  return `${select(schema.map(({ name, type }) => named(`null::${type}`, name)))} limit 0`;
}

/**
 * Returns the SQL type for a type of the option `columns`.
 *
 * @throws {TypeError} If DuckDB has none.
 */
export function sqlTypeOf(type: Declared): string {
  switch (type.kind) {
    case "decimal":
      if (type.precision > DECIMAL_DIGITS_MAX) {
        throw wrongArgument(
          `A Table's decimals have at most ${DECIMAL_DIGITS_MAX} digits. ` +
            `Instead of "decimal(${type.precision},${type.scale})", use fewer digits or the type "string"`,
        );
      }
      return `DECIMAL(${type.precision},${type.scale})`;
    case "list":
    case "map":
      return `${sqlTypeOf(type.item)}[]`;
    case "struct":
      return `STRUCT(${
        type.fields.map(({ name, type }) => `${identifier(name)} ${sqlTypeOf(type)}`).join(", ")
      })`;
    default:
      return TYPES[type.kind];
  }
}

/** Replaces parts of an SQL type, but not in the quoted names of its fields or the values of its enums. */
export function replaceInType(type: string, pattern: RegExp, replacement: string): string {
  return type.split(/("[^"]*"|'[^']*')/).map((part, i) =>
    i % 2 === 0 ? part.replace(pattern, replacement) : part
  )
    .join("");
}

/** Whether an SQL type is one of numbers. */
export function isNumeric(type: string): boolean {
  return /^(?:U?(?:TINYINT|SMALLINT|INTEGER|BIGINT|HUGEINT)|BIGNUM|FLOAT|DOUBLE|DECIMAL\([\d,]+\))$/.test(
    type,
  );
}

/** Whether an SQL type, or one within it, matches `pattern`. */
export function typeHas(type: string, pattern: RegExp): boolean {
  return replaceInType(type, pattern, "") !== type;
}
