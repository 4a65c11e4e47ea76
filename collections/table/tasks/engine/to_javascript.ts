/** Converts the values of DuckDB's binding to those that a Bag reads from a Parquet column of their type. */

import { BadValue } from "../../../formats/common/columns.ts";
import { parseExactJson, parseJson, rawJSON } from "../../../formats/common/json.ts";
import type { Declared } from "../../../formats/common/parquet_columns.ts";
import { quoted } from "../../../formats/common/reader.ts";
import { isTimeKind } from "../../../formats/common/times.ts";
import { decimalText, exactNumber } from "../../../formats/parquet/parquet_decimals.ts";
import { DAY } from "../../../formats/parquet/parquet_schema.ts";
import { converterOf } from "../../../formats/parquet/parquet_values.ts";
import { wrongArgument } from "../../../../internal/errors.ts";
import { columnOf } from "../common/sql_text.ts";
import type { DuckDb, Type } from "./duckdb.ts";

/** Converts a value of one column. */
export type Convert = (value: unknown) => unknown;

/**
 * What values are for. As `"values"`, a time or decimal is refused if a `Date` or `number` would drop digits.
 * As `"text"`, for CSV and JSON, it keeps them all. With a declared type, it is what a Bag reads as that
 * type.
 */
export type Form = "values" | "text" | Declared;

/** The types whose values are the same in the binding. */
const PLAIN =
  /^(?:BOOLEAN|U?(?:TINYINT|SMALLINT|INTEGER|BIGINT|HUGEINT)|BIGNUM|FLOAT|DOUBLE|VARCHAR|ENUM|SQLNULL)$/;

/** For each type of time: the property that has its count, and the unit of that in nanoseconds. */
const TIMES: Readonly<Record<string, readonly [kind: "timestamp" | "time", count: string, unit: number]>> = {
  DATE: ["timestamp", "days", DAY],
  TIMESTAMP_S: ["timestamp", "seconds", 1e9],
  TIMESTAMP_MS: ["timestamp", "millis", 1e6],
  TIMESTAMP: ["timestamp", "micros", 1e3],
  TIMESTAMP_TZ: ["timestamp", "micros", 1e3],
  TIMESTAMP_NS: ["timestamp", "nanos", 1],
  TIMESTAMP_TZ_NS: ["timestamp", "nanos", 1],
  TIME: ["time", "micros", 1e3],
  TIME_NS: ["time", "nanos", 1],
};

/**
 * Returns the converter of a column. That throws a `TypeError` for a value that JavaScript can't hold.
 *
 * @throws {TypeError} If the type has no form in JavaScript.
 */
export function toJavaScript(duckdb: DuckDb, column: string, type: Type, form: Form = "values"): Convert {
  const convert = presentConverter(duckdb, column, type, form) as Convert | undefined;
  return convert === undefined ? (value) => value : (value) => value === null ? null : convert(value);
}

/** Returns `undefined` if values stay as they are. */
function presentConverter(
  duckdb: DuckDb,
  column: string,
  type: Type,
  form: Form,
): ((value: never) => unknown) | undefined {
  const declared = typeof form === "string" ? undefined : form;
  const part = (type: Type, partForm: Form = declared ? "values" : form) =>
    toJavaScript(duckdb, column, type, partForm);
  const refuse = (what: string, advice = "Cast it, for example to VARCHAR"): never => {
    throw wrongArgument(`The column ${quoted(column)} has ${what}. ${advice}`);
  };
  const id = duckdb.DuckDBTypeId[type.typeId] ?? "";
  if (type.alias === "JSON") return form === "text" ? parseExactJson : parseJson;
  if (PLAIN.test(id)) return undefined;
  if (TIMES[id] !== undefined) {
    const [kind, count, unit] = TIMES[id];
    const plain = form === "text" ? "string" : kind === "time" ? "bigint" : "date";
    const wanted = declared && isTimeKind(declared.kind) ? declared.kind : plain;
    const convert = converterOf({ kind, unit }, { kind: wanted, isNullable: false } satisfies Declared);
    return (time: Record<string, unknown>) => {
      const value = time["isFinite"] === false ? undefined : convert(time[count]);
      if (value instanceof BadValue && value.isAmbiguous) {
        refuse(
          `the value ${time}, but a Date holds only milliseconds`,
          `For all digits, declare it as "instant(${
            unit === 1 ? "ns" : "us"
          })" with as(), or cast it to VARCHAR. ` +
            "To round it, cast it to TIMESTAMP_MS",
        );
      }
      if (value === undefined || value instanceof BadValue) {
        refuse(`the value ${time}, which no Date can hold`);
      }
      return form === "text" ? (value as string).replace(/(?<=\.\d{3,})(?:000)+(?=Z?$)/, "") : value;
    };
  }
  switch (id) {
    case "DECIMAL":
      if (declared?.kind === "decimal") {
        return ({ value, scale }: { value: bigint; scale: number }) => decimalText(value, scale);
      }
      return ({ value, scale }: { value: bigint; scale: number }) =>
        form === "text" ? rawJSON(decimalText(value, scale)) : exactNumber(value, scale) ?? refuse(
          `the value ${decimalText(value, scale)}, which would be rounded as a number`,
          `For all digits, declare it as "${`${type}`.toLowerCase()}" with as(), or cast it to VARCHAR. ` +
            "To round it, cast it to DOUBLE",
        );
    case "UUID":
      return String;
    case "BLOB":
      if (form === "text") refuse("binary data, which text can't hold");
      return ({ bytes }: { bytes: Uint8Array }) => new Uint8Array(bytes);
    case "INTERVAL":
      return ({ months, days, micros }: { months: number; days: number; micros: bigint }) => (
        {
          months,
          days,
          milliseconds: exactNumber(micros, 3) ?? refuse("an interval that would be rounded as a number"),
        }
      );
    case "LIST":
    case "ARRAY": {
      const convert = part(type.valueType, declared?.kind === "list" ? declared.item : undefined);
      return ({ items }: { items: unknown[] }) => items.map(convert);
    }
    case "STRUCT": {
      if (!hasReadableFields(type)) refuse("a tuple, or a struct with the field __proto__");
      const forms = declared?.kind === "struct" ? declared.fields : [];
      const fields = type.entryNames.map((name, i) => (
        { name, convert: part(type.entryTypes[i] as Type, columnOf(forms, name)?.type) }
      ));
      return ({ entries }: { entries: Record<string, unknown> }) =>
        Object.fromEntries(fields.map(({ name, convert }) => [name, convert(entries[name])]));
    }
    case "MAP": {
      const [convertKey, convert] = [part(type.keyType, "text"), part(type.valueType)];
      return ({ entries }: { entries: { key: unknown; value: unknown }[] }) =>
        Object.fromEntries(entries.map(({ key, value }) => [keyText(convertKey(key)), convert(value)]));
    }
    default:
      return refuse(`the type ${type}, which has no form in JavaScript`);
  }
}

/** Whether the binding gives all values of a struct. It takes a tuple for one whose fields have no names. */
export function hasReadableFields({ entryNames }: Type): boolean {
  return !entryNames.includes("") && !entryNames.includes("__proto__");
}

function keyText(key: unknown): string {
  if (typeof key !== "object") return String(key);
  return JSON.stringify(key, (_, part) => typeof part === "bigint" ? String(part) : part);
}
