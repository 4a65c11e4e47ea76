/** The `sql` template, which passes values into expressions and statements. */

import { wrongArgument } from "../../../internal/errors.ts";
import { described } from "../../../internal/options/described.ts";
import type { Validator } from "../../../internal/options/validators.ts";
import { type InstantLike, isInstant } from "../../../internal/temporal.ts";
import { checkArgument } from "../../../runtime/options/options.ts";
import { DECIMAL_DIGITS_MAX, identifier as quotedName } from "../tasks/common/sql_text.ts";

/**
 * A value that is not a list. A `Date` or a `Temporal.Instant` is a `TIMESTAMP`, or with nanoseconds a
 * `TIMESTAMP_NS`. Bytes are a `BLOB`.
 */
export type SqlScalar = string | number | bigint | boolean | Date | InstantLike | Uint8Array | null;

/** A `Table`, as {@linkcode sql} takes it in a statement for `query`. */
export interface SqlTable {
  /** Tells a Table from other objects. */
  readonly [Symbol.toStringTag]: "Table";
}

/** What {@linkcode sql} takes: a value, a list of values of one type, more SQL, or a Table. */
export type SqlValue = SqlScalar | readonly SqlScalar[] | Sql | SqlTable;

/** An expression in DuckDB's SQL, such as `"price * 2"`. To put a value into it, use {@linkcode sql}. */
export type Expression = string | Sql;

/** SQL text, a value or a Table. */
export type SqlPart = string | { readonly value: unknown } | { readonly table: SqlTable };

/** Returns the parts of an expression. */
export let partsOf: (expression: Expression) => readonly SqlPart[];
let newSql: (parts: readonly SqlPart[]) => Sql;

/**
 * An SQL expression with values. Make one with {@linkcode sql}.
 *
 * ```ts
 * import { type Sql, sql } from "jsr:@dask/distributed/table";
 *
 * const above = (least: number): Sql => sql`amount > ${least}`;
 * const condition = sql`paid and ${above(100)}`;
 * ```
 */
export class Sql {
  readonly #parts: readonly SqlPart[];

  private constructor(parts: readonly SqlPart[]) {
    this.#parts = parts;
  }

  static {
    newSql = (parts) => new Sql(parts);
    partsOf = (expression) => typeof expression === "string" ? [expression] : expression.#parts;
  }

  /** Throws a `TypeError`, because an ordinary template would lose the values. */
  toString(): string {
    throw wrongArgument("An sql`…` expression is not a string. Put it into another sql`…` template");
  }
}

/**
 * Returns an expression in which each value is a parameter, and so can never be taken for SQL. A nested `sql`
 * expression is put in as it is. In a statement for `query`, a Table stands for its rows.
 *
 * ```ts
 * import { sql } from "jsr:@dask/distributed/table";
 *
 * const [city, sizes] = ["L'Aquila", [1, 2]];
 * const condition = sql`city = ${city} and size in ${sizes}`;
 * ```
 *
 * @throws {TypeError} If a value is not an {@linkcode SqlValue}.
 */
export function sql(strings: TemplateStringsArray, ...values: readonly SqlValue[]): Sql {
  if (!Array.isArray(strings?.raw)) throw wrongArgument("sql is a template tag: write sql`a > ${value}`");
  return newSql(strings.flatMap((text, i) => {
    if (text === undefined) throw wrongArgument("sql`…` has an invalid escape. Write a backslash as \\\\");
    return i < values.length ? [text, ...partsOfValue(values[i])] : [text];
  }));
}

/**
 * Returns the expression for the column of this name, whatever characters it has.
 *
 * ```ts
 * import { column, sql } from "jsr:@dask/distributed/table";
 *
 * const total = sql`sum(${column("Amount (€)")})`;
 * ```
 */
export function column(name: string): Sql {
  checkArgument("column", "name", name, NAME);
  return newSql([quotedName(name)]);
}

/**
 * Returns a parameter of the type `DECIMAL`, with exactly these digits. A plain `0.06` would be a `DOUBLE`.
 *
 * ```ts
 * import { decimal, sql } from "jsr:@dask/distributed/table";
 *
 * const condition = sql`discount <= ${decimal("0.06")} + 0.01`;
 * ```
 *
 * @throws {TypeError} Unless it has 1 to 38 digits, and besides them at most a sign and a point.
 */
export function decimal(digits: string | number | bigint): Sql {
  const isPrimitive = ["string", "number", "bigint"].includes(typeof digits);
  const [text, whole = "", fraction = ""] = isPrimitive && /^[+-]?(\d*)\.?(\d*)$/.exec(`${digits}`) || [];
  const precision = whole.length + fraction.length;
  if (precision === 0 || precision > DECIMAL_DIGITS_MAX) {
    throw wrongArgument(
      `decimal takes 1 to ${DECIMAL_DIGITS_MAX} digits, as in "-12.50", not ${described(digits)}`,
    );
  }
  return newSql(["cast(", { value: text }, `as DECIMAL(${precision},${fraction.length}))`]);
}

/** Validator for the name of a column. */
export const NAME: Validator = {
  wanted: "the name of a column",
  accepts: (value) => isText(value) && value !== "",
};

/** Validator for an {@linkcode Expression}. */
export const EXPRESSION: Validator = {
  wanted: 'an SQL expression, such as "amount > 0" (for a function, see Table.derive)',
  accepts: (value) => value instanceof Sql || isText(value),
};

/** Whether a value is a string that DuckDB can take. */
export function isText(value: unknown): boolean {
  return typeof value === "string" && value.isWellFormed() && !value.includes("\0");
}

function partsOfValue(value: unknown): readonly SqlPart[] {
  if (value instanceof Sql) return partsOf(value);
  if ((value as SqlTable | null)?.[Symbol.toStringTag] === "Table") return [{ table: value as SqlTable }];
  const items: readonly unknown[] = Array.isArray(value) ? Array.from(value) : [value];
  for (const item of items) {
    if (isScalar(item)) continue;
    throw wrongArgument(
      "sql`…` takes well-formed strings, numbers, bigints of up to 128 bits, booleans, valid Dates, " +
        `Instants, Uint8Arrays, null and lists of these, not ${described(item)}`,
    );
  }
  const types = new Set(
    items.filter((item) => item !== null).map((item) =>
      item instanceof Date || isInstant(item) || typeof item
    ),
  );
  if (types.size > 1) throw wrongArgument("sql`…` takes only lists whose values have one type");
  const copies = items.map((item) => isInstant(item) ? item : structuredClone(item));
  return [{ value: Array.isArray(value) ? copies : copies[0] }];
}

function isScalar(value: unknown): boolean {
  if (typeof value === "string") return value.isWellFormed();
  if (typeof value === "bigint") return BigInt.asIntN(128, value) === value;
  if (value instanceof Date) return !Number.isNaN(value.getTime());
  if (isInstant(value)) {
    const nanos = value.epochNanoseconds;
    return nanos % 1000n === 0n || BigInt.asIntN(64, nanos) === nanos;
  }
  return value === null || typeof value === "number" || typeof value === "boolean" ||
    value instanceof Uint8Array;
}
