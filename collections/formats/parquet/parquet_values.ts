/** Converts the values that hyparquet returns to the types in which a job reads them. */

import { BadValue, placesIn, rowTemplate } from "../common/columns.ts";
import { parseJson } from "../common/json.ts";
import { type Declared, declaredName, type Field } from "../common/parquet_columns.ts";
import {
  epochNanosOf,
  fromNanos,
  isTimeKind,
  isTimeOfDay,
  MILLIS_MAX,
  OUTSIDE_RANGE,
  timestampText,
} from "../common/times.ts";
import {
  decimalText,
  exactNumber,
  fittedDecimal,
  nearestNumber,
  rescaled,
  unitsOf,
} from "./parquet_decimals.ts";
import { DAY, defaultType, type Stored, storedName } from "./parquet_schema.ts";
import { quoted } from "../common/reader.ts";

/** Converts a value. Returns a {@linkcode BadValue} if it does not fit. */
export type Converter = (value: unknown) => unknown;

type Of<T, Kind> = T & { readonly kind: Kind };
type Struct = Record<string, unknown>;

const UTF8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
const ANY: Stored = { kind: "any" };
const ROUNDED = new BadValue('would be rounded as a number. Use the type "bigint".');
const NOT_TEXT = new BadValue('is not UTF-8 text. Use the type "bytes".');
/** The Julian day of 1970-01-01. */
const EPOCH_DAY = 2_440_588n;

const FINE_IN_VARIANT = new BadValue(
  'has a time with digits that a Date would drop. In the option columns, give it the type "instant(ns)".',
  true,
);

/** A time in a variant that has digits beyond milliseconds. hyparquet passes on only a `Date` unchanged. */
class FineDate extends Date {
  constructor(readonly nanos: bigint) {
    super(NaN);
  }
}

/** Returns the value of a timestamp in a variant, which {@linkcode converterOf} then converts. */
export function variantTime(nanos: bigint): Date {
  return nanos % 1_000_000n === 0n ? new Date(Number(nanos / 1_000_000n)) : new FineDate(nanos);
}

/** Decodes UTF-8, or returns a {@linkcode BadValue}. */
export function textOf(bytes: Uint8Array): string | BadValue {
  try {
    return UTF8.decode(bytes);
  } catch {
    return NOT_TEXT;
  }
}

/** Returns a function that gives the values of a stored type the wanted type, if that loses nothing. */
export function converterOf(stored: Stored, wanted: Declared): Converter {
  const convert = presentConverter(stored, wanted);
  const missing = wanted.isNullable ? null : new BadValue('is null. To allow that, add "?" to its type.');
  if (stored.kind === "json") {
    return (bytes) => {
      const value = bytes === null ? null : jsonOf(bytes as Uint8Array);
      return value === null ? missing : value instanceof BadValue ? value : convert(value);
    };
  }
  if (convert === same) return (value) => value ?? missing;
  return (value) => value === null || value === undefined ? missing : convert(value);
}

/** Like {@linkcode converterOf}, for values that are not null. */
function presentConverter(stored: Stored, wanted: Declared): Converter {
  if (stored.kind === "json") return wanted.kind === "json" ? same : presentConverter(ANY, wanted);
  if (wanted.kind === "json") {
    if (stored.kind === "interval") return (bytes) => intervalOf(bytes as Uint8Array);
    if (stored.kind === "any" || stored.kind === "null") return (value) => faultIn(value) ?? value;
    return presentConverter(stored, defaultType(stored));
  }
  if (stored.kind === "any") return dynamicConverter(wanted);
  // A file whose column has another type has no good rows, so they are never skipped.
  const mismatch = new BadValue(`has the type ${storedName(stored)}, not ${wanted.kind}.`, true);
  return typedConverter(stored, wanted) ?? (() => mismatch);
}

function typedConverter(stored: Stored, wanted: Declared): Converter | undefined {
  switch (stored.kind) {
    case "boolean":
    case "string":
      if (stored.kind === wanted.kind) return same;
      return stored.kind === "string" && wanted.kind === "decimal" ? decimalConverter(wanted) : undefined;
    case "bytes":
      // Copies, because the values share the memory of a page, and equal ones are the same object.
      if (wanted.kind === "bytes") return (bytes) => (bytes as Uint8Array).slice();
      return wanted.kind === "string" ? (bytes) => textOf(bytes as Uint8Array) : undefined;
    case "int32":
    case "int64":
    case "float":
      return numberConverter(stored.kind === "int64", wanted);
    case "decimal":
      return fromDecimal(stored, wanted);
    case "timestamp":
    case "time":
      return timeConverter(stored, wanted);
    case "list":
      return wanted.kind === "list" ? listConverter(stored, wanted.item) : undefined;
    case "map":
      if (wanted.kind === "map") return mapConverter(stored, wanted.item);
      if (wanted.kind !== "struct") return undefined;
      return chained(presentConverter(stored, defaultType(stored)), dynamicConverter(wanted));
    case "struct":
      return wanted.kind === "struct" ? structConverter(stored.fields, wanted.fields) : undefined;
    default:
      return undefined;
  }
}

/** Converts values whose type differs from row to row, as in JSON. */
function dynamicConverter(wanted: Declared): Converter {
  const fields = wanted.kind === "struct" ? wanted.fields.map(({ name }) => ({ name, type: ANY })) : [];
  const to = (stored: Stored) => typedConverter(stored, wanted);
  const fromTime = to({ kind: "timestamp", unit: 1 });
  const converters: Record<string, Converter | undefined> = {
    string: to({ kind: "string" }),
    boolean: to({ kind: "boolean" }),
    number: to({ kind: "float" }),
    bigint: to({ kind: "int64" }),
    bytes: to({ kind: "bytes" }),
    date: fromTime && ((date) => {
      const nanos = date instanceof FineDate ? date.nanos : epochNanosOf(date);
      return nanos === undefined ? OUTSIDE_RANGE : fromTime(nanos);
    }),
    list: to({ kind: "list", item: ANY }),
    object: to({ kind: "struct", fields }),
  };
  return (value) => {
    if (value instanceof BadValue) return value;
    const kind = Array.isArray(value)
      ? "list"
      : value instanceof Date
      ? "date"
      : value instanceof Uint8Array
      ? "bytes"
      : typeof value;
    return converters[kind]?.(value) ?? new BadValue(`has the type ${kind}, not ${wanted.kind}.`);
  };
}

function numberConverter(isBigint: boolean, wanted: Declared): Converter | undefined {
  switch (wanted.kind) {
    case "number":
      return isBigint ? (value) => nearestNumber(value as bigint, 0) ?? ROUNDED : same;
    case "bigint": {
      const fault = new BadValue("is not an exact integer.");
      return isBigint ? same : (value) => Number.isSafeInteger(value) ? BigInt(value as number) : fault;
    }
    case "int32": {
      const fault = new BadValue("is not an integer of 32 bits.");
      return (value) => (Number(value) | 0) === Number(value) ? Number(value) | 0 : fault;
    }
    case "decimal":
      return decimalConverter(wanted);
    default:
      return undefined;
  }
}

function decimalConverter(size: Of<Declared, "decimal">): Converter {
  return (value) => value instanceof BadValue ? value : fittedDecimal(String(value), size);
}

function fromDecimal(stored: Of<Stored, "decimal">, wanted: Declared): Converter | undefined {
  const { scale } = stored;
  const toText: Converter = (value) => decimalText(unitsOf(value as bigint), scale);
  if (wanted.kind === "string") return toText;
  if (wanted.kind === "decimal") return chained(toText, decimalConverter(wanted));
  if (wanted.kind === "number") {
    const exact = scale === 0 ? "bigint" : declaredName({ ...stored, isNullable: false });
    const advice = `would be rounded as a number. In the option columns, use the type "${exact}"`;
    const toNumber = wanted.isExact ? exactNumber : nearestNumber;
    const fault = wanted.isExact && scale > 0
      ? new BadValue(`${advice}, or "number" to round fractions.`, true)
      : new BadValue(`${advice}.`);
    return (value) => toNumber(unitsOf(value as bigint), scale) ?? fault;
  }
  const fraction = new BadValue('is not an integer. Use the type "string" or "number".');
  const fromInteger = numberConverter(true, wanted);
  return fromInteger &&
    chained((value) => rescaled(BigInt(unitsOf(value as bigint)), scale, 0) ?? fraction, fromInteger);
}

function timeConverter(
  { kind, unit }: Of<Stored, "timestamp" | "time">,
  wanted: Declared,
): Converter | undefined {
  const factor = BigInt(unit === "int96" ? DAY : unit);
  const nanosOf = (value: unknown): bigint =>
    unit === "int96"
      ? ((value as bigint >> 64n) - EPOCH_DAY) * factor + BigInt.asIntN(64, value as bigint)
      : BigInt(value as bigint) * factor;
  if (wanted.kind === "bigint") return nanosOf;
  if (isTimeKind(wanted.kind)) {
    if (isTimeOfDay(wanted.kind) !== (kind === "time")) return undefined;
    const convert = fromNanos(wanted.kind, unit === 1 || unit === "int96");
    if (wanted.kind !== "date" || unit === "int96") return (value) => convert(nanosOf(value));
    const [times, per] = unit >= 1e6 ? [unit / 1e6, 1] : [1, 1e6 / unit];
    return (value) => { // hot: per value
      const count = Number(value);
      const millis = count * times / per;
      const isPlain = Number.isSafeInteger(count) && count % per === 0 && Math.abs(millis) <= MILLIS_MAX;
      return isPlain ? new Date(millis) : convert(nanosOf(value));
    };
  }
  if (kind === "time") {
    if (wanted.kind === "number") return (value) => Number(nanosOf(value));
    if (wanted.kind !== "string") return undefined;
    return (value) => {
      const nanos = Number(nanosOf(value));
      const parts = [nanos / 3600e9, nanos / 60e9 % 60, nanos / 1e9 % 60].map((part) => padded(part, 2));
      return `${parts.join(":")}.${padded(nanos % 1e9, 9)}`;
    };
  }
  if (wanted.kind !== "string") return undefined;
  return (value) => {
    const text = timestampText(nanosOf(value));
    return unit === DAY && typeof text === "string" ? text.split("T")[0] : text;
  };
}

function listConverter({ item, under }: Of<Stored, "list">, wanted: Declared): Converter {
  const convert = converterOf(item, wanted);
  return (value) => {
    const items = (under === undefined ? value : (value as Struct)[under]) as unknown[];
    for (let i = 0; i < items.length; i++) {
      const converted = items[i] = convert(items[i]);
      if (converted instanceof BadValue) return within("an item", converted);
    }
    return items;
  };
}

function mapConverter({ under, key, value }: Of<Stored, "map">, wanted: Declared): Converter {
  const isExactAsText = ["bytes", "decimal", "timestamp", "time"].includes(key.type.kind);
  const convertKey = converterOf(key.type, { kind: isExactAsText ? "string" : "json", isNullable: true });
  const convert = converterOf(value.type, wanted);
  return (map) => {
    const entries: [string, unknown][] = [];
    for (const entry of (map as Struct)[under] as Struct[]) {
      const [name, item] = [convertKey(entry[key.name]), convert(entry[value.name])];
      if (name instanceof BadValue) return within("a key", name);
      if (item instanceof BadValue) return within("an entry", item);
      const text = typeof name === "object"
        ? JSON.stringify(name, (_, part) => typeof part === "bigint" ? String(part) : part)
        : String(name);
      entries.push([text, item]);
    }
    return Object.fromEntries(entries);
  };
}

function structConverter(stored: readonly Field<Stored>[], wanted: readonly Field<Declared>[]): Converter {
  const places = placesIn(stored, wanted);
  const fields = wanted.map(({ name, type }, i) => {
    const source = stored[places[i] as number];
    return { name, from: source?.name, convert: converterOf(source?.type ?? { kind: "null" }, type) };
  });
  const template = rowTemplate(wanted.map(({ name }) => name));
  return (value) => {
    const struct = { ...template };
    for (const { name, from, convert } of fields) {
      const isPresent = from !== undefined && Object.hasOwn(value as Struct, from);
      const converted = struct[name] = convert(isPresent ? (value as Struct)[from] : null);
      if (converted instanceof BadValue) return within(`a field ${quoted(name)}`, converted);
    }
    return struct;
  };
}

function jsonOf(bytes: Uint8Array): unknown {
  const text = textOf(bytes);
  try {
    return text instanceof BadValue ? text : parseJson(text.trim());
  } catch {
    return new BadValue('is not JSON. Use the type "bytes".');
  }
}

function intervalOf({ buffer, byteOffset, byteLength }: Uint8Array): Struct {
  const view = new DataView(buffer, byteOffset, byteLength);
  const [months, days, milliseconds] = [0, 4, 8].map((offset) => view.getUint32(offset, true));
  return { months, days, milliseconds };
}

/** Finds invalid text, or a time that no `Date` holds, in a value that hyparquet has assembled. */
function faultIn(value: unknown): BadValue | undefined {
  if (value instanceof BadValue) return value;
  if (value instanceof FineDate) return FINE_IN_VARIANT;
  if (typeof value !== "object" || value === null || value instanceof Uint8Array) return undefined;
  for (const part of Object.values(value)) {
    const fault = faultIn(part);
    if (fault !== undefined) return fault;
  }
  return undefined;
}

function same(value: unknown): unknown {
  return value;
}

function chained(first: Converter, second: Converter): Converter {
  return (value) => {
    const middle = first(value);
    return middle instanceof BadValue ? middle : second(middle);
  };
}

function within(part: string, { message, isAmbiguous }: BadValue): BadValue {
  return new BadValue(`has ${part} that ${message}`, isAmbiguous);
}

function padded(value: number, digits: number): string {
  return String(Math.floor(value)).padStart(digits, "0");
}
