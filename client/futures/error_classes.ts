/**
 * Classes of errors that a program shares with its tasks.
 *
 * @module
 */

import { ownErrorClass, wrongArgument } from "../../internal/errors.ts";
import { checkArgument } from "../../internal/options.ts";
import { FUNCTION } from "../../internal/kinds.ts";
import { runtime } from "../../internal/runtime.ts";
import type { RemoteErrorInfo } from "../../protocol/remote_error.ts";

/** A class of errors; its constructor is not called. */
// deno-lint-ignore ban-types
export type ErrorClass = Function & { readonly prototype: Error };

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

/** Returns the class of a remote error, or the nearest one above it that this program has. */
export function errorClassOf({ name, classNames = [], fields }: RemoteErrorInfo): ErrorClass | undefined {
  // A `TaskError` stands for the class of its name, which the task that threw it again did not have.
  const [own = name, ...above] = classNames[0] === "TaskError" ? [name, ...classNames] : classNames;
  for (const wanted of classNames.includes(name) ? classNames : [own, name, ...above]) {
    const known = registered.get(wanted) ?? ownErrorClass(wanted, fields?.["code"]) ??
      ownValue(globalThis, wanted) ??
      ownValue(runtime.errors, wanted) ??
      ownValue(globalThis.WebAssembly ?? {}, wanted); // absent with `--jitless`
    if (known !== Error && isErrorClass(known)) return known;
  }
  return undefined;
}

function ownValue(holder: object, name: string): unknown {
  return Object.hasOwn(holder, name) ? Reflect.get(holder, name) : undefined;
}

function isErrorClass(value: unknown): value is ErrorClass {
  return typeof value === "function" && (value === Error || value.prototype instanceof Error);
}
