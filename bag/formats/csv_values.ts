/**
 * Converts CSV fields to the types of their columns. A field with two readings is never guessed.
 *
 * @module
 */

import { BadValue, parseType } from "./columns.ts";
import type { ColumnType } from "./format.ts";

/** A decimal separator. */
export type Decimal = "." | ",";

/** Converts a field. Returns a {@linkcode BadValue} if it does not fit. */
export type Converter = (field: string) => unknown;

/** Numbers by decimal separator, with optional groups of thousands. The second capture separates those. */
const NUMBERS = {
  ".": /^[+-]?(?=\.?\d)(\d*|[1-9]\d{0,2}([,'’\s])\d{3}(?:\2\d{3})*)(?:\.\d*)?(?:e[+-]?\d+)?$/i,
  ",": /^[+-]?(?=,?\d)(\d*|[1-9]\d{0,2}([.'’\s])\d{3}(?:\2\d{3})*)(?:,\d*)?(?:e[+-]?\d+)?$/i,
};
const ISO_DATE = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?) ?(Z|[+-]\d\d(?::?\d\d)?)?)?$/;
const MISSING = /^(|null|na|n\/a|\\N)$/i;
const POWERS_OF_TEN = Array.from({ length: 16 }, (_, exponent) => Number(`1e${exponent}`));

/** Returns the decimal separator that `fields` prove, if they prove exactly one. */
export function decimalOf(fields: readonly string[]): Decimal | undefined {
  const fitsOnly = (one: Decimal, other: Decimal) =>
    fields.some((field) => NUMBERS[one].test(field.trim()) && !NUMBERS[other].test(field.trim()));
  const [point, comma] = [fitsOnly(".", ","), fitsOnly(",", ".")];
  return point === comma ? undefined : point ? "." : ",";
}

/**
 * Returns the converter of a column. Without `decimal`, each number must have only one reading; `1.234` has
 * only one if commas are the file's `delimiter`.
 */
export function converterOf(type: ColumnType, decimal: Decimal | undefined, delimiter: string): Converter {
  const { base, isNullable } = parseType(type);
  if (base === "string") return isNullable ? (field) => field === "" ? null : field : (field) => field;
  const parse = {
    number: (text: string) => toNumber(text.replace("−", "-"), decimal, delimiter),
    bigint: toBigint,
    boolean: toBoolean,
    date: toDate,
  }[base];
  const convert: Converter = (field) => {
    const text = field.trim();
    if (!MISSING.test(text)) return parse(text);
    return isNullable ? null : new BadValue(`is not a ${base}. To read it as null, use the type "${base}?".`);
  };
  const point = decimal ?? (delimiter === "," ? "." : undefined);
  if (base !== "number") return convert;
  const code = point?.charCodeAt(0) ?? -1;
  return (field) => plainNumber(field, code) ?? convert(field);
}

/**
 * Reads the usual form, such as `-12.5`, several times faster than the general rules. With at most 15 digits
 * both operands of the division are exact, so the result is rounded correctly.
 */
function plainNumber(field: string, point: number): number | undefined {
  const start = field.startsWith("-") ? 1 : 0;
  if (field.length === start || field.length > 15) return undefined;
  let digits = 0;
  let decimals = 0;
  for (let index = start; index < field.length; index++) {
    const code = field.charCodeAt(index);
    if (code >= 48 && code <= 57) digits = digits * 10 + (code - 48);
    else if (code !== point || decimals > 0 || (decimals = field.length - index - 1) === 0) return undefined;
  }
  return (start === 1 ? -digits : digits) / (POWERS_OF_TEN[decimals] as number);
}

function toNumber(text: string, decimal: Decimal | undefined, delimiter: string): number | BadValue {
  if (/^nan$/i.test(text)) return NaN;
  if (/^[+-]?inf(inity)?$/i.test(text)) return text.startsWith("-") ? -Infinity : Infinity;
  const read = (separator: Decimal): string | undefined => {
    const match = decimal === undefined || decimal === separator ? NUMBERS[separator].exec(text) : null;
    return match === null ? undefined : (match[2] ? text.replaceAll(match[2], "") : text).replace(",", ".");
  };
  const [withPoint, withComma] = [read("."), read(",")];
  const plain = withPoint ?? withComma;
  if (plain === undefined) {
    return new BadValue(`is not a number${decimal ? ` with the decimal separator "${decimal}"` : ""}.`);
  }
  if (withComma !== undefined && withComma !== plain && (delimiter !== "," || text.includes(","))) {
    const advice = 'Pass { decimal: "." } or { decimal: "," }.';
    return new BadValue(`could be ${Number(plain)} or ${Number(withComma)}. ${advice}`, true);
  }
  const value = Number(plain);
  if (!Number.isFinite(value)) return new BadValue("is too large for a number.");
  const isRounded = !Number.isSafeInteger(value) && /^[+-]?\d+$/.test(plain) && String(value) !== plain &&
    BigInt(plain) !== BigInt(value);
  return isRounded ? new BadValue('would be rounded as a number. Use the type "bigint".') : value;
}

function toBigint(text: string): bigint | BadValue {
  return /^[+-]?\d+$/.test(text) ? BigInt(text) : new BadValue("is not an integer.");
}

function toBoolean(text: string): boolean | BadValue {
  if (/^(true|t|yes|y|1)$/i.test(text)) return true;
  return /^(false|f|no|n|0)$/i.test(text) ? false : new BadValue("is not true or false.");
}

function toDate(text: string): Date | BadValue {
  const [, day, time = "00:00", zone = "Z"] = ISO_DATE.exec(text) ?? [];
  const date = new Date(
    `${day}T${time}${zone.replace(/^(.\d\d):?(\d\d)?$/, (_, h, m) => `${h}:${m ?? "00"}`)}`,
  );
  // `Date` turns February 30 into a day in March.
  if (day && !Number.isNaN(date.getTime()) && new Date(day).toISOString().startsWith(day)) return date;
  return new BadValue('is not an ISO 8601 date, such as 2024-01-31. Read other forms as "string".');
}
