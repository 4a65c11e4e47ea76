/** Finds the shapes of CSV fields, and converts the fields of columns whose types were inferred. */

import { BadValue, TwoReadings } from "../common/columns.ts";
import type { ColumnType } from "../common/format.ts";
import { quoted } from "../common/reader.ts";
import { misfit, typesOption } from "../common/misfits.ts";
import { numberShape, type Shape, typeOfShape, union } from "../common/shapes.ts";
import { ISO_CLOCK, ISO_DAY, timeParser } from "./csv_dates.ts";
import { type Converter, converterOf, type FieldOptions, missingTest, numberText } from "./csv_values.ts";

/** The usual numbers. With up to 15 digits, a double holds them. */
const SHORT_INTEGER = /^-?(?:0|[1-9]\d{0,14})$/;
const FRACTIONS = { ".": /^-?(?:0|[1-9]\d*)\.\d+$/, ",": /^-?(?:0|[1-9]\d*),\d+$/ };
/** A number would drop the zeros of `007`, and the plus of a telephone number. */
const CODE = /^[-−(]?0\d|^\+(?:0\d|[^.,]*$)/;
const IP_ADDRESS = /^\d{1,3}(?:\.\d{3}){3}$/;
/** The usual dates. To test for them takes a tenth of the time that parsing does. */
const ISO_DATE = new RegExp(
  String.raw`^${ISO_DAY}(?:[T ]${ISO_CLOCK}(?:\.\d{1,6})?(?:Z|[+-][01]\d:[03]0)?)?$`,
);

/**
 * Returns a function that gives the shape of a field. A date or number with two readings has the shape of
 * one, so that its column is refused when it is read, and does not pass as text.
 */
export function fieldShaper(options: FieldOptions): (field: string) => Shape {
  const isMissing = missingTest(options);
  const fraction = options.decimal && FRACTIONS[options.decimal];
  const [own, plain] = [timeShaper(options.dateFormat), timeShaper(undefined)];
  return (field) => { // hot: per value
    const text = field.trim();
    if (isMissing(text)) return "null";
    if (SHORT_INTEGER.test(text)) return "integer";
    if (text.length <= 16 && fraction?.test(text)) return "number";
    if (ISO_DATE.test(text)) return dateShape(text);
    if (/^(?:true|false)$/i.test(text)) return "boolean";
    if (/^(?:nan|[+-]?inf(?:inity)?)$/i.test(text)) return "number";
    const number = CODE.test(text) ? undefined : numberText(text, options);
    if (number instanceof TwoReadings) return "number";
    if (typeof number === "string") {
      const shape = numberShape(number);
      // The type "bigint" takes no separators of thousands.
      if (number === text || !/^-?\d+$/.test(number)) return shape;
      return shape === "integer" ? "number" : "string";
    }
    const shape = own(text);
    return shape === "string" && options.dateFormat !== undefined ? plain(text) : shape;
  };
}

/** Returns a function that gives the shape of a date or time, and `"string"` for any other text. */
export function timeShaper(dateFormat: string | undefined): (text: string) => Shape {
  const [instantOf, timeOf] = [timeParser("timestamp(ns)", { dateFormat }), timeParser("time(ns)", {})];
  return (text) => { // hot: per value
    if (ISO_DATE.test(text)) return dateShape(text);
    const hasNanos = /:\d\d\.\d{6}0*[1-9]/.test(text);
    if (/^\d\d?:/.test(text)) {
      return timeOf(text) instanceof BadValue ? "string" : hasNanos ? "time(ns)" : "time(us)";
    }
    const nanos = instantOf(text) as bigint | BadValue;
    if (nanos instanceof BadValue && !(nanos instanceof TwoReadings)) return "string";
    if (!hasNanos) return dateShape(text);
    return typeof nanos === "bigint" && BigInt.asIntN(64, nanos) !== nanos ? "string" : "instant(ns)";
  };
}

/** Returns the shape of a date that has no nanoseconds. */
function dateShape(text: string): Shape {
  return text.includes(":") ? "instant(us)" : "day";
}

/** Returns the converter of a column with an inferred type. No field that it refuses may be skipped. */
export function inferredConverter(name: string, shape: Shape, options: FieldOptions): Converter {
  const type = typeOfShape(shape) as ColumnType;
  const convert = converterOf(type, options);
  if (shape === "string") return convert;
  const shapeOf = fieldShaper(options);
  // The option is for the columns that need it. Others may have ISO 8601.
  const mayBeIso = options.dateFormat?.startsWith("YYYY-") === false;
  const convertIso = converterOf(type, { ...options, dateFormat: undefined });
  const asText = `read it as text with ${typesOption(name, "string")}.`;
  const isNumeric = shape === "number" || typeof shape === "object";
  return (field) => { // hot: per value
    const wider = union(shape, shapeOf(field));
    const fault = misfit(name, shape, wider);
    if (fault !== undefined) {
      const asNull = `If it means that a value is missing, pass { nulls: [${quoted(field.trim())}] }.`;
      return wider !== "string" ? fault : new BadValue(`${fault.message} ${asNull}`, true);
    }
    const value = (mayBeIso && /^\s*\d{4}-/.test(field) ? convertIso : convert)(field);
    if (value instanceof BadValue) return new BadValue(`${value.message} Or ${asText}`, true);
    if (value === null || !isNumeric || !mayBeText(field.trim(), options)) return value;
    const advice = `For a number, pass { decimal: "." } or { decimal: "," }. Or ${asText}`;
    return new BadValue(`could be a number or text. ${advice}`, true);
  };
}

/** Whether a number may be something else, as `912 345 678` and the list `1,2` may. */
function mayBeText(text: string, { decimal, basis }: FieldOptions): boolean {
  if (basis === "shown") return IP_ADDRESS.test(text);
  if (basis === undefined) return decimal === undefined && /[\s'’(]/.test(text);
  return /[\s'’(]/.test(text) || decimal === "," && text.includes(",");
}
