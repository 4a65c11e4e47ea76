/**
 * Finds the program's own classes whose instances can be sent without `registerClass`: those of instances
 * that it sends, and those that a task's function visibly makes its result of.
 */

import { isFunctionNode } from "../../../analysis/functions/ast_helpers.ts";
import { parseFunction } from "../../../analysis/functions/parse_function.ts";
import { findMakers, type Maker } from "../../../analysis/functions/returned_names.ts";
import { readScopes } from "../../../internal/v8/function_scopes.ts";
import { classNamed } from "../../../protocol/values/clone/value_types.ts";
import { bodyHash } from "../common/body_hash.ts";
import { hiddenStateOf } from "./hidden_state.ts";
import { closures } from "../bodies/known_bodies.ts";
import { programFiles } from "../program/program_files.ts";
import { isInProgram } from "./shadowed_names.ts";
import { type AnyFunction, isClass, nameOf, textOf } from "../bodies/source_body.ts";

const prefixes = new WeakMap<AnyFunction, string | undefined>();

/**
 * Returns the name under which a class is registered automatically, or will be. It is undefined unless the
 * class and its parents are the program's own, and keep their state in own properties.
 */
export function automaticName(type: AnyFunction): string | undefined {
  if (!prefixes.has(type)) {
    const isPlain = lineOf(type).every((one) => isClass(one) && isInProgram(one)) && !hiddenStateOf(type);
    const hash = bodyHash(new TextEncoder().encode(textOf(type))).slice(0, 8);
    prefixes.set(type, isPlain ? `${nameOf(type)}#${hash}` : undefined);
  }
  let name = prefixes.get(type);
  while (name !== undefined && (classNamed(name)?.Class ?? type) !== type) name += "+";
  return name;
}

/** Returns a class and its parents. */
export function lineOf(type: AnyFunction): AnyFunction[] {
  const parent: unknown = Object.getPrototypeOf(type);
  return parent === Function.prototype || typeof parent !== "function"
    ? [type]
    : [type, ...lineOf(parent as AnyFunction)];
}

/** Returns the classes of which `fn` or its helpers visibly make its result. */
export function returnedClasses(fn: AnyFunction): AnyFunction[] {
  const classes: AnyFunction[] = [];
  /** Each function with the object that it is a method of. */
  const functions = new Map<AnyFunction, unknown>([[fn, undefined]]);
  for (const [marked, self] of functions) { // also visits the helpers that are added meanwhile
    const { fn: one = marked, values = {} } = closures.get(marked) ?? {};
    const makers = makersOf(one).filter(({ name }) => name === "this" || !Object.hasOwn(globalThis, name));
    if (makers.length === 0 || !programFiles().some(({ source }) => /\bclass\s/.test(source))) continue;
    const scopes = [{ this: self }, values, ...(readScopes(one) ?? []).map(({ variables }) => variables)];
    for (const { name, method } of makers) {
      const owner = dataAt(scopes.find((variables) => Object.hasOwn(variables, name)), name);
      const maker = method === "" ? owner : dataAt(owner, method);
      if (typeof maker !== "function") continue;
      if (isClass(maker as AnyFunction)) classes.push(maker as AnyFunction);
      else if (closures.has(maker) || isInProgram(maker as AnyFunction)) {
        functions.set(maker as AnyFunction, owner);
      }
    }
  }
  return classes;
}

function makersOf(fn: AnyFunction): Maker[] {
  try {
    const node = parseFunction(textOf(fn))?.node;
    return isFunctionNode(node) ? findMakers(node) : [];
  } catch { // a native function, or a method with private names
    return [];
  }
}

/** Returns a property without calling a getter; undefined also for a variable that is not initialized. */
function dataAt(object: unknown, key: string): unknown {
  try {
    return Object.getOwnPropertyDescriptor(object, key)?.value;
  } catch {
    return undefined;
  }
}
