/**
 * Errors that callers tell apart. Match on `code` or the class; messages may change.
 *
 * @module
 */

import { printableLines } from "./printable.ts";

/** Marks the errors of this package that extend another class than {@linkcode DistributedError}. */
export const DISTRIBUTED: unique symbol = Symbol("distributed error");

/**
 * Base of all errors of this package that a program may want to catch.
 *
 * ```ts
 * import { Client, DistributedError } from "jsr:@dask/distributed";
 *
 * const error = await Client.connect("tcp://nowhere:port").catch((reason: unknown) => reason);
 * if (error instanceof DistributedError) console.log(error.code); // BAD_ADDRESS
 * ```
 */
export class DistributedError extends Error {
  /** True also for errors that extend another class, such as the `RangeError` of a task. */
  static override [Symbol.hasInstance](value: unknown): boolean {
    if (Function.prototype[Symbol.hasInstance].call(this, value)) return true;
    return this === DistributedError && typeof value === "object" && value !== null && DISTRIBUTED in value;
  }

  /** Stable name of the kind of error, such as `"COMM_CLOSED"`. */
  readonly code: string;

  /** Made by subclasses. */
  constructor(code: string, message: string, options?: ErrorOptions) {
    super(printableLines(message), options); // peers choose parts of it
    this.code = code;
    // Not a field: subclasses get their own name, and it does not show up among the data of an error.
    Object.defineProperty(this, "name", {
      value: new.target.name,
      configurable: true,
      writable: true,
      enumerable: false,
    });
  }
}

/**
 * A wait took longer than the caller or a setting allows.
 *
 * ```ts
 * import { Client, TimeoutError } from "jsr:@dask/distributed";
 *
 * await using client = await Client.connect();
 * const future = client.submit(() => new Promise<never>(() => {}));
 * const error = await future.result({ timeout: "0.1s" }).catch((reason: unknown) => reason);
 * console.log(error instanceof TimeoutError, future.status); // true pending
 * await future.cancel();
 * ```
 */
export class TimeoutError extends DistributedError {
  /** Made by waits with a time-out. */
  constructor(message: string, options?: ErrorOptions) {
    super("TIMEOUT", message, options);
  }
}

/**
 * Returns the error of a call with an argument of a wrong kind: a `TypeError` that is a
 * {@linkcode DistributedError}, too.
 */
export function wrongArgument(message: string, options?: ErrorOptions): TypeError {
  return marked(new TypeError(message, options), "BAD_ARGUMENT");
}

/** As {@linkcode wrongArgument}, for a number that is out of range. */
export function outOfRange(message: string, options?: ErrorOptions): RangeError {
  return marked(new RangeError(message, options), "BAD_ARGUMENT");
}

/** Makes an error of a class of the platform a {@linkcode DistributedError}, too. */
export function marked<E extends Error>(error: E, code: string): E {
  Object.defineProperty(error, DISTRIBUTED, { value: true });
  return Object.assign(error, { code });
}

/** A class of errors of this package, and the `code` that its errors have, if that is always the same. */
type OwnError = readonly [errorClass: abstract new (...args: never[]) => Error, code?: string];

const ownErrors = new Map<string, OwnError>();

/** Has errors of these classes keep them when they come from another thread or process. */
export function keepErrorClasses(...classes: readonly OwnError[]): void {
  for (const one of classes) ownErrors.set(one[0].name, one);
}

/**
 * Returns the class of this package that has this name. The code must fit too: other packages, and Python,
 * have a `TimeoutError` and a `CancelledError` of their own.
 */
export function ownErrorClass(name: string, code: unknown): OwnError[0] | undefined {
  const [errorClass, wanted = code] = ownErrors.get(name) ?? [];
  return typeof code === "string" && code !== "" && code === wanted ? errorClass : undefined;
}

/** `code` of an error of the system, such as `"ECONNREFUSED"`; empty if it has none. */
export function codeOf(error: unknown): string {
  return error instanceof Error && "code" in error && typeof error.code === "string" ? error.code : "";
}

/** The message of anything thrown. */
export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
