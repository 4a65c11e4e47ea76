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
    if (node["name"] === "arguments" && nodesOf(owner["params"]).length > 0) {
      return '"arguments" beside named parameters';
    }
    if (asNode(node["callee"])?.["name"] === "eval") return '"eval"';
    if (nameOf(node) === "length" && asNode(node["object"])?.["name"] === "arguments") return undefined;
    for (const child of childrenOf(node)) {
      if (node["computed"] === false && (child === node["property"] || child === node["key"])) continue;
      const isBlock = child.type === "SwitchCase" || (child.type === "BlockStatement" && !("params" in node));
      if (isBlock && leaksFunction(child, owner)) return "the name of a function outside its block";
      const found = child.type === "FunctionExpression" || child.type === "FunctionDeclaration"
        ? visit(child, child, node.type === "Property")
        : visit(child, owner, isMethod);
      if (found !== undefined) return found;
    }
    return undefined;
  }
  return visit(fn, fn, false);
}

/** Whether a block declares a function whose name `owner` has elsewhere, too. */
function leaksFunction(block: SyntaxNode, owner: SyntaxNode): boolean {
  return childrenOf(block).some((statement) => {
    if (statement.type !== "FunctionDeclaration") return false;
    const name = asNode(statement["id"])?.["name"];
    return nodesIn(owner).some((node) =>
      node["name"] === name && (node.start < block.start || node.end > block.end)
    );
  });
}
