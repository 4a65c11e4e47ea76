/** Validators for the options and arguments of the public API. `options.ts` applies them. */

import { absolutePath } from "../absolute_path.ts";
import { timeoutMs } from "../async/deadline.ts";

/** A validator: tests a value, and describes valid values for error messages. */
export interface Validator {
  /** Description that follows "must be" in an error message, such as `"true or false"`. */
  readonly wanted: string;
  /** Whether a value is valid. */
  accepts(value: unknown): boolean;
  /** Whether numbers are expected, so that a rejected number is a `RangeError`. Default: false. */
  readonly isNumber?: boolean;
  /** The accepted strings of an enumeration, for "did you mean" hints. */
  readonly texts?: readonly string[];
  /**
   * Validator for the items of a list or the values of an object, so that errors can name the invalid one.
   */
  readonly parts?: Validator;
  /** Describes an invalid value for the error message. Returns undefined to use the default description. */
  fault?(value: unknown): string | undefined;
  /** For a value that has paths: returns a valid one with absolute paths. */
  resolve?(value: never): unknown;
}

/** `true` or `false`. */
export const BOOLEAN: Validator = { wanted: "true or false", accepts: (value) => typeof value === "boolean" };

/** Any number except NaN and ±Infinity. */
export const FINITE: Validator = { wanted: "a finite number", accepts: Number.isFinite, isNumber: true };

/** A time-out, as `Deadline` accepts it. */
export const TIMEOUT: Validator = {
  wanted: 'a number of milliseconds >= 0, a string such as "30s", or Infinity',
  accepts: isTimeout,
  isNumber: true,
};

/** An `AbortSignal`. */
export const SIGNAL: Validator = {
  wanted: "an AbortSignal",
  accepts: (value) => value instanceof AbortSignal,
};

/** A function. */
export const FUNCTION: Validator = { wanted: "a function", accepts: (value) => typeof value === "function" };

/** Accepts only `null`. For options where `null` means something other than leaving the option out. */
export const NOTHING: Validator = { wanted: "null", accepts: (value) => value === null };

/** Path of a file. */
export const PATH: Validator = {
  wanted: "a path",
  accepts: (value) => typeof value === "string" && value !== "" && !value.includes("\0"),
  resolve: absolutePath,
};

/** An object whose fields are validated elsewhere. */
export const RECORD: Validator = {
  wanted: "an object",
  accepts: (value) => typeof value === "object" && value !== null && !Array.isArray(value),
};

/** A well-formed Unicode string of `min` to `max` characters. */
export function text(min: number, max: number): Validator {
  return {
    wanted: `a string of ${min} to ${max} characters`,
    accepts: (value) =>
      typeof value === "string" && value.length >= min && value.length <= max && value.isWellFormed(),
  };
}

/** A list of `min` to `max` items. `what` names the items in the plural. */
export function listOf(what: string, item: Validator, min: number, max: number): Validator {
  return {
    wanted: `a list of ${min} to ${max} ${what}, each ${item.wanted}`,
    accepts: (value) =>
      Array.isArray(value) && value.length >= min && value.length <= max &&
      Array.from(value).every((one) => item.accepts(one)),
    parts: item,
  };
}

/** A whole number between `min` and `max`. */
export function whole(min: number, max: number = Number.MAX_SAFE_INTEGER): Validator {
  return {
    wanted: max === Number.MAX_SAFE_INTEGER
      ? `a whole number of at least ${min}`
      : `a whole number from ${min} to ${max}`,
    accepts: (value) => Number.isSafeInteger(value) && (value as number) >= min && (value as number) <= max,
    isNumber: true,
  };
}

/** A port; 0 means any. */
export const PORT: Validator = whole(0, 65_535);

/** A port, or a range to choose from. */
export const PORTS: Validator = either(PORT, listOf("ports", PORT, 2, 2));

/** Any string. */
export const STRING: Validator = { wanted: "a string", accepts: (value) => typeof value === "string" };

/** An object whose values are strings. `wanted` is the description for error messages. */
export function stringsByName(wanted: string): Validator {
  return {
    wanted,
    accepts: (value) =>
      RECORD.accepts(value) && Object.values(value as object).every((one) => STRING.accepts(one)),
    parts: STRING,
  };
}

/** One of the given strings. */
export function oneOf(...texts: readonly string[]): Validator {
  return {
    wanted: texts.map((one) => JSON.stringify(one)).join(" or "),
    accepts: (value) => typeof value === "string" && texts.includes(value),
    texts,
  };
}

/** An instance of a class. `wanted` is the description for error messages, and should say how to get one. */
export function instanceOf(Class: new (...args: never[]) => unknown, wanted: string): Validator {
  return { wanted, accepts: (value) => value instanceof Class };
}

/** A value that any of the given validators accepts. */
export function either(...validators: readonly Validator[]): Validator {
  const parts = validators.find((validator) => validator.parts !== undefined)?.parts;
  return {
    ...parts !== undefined && { parts },
    wanted: validators.map((validator) => validator.wanted).join(", or "),
    accepts: (value) => validators.some((validator) => validator.accepts(value)),
    isNumber: validators.some((validator) => validator.isNumber === true),
    texts: validators.flatMap((validator) => validator.texts ?? []),
  };
}

function isTimeout(value: unknown): boolean {
  if (typeof value !== "number" && typeof value !== "string") return false;
  try {
    timeoutMs(value);
    return true;
  } catch {
    return false;
  }
}
