/** Converts CSV fields to the types of their columns. A field with two readings is never guessed. */

import { BadValue, parseType, TwoReadings } from "../common/columns.ts";
import { timeParser } from "./csv_dates.ts";
import type { ColumnType, Source } from "../common/format.ts";
import { type Declared, declaredName } from "../common/parquet_columns.ts";
import type { TimeKind } from "../common/times.ts";
import { fittedDecimal } from "../parquet/parquet_decimals.ts";

/** A decimal separator. */
export type Decimal = "." | ",";

/** Converts a field. Returns a {@linkcode BadValue} if it does not fit. */
export type Converter = (field: string) => unknown;

/** Numbers by decimal separator, with optional groups of thousands. The second capture separates those. */
const NUMBERS = {
  ".": /^[+-]?(?=\.?\d)(\d*|[1-9]\d{0,2}([,'’\s])\d{3}(?:\2\d{3})*)(?:\.\d*)?(?:e[+-]?\d+)?$/i,
  ",": /^[+-]?(?=,?\d)(\d*|[1-9]\d{0,2}([.'’\s])\d{3}(?:\2\d{3})*)(?:,\d*)?(?:e[+-]?\d+)?$/i,
};
const MISSING = /^(|null|none|na|<na>|#?n\/a|\\N)$/i;
const POWERS_OF_TEN = Array.from({ length: 16 }, (_, exponent) => Number(`1e${exponent}`));

/** What is known about the numbers of a column. Without `decimal`, each must have only one reading. */
export interface NumberForm {
  readonly decimal?: Decimal | undefined;
  /**
   * Absent if the program has given the separator. `"shown"`: the first rows prove it. `"assumed"`: they
   * don't, so a number is refused if the other character may be its decimal separator.
   */
  readonly basis?: "shown" | "assumed";
}

/** How fields are converted. */
export type FieldOptions = NumberForm & Pick<Source["options"], "dateFormat" | "nulls" | "isForTable">;

/**
 * Returns what the first `fields` of a column show.
 *
 * @param expectsPoints Whether the file is of a kind that usually has decimal points.
 */
export function numberFormOf(fields: readonly string[], expectsPoints: boolean): NumberForm {
  const telling = fields.filter((field) => field.includes(".") || field.includes(","));
  const only = (one: Decimal, other: Decimal) =>
    telling.filter((field) => NUMBERS[one].test(field.trim()) && !NUMBERS[other].test(field.trim()));
  const [points, commas] = [only(".", ","), only(",", ".")];
  if (points.length > 0 && commas.length === 0) return { decimal: ".", basis: "shown" };
  if (commas.length > 0 && points.length === 0) {
    // Among decimal points, one typed "1,5" must not turn 1.250 into 1250.
    return {
      decimal: ",",
      basis: !expectsPoints || commas.some((field) => field.includes(".")) ? "shown" : "assumed",
    };
  }
  return expectsPoints ? { decimal: ".", basis: "assumed" } : {};
}

/** Returns the converter of a column. */
export function converterOf(type: ColumnType, options: FieldOptions): Converter {
  const declared = parseType(type);
  const [base, { isNullable }] = [declaredName(declared), declared];
  const nulls = options.nulls && new Set(["", ...options.nulls]);
  if (base === "string") {
    return isNullable ? (field) => field === "" || nulls?.has(field) ? null : field : (field) => field;
  }
  const parse = parserOf(declared, options);
  const article = base.startsWith("i") ? "an" : "a";
  const missing = new BadValue(`is not ${article} ${base}. To read it as null, use the type "${base}?".`);
  const isMissing = missingTest(options);
  const convert: Converter = (field) => {
    const text = field.trim();
    if (!isMissing(text)) return parse(text);
    return isNullable ? null : missing;
  };
  if (base !== "number" || nulls !== undefined) return convert; // a number such as -999 may mean null
  const code = options.decimal?.charCodeAt(0) ?? -1;
  return (field) => plainNumber(field, code) ?? convert(field);
}

/** Returns a test of whether a trimmed field means `null`, in a column of another type than strings. */
export function missingTest({ nulls }: FieldOptions): (text: string) => boolean {
  const words = nulls && new Set(["", ...nulls]);
  return (text) => words?.has(text) ?? MISSING.test(text);
}

/** Whether the values of a type have a decimal separator. */
export function hasSeparator(type: ColumnType): boolean {
  return ["number", "decimal"].includes(parseType(type).kind);
}

function parserOf(type: Declared, options: FieldOptions): Converter {
  switch (type.kind) {
    case "number":
      return (text) => toNumber(text, options);
    case "decimal":
      return (text) => {
        const plain = numberText(text, options);
        return plain instanceof BadValue ? plain : fittedDecimal(plain, type);
      };
    case "bigint":
      return toBigint;
    case "int32":
      return toInt32;
    case "boolean":
      return toBoolean;
    default:
      return timeParser(type.kind as TimeKind, options);
  }
}

/** Replaces a typographic minus, and the parentheses of accounting. */
function signed(text: string): string {
  return text.replace("−", "-").replace(/^\(([\d.,].*)\)$/, "-$1");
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

function toNumber(text: string, form: NumberForm): number | BadValue {
  if (/^nan$/i.test(text)) return NaN;
  if (/^[+−-]?inf(inity)?$/i.test(text)) return signed(text).startsWith("-") ? -Infinity : Infinity;
  const plain = numberText(text, form);
  if (plain instanceof BadValue) return plain;
  const value = Number(plain);
  if (!Number.isFinite(value)) return new BadValue("is too large for a number.");
  const isRounded = !Number.isSafeInteger(value) && /^[+-]?\d+$/.test(plain) && String(value) !== plain &&
    BigInt(plain) !== BigInt(value);
  return isRounded ? new BadValue('would be rounded as a number. Use the type "bigint".') : value;
}

/** Returns a number with a decimal point, and without separators of thousands. */
export function numberText(field: string, { decimal, basis }: NumberForm): string | BadValue {
  const text = signed(field);
  const read = (separator: Decimal): string | undefined => {
    const match = NUMBERS[separator].exec(text);
    return match === null ? undefined : (match[2] ? text.replaceAll(match[2], "") : text).replace(",", ".");
  };
  const [first, second] = decimal === "," ? [read(","), read(".")] : [read("."), read(",")];
  const plain = first ?? (decimal === undefined ? second : undefined);
  const advice = 'Pass { decimal: "." } or { decimal: "," }.';
  if (plain === undefined) {
    if (second !== undefined && basis !== undefined) {
      return new TwoReadings(`does not have the decimal separator "${decimal}" of the first rows. ${advice}`);
    }
    return new BadValue(
      `is not a number${second === undefined ? "" : ` with the decimal separator "${decimal}"`}.`,
    );
  }
  const isDecided = decimal !== undefined && (basis !== "assumed" || text.includes(decimal));
  if (!isDecided && second !== undefined && second !== plain) {
    return new TwoReadings(`could be ${Number(plain)} or ${Number(second)}. ${advice}`);
  }
  return plain;
}

function toBigint(text: string): bigint | BadValue {
  // pandas writes 1.0 for an integer in a column with missing values. Three zeros may be thousands.
  const [, digits] = /^([+-]?\d+)(?:\.00?)?$/.exec(text) ?? [];
  return digits === undefined ? new BadValue("is not an integer.") : BigInt(digits);
}

function toInt32(text: string): number | BadValue {
  const integer = toBigint(text);
  if (integer instanceof BadValue) return integer;
  return BigInt.asIntN(32, integer) === integer
    ? Number(integer)
    : new BadValue("is not an integer of 32 bits.");
}

function toBoolean(text: string): boolean | BadValue {
  if (/^(true|t|yes|y|1)$/i.test(text)) return true;
  return /^(false|f|no|n|0)$/i.test(text) ? false : new BadValue("is not true or false.");
}
