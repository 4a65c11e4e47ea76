/**
 * Serializes functions and classes that other code on a worker uses as values. Unlike a task's function, such
 * a value must also keep its properties, and a class must stay a class.
 *
 * @module
 */

import { declaredStatics } from "../../internal/syntax/function_properties.ts";
import { parseFunction } from "../../internal/syntax/parse_function.ts";
import { findExport } from "./exported_functions.ts";
import { type FunctionSourceError, refuse } from "./function_refusals.ts";
import {
  type AnyFunction,
  isClass,
  type NamedFunctionBody,
  nameOf,
  ownBody,
  sourceBody,
  textOf,
} from "./function_source.ts";

/** What `closure` was given. */
export interface Closure {
  /** The user's function. */
  readonly fn: AnyFunction;
  /** The body of its source. */
  readonly code: NamedFunctionBody;
  /** The outer variables that it uses; undefined if there are none. */
  readonly captures: Readonly<Record<string, unknown>> | undefined;
}

/** The functions that `closure` has returned. */
export const closures: WeakMap<object, Closure> = new WeakMap();

/** If `fn` is a closure, makes `alias` stand for it among the values of other closures, and returns true. */
export function aliasClosure(alias: AnyFunction, fn: AnyFunction): boolean {
  const own = closures.get(fn);
  if (own !== undefined) closures.set(alias, own);
  return own !== undefined;
}

/** The bodies of functions and classes that have been used as values. */
const valueBodies = new WeakMap<AnyFunction, NamedFunctionBody>();

/**
 * Serializes a function or class that other code uses as a value.
 *
 * @param entry The function of this package that was called; the call site is above it on the stack.
 * @throws {FunctionSourceError} If it can't be sent.
 */
export function valueBody(fn: AnyFunction, entry: AnyFunction): NamedFunctionBody {
  if (!isClass(fn) && !hasProperties(fn)) return ownBody(fn, entry);
  let body = valueBodies.get(fn);
  if (body === undefined) valueBodies.set(fn, body = exportOrClass(fn, entry));
  return body;
}

/**
 * Prefers the export even for a self-contained class, so that it is the class that its module's code uses.
 */
function exportOrClass(fn: AnyFunction, entry: AnyFunction): NamedFunctionBody {
  const { body, isExported, obstacle } = findExport(fn);
  if (body !== undefined) return body;
  if (isExported !== undefined) {
    throw refuse(nameOf(fn), `its module can't be used: ${obstacle}`, "move it to a module of its own");
  }
  if (!isClass(fn)) throw refuseProperties(fn);
  const source = sourceBody(fn, { entry, asClass: "itself" });
  const parsed = parseFunction(textOf(fn));
  const declared = parsed && declaredStatics(parsed.node);
  if (declared !== undefined && hasProperties(fn, declared)) throw refuseProperties(fn);
  return source;
}

/** Refuses a closure that other code could not use as it does locally. */
export function checkNested(fn: AnyFunction): void {
  if (isClass(fn)) {
    throw refuse(
      nameOf(fn),
      "a class with outer variables can't be a value of another closure",
      "export the class from a module, and import it",
    );
  }
  if (hasProperties(fn)) throw refuseProperties(fn);
}

/**
 * Whether user code has assigned properties to a function or to its prototype.
 *
 * @param declared The properties that the function's source creates.
 */
function hasProperties(fn: AnyFunction, declared: readonly string[] = []): boolean {
  return Object.keys(fn).some((key) => !declared.includes(key)) || Object.keys(fn.prototype ?? {}).length > 0;
}

function refuseProperties(fn: AnyFunction): FunctionSourceError {
  return refuse(
    nameOf(fn),
    "it has properties, but only the source of a function is sent",
    "export it from a module, and import it",
  );
}
