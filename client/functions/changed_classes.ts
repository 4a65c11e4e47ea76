/** Finds the changes that a program has made to a class since its definition, which its source lacks. */

import { isDeepStrictEqual } from "node:util";
import type { AnyNode } from "acorn";
import {
  identifierOf,
  keyOf,
  type MaybeNode,
  membersOf,
  nodesIn,
} from "../../analysis/functions/ast_helpers.ts";
import { parseFunction } from "../../analysis/functions/parse_function.ts";
import { writesOf } from "../../analysis/functions/assignment_targets.ts";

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

const initialValues = new WeakMap<object, ReadonlyMap<string, unknown>>();

/**
 * Returns the name of a static field that no longer has the value that `source` gives it. Only constants are
 * compared, because running any other initializer again could have an effect.
 */
export function findChangedField(type: object, source: string): string | undefined {
  if (Object.keys(type).length === 0) return undefined; // saves parsing most classes again
  let initial = initialValues.get(type);
  if (initial === undefined) initialValues.set(type, initial = constantFieldsOf(source));
  return initial.entries().find(([name, value]) => !isDeepStrictEqual(Reflect.get(type, name), value))?.[0];
}

const initialSettings = new WeakMap<object, readonly (readonly [string, unknown])[]>();

/**
 * Whether the program has changed a setting of a class: a static field with a primitive constant, to which
 * the class itself never assigns. Counters and caches change in each copy of a class, and are no settings.
 */
export function hasChangedSetting(type: object): boolean { // hot: per task
  let settings = initialSettings.get(type);
  if (settings === undefined) {
    initialSettings.set(type, settings = settingsOf(Function.prototype.toString.call(type)));
  }
  return settings.some(([name, value]) => !Object.is(Reflect.get(type, name), value));
}

function settingsOf(source: string): (readonly [string, unknown])[] {
  const parsed = parseFunction(source);
  const writes = parsed === undefined ? [] : nodesIn(parsed.node).flatMap(writesOf);
  const assigned = writes.flatMap(({ target }) => target.type === "MemberExpression" ? keyOf(target) : []);
  return [...constantFieldsOf(source)].filter(([name, value]) =>
    Object(value) !== value && !assigned.includes(name)
  );
}

/** Returns the values of the public static fields that are constants once the class is defined. */
function constantFieldsOf(source: string): ReadonlyMap<string, unknown> {
  const parsed = parseFunction(source);
  const constants = new Map<string, unknown>();
  for (const member of parsed === undefined ? [] : membersOf(parsed.node)) {
    if (member.type === "StaticBlock") return new Map(); // it may set any field, on a worker too
    if (member.type !== "PropertyDefinition" || !member.static) continue;
    if (member.computed || member.key.type === "PrivateIdentifier") continue;
    const constant = constantOf(member.value);
    if (constant !== undefined) constants.set(keyOf(member), constant.value);
  }
  return constants;
}

/** Evaluates a literal, an empty `Map` or `Set`, and arrays and objects of these; undefined for all else. */
function constantOf(node: MaybeNode): { readonly value: unknown } | undefined {
  switch (node?.type) {
    case undefined:
      return { value: undefined };
    case "Literal": // matching changes a regular expression
      return node.regex === undefined ? { value: node.value } : undefined;
    case "UnaryExpression": {
      const { value } = constantOf(node.argument) ?? {};
      return node.operator === "-" && typeof value === "number" ? { value: -value } : undefined;
    }
    case "NewExpression": {
      const name = node.arguments.length === 0 ? identifierOf(node.callee) : undefined;
      return name === "Map" ? { value: new Map() } : name === "Set" ? { value: new Set() } : undefined;
    }
    case "ArrayExpression": {
      const value = constantsOf(node.elements);
      return value && { value };
    }
    case "ObjectExpression": {
      const { properties } = node;
      const values = constantsOf(
        properties.map((one) => one.type === "Property" && !one.computed ? one.value : null),
      );
      return values && { value: Object.fromEntries(properties.map((one, i) => [keyOf(one), values[i]])) };
    }
    default:
      return undefined;
  }
}

function constantsOf(nodes: readonly (AnyNode | null)[]): unknown[] | undefined {
  const constants = nodes.map((node) => node === null ? undefined : constantOf(node));
  return constants.every((one) => one !== undefined) ? constants.map(({ value }) => value) : undefined;
}
