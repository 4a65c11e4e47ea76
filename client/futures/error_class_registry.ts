/** The registry of user-defined error classes, for rebuilding task errors on the client. */

import { wrongArgument } from "../../internal/errors.ts";
import { checkArgument } from "../../runtime/options/options.ts";
import { FUNCTION } from "../../internal/options/validators.ts";
import { ErrorBuilder, type ErrorClass, isErrorClass } from "../../protocol/values/errors/error_builder.ts";
import { withSourceLines } from "../functions/program/call_sites.ts";
import { sentErrorClasses } from "../functions/bodies/known_bodies.ts";

export type { ErrorClass };

const registered = new Map<string, ErrorClass>();

/**
 * Registers an error class by its name: when a task throws an error of that name, the error on the client is
 * an `instanceof` this class. Global classes such as `RangeError` and `DOMException`, and those of this
 * package, `Deno.errors` and `WebAssembly`, need no registration. Nor does a class that a task
 * uses as an outer variable, or that the program imports from a task's module. Constructors are not called.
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
 * @throws {TypeError} If `errorClass` does not extend `Error`.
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

/** Rebuilds remote errors with the client's error classes and source positions. */
export const CLIENT_ERRORS: ErrorBuilder = new ErrorBuilder(registered, withSourceLines, sentErrorClasses);
