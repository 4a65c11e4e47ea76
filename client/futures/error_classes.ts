/**
 * Classes of errors that a program shares with its tasks.
 *
 * @module
 */

import { wrongArgument } from "../../internal/errors.ts";
import { checkArgument } from "../../internal/options/options.ts";
import { FUNCTION } from "../../internal/options/kinds.ts";
import { ErrorBuilder, type ErrorClass, isErrorClass } from "../../protocol/values/error_builder.ts";
import { withOwnLines } from "../functions/call_sites.ts";

export type { ErrorClass };

const registered = new Map<string, ErrorClass>();

/**
 * Registers a class of errors of this program by its name: the error of a task that throws one of this name
 * is an `instanceof` the class. Classes that are globals, such as `RangeError` and `DOMException`, and those
 * of this package, `Deno.errors` and `WebAssembly` need no registration. Constructors are not called.
 *
 * ```ts
 * import { Client, registerErrorClass } from "jsr:@dask/distributed";
 *
 * class OutOfStock extends Error {}
 * registerErrorClass(OutOfStock);
 *
 * await using client = await Client.connect();
 * const future = client.submit(() => {
 *   class OutOfStock extends Error {}
 *   throw new OutOfStock("no more tea");
 * });
 * console.log(await future.exception() instanceof OutOfStock); // true
 * ```
 *
 * @throws {TypeError} If it is no class of errors.
 */
export function registerErrorClass(errorClass: ErrorClass): void {
  checkArgument("registerErrorClass", "errorClass", errorClass, FUNCTION);
  const given: unknown = errorClass;
  if (!isErrorClass(given)) {
    throw wrongArgument(
      `registerErrorClass takes a class that extends Error, and "${errorClass.name}" does not`,
    );
  }
  registered.set(errorClass.name, errorClass);
}

/** Rebuilds remote errors with the classes and the lines of this program. */
export const PROGRAM_ERRORS: ErrorBuilder = new ErrorBuilder(registered, withOwnLines);
