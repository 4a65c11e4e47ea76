/** Finds the changes that a program has made to a class since its definition, which its source lacks. */

import { inspect } from "node:util";
import { membersOf } from "../../../analysis/functions/ast_helpers.ts";
import { parseFunction } from "../../../analysis/functions/parse_function.ts";

/** Returns the name of a method or accessor that is not the one in `source`, the text of the class. */
export function findReplacedMethod(type: object, source: string): string | undefined {
  const isForeign = (code: unknown) =>
    typeof code === "function" && !source.includes(Function.prototype.toString.call(code));
  // Unlike the members that a class declares as methods, its fields are enumerable.
  const replaced = [type, Reflect.get(type, "prototype")]
    .flatMap((owner) => Object.entries(Object.getOwnPropertyDescriptors(owner)))
    .find(([, { enumerable, value, get, set }]) => !enumerable && [value, get, set].some(isForeign));
  return replaced?.[0];
}

const declaresState = new WeakMap<object, boolean>();

/** Whether a class has static fields, public or private, or a static block; or a function has properties. */
export function hasStatics(type: object): boolean { // hot: per class
  if (!declaresState.has(type)) {
    const source = Function.prototype.toString.call(type);
    const parsed = /^class\b.*\bstatic\b/s.test(source) ? parseFunction(source) : undefined;
    const members = parsed === undefined ? [] : membersOf(parsed.node);
    declaresState.set(
      type,
      members.some((one) => one.type === "StaticBlock" || (one.type === "PropertyDefinition" && one.static)),
    );
  }
  return declaresState.get(type) === true || Object.keys(type).length > 0;
}

const WHOLE = { depth: Infinity, maxArrayLength: Infinity, maxStringLength: Infinity, customInspect: false };

/**
 * Returns a function that names a public static field of a class or of its parents, once that differs from
 * now; undefined if they have none.
 */
export function watchStatics(type: object): (() => string | undefined) | undefined {
  const describe = () => {
    const fields = new Map<string, string>();
    for (let at = type; typeof at === "function"; at = Object.getPrototypeOf(at)) {
      for (const [key, value] of Object.entries(at)) fields.set(`${at.name}.${key}`, inspect(value, WHOLE));
    }
    return fields;
  };
  const before = describe();
  return before.size === 0
    ? undefined
    : () => describe().entries().find(([key, text]) => before.get(key) !== text)?.[0];
}
