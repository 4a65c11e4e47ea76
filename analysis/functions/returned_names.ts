/** Finds the outer classes and functions that make the result of a function, as far as its source shows. */

import type { AnyNode } from "acorn";
import {
  childrenOf,
  type FunctionNode,
  identifierOf,
  isFunctionNode,
  type MaybeNode,
  nameOf,
  nodesIn,
} from "./ast_helpers.ts";
import { resolveVariables } from "./free_variables.ts";

/** A call whose value may be in the result: `new name()`, `name()` or `name.method()`. */
export interface Maker {
  /** An outer variable, or `this`. */
  readonly name: string;
  /** Empty if the variable itself is called. */
  readonly method: string;
}

/** Nodes whose value may have those of their children. */
const PASSING = /^(?:(?:Array|Await|Chain|Conditional|Logical|Object)Expression|Property|SpreadElement)$/;

/** Returns the makers of what `fn` returns. */
export function findMakers(fn: FunctionNode): Maker[] {
  const own = resolveVariables(fn);
  const makers: Maker[] = [];
  const flow = new Set<MaybeNode>(resultsOf(fn));
  const isOuter = (node: AnyNode) =>
    node.type === "ThisExpression" || (node.type === "Identifier" && !own.has(node));
  const isSame = (one: AnyNode, other: AnyNode) => own.has(one) && own.get(one) === own.get(other);
  for (const node of flow) { // also visits the nodes that are added meanwhile
    if (!node) continue;
    if (PASSING.test(node.type)) childrenOf(node).forEach((child) => flow.add(child));
    else if (node.type === "NewExpression" || node.type === "CallExpression") {
      const target = node.callee.type === "MemberExpression" ? node.callee.object : node.callee;
      if (isOuter(target)) makers.push({ name: identifierOf(target) ?? "this", method: nameOf(node.callee) });
      if (!/^(?:all|flatMap|from|map|resolve|then)$/.test(nameOf(node.callee))) continue;
      for (const given of node.arguments) {
        for (const part of isFunctionNode(given) ? resultsOf(given) : [given]) flow.add(part);
      }
    } else if (own.has(node)) {
      for (const other of nodesIn(fn)) {
        if (other.type === "VariableDeclarator" && isSame(other.id, node)) flow.add(other.init);
        else if (other.type === "AssignmentExpression" && isSame(other.left, node)) flow.add(other.right);
        else if (other.type === "CallExpression" && other.callee.type === "MemberExpression") {
          const isAdded = /^(?:add|push|set)$/.test(nameOf(other.callee)) &&
            isSame(other.callee.object, node);
          if (isAdded) flow.add(other.arguments.at(-1));
        }
      }
    }
  }
  return makers;
}

function resultsOf({ body }: FunctionNode): MaybeNode[] {
  if (body.type !== "BlockStatement") return [body];
  const statements = new Set<AnyNode>([body]);
  for (const node of statements) {
    for (const child of childrenOf(node)) if (!isFunctionNode(child)) statements.add(child);
  }
  return [...statements].flatMap((node) => node.type === "ReturnStatement" ? [node.argument] : []);
}
