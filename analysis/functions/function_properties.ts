/**
 * Finds properties that a function reads on itself (such as `fn.cache`) but does not define in its source. A
 * copy rebuilt from the source on a worker would lack them.
 */

import type { AnyNode } from "acorn";
import { findDependencies } from "./free_variables.ts";
import {
  childrenOf,
  type FunctionNode,
  hasInterpolatedKey,
  identifierOf,
  idOf,
  isCall,
  keyNodeOf,
  keyOf,
  nameOf,
  nodesIn,
} from "./ast_helpers.ts";

/** Whether the code reads a property that a copy rebuilt from its source would lack. */
export type PropertyTest = (key: string | symbol) => boolean;

/** Properties that the engine gives to functions. */
const BUILT_IN: readonly string[] = ["length", "name", "prototype", "arguments", "caller"];
/** Operators that create a property if it is missing, as for a cache. */
const DEFINING: ReadonlySet<unknown> = new Set(["=", "??=", "||="]);
/** Stands for a name that is not known before the code runs. */
const ANY = "";
/** Functions of `Object` that can read any property of an argument. */
const LISTING = /^(assign|create|entries|keys|values|hasOwn|getOwnProperty.*)$/;
/** Functions of `Object` that return their first argument. */
const RETURNING = /^(assign|definePropert.*|freeze|seal|preventExtensions|setPrototypeOf)$/;

/** Returns the {@linkcode PropertyTest} for a function; undefined if it reads none of its own properties. */
export function findOwnProperties(fn: FunctionNode): PropertyTest | undefined {
  const name = fn.id?.name;
  if (name === undefined) return undefined;
  const test = testOf(fn, (node) => identifierOf(node) === name);
  if (test === undefined) return undefined;
  const isShadowed = !findDependencies({ ...fn, id: null } as FunctionNode).free.some((use) =>
    use.name === name
  );
  return isShadowed ? undefined : test;
}

/** Builds the test from the properties read on nodes that match `namesOwner`; undefined if none is read. */
function testOf(root: AnyNode, namesOwner: (node: AnyNode) => boolean): PropertyTest | undefined {
  const isOwner = (node: AnyNode): boolean =>
    namesOwner(node) ||
    (RETURNING.test(objectFunctionOf(node)) && argumentsOf(node).slice(0, 1).some(isOwner));
  const used = new Set<string | symbol>();
  const defined = new Set<string | symbol>(BUILT_IN);
  for (const parent of nodesIn(root)) {
    for (const node of childrenOf(parent)) {
      if (isOwner(node)) {
        const given = namesGiven(parent, node);
        for (const name of given ?? []) defined.add(name);
        if (given === undefined) { for (const name of namesRead(parent, node)) used.add(name); }
      }
      if (node.type !== "MemberExpression" || !isOwner(node.object)) continue;
      if (parent.type === "AssignmentExpression" && node === parent.left && DEFINING.has(parent.operator)) {
        defined.add(knownKeyOf(node));
      }
      if (nameOf(node) === "hasOwnProperty") used.add(constantKeyOf(argumentsOf(parent)[0]));
    }
  }
  if (used.size === 0) return undefined;
  const usesAny = used.has(ANY) && !defined.has(ANY);
  return (key) => !defined.has(key) && (usesAny || used.has(key));
}

/**
 * Returns the property names that `parent` reads on `owner`. Passing `owner` to a function counts as no read.
 */
function namesRead(parent: AnyNode, owner: AnyNode): readonly string[] {
  if (parent.type === "MemberExpression" && owner === parent.object) return [knownKeyOf(parent)];
  const [target, key] = argumentsOf(parent);
  if (owner === target && /^(get|has)$/.test(objectFunctionOf(parent, "Reflect"))) {
    return [constantKeyOf(key)];
  }
  if (parent.type === "BinaryExpression" && parent.operator === "in" && owner === parent.right) {
    return [constantKeyOf(parent.left)];
  }
  const pattern = "left" in parent ? parent.left : idOf(parent);
  if (pattern?.type === "ObjectPattern") return pattern.properties.map(knownKeyOf);
  const isListed = LISTING.test(objectFunctionOf(parent)) || parent.type === "ForInStatement";
  return isListed || parent.type === "SpreadElement" ? [ANY] : [];
}

/**
 * Returns the property names that a call such as `Object.assign` defines on `owner`; undefined for other
 * nodes.
 */
function namesGiven(parent: AnyNode, owner: AnyNode): readonly string[] | undefined {
  const [target, ...rest] = argumentsOf(parent);
  if (target !== owner) return undefined;
  const name = objectFunctionOf(parent);
  if (name === "defineProperty") return [constantKeyOf(rest[0])];
  if (name !== "assign" && name !== "defineProperties") return undefined;
  return rest.flatMap((source) =>
    source.type === "ObjectExpression" ? source.properties.map(knownKeyOf) : []
  );
}

/** For a call such as `Object.keys(…)`, returns `"keys"`. Empty if the node calls no method of `object`. */
function objectFunctionOf(call: AnyNode, object = "Object"): string {
  const callee = isCall(call) ? call.callee : undefined;
  return callee?.type === "MemberExpression" && identifierOf(callee.object) === object ? keyOf(callee) : "";
}

function argumentsOf(node: AnyNode): readonly AnyNode[] {
  return isCall(node) ? node.arguments : [];
}

/** Like `keyOf`, but a private name keeps its `#`, and a template with substitutions can be any name. */
function knownKeyOf(property: AnyNode): string {
  if (keyNodeOf(property)?.type === "PrivateIdentifier") return `#${keyOf(property)}`;
  return hasInterpolatedKey(property) ? ANY : keyOf(property);
}

/** Returns the property name given by a literal or a private name; `ANY` for other expressions. */
function constantKeyOf(node: AnyNode | undefined): string {
  if (node?.type === "PrivateIdentifier") return `#${node.name}`;
  return node?.type === "Literal" ? String(node.value) : ANY;
}
