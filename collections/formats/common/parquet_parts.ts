/**
 * Gives the parts of a `writeParquet` job without `columns` the same columns and types. Each part is written
 * with the types of its own rows, and those that differ from the common ones are written again. The client
 * compares them, so this module loads no library.
 */

import { wrongArgument } from "../../../internal/errors.ts";
import type { Declared, Field } from "./parquet_columns.ts";
import { quoted } from "./reader.ts";

/** A type that values show. */
export type Inferred = "string" | "boolean" | "bytes" | "json" | typeof WIDENINGS[number][number];

/** Types that may meet in a column, which then gets the last of them. */
const WIDENINGS = [
  ["number", "bigint"],
  ["date", "instant(us)", "instant(ns)"],
  ["time(us)", "time(ns)"],
] as const;

/** Returns the type of a column that has values of both types; `undefined` if there is none. */
export function widerType(a: Inferred, b: Inferred): Inferred | undefined {
  if (a === b) return a;
  const all: readonly (readonly Inferred[])[] = WIDENINGS;
  return all.find((types) => types.includes(a) && types.includes(b))?.findLast((one) =>
    one === a || one === b
  );
}

/** The columns of a part. One that has only nulls has no type. */
export type InferredColumns = readonly Field<Inferred | undefined>[];

/**
 * Returns the columns of all parts, in the order of their first appearance. Numbers beside `bigint`s become
 * `bigint`s, so writing them again fails unless they are integers.
 *
 * @throws {TypeError} If a column has different types.
 */
export function commonColumns(parts: readonly InferredColumns[]): InferredColumns {
  const types = new Map<string, Inferred | undefined>();
  for (const { name, type } of parts.flat()) {
    const known = types.get(name);
    const wider = known && type ? widerType(known, type) : known ?? type;
    if (known !== undefined && wider === undefined) {
      throw wrongArgument(
        `Cannot write Parquet: the column ${
          quoted(name)
        } has the type ${known} in one partition, and ${type} ` +
          "in another. Convert its values, or pass columns with the right type.",
      );
    }
    types.set(name, wider);
  }
  return Array.from(types, ([name, type]) => ({ name, type }));
}

/** Returns the types that a file has for these columns. One with only nulls is a string column. */
export function writtenFields(columns: InferredColumns): Field<Declared>[] {
  return columns.map(({ name, type = "string" }) => ({ name, type: { kind: type, isNullable: true } }));
}

/** Whether files with these columns have the same schema. */
export function isSameSchema(a: InferredColumns, b: InferredColumns): boolean {
  return JSON.stringify(writtenFields(a)) === JSON.stringify(writtenFields(b));
}
