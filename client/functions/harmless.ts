/**
 * Finds functions that leave the built-ins of their thread as they are, such as `Array.prototype.map`. Then
 * the thread need not look whether they changed any before it sends the result.
 *
 * The thread looks a little later all the same. So code that hides what it does, such as `x[a][b](c)`, can
 * harm only the tasks of the next 20 ms.
 *
 * @module
 */

import { resolveVariables } from "../../internal/syntax/free_variables.ts";
import { asNode, childrenOf, nodesIn, nodesOf, type SyntaxNode } from "../../internal/syntax/node.ts";

/** Names by which code can reach built-ins to change them, or change them for it. */
const DOORS: ReadonlySet<string> = new Set([
  ...["Deno", "Function", "Object", "Proxy", "Reflect", "eval", "global", "globalThis", "process"],
  ...["self", "__defineGetter__", "__defineSetter__", "__proto__", "constructor", "prototype"],
]);

/** Functions of `Object` that only read, or make something new. */
const READERS: ReadonlySet<string> = new Set(["entries", "fromEntries", "hasOwn", "is", "keys", "values"]);

/**
 * Whether a function changes only its own variables and new objects in its constants, and calls nothing that
 * could change built-ins.
 */
export function isHarmless(fn: SyntaxNode): boolean {
  let made: ReadonlySet<unknown> | undefined; // looked for at the first write to a property
  const isOwn = (target: SyntaxNode | undefined) =>
    target?.type === "MemberExpression"
      ? (made ??= usesOfNewObjects(fn)).has(target["object"])
      : target?.type === "Identifier" || target?.type === "VariableDeclaration";
  return isHarmlessPart(fn, isOwn);
}

/** @param isOwn Whether the function may write to a place. */
function isHarmlessPart(node: SyntaxNode, isOwn: (target: SyntaxNode | undefined) => boolean): boolean {
  switch (node.type) {
    case "Identifier":
      return !DOORS.has(String(node["name"]));
    case "Literal":
      return !DOORS.has(String(node["value"]));
    case "MemberExpression":
      if (isReader(node)) return true;
      break;
    case "CallExpression":
      if (asNode(node["callee"])?.["computed"] === true) return false;
      break;
    case "AssignmentExpression":
    case "ForInStatement":
    case "ForOfStatement":
      if (!isOwn(asNode(node["left"]))) return false;
      break;
    case "UpdateExpression":
      if (!isOwn(asNode(node["argument"]))) return false;
      break;
    case "UnaryExpression":
      if (node["operator"] === "delete") return false;
      break;
    case "ImportExpression":
      return false;
  }
  return childrenOf(node).every((child) => isHarmlessPart(child, isOwn));
}

/** `Object.keys` and the like. */
function isReader(node: SyntaxNode): boolean {
  return node["computed"] !== true && asNode(node["object"])?.["name"] === "Object" &&
    READERS.has(String(asNode(node["property"])?.["name"]));
}

/**
 * Returns the uses of constants that begin as a new object, as in `const counts = {}`. Objects inside them
 * don't count, unlike in `new_objects.ts`: for some words, `counts[word]` is an inherited built-in.
 */
function usesOfNewObjects(fn: SyntaxNode): ReadonlySet<unknown> {
  const variables: ReadonlyMap<unknown, string> = resolveVariables(fn);
  const isNew = (value: SyntaxNode | undefined) =>
    value?.type === "NewExpression"
      ? asNode(value["callee"])?.type === "Identifier" && !variables.has(value["callee"]) // a built-in class
      : value?.type === "ArrayExpression" || value?.type === "ObjectExpression";
  const constants = nodesIn(fn).flatMap((node) =>
    node["kind"] === "const" ? nodesOf(node["declarations"]) : []
  );
  const made = new Set(
    constants.filter((one) => isNew(asNode(one["init"]))).map(({ id }) => variables.get(id)),
  );
  return new Set(variables.keys().filter((name) => made.has(variables.get(name))));
}
