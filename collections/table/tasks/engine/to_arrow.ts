/** Gives each SQL type an Arrow type that holds its values exactly, and converts them for Flechette. */

import { quoted } from "../../../formats/common/reader.ts";
import { wrongArgument } from "../../../../internal/errors.ts";
import { DECIMAL_DIGITS_MAX } from "../common/sql_text.ts";
import type { DuckDb, Type } from "./duckdb.ts";
import type { ArrowType, Flechette } from "./flechette.ts";
import { type Convert, hasReadableFields } from "./to_javascript.ts";

/** How the values of a column, or of a part of one, go into Arrow. */
export interface ArrowForm {
  readonly type: ArrowType;
  /** Throws a `TypeError` for a value that the type can't hold. */
  readonly convert: Convert;
}

const INTEGER_BITS: Readonly<Record<string, number>> = { TINYINT: 8, SMALLINT: 16, INTEGER: 32, BIGINT: 64 };
const DECIMAL_END = 10n ** BigInt(DECIMAL_DIGITS_MAX);
const DAY_MS = 86_400_000;

/** For each type of timestamp or time: the property that has its count, and the unit of that. */
const TIMES: Readonly<Record<string, readonly [count: string, unit: keyof Flechette["TimeUnit"]]>> = {
  TIMESTAMP_S: ["seconds", "SECOND"],
  TIMESTAMP_MS: ["millis", "MILLISECOND"],
  TIMESTAMP: ["micros", "MICROSECOND"],
  TIMESTAMP_TZ: ["micros", "MICROSECOND"],
  TIMESTAMP_NS: ["nanos", "NANOSECOND"],
  TIMESTAMP_TZ_NS: ["nanos", "NANOSECOND"],
  TIME: ["micros", "MICROSECOND"],
  TIME_NS: ["nanos", "NANOSECOND"],
};

/**
 * Returns the form of a column in Arrow.
 *
 * @throws {TypeError} If the type has none.
 */
export function toArrow(duckdb: DuckDb, arrow: Flechette, column: string, sqlType: Type): ArrowForm {
  const part = (type: Type) => toArrow(duckdb, arrow, column, type);
  const refuse = (what: string): never => {
    throw wrongArgument(
      `The column ${quoted(column)} has ${what}, which Arrow can't hold. Cast it, for example to VARCHAR`,
    );
  };
  const form = <T>(type: ArrowType, convert?: (value: T) => unknown): ArrowForm => (
    { type, convert: convert ? (value) => value === null ? null : convert(value as T) : (value) => value }
  );
  const id = duckdb.DuckDBTypeId[sqlType.typeId] ?? "";
  const bits = INTEGER_BITS[id.replace(/^U/, "")];
  if (bits !== undefined) return form(arrow.int(bits, !id.startsWith("U")));
  if (TIMES[id] !== undefined) {
    const [count, unit] = TIMES[id];
    const isTimestamp = id.startsWith("TIMESTAMP");
    const type = isTimestamp
      ? arrow.timestamp(arrow.TimeUnit[unit], id.includes("_TZ") ? "UTC" : null)
      : arrow.time(arrow.TimeUnit[unit]);
    const midnight = BigInt(DAY_MS) * (count === "nanos" ? 1_000_000n : 1000n); // Arrow has no 24:00:00
    return form(type, (time: Record<string, unknown>) => {
      const isValid = isTimestamp ? time["isFinite"] : time[count] !== midnight;
      return isValid ? time[count] : refuse(`the value ${time}`);
    });
  }
  switch (id) {
    case "BOOLEAN":
      return form(arrow.bool());
    case "FLOAT":
      return form(arrow.float32());
    case "DOUBLE":
      return form(arrow.float64());
    case "SQLNULL": // Flechette can't nest Arrow's own type for this
      return form(arrow.int(32, true));
    case "HUGEINT":
    case "UHUGEINT":
      return form(
        arrow.decimal128(DECIMAL_DIGITS_MAX, 0),
        (value: bigint) => -DECIMAL_END < value && value < DECIMAL_END ? value : refuse(`the value ${value}`),
      );
    case "DECIMAL":
      return form(arrow.decimal128(sqlType.width, sqlType.scale), ({ value }: { value: bigint }) => value);
    case "VARCHAR":
    case "ENUM":
      return form(arrow.utf8());
    case "UUID":
      return form(arrow.utf8(), String);
    case "BLOB":
      return form(arrow.binary(), ({ bytes }: { bytes: Uint8Array }) => bytes);
    case "DATE":
      return form(
        arrow.dateDay(),
        (day: { days: number; isFinite: boolean }) =>
          day.isFinite ? day.days * DAY_MS : refuse(`the value ${day}`),
      );
    case "INTERVAL":
      return form(arrow.interval(), (span: { months: number; days: number; micros: bigint }) => {
        const nanos = span.micros * 1000n;
        return BigInt.asIntN(64, nanos) === nanos
          ? [span.months, span.days, nanos]
          : refuse(`the value ${span}`);
      });
    case "LIST":
    case "ARRAY": { // Flechette's lists of a fixed size are invalid if one is null
      const { type, convert } = part(sqlType.valueType);
      return form(
        arrow.list(arrow.field("item", type)),
        ({ items }: { items: unknown[] }) => items.map(convert),
      );
    }
    case "STRUCT": {
      const { entryNames, entryTypes } = sqlType;
      if (!hasReadableFields(sqlType)) break;
      const fields = entryNames.map((name, i) => ({ name, ...part(entryTypes[i] as Type) }));
      return form(
        arrow.struct(fields.map(({ name, type }) => arrow.field(name, type))),
        ({ entries }: { entries: Record<string, unknown> }) =>
          Object.fromEntries(fields.map(({ name, convert }) => [name, convert(entries[name])])),
      );
    }
    case "MAP": {
      const [keys, values] = [part(sqlType.keyType), part(sqlType.valueType)];
      return form(
        arrow.map(keys.type, values.type),
        ({ entries }: { entries: { key: unknown; value: unknown }[] }) =>
          entries.map(({ key, value }) => [keys.convert(key), values.convert(value)]),
      );
    }
  }
  return refuse(`the type ${sqlType}`);
}
