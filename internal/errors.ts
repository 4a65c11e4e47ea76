/** The base error classes of this package. Match on `code` or the class; messages may change. */

import { printableLines } from "./escape_for_display.ts";

/** Brands the errors of this package that do not extend {@linkcode DistributedError}. */
export const DISTRIBUTED: unique symbol = Symbol("distributed error");

/**
 * Base class of all errors of this package that user code may want to catch.
 *
 * ```ts
 * import { Client, DistributedError } from "jsr:@dask/distributed";
 *
 * const error = await Client.connect("tcp://nowhere:port").catch((reason: unknown) => reason);
 * if (error instanceof DistributedError) console.log(error.code); // BAD_ADDRESS
 * ```
 */
export class DistributedError extends Error {
  /** Also true for this package's errors that extend another class, such as a task's `RangeError`. */
  static override [Symbol.hasInstance](value: unknown): boolean {
    if (Function.prototype[Symbol.hasInstance].call(this, value)) return true;
    return this === DistributedError && typeof value === "object" && value !== null && DISTRIBUTED in value;
  }

  /** Stable name of the kind of error, such as `"COMM_CLOSED"`. */
  readonly code: string;

  /** Called by subclasses with their error code. */
  constructor(code: string, message: string, options?: ErrorOptions) {
    super(printableLines(message), options); // the message may contain strings from peers
    this.code = code;
    // Not a class field, so that subclasses get their own name, and the property is not enumerable.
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
  /** Creates an error with the code `"TIMEOUT"`. */
  constructor(message: string, options?: ErrorOptions) {
    super("TIMEOUT", message, options);
  }
}

/** Returns a `TypeError` for an invalid argument. It is also an instance of {@linkcode DistributedError}. */
export function wrongArgument(message: string, options?: ErrorOptions): TypeError {
  return marked(new TypeError(message, options), "BAD_ARGUMENT");
}

/** Like {@linkcode wrongArgument}, but returns a `RangeError`, for a value that is out of range. */
export function outOfRange(message: string, options?: ErrorOptions): RangeError {
  return marked(new RangeError(message, options), "BAD_ARGUMENT");
}

/** Gives a built-in error a code, and makes it pass `instanceof` {@linkcode DistributedError}. */
export function marked<E extends Error>(error: E, code: string): E {
  Object.defineProperty(error, DISTRIBUTED, { value: true });
  return Object.assign(error, { code });
}

/** An error class of this package, with its `code` if all instances have the same one. */
type OwnError = readonly [errorClass: abstract new (...args: never[]) => Error, code?: string];

const ownErrors = new Map<string, OwnError>();

/** Registers error classes, so that errors from another thread or process are rebuilt with their class. */
export function keepErrorClasses(...classes: readonly OwnError[]): void {
  for (const one of classes) ownErrors.set(one[0].name, one);
}

/**
 * Returns the registered error class with this name. The code must match too, because Python and other
 * packages have their own `TimeoutError` and `CancelledError`.
 */
export function ownErrorClass(name: string, code: unknown): OwnError[0] | undefined {
  const [errorClass, wanted = code] = ownErrors.get(name) ?? [];
  return typeof code === "string" && code !== "" && code === wanted ? errorClass : undefined;
}

/** Returns the `code` of a system error, such as `"ECONNREFUSED"`; empty if it has none. */
export function codeOf(error: unknown): string {
  return error instanceof Error && "code" in error && typeof error.code === "string" ? error.code : "";
}

/** Returns the message of any thrown value. */
export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
