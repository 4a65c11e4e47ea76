/**
 * Finds code to which strict mode gives another meaning, without an error.
 *
 * @module
 */

import { asNode, childrenOf, nameOf, nodesIn, nodesOf, type SyntaxNode } from "./node.ts";

/** Describes the first such code in a function; undefined if there is none. */
export function findStrictDifference(fn: SyntaxNode): string | undefined {
  /** @param owner The function that gives `this` and `arguments` to `node`. */
  function visit(node: SyntaxNode, owner: SyntaxNode, isMethod: boolean): string | undefined {
    if (node.type === "ClassBody") return undefined; // always strict
    if (node.type === "ThisExpression" && !isMethod) return '"this" in a function that is no method';
    if (node["name"] === "arguments" && changesParameters(owner)) {
      return '"arguments" beside parameters that change';
    }
    if (asNode(node["callee"])?.["name"] === "eval") return '"eval"';
    if (nameOf(node) === "length" && asNode(node["object"])?.["name"] === "arguments") return undefined;
    for (const child of childrenOf(node)) {
      if (isPropertyName(child, node)) continue;
      if (child.type === "ThisExpression" && child === node["object"]) continue; // throws without a receiver
      const isBlock = child.type === "SwitchCase" || (child.type === "BlockStatement" && !("params" in node));
      if (isBlock && leaksFunction(child, owner)) return "the name of a function outside its block";
      const found = child.type === "FunctionExpression" || child.type === "FunctionDeclaration"
        ? visit(child, child, node.type === "Property" || asNode(node["left"])?.type === "MemberExpression")
        : visit(child, owner, isMethod);
      if (found !== undefined) return found;
    }
    return undefined;
  }
  return visit(fn, fn, false);
}

function isPropertyName(node: SyntaxNode, parent: SyntaxNode): boolean {
  return parent["computed"] === false && (node === parent["property"] || node === parent["key"]);
}

/** Whether a function assigns to a simple parameter or to `arguments`. Only strict mode keeps them apart. */
function changesParameters(fn: SyntaxNode): boolean {
  const parameters = nodesOf(fn["params"]);
  if (parameters.length === 0 || parameters.some(({ type }) => type !== "Identifier")) return false;
  const names = new Set(["arguments", ...parameters.map((parameter) => parameter["name"])]);
  return nodesIn(fn).some((node) => {
    if (node.type !== "AssignmentExpression" && node.type !== "UpdateExpression") return false;
    const target = asNode(node["left"] ?? node["argument"]);
    return names.has(target?.["name"]) || asNode(target?.["object"])?.["name"] === "arguments";
  });
}

/** Whether a block declares a function whose name `owner` has elsewhere, too. */
function leaksFunction(block: SyntaxNode, owner: SyntaxNode): boolean {
  return childrenOf(block).some((statement) => {
    if (statement.type !== "FunctionDeclaration") return false;
    const name = asNode(statement["id"])?.["name"];
    return nodesIn(owner).some((parent) =>
      childrenOf(parent).some((node) =>
        node["name"] === name && !isPropertyName(node, parent) &&
        (node.start < block.start || node.end > block.end)
      )
    );
  });
}
