/** Converts CSV fields to the types of their columns. A field with two readings is never guessed. */

import { BadValue, parseType } from "../common/columns.ts";
import { dateParser } from "./csv_dates.ts";
import type { ColumnType, ReadCsvOptions } from "../common/format.ts";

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
export type FieldOptions = NumberForm & Pick<ReadCsvOptions, "dateFormat" | "nulls">;

/**
 * Returns what the first `fields` of a column show.
 *
 * @param expectsPoints Whether the file is of a kind that usually has decimal points.
 */
export function numberFormOf(fields: readonly string[], expectsPoints: boolean): NumberForm {
  const only = (one: Decimal, other: Decimal) =>
    fields.filter((field) => NUMBERS[one].test(field.trim()) && !NUMBERS[other].test(field.trim()));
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
  const { base, isNullable } = parseType(type);
  const nulls = options.nulls && new Set(["", ...options.nulls]);
  if (base === "string") {
    return isNullable ? (field) => field === "" || nulls?.has(field) ? null : field : (field) => field;
  }
  const parse = {
    number: (text: string) => toNumber(text.replace("−", "-").replace(/^\(([\d.,].*)\)$/, "-$1"), options),
    bigint: toBigint,
    boolean: toBoolean,
    date: dateParser(options.dateFormat),
  }[base];
  const convert: Converter = (field) => {
    const text = field.trim();
    if (!(nulls?.has(text) ?? MISSING.test(text))) return parse(text);
    return isNullable ? null : new BadValue(`is not a ${base}. To read it as null, use the type "${base}?".`);
  };
  if (base !== "number" || nulls !== undefined) return convert; // a number such as -999 may mean null
  const code = options.decimal?.charCodeAt(0) ?? -1;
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

function toNumber(text: string, { decimal, basis }: NumberForm): number | BadValue {
  if (/^nan$/i.test(text)) return NaN;
  if (/^[+-]?inf(inity)?$/i.test(text)) return text.startsWith("-") ? -Infinity : Infinity;
  const read = (separator: Decimal): string | undefined => {
    const match = NUMBERS[separator].exec(text);
    return match === null ? undefined : (match[2] ? text.replaceAll(match[2], "") : text).replace(",", ".");
  };
  const [first, second] = decimal === "," ? [read(","), read(".")] : [read("."), read(",")];
  const plain = first ?? (decimal === undefined ? second : undefined);
  const advice = 'Pass { decimal: "." } or { decimal: "," }.';
  if (plain === undefined) {
    if (second !== undefined && basis !== undefined) {
      return new BadValue(
        `does not have the decimal separator "${decimal}" of the first rows. ${advice}`,
        true,
      );
    }
    return new BadValue(
      `is not a number${second === undefined ? "" : ` with the decimal separator "${decimal}"`}.`,
    );
  }
  const isDecided = decimal !== undefined && (basis !== "assumed" || text.includes(decimal));
  if (!isDecided && second !== undefined && second !== plain) {
    return new BadValue(`could be ${Number(plain)} or ${Number(second)}. ${advice}`, true);
  }
  const value = Number(plain);
  if (!Number.isFinite(value)) return new BadValue("is too large for a number.");
  const isRounded = !Number.isSafeInteger(value) && /^[+-]?\d+$/.test(plain) && String(value) !== plain &&
    BigInt(plain) !== BigInt(value);
  return isRounded ? new BadValue('would be rounded as a number. Use the type "bigint".') : value;
}

function toBigint(text: string): bigint | BadValue {
  // pandas writes 1.0 for an integer in a column with missing values. Three zeros may be thousands.
  const [, digits] = /^([+-]?\d+)(?:\.00?)?$/.exec(text) ?? [];
  return digits === undefined ? new BadValue("is not an integer.") : BigInt(digits);
}

function toBoolean(text: string): boolean | BadValue {
  if (/^(true|t|yes|y|1)$/i.test(text)) return true;
  return /^(false|f|no|n|0)$/i.test(text) ? false : new BadValue("is not true or false.");
}
