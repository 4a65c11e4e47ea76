/**
 * Validates the options and arguments of the public API. An unknown option or an invalid value makes the call
 * throw, and is never ignored.
 */

import { outOfRange, wrongArgument } from "../../internal/errors.ts";
import { described, isPlain } from "../../internal/options/described.ts";
import { homeOf } from "./option_homes.ts";
import type { Validator } from "../../internal/options/validators.ts";
import { nearest } from "../../internal/options/nearest_name.ts";

/** A validator for each option of `T`. The compiler requires one per option, also for union types. */
export type Validators<T> = { readonly [Name in NamesOf<T>]: Validator };

type NamesOf<T> = T extends unknown ? keyof T & string : never;

/**
 * Validates an options object from user code. Options that are `undefined` count as not given.
 *
 * @param what The called function, such as `"Client.gather"`.
 * @throws {TypeError} If one is unknown or has a wrong value; the message names it.
 * @throws {RangeError} If a value has the right type and is out of range.
 */
export function checkOptions<T extends object>(
  what: string,
  options: T | undefined,
  validators: Validators<T>,
): void { // hot: per call
  if (options === undefined) return;
  if (!isPlain(options)) throw notOptions(what, options, Object.keys(validators));
  for (const name of Object.keys(options)) {
    const validator = Object.hasOwn(validators, name) ? validators[name as NamesOf<T>] : undefined;
    if (validator === undefined) throw unknownOption(what, name, Object.keys(validators));
    const value: unknown = options[name as keyof T];
    if (value !== undefined && !validator.accepts(value)) throw wrongValue(what, name, value, validator);
  }
}

/**
 * Returns a copy of valid options in which the paths are absolute. A role uses its files for as long as it
 * runs, and the program may change its working directory meanwhile.
 */
export function withAbsolutePaths<T extends object>(options: T, validators: Validators<T>): T {
  const resolved = Object.entries(options).map(([name, value]) => [
    name,
    value === undefined ? value : validators[name as NamesOf<T>].resolve?.(value as never) ?? value,
  ]);
  return Object.fromEntries(resolved);
}

/**
 * Checks an argument that is not an option.
 *
 * @throws {TypeError} If its type is wrong; the message names it.
 * @throws {RangeError} If it has the right type and is out of range.
 */
export function checkArgument(what: string, name: string, value: unknown, validator: Validator): void {
  if (!validator.accepts(value)) throw wrongValue(what, name, value, validator);
}

/** Returns an array with the items of `value`, which must be iterable. */
export function listFrom<T>(what: string, wanted: string, value: Iterable<T>): T[] {
  if (isIterable(value)) return [...value];
  throw wrongArgument(`${what} takes ${wanted}, not ${described(value)}`);
}

/**
 * Whether `value` is iterable. Strings don't count, because a caller who passes a string does not mean a list
 * of its characters.
 */
function isIterable(value: unknown): value is Iterable<unknown> {
  return typeof value === "object" && value !== null &&
    typeof (value as Partial<Iterable<unknown>>)[Symbol.iterator] === "function";
}

function notOptions(what: string, options: unknown, known: readonly string[]): TypeError {
  const usual = known.includes("timeout") ? `{ timeout: "10s" }` : `{ ${known[0]}: … }`;
  const example = options instanceof AbortSignal && known.includes("signal") ? "{ signal }" : usual;
  return wrongArgument(`${what} takes options as an object such as ${example}, not ${described(options)}`);
}

function unknownOption(what: string, name: string, known: readonly string[]): TypeError {
  const close = nearest(name, known);
  const home = homeOf(name);
  const hint = close === undefined ? ` (known: ${known.join(", ")})` : `; did you mean "${close}"?`;
  const elsewhere = home === undefined ? "" : `${close === undefined ? "." : " If not,"} ${home}`;
  return wrongArgument(`${what} has no option "${name}"${hint}${elsewhere}`);
}

/** Describes the first invalid item of a list or plain object; undefined if no item is invalid. */
function wrongPart(value: unknown, { parts }: Validator): string | undefined {
  if (parts === undefined || !(Array.isArray(value) || isPlain(value))) return undefined;
  const entries = Array.isArray(value) ? Array.from(value.entries()) : Object.entries(value);
  const wrong = entries.find(([, part]) => !parts.accepts(part));
  if (wrong === undefined) return undefined;
  const [name, part] = wrong;
  const where = typeof name === "number"
    ? `a list whose item ${name}`
    : `an object whose ${JSON.stringify(name)}`;
  return `${where} is ${described(part)}`;
}

function wrongValue(what: string, name: string, value: unknown, validator: Validator): Error {
  const close = typeof value === "string" ? nearest(value, validator.texts ?? []) : undefined;
  const hint = close === undefined ? "" : `; did you mean "${close}"?`;
  const given = validator.fault?.(value) ?? wrongPart(value, validator) ?? described(value);
  const text = `"${name}" of ${what} must be ${validator.wanted}, not ${given}${hint}`;
  const isOutOfRange = validator.isNumber === true && typeof value === "number" && !Number.isNaN(value);
  return isOutOfRange ? outOfRange(text) : wrongArgument(text);
}
