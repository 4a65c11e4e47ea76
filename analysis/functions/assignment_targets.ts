/** Lists the variables and properties to which a node of a syntax tree assigns. */

import type { AnyNode, Identifier } from "acorn";
import { resolveVariables } from "./free_variables.ts";
import { type FunctionNode, type MaybeNode, nodesIn } from "./ast_helpers.ts";

/** One assignment. */
export interface Write {
  /** An identifier or a member expression. */
  readonly target: AnyNode;
  /**
   * The expression that is assigned; undefined if the value has no expression of its own, as for a parameter.
   */
  readonly value: AnyNode | undefined;
}

/** Returns the assignments that `node` itself makes, without those of the nodes inside it. */
export function writesOf(node: AnyNode): Write[] {
  switch (node.type) {
    case "VariableDeclarator":
      return node.init ? writesTo(node.id, node.init) : [];
    case "AssignmentExpression":
      return writesTo(node.left, node.operator === "=" ? node.right : node);
    case "UpdateExpression":
      return writesTo(node.argument, node);
    case "ForInStatement":
    case "ForOfStatement":
      return writesTo(node.left);
    case "CatchClause":
      return writesTo(node.param);
    case "ArrowFunctionExpression":
    case "FunctionDeclaration":
    case "FunctionExpression":
      return [...writesTo(node.id, node), ...node.params.flatMap((param) => writesTo(param))];
    default:
      return [];
  }
}

/** Returns the targets of all assignments in `root` that are not declarations or parameters. */
export function reassignedIn(root: AnyNode): AnyNode[] {
  return nodesIn(root).filter(({ type }) => /^(?:Assignment|Update)Expression$|^For(?:In|Of)/.test(type))
    .flatMap(writesOf).map(({ target }) => target);
}

/** Returns the first place at which a named function assigns to its own name, if there is one. */
export function findSelfAssignment(fn: FunctionNode): Identifier | undefined {
  const { id } = fn;
  if (!id) return undefined;
  const targets = nodesIn(fn).flatMap(writesOf).map(({ target }) => target)
    .filter((target) => target.type === "Identifier").filter((target) =>
      target !== id && target.name === id.name
    );
  if (targets.length === 0) return undefined;
  const variables = resolveVariables(fn);
  return targets.find((target) => variables.get(target) === variables.get(id));
}

/** Returns the first place at which a function assigns to one of the outer variables `names`. */
export function findOuterAssignment(fn: FunctionNode, names: readonly string[]): Identifier | undefined {
  if (names.length === 0) return undefined;
  const variables = resolveVariables(fn);
  return reassignedIn(fn).filter((target) => target.type === "Identifier")
    .find((target) => names.includes(target.name) && !variables.has(target));
}

/**
 * Returns one write for each target in a pattern. Targets inside a destructuring pattern get an unknown
 * value.
 */
function writesTo(target: MaybeNode, value?: AnyNode): Write[] {
  if (!target) return [];
  switch (target.type) {
    case "VariableDeclaration":
      return target.declarations.flatMap(({ id }) => writesTo(id));
    case "ArrayPattern":
      return target.elements.flatMap((element) => writesTo(element));
    case "ObjectPattern":
      return target.properties.flatMap((property) => writesTo(property));
    case "Property":
      return writesTo(target.value);
    case "RestElement":
      return writesTo(target.argument);
    case "AssignmentPattern":
      return writesTo(target.left);
    default:
      return [{ target, value }];
  }
}
