/**
 * The rules by which a Table infers types. Each value has a *shape*, and `column_sample.ts` gives a column
 * one from those in a sample. Readers test all values by the same rules, so that no value is changed to fit.
 */

import type { ParquetType } from "./parquet_columns.ts";

/** The column type of each shape without parts. */
const TYPES = {
  null: "string?",
  string: "string?",
  boolean: "boolean?",
  /** A double holds it too. */
  integer: "bigint?",
  bigint: "bigint?",
  number: "number?",
  day: "day?",
  "instant(us)": "instant(us)?",
  "instant(ns)": "instant(ns)?",
  "time(us)": "time(us)?",
  "time(ns)": "time(ns)?",
  /** Arrays or objects without a common type. Other such values are strings, as in CSV. */
  mixed: "json",
} as const;

/** What some values have in common: a scalar type, the scale of decimals, a list or a struct. */
export type Shape =
  | keyof typeof TYPES
  | { readonly scale: number }
  | { readonly item: Shape }
  | { readonly fields: ReadonlyMap<string, Shape> };

/** In each list, a shape holds all values of those before it. */
const LADDERS: readonly (readonly Shape[])[] = [
  ["integer", "bigint"],
  ["integer", "number"],
  ["day", "instant(us)", "instant(ns)"],
  ["time(us)", "time(ns)"],
];

/** The size of inferred decimals. The least scale leaves room for every `bigint`, and for later values. */
const DECIMAL = { precision: 38, scale: 18 };
/** An object with more keys than this is a dictionary, and not a record. */
const FIELDS_MAX = 200;

/** Returns the narrowest shape that holds the values of both. */
export function union(a: Shape, b: Shape): Shape { // hot: per value
  if (a === b || b === "null") return a;
  if (a === "null") return b;
  const ladder = LADDERS.find((shapes) => shapes.includes(a) && shapes.includes(b));
  if (ladder !== undefined) return ladder.indexOf(a) > ladder.indexOf(b) ? a : b;
  const scale = Math.max(scaleOf(a), scaleOf(b));
  if (!Number.isNaN(scale)) return { scale };
  if (isScalar(a) && isScalar(b)) return "string";
  if (typeof a === "string" || typeof b === "string") return "mixed";
  if ("item" in a && "item" in b) {
    const item = union(a.item, b.item);
    return item === a.item ? a : { item };
  }
  if (!("fields" in a && "fields" in b)) return "mixed";
  let fields: Map<string, Shape> | undefined;
  for (const [name, shape] of b.fields) {
    const known = a.fields.get(name);
    const wider = union(known ?? "null", shape);
    if (wider !== known) (fields ??= new Map(a.fields)).set(name, wider);
  }
  return fields === undefined ? a : structShape(fields);
}

/** Returns the shape of an object with these fields. */
export function structShape(fields: ReadonlyMap<string, Shape>): Shape {
  return fields.size > FIELDS_MAX ? "mixed" : { fields };
}

/** Whether the values of a shape are compared as text. */
export function isUntyped(shape: Shape): boolean {
  return shape === "string" || shape === "mixed";
}

function isScalar(shape: Shape): boolean {
  return typeof shape === "string" ? shape !== "mixed" : "scale" in shape;
}

/** Returns the scale of a decimal for a shape of numbers, and else `NaN`. */
function scaleOf(shape: Shape): number {
  if (typeof shape === "object") return "scale" in shape ? shape.scale : NaN;
  return shape === "integer" || shape === "bigint" || shape === "number" ? DECIMAL.scale : NaN;
}

/** Returns the shape of a number that is written as in JavaScript. */
export function numberShape(text: string): Shape {
  if (/^-?\d+$/.test(text)) {
    if (Number.isSafeInteger(Number(text))) return "integer";
    return BigInt.asIntN(64, BigInt(text)) === BigInt(text) ? "bigint" : "string";
  }
  if (isDouble(text)) return "number";
  const [, fraction = "", exponent = 0] = /(?:\.(\d*))?(?:e(.+))?$/i.exec(text) ?? [];
  const scale = Math.max(DECIMAL.scale, fraction.length - Number(exponent));
  return scale <= DECIMAL.precision && Math.abs(Number(text)) < 10 ** (DECIMAL.precision - scale)
    ? { scale }
    : "string";
}

/** Whether the nearest double prints with the digits of a number: in its shortest form, or with as many. */
export function isDouble(text: string): boolean { // hot: per value
  const number = Number(text);
  if (String(number) === text) return true;
  const digitsOf = (one: string) => one.replace(/e.*|\D/gi, "").replace(/^0+/, "").replace(/(?<!0)0+$/, "");
  const digits = digitsOf(text);
  return digitsOf(String(number)) === digits ||
    digits.length <= 100 && digitsOf(number.toExponential(digits.length - 1)) === digits;
}

/** Returns the column type of a shape. It allows `null`. */
export function typeOfShape(shape: Shape): ParquetType {
  if (typeof shape === "string") return TYPES[shape];
  if ("scale" in shape) return `decimal(${DECIMAL.precision},${shape.scale})?`;
  if ("item" in shape) return [typeOfShape(shape.item)];
  // A struct needs fields, with names that SQL can tell apart.
  const names = new Set(shape.fields.keys().map((name) => name.toLowerCase()));
  if (names.size < Math.max(shape.fields.size, 1) || names.keys().some((name) => /^$|\0/.test(name))) {
    return "json";
  }
  return Object.fromEntries(shape.fields.entries().map(([name, field]) => [name, typeOfShape(field)]));
}
