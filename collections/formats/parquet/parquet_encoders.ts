/**
 * The schema of each column type in a written Parquet file, and the values that hyparquet-writer takes for
 * it. The library would truncate or coerce some values that don't fit, so all are checked here.
 */

import type { ParquetWriter } from "hyparquet-writer";
import { isInstant, nanosOfPlainTime } from "../../../internal/temporal.ts";
import { rowTemplate } from "../common/columns.ts";
import { parseExactJson } from "../common/json.ts";
import { type Declared, declaredName, type Field } from "../common/parquet_columns.ts";
import { epochNanosOf, isDate, TIME_STEPS } from "../common/times.ts";
import { parseDecimal } from "./parquet_decimals.ts";
import { quoted } from "../common/reader.ts";
import { BadRowError, toJson, typeName } from "../common/writer.ts";

/** Returns the value to write, or throws a `BadRowError`. */
export type ValueEncoder = (value: unknown) => unknown;

/** The writer has its own version of hyparquet's types. */
type SchemaElement = ParquetWriter["schema"][number];
type Annotations = Omit<SchemaElement, "name">;
type Scalar = Exclude<Declared["kind"], "decimal" | "list" | "map" | "struct">;

const DAY_MS = 86_400_000;
const MICROS: Annotations = { type: "INT64", converted_type: "TIMESTAMP_MICROS" };
const NANOS: Annotations = {
  type: "INT64",
  logical_type: { type: "TIMESTAMP", isAdjustedToUTC: true, unit: "NANOS" },
};

const ELEMENTS: Record<Scalar, Annotations> = {
  string: { type: "BYTE_ARRAY", converted_type: "UTF8" },
  number: { type: "DOUBLE" },
  bigint: { type: "INT64" },
  boolean: { type: "BOOLEAN" },
  date: { type: "INT64", converted_type: "TIMESTAMP_MILLIS" },
  int32: { type: "INT32" },
  day: { type: "INT32", converted_type: "DATE" },
  "instant(us)": MICROS,
  "instant(ns)": NANOS,
  "timestamp(us)": MICROS,
  "timestamp(ns)": NANOS,
  "time(us)": { type: "INT64", logical_type: { type: "TIME", isAdjustedToUTC: false, unit: "MICROS" } },
  "time(ns)": { type: "INT64", logical_type: { type: "TIME", isAdjustedToUTC: false, unit: "NANOS" } },
  bytes: { type: "BYTE_ARRAY" },
  json: { type: "BYTE_ARRAY", converted_type: "JSON" },
};

/** Each returns the value to write, or `undefined` if the type can't hold it. */
const SCALARS: Record<Scalar, ValueEncoder> = {
  string: (value) => typeof value === "string" && value.isWellFormed() ? value : undefined,
  number: (value) => typeof value === "number" ? value : undefined,
  bigint: (value) => Number.isSafeInteger(value) ? BigInt(value as number) : int64(value),
  boolean: (value) => typeof value === "boolean" ? value : undefined,
  date: dateOf,
  int32: (value) => isNumeric(value) && (Number(value) | 0) === Number(value) ? Number(value) | 0 : undefined,
  day(value) {
    const millis = dateOf(value)?.getTime() ?? NaN;
    return millis % DAY_MS === 0 ? millis / DAY_MS | 0 : undefined;
  },
  "instant(us)": (value) => inSteps(epochNanosOf(value), 1000n),
  "instant(ns)": (value) => inSteps(epochNanosOf(value), 1n),
  "timestamp(us)": (value) => inSteps(epochNanosOf(value) ?? value, 1000n),
  "timestamp(ns)": (value) => inSteps(epochNanosOf(value) ?? value, 1n),
  "time(us)": (value) => inSteps(nanosOfDay(value), 1000n),
  "time(ns)": (value) => inSteps(nanosOfDay(value), 1n),
  bytes: (value) => value instanceof Uint8Array ? value : undefined,
  // The library would round a `bigint`, and ignore `toJSON`.
  json: (value) => parseExactJson(toJson(value)),
};

/** Returns the schema of a file. */
export function schemaOf(fields: readonly Field<Declared>[]): SchemaElement[] {
  return [{ name: "root", num_children: fields.length }, ...fields.flatMap(elementsOf)];
}

/** Returns the encoder of a column. `path` names it in errors. */
export function encoderOf(path: string, type: Declared): ValueEncoder {
  const encode = presentEncoder(path, type);
  return (value) => { // hot: per value
    const isNull = value === null || value === undefined;
    const encoded = !isNull ? encode(value) : type.isNullable ? null : undefined;
    if (encoded === undefined) throw refusal(path, type, value);
    return encoded;
  };
}

function elementsOf({ name, type }: Field<Declared>): SchemaElement[] {
  const head = { name, repetition_type: type.isNullable ? "OPTIONAL" : "REQUIRED" } as const;
  switch (type.kind) {
    case "list":
    case "map":
      return [
        { ...head, converted_type: "LIST", num_children: 1 },
        { name: "list", repetition_type: "REPEATED", num_children: 1 },
        ...elementsOf({ name: "element", type: type.item }),
      ];
    case "struct":
      return [{ ...head, num_children: type.fields.length }, ...type.fields.flatMap(elementsOf)];
    case "decimal": {
      const { precision, scale } = type;
      const physical: Annotations = precision <= 18
        ? { type: precision <= 9 ? "INT32" : "INT64" }
        : { type: "FIXED_LEN_BYTE_ARRAY", type_length: Math.ceil((precision * Math.log2(10) + 1) / 8) };
      return [{ ...head, ...physical, converted_type: "DECIMAL", precision, scale }];
    }
    default:
      return [{ ...head, ...ELEMENTS[type.kind] }];
  }
}

function presentEncoder(path: string, type: Declared): ValueEncoder {
  switch (type.kind) {
    case "list":
    case "map": {
      const encode = encoderOf(`${path}[]`, type.item);
      return (value) => isList(value) ? Array.from(value, (item) => encode(item)) : undefined;
    }
    case "struct":
      return structEncoder(path, type.fields);
    case "decimal":
      return (value) =>
        typeof value === "string" || isNumeric(value) ? parseDecimal(String(value), type) : undefined;
    default:
      return SCALARS[type.kind];
  }
}

function structEncoder(path: string, fields: readonly Field<Declared>[]): ValueEncoder {
  const encoders = fields.map(({ name, type }) => ({ name, encode: encoderOf(`${path}.${name}`, type) }));
  const template = rowTemplate(fields.map(({ name }) => name));
  return (value) => {
    if (Object.prototype.toString.call(value) !== "[object Object]") return undefined;
    const object = value as Record<string, unknown>;
    const lost = Object.keys(object).find((name) => !Object.hasOwn(template, name));
    if (lost !== undefined) {
      throw new BadRowError(`the column ${quoted(path)} has no field ${quoted(lost)}, but a row has it.`);
    }
    const struct = { ...template };
    for (const { name, encode } of encoders) {
      struct[name] = encode(name in Object.prototype && !Object.hasOwn(object, name) ? null : object[name]);
    }
    return struct;
  };
}

function refusal(path: string, type: Declared, value: unknown): BadRowError {
  const kind = value instanceof Date ? "date" : typeof value;
  const isTemporal = isInstant(value) || nanosOfPlainTime(value) !== undefined;
  const text = isDate(value) ? value.toISOString() : kind === "object" && !isTemporal ? "" : String(value);
  if (kind === type.kind) {
    return new BadRowError(`Parquet can't hold the ${kind} ${quoted(text)} in the column ${quoted(path)}.`);
  }
  const shown = isNumeric(value) || isDate(value) || isTemporal ||
    type.kind === "decimal" && kind === "string";
  const exact = temporalType(value);
  const advice = exact === undefined || exact === type.kind ? "another type" : `the type "${exact}"`;
  return new BadRowError(
    `the column ${quoted(path)} has the type ${declaredName(type)}, but a row has ${typeName(value)}` +
      `${shown ? `, ${quoted(text)}` : ""}. Convert it, or give the column ${advice}.`,
  );
}

/** Returns the type that holds a `Temporal.Instant` or `Temporal.PlainTime`; `undefined` for other values. */
export function temporalType(value: unknown): `${"instant" | "time"}(${"us" | "ns"})` | undefined {
  if (isInstant(value)) return value.epochNanoseconds % 1000n === 0n ? "instant(us)" : "instant(ns)";
  const nanos = nanosOfPlainTime(value);
  return nanos === undefined ? undefined : nanos % 1000 === 0 ? "time(us)" : "time(ns)";
}

/** Returns a valid `Date` as it is, and a `Temporal.Instant` of whole milliseconds as one. */
function dateOf(value: unknown): Date | undefined {
  if (isDate(value)) return value;
  const millis = inSteps(epochNanosOf(value), TIME_STEPS.date);
  return millis === undefined ? undefined : new Date(Number(millis));
}

/** Takes a `Temporal.PlainTime`, or the `bigint` that readers give for a time of day by default. */
function nanosOfDay(value: unknown): bigint | undefined {
  if (typeof value === "bigint") return value >= 0n && value <= TIME_STEPS.day ? value : undefined;
  const nanos = nanosOfPlainTime(value);
  return nanos === undefined ? undefined : BigInt(nanos);
}

/** Returns a `bigint` of nanoseconds as a count of steps, unless that would drop digits or overflow. */
function inSteps(nanos: unknown, step: bigint): bigint | undefined {
  return typeof nanos === "bigint" && nanos % step === 0n ? int64(nanos / step) : undefined;
}

function int64(value: unknown): bigint | undefined {
  return typeof value === "bigint" && BigInt.asIntN(64, value) === value ? value : undefined;
}

function isNumeric(value: unknown): value is number | bigint {
  return typeof value === "number" || typeof value === "bigint";
}

function isList(value: unknown): value is ArrayLike<unknown> {
  return Array.isArray(value) || ArrayBuffer.isView(value) && !(value instanceof DataView);
}
