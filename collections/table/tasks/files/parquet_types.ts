/** Gives a column one type in all Parquet files, in which it has the values that a Bag reads. */

import type { Declared } from "../../../formats/common/parquet_columns.ts";
import { displayUrl, type FileInfo } from "../../../../storage/storage.ts";
import type { Column } from "../common/contract.ts";
import { cast, emptyQuery, identifier, literal, replaceInType } from "../common/sql_text.ts";
import type { Type } from "../engine/duckdb.ts";
import type { Session } from "../engine/session.ts";
import { constantOf, pathTypeOf } from "./path_columns.ts";

/** Returns a type that holds the values of all of these. */
export async function commonType(session: Session, stored: readonly string[]): Promise<string> {
  // Beside a FLOAT, integers would become FLOATs, which have 7 digits.
  const types = stored.map((type) => replaceInType(type, /\bFLOAT\b/g, "DOUBLE"));
  // Where decimals would need over 38 digits, DuckDB rounds their fractions. Keep those instead, so that a
  // value which does not fit fails its cast.
  const common = await unionType(session, types);
  const exact = widestDecimals(await unionType(session, types.map(narrowestDecimals)));
  return widestDecimals(common) === exact ? common : exact;
}

/** Returns `type`, or a wider one if it would change one of these values of folders. */
export async function widenedFor(
  session: Session,
  type: string,
  values: readonly unknown[],
): Promise<string> {
  if (values.length === 0) return type;
  const own = pathTypeOf(values);
  const rows = new Set(values.map((value) => `(${constantOf(value, own)})`));
  const changed = await session.rows(
    `from (values ${[...rows].join(", ")}) as folders(value)
      where try(value::${type}::${own}) is distinct from value limit 1`,
  );
  return changed.length === 0 ? type : await commonType(session, [type, own]);
}

/**
 * Returns the SQL for a stored column in the type of all files. Like a Bag, it drops no digit.
 *
 * @param isInt96 Whether it is a timestamp of 96 bits that DuckDB reads as a struct of a date and a time.
 */
export function castOf({ url }: FileInfo, column: string, type: string, isInt96: boolean): string {
  const value = `file.${identifier(column)}`;
  if (isInt96) {
    const message =
      `${displayUrl(url)}: the column ${identifier(column)} has nanoseconds, which a TIMESTAMP ` +
      'would drop. Read it as a Bag with the type "instant(ns)", and use fromBag';
    return cast(
      `case when epoch_ns(${value}.time) % 1000 <> 0 then error(${literal(message)})
        else ${value}.date + ${value}.time::TIME end`,
      type,
    );
  }
  const integers = replaceInType(type, /\bDOUBLE\b/g, "HUGEINT");
  if (integers === type) return cast(value, type);
  const failure = (what: string) =>
    `error(${
      literal(
        `${displayUrl(url)}: ${what} in the column ${identifier(column)} would be rounded, ` +
          "because other files have doubles there. Read them apart, cast the column, and use concat",
      )
    })`;
  // DuckDB evaluates `typeof` when it plans, so other columns do not pay for the tests.
  const has = (types: string) =>
    `regexp_matches(typeof(${value}), '${types}') and typeof(${value}) <> ${literal(type)}`;
  const whole = `try_cast(${value} as ${integers})`;
  const losesInteger = `try_cast(${whole}::${type} as ${integers}) is distinct from ${whole}`;
  // As in a Bag, a decimal is kept if its double is printed with the same digits.
  const printed = `${value}::${type}::${replaceInType(type, /\bDOUBLE\b/g, "VARCHAR")}`;
  const losesFraction = `try(cast_to_type(${printed}, ${value})) is distinct from ${value}`;
  return cast(
    `case when ${has("BIGINT|DECIMAL")} and ${losesInteger} then ${failure("an integer")}
      when ${has("DECIMAL")} and ${losesFraction} then ${failure("a decimal")} else ${value}::${type} end`,
    type,
  );
}

/**
 * Whether the structs in a type have the fields that a Bag gives them. DuckDB renames one of `id` and `ID` in
 * a file, and keeps `userId` of one file apart from `user_id` of another.
 */
export function hasFieldsOf(type: Type, inBag: Declared): boolean {
  if ("item" in inBag && "valueType" in type) return hasFieldsOf(type.valueType, inBag.item);
  if (!("fields" in inBag && "entryNames" in type)) return true;
  return type.entryNames.length === inBag.fields.length && inBag.fields.every((field) => {
    const own = type.entryTypes[type.entryNames.indexOf(field.name)];
    return own !== undefined && hasFieldsOf(own, field.type);
  });
}

/** Gives the decimals in a type the largest precision, and keeps their scales. */
function widestDecimals(type: string): string {
  return replaceInType(type, /\bDECIMAL\(\d+,/g, "DECIMAL(38,");
}

/** Gives the decimals in a type the smallest precision, and keeps their scales. */
function narrowestDecimals(type: string): string {
  const fractions = replaceInType(type, /\bDECIMAL\(\d+,(\d+)\)/g, "DECIMAL($1,$1)");
  return replaceInType(fractions, /\bDECIMAL\(0,/g, "DECIMAL(1,");
}

async function unionType(session: Session, types: readonly string[]): Promise<string> {
  const queries = types.map((type) => `(${emptyQuery([{ name: "a", type }])})`);
  return ((await session.describe(queries.join(" union all by name ")))[0] as Column).type;
}
