/** Finds which parts of the values of its outer variables a function may change. */

import type { AnyNode, Identifier } from "acorn";
import { writesOf } from "./assignment_targets.ts";
import { resolveVariables } from "./free_variables.ts";
import { type FunctionNode, isCall, keyOf, nodesIn } from "./ast_helpers.ts";

/** A chain of property accesses on a variable, such as `config.rows[i]`. */
interface Chain {
  /** The identifier at its start. */
  readonly root: Identifier;
  /** The names of the properties; empty for one that is computed. */
  readonly path: readonly string[];
}

/** Code that changes the value of an outer variable, or may do so. */
export interface Change {
  readonly variable: string;
  /** The path from the variable to the object that is changed. */
  readonly path: readonly string[];
  /** The method that is called on the object; undefined for a change of a property. */
  readonly method: string | undefined;
  /** Offset in the parsed source. */
  readonly start: number;
}

const OF_ARRAYS = /^(?:copyWithin|fill|pop|push|reverse|shift|sort|splice|unshift)$/;
const OF_COLLECTIONS = /^(?:add|clear|delete|getOrInsert(?:Computed)?|set)$/;
/** Functions that change their first argument. */
const CHANGING = /^(?:Object|Reflect)\.(?:assign|definePropert|deleteProperty|set)/;

/** Returns the chain that an expression is; undefined if it does not start at a variable. */
function chainOf(node: AnyNode | undefined): Chain | undefined {
  const path: string[] = [];
  while (node?.type === "MemberExpression" || node?.type === "ChainExpression") {
    if (node.type === "MemberExpression") {
      path.unshift(!node.computed || node.property.type === "Literal" ? keyOf(node) : "");
      node = node.object;
    } else node = node.expression;
  }
  return node?.type === "Identifier" ? { root: node, path } : undefined;
}

/** Returns the chains to the properties that `node` itself assigns or deletes. */
function propertiesChangedBy(node: AnyNode): Chain[] {
  const callee = isCall(node) ? chainOf(node.callee) : undefined;
  if (isCall(node) && callee !== undefined && CHANGING.test([callee.root.name, ...callee.path].join("."))) {
    const target = chainOf(node.arguments[0]);
    return target === undefined ? [] : [{ root: target.root, path: [...target.path, ""] }];
  }
  const targets = node.type === "UnaryExpression" && node.operator === "delete"
    ? [node.argument]
    : writesOf(node).map(({ target }) => target);
  return targets.flatMap((target) => chainOf(target) ?? []).filter(({ path }) => path.length > 0);
}

/** Returns the code in a function that may change the values of the outer variables `names`. */
export function findChanges(fn: FunctionNode, names: readonly string[]): Change[] {
  const own = resolveVariables(fn);
  const isOuter = (node: Identifier) => names.includes(node.name) && !own.has(node);
  const changes: Change[] = [];
  for (const node of nodesIn(fn)) {
    const note = ({ root, path }: Chain, method?: string) => {
      if (!isOuter(root)) return;
      changes.push({ variable: root.name, path: path.slice(0, -1), method, start: root.start });
    };
    for (const chain of propertiesChangedBy(node)) if (chain.path.at(-1) !== "lastIndex") note(chain);
    const callee = node.type === "CallExpression" ? chainOf(node.callee) : undefined;
    if (callee?.path.at(-1)) note(callee, callee.path.at(-1));
  }
  return changes;
}

/** Whether a {@linkcode Change} does change `value`, the value of its variable. It calls no getter. */
export function isChangeOf(value: unknown, { path, method }: Change): boolean {
  if (method === undefined) return true;
  if (path.includes("")) return OF_ARRAYS.test(method); // other objects rarely have methods of these names
  const object = path.reduce((at, key) => Object.getOwnPropertyDescriptor(Object(at), key)?.value, value);
  if (Array.isArray(object)) return OF_ARRAYS.test(method);
  if (object instanceof Map || object instanceof Set) return OF_COLLECTIONS.test(method);
  if (ArrayBuffer.isView(object)) return OF_ARRAYS.test(method) || method.startsWith("set");
  return object instanceof Date && method.startsWith("set");
}
