/** Finds which properties a function reads of the variables that it does not declare. */

import type { AnyNode } from "acorn";
import { childrenOf, type FunctionNode, keyNodeOf, nameOf, nodesIn, stringOf } from "./ast_helpers.ts";
import { writesOf } from "./assignment_targets.ts";
import { resolveVariables } from "./free_variables.ts";

/** What code does with a value. */
export class Reads {
  /** The properties that it names. */
  readonly properties: Map<string, Reads> = new Map();
  /** Whether it may use the value in another way than to read these, or to test its truth or type. */
  isWhole = false;
  /** Whether it calls the value as a method, which may then use its object. */
  isMethod = false;
  /** Whether it assigns to the value's property, or deletes that. */
  isWritten = false;

  /** Returns the entry of a property, and creates it if necessary. */
  at(key: string): Reads {
    if (!this.properties.has(key)) this.properties.set(key, new Reads());
    return this.properties.get(key) as Reads;
  }
}

/** Returns what `fn` does with each name that it does not declare, as the properties of one entry. */
export function findReads(fn: FunctionNode): Reads {
  const own = resolveVariables(fn);
  const nodes = nodesIn(fn);
  const parents = new Map(nodes.flatMap((node) => childrenOf(node).map((child) => [child, node] as const)));
  const written = new Set(nodes.flatMap(writesOf).map(({ target }) => target));

  /** Records what the code around `node` does with its value. */
  const follow = (node: AnyNode, reads: Reads): void => {
    const parent = parents.get(node) as AnyNode;
    if (parent.type === "ChainExpression") return follow(parent, reads);
    const key = parent.type === "MemberExpression" && parent.object === node
      ? literalKeyOf(parent)
      : undefined;
    if (key !== undefined) {
      const above = parents.get(parent);
      const isWritten = written.has(parent) ||
        (above?.type === "UnaryExpression" && above.operator === "delete");
      reads.at(key).isWritten ||= isWritten;
      reads.isWhole ||= isWritten;
      return follow(parent, reads.at(key));
    }
    if (parent.type === "VariableDeclarator" && parent.init === node) return destructure(parent.id, reads);
    if (isTest(node, parent)) return;
    reads.isWhole = true;
    reads.isMethod ||= (parent.type === "CallExpression" && parent.callee === node) ||
      (parent.type === "TaggedTemplateExpression" && parent.tag === node);
    const named = keyBeside(node, parent);
    if (named === undefined) return;
    reads.at(named).isWhole = true;
    reads.at(named).isWritten ||= parent.type === "CallExpression" && nameOf(parent.callee) === "set";
  };

  const all = new Reads();
  for (const node of nodes) {
    if (node.type === "Identifier" && !own.has(node) && !isKey(node, parents.get(node))) {
      follow(node, all.at(node.name));
    }
  }
  if (all.properties.has("eval")) { for (const reads of all.properties.values()) reads.isWhole = true; }
  return all;
}

/** Returns the key of a member access or of a property, if the source shows it. */
function literalKeyOf(node: AnyNode): string | undefined {
  const key = keyNodeOf(node);
  if (key?.type === "Identifier") return "computed" in node && node.computed ? undefined : key.name;
  return key?.type === "Literal" && typeof key.value === "number" ? String(key.value) : stringOf(key);
}

function isKey(node: AnyNode, parent: AnyNode | undefined): boolean {
  if (parent === undefined || !("computed" in parent) || parent.computed) return false;
  return keyNodeOf(parent) === node && !(parent.type === "Property" && parent.value === node);
}

function destructure(pattern: AnyNode, reads: Reads): void {
  if (pattern.type === "AssignmentPattern") return destructure(pattern.left, reads);
  if (pattern.type !== "ObjectPattern") return void (reads.isWhole = true);
  for (const property of pattern.properties) {
    const key = literalKeyOf(property);
    if (key === undefined || property.type !== "Property") reads.isWhole = true;
    else destructure(property.value, reads.at(key));
  }
}

/** Whether `parent` does the same for all objects in the place of `node`. */
function isTest(node: AnyNode, parent: AnyNode): boolean {
  if (parent.type === "UnaryExpression") return parent.operator === "!" || parent.operator === "typeof";
  if (parent.type === "LogicalExpression") return parent.operator === "&&" && parent.left === node;
  return (parent.type === "IfStatement" || parent.type === "ConditionalExpression") && parent.test === node;
}

/** Returns the key in `"key" in node`, `Reflect.get(node, "key")` and the like. */
function keyBeside(node: AnyNode, parent: AnyNode): string | undefined {
  if (parent.type === "BinaryExpression") return parent.operator === "in" ? stringOf(parent.left) : undefined;
  if (parent.type !== "CallExpression" || parent.arguments[0] !== node) return undefined;
  return /^(?:get|has|hasOwn|set)$/.test(nameOf(parent.callee)) ? stringOf(parent.arguments[1]) : undefined;
}
