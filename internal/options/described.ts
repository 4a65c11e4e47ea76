/** Describes values in error messages. */

import { classNameOf } from "../short_names.ts";

/** Maximum length of a string that an error message quotes. */
const SHOWN_MAX = 80;

/** Describes an invalid value for an error message: short values literally, others by type and size. */
export function described(value: unknown): string {
  switch (typeof value) {
    case "string":
      if (!value.isWellFormed()) return "a string with a lone surrogate";
      return value.length > SHOWN_MAX ? `a string of ${value.length} characters` : JSON.stringify(value);
    case "object":
      if (value === null) return "null";
      if (Array.isArray(value)) return `a list of ${value.length}`;
      if (value instanceof Promise) return "a promise, which has to be awaited first";
      return isPlain(value) ? "a plain object" : `an instance of ${classNameOf(value)}`;
    case "function":
      return "a function";
    case "symbol":
      return "a symbol";
    case "bigint":
      return `${value}n`;
    default:
      return Object.is(value, -0) ? "-0" : String(value);
  }
}

/** Whether a value is a plain object, also one of another realm. */
export function isPlain(value: unknown): value is object {
  if (typeof value !== "object" || value === null) return false;
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}
