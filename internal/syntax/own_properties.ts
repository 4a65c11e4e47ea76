/**
 * Finds the properties that a function or class looks for on itself, and that its source does not define.
 *
 * @module
 */

import { findDependencies } from "./free_variables.ts";
import { asNode, childrenOf, nameOf, nodesIn, nodesOf, type SyntaxNode } from "./node.ts";

/** Whether a property is used, and would be missing in a copy that is made of the source. */
export type PropertyTest = (key: string | symbol) => boolean;

/** Properties that the engine gives to functions. */
const BUILT_IN: ReadonlySet<unknown> = new Set(["length", "name", "prototype", "arguments", "caller"]);

/** Returns the test for a function; undefined if it uses no property of its own. */
export function findOwnProperties(fn: SyntaxNode): PropertyTest | undefined {
  const name = asNode(fn["id"])?.["name"];
  if (name === undefined) return undefined;
  const used = usedProperties(fn, (node) => node["name"] === name);
  if (used.size === 0) return undefined;
  const isShadowed = !findDependencies({ ...fn, id: null }).free.some((use) => use.name === name);
  return isShadowed ? undefined : (key) => !BUILT_IN.has(key) && (used.has(key) || used.has(""));
}

/** Returns the test for a class; undefined if a static block could define any property. */
export function findStaticProperties(type: SyntaxNode): PropertyTest | undefined {
  const members = nodesOf(asNode(type["body"])?.["body"]);
  if (members.some((member) => member.type === "StaticBlock")) return undefined;
  const name = asNode(type["id"])?.["name"];
  const used = usedProperties(
    type,
    (node) => node.type === "Identifier" ? node["name"] === name : nameOf(node) === "constructor",
  );
  for (const member of members) {
    const key = asNode(member["key"]);
    if (member["static"] === true) used.delete(key?.["name"] ?? key?.["value"]);
  }
  return (key) => !BUILT_IN.has(key) && used.has(key);
}

/** Returns the names of the properties that are used on some nodes. The empty name stands for any. */
function usedProperties(root: SyntaxNode, isOwner: (node: SyntaxNode) => boolean): Set<unknown> {
  const used = new Set<unknown>();
  for (const parent of nodesIn(root)) {
    for (const node of childrenOf(parent)) {
      if (!isOwner(node) || node === parent["id"] || node === parent["callee"]) continue;
      if (node === parent["property"]) continue;
      used.add(node === parent["object"] ? nameOf(parent) : "");
    }
  }
  return used;
}
