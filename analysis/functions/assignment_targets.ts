/** Lists the variables and properties to which a node of a syntax tree assigns. */

import { resolveVariables } from "./free_variables.ts";
import { asNode, nodesIn, nodesOf, type SyntaxNode } from "./ast_helpers.ts";

/** One assignment. */
export interface Write {
  /** An identifier or a member expression. */
  readonly target: SyntaxNode;
  /**
   * The expression that is assigned; undefined if the value has no expression of its own, as for a parameter.
   */
  readonly value: SyntaxNode | undefined;
}

/** Returns the assignments that `node` itself makes, without those of the nodes inside it. */
export function writesOf(node: SyntaxNode): Write[] {
  switch (node.type) {
    case "VariableDeclarator":
      return node["init"] === null ? [] : writesTo(node["id"], asNode(node["init"]));
    case "AssignmentExpression":
      return writesTo(node["left"], node["operator"] === "=" ? asNode(node["right"]) : node);
    case "UpdateExpression":
      return writesTo(node["argument"], node);
    case "ForInStatement":
    case "ForOfStatement":
      return writesTo(node["left"]);
    case "CatchClause":
      return writesTo(node["param"]);
    case "ArrowFunctionExpression":
    case "FunctionDeclaration":
    case "FunctionExpression":
      return [...writesTo(node["id"], node), ...nodesOf(node["params"]).flatMap((param) => writesTo(param))];
    default:
      return [];
  }
}

/** Returns the first place at which a named function assigns to its own name, if there is one. */
export function findSelfAssignment(fn: SyntaxNode): SyntaxNode | undefined {
  const id = asNode(fn["id"]);
  if (id === undefined) return undefined;
  const targets = nodesIn(fn).flatMap(writesOf).map(({ target }) => target)
    .filter((target) => target !== id && target["name"] === id["name"]);
  if (targets.length === 0) return undefined;
  const variables = resolveVariables(fn);
  return targets.find((target) => variables.get(target) === variables.get(id));
}

/** Returns the first place at which a function assigns to one of the outer variables `names`. */
export function findOuterAssignment(fn: SyntaxNode, names: readonly string[]): SyntaxNode | undefined {
  if (names.length === 0) return undefined;
  const variables = resolveVariables(fn);
  return nodesIn(fn).filter(({ type }) => /^(?:Assignment|Update)Expression$|^For(?:In|Of)/.test(type))
    .flatMap(writesOf).map(({ target }) => target)
    .find((target) =>
      target.type === "Identifier" && names.includes(String(target["name"])) && !variables.has(target)
    );
}

/**
 * Returns one write for each target in a pattern. Targets inside a destructuring pattern get an unknown
 * value.
 */
function writesTo(pattern: unknown, value?: SyntaxNode): Write[] {
  const target = asNode(pattern);
  switch (target?.type) {
    case undefined:
      return [];
    case "VariableDeclaration":
      return nodesOf(target["declarations"]).flatMap(({ id }) => writesTo(id));
    case "ArrayPattern":
      return nodesOf(target["elements"]).flatMap((element) => writesTo(element));
    case "ObjectPattern":
      return nodesOf(target["properties"]).flatMap((property) => writesTo(property));
    case "Property":
      return writesTo(target["value"]);
    case "RestElement":
      return writesTo(target["argument"]);
    case "AssignmentPattern":
      return writesTo(target["left"]);
    default:
      return [{ target: target as SyntaxNode, value }];
  }
}
