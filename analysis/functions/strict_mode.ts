/** Finds code that silently behaves differently in strict mode, in which workers evaluate all functions. */

import type { AnyNode, BinaryExpression } from "acorn";
import { namesInPattern, outerNamesOf } from "./free_variables.ts";
import {
  childrenOf,
  type FunctionNode,
  identifierOf,
  idOf,
  isCall,
  isFunctionNode,
  keyNodeOf,
  keyOf,
  literalOf,
  type MaybeNode,
  nameOf,
  nodesIn,
} from "./ast_helpers.ts";

/** Array methods that overwrite existing elements. */
const MOVING = /^(copyWithin|fill|reverse|shift|sort|splice|unshift)$/;

/** Describes the first construct in a function that strict mode changes; undefined if there is none. */
export function findStrictDifference(fn: FunctionNode): string | undefined {
  /** @param owner The function that gives `this` and `arguments` to `node`. */
  function visit(node: AnyNode, owner: FunctionNode, isMethod: boolean): string | undefined {
    // Classes are always strict.
    if (node.type === "ClassBody" || (isFunctionNode(node) && saysStrict(node))) return undefined;
    if (node.type === "ThisExpression" && !isMethod) return '"this" in a function that is not a method';
    if (identifierOf(node) === "arguments" && changesParameters(owner)) {
      return '"arguments" together with reassigned parameters';
    }
    if (isCall(node) && identifierOf(node.callee) === "eval") return '"eval"';
    const object = objectOf(node);
    if (identifierOf(object) === "arguments" && isNoParameter(node, owner)) return undefined;
    for (const child of childrenOf(node)) {
      if (isPropertyName(child, node)) continue;
      if (child.type === "ThisExpression" && child === object) continue; // throws without a receiver
      if (child.type === "ThisExpression" && isInstanceofSelf(node, owner)) continue;
      const isBlock = child.type === "SwitchCase" ||
        (child.type === "BlockStatement" && !isFunctionNode(node));
      if (isBlock && leaksFunction(child, owner)) return "the name of a function outside its block";
      const found = child.type === "FunctionExpression" || child.type === "FunctionDeclaration"
        ? visit(child, child, hasReceiver(child, node, fn))
        : visit(child, owner, isMethod);
      if (found !== undefined) return found;
    }
    return undefined;
  }
  return visit(fn, fn, false);
}

function saysStrict(fn: FunctionNode): boolean {
  return statementsOf(fn).some((one) => one.type === "ExpressionStatement" && one.directive === "use strict");
}

function statementsOf({ body }: FunctionNode): readonly AnyNode[] {
  return body.type === "BlockStatement" ? body.body : [];
}

function objectOf(node: MaybeNode): AnyNode | undefined {
  return node?.type === "MemberExpression" ? node.object : undefined;
}

/** Whether an access is `arguments.length`, or an index beyond the named parameters of `fn`. */
function isNoParameter(member: AnyNode, fn: FunctionNode): boolean {
  const index = literalOf(keyNodeOf(member));
  return nameOf(member) === "length" || (typeof index === "number" && index >= fn.params.length);
}

/**
 * Whether a node is `… instanceof F` within the function `F`. If `F` is called without a receiver, `this
 * instanceof F` is false in both strict and sloppy mode.
 */
function isInstanceofSelf(node: AnyNode, fn: FunctionNode): boolean {
  return isInstanceof(node) && fn.id?.name !== undefined && identifierOf(node.right) === fn.id.name;
}

function isInstanceof(node: AnyNode): node is BinaryExpression & { operator: "instanceof" } {
  return node.type === "BinaryExpression" && node.operator === "instanceof";
}

/**
 * Whether `fn` always gets a `this` value. That is so if it is a method, or if `root` refers to it by name
 * and calls it only with `new`.
 */
function hasReceiver(fn: FunctionNode, parent: AnyNode, root: FunctionNode): boolean {
  if (parent.type === "Property" || ("left" in parent && parent.left.type === "MemberExpression")) {
    return true;
  }
  const name = identifierOf(idOf(parent) ?? fn.id);
  if (name === undefined || !nodesIn(fn).some(({ type }) => type === "ThisExpression")) return false;
  let isConstructed = false;
  for (const user of nodesIn(root)) {
    for (const node of childrenOf(user)) {
      if (identifierOf(node) !== name || node === idOf(user) || isPropertyName(node, user)) continue;
      if (user.type === "NewExpression" && node === user.callee) isConstructed = true;
      else if (mayCall(user)) return false;
    }
  }
  return isConstructed;
}

/** Whether a node that refers to a constructor may call it without `new`, or pass it to code that does. */
function mayCall(user: AnyNode): boolean {
  if (user.type === "MemberExpression") return ["", "call", "apply", "bind"].includes(nameOf(user));
  if (user.type === "Property") return keyOf(user) !== "constructor";
  return !isInstanceof(user) && !("left" in user && nameOf(user.left) === "constructor");
}

function isPropertyName(node: AnyNode, parent: AnyNode): boolean {
  return "computed" in parent && !parent.computed && node === keyNodeOf(parent);
}

/**
 * Whether a function assigns to a simple parameter or to `arguments`. In sloppy mode they alias each other.
 */
function changesParameters(fn: FunctionNode): boolean {
  const parameters = fn.params;
  if (parameters.length === 0 || parameters.some(({ type }) => type !== "Identifier")) return false;
  const names = new Set(["arguments", ...parameters.map(identifierOf)]);
  const lists = new Set<unknown>(["arguments"]);
  for (const node of nodesIn(fn)) { // find aliases, as in `var args = arguments`
    if (node.type !== "VariableDeclarator") continue;
    if (identifierOf(node.init) === "arguments") lists.add(identifierOf(node.id) ?? "");
  }
  return nodesIn(fn).some((node) => {
    if (lists.has(identifierOf(movedBy(node)))) return true;
    const target = targetOf(node);
    if (target === undefined) return false;
    return lists.has(identifierOf(objectOf(target))) ||
      [...namesInPattern(target)].some((name) => names.has(name));
  }) || redeclares(fn, names);
}

/** Returns `x` if a node is `[].shift.call(x)` or the like. */
function movedBy(node: AnyNode): AnyNode | undefined {
  return isCall(node) && MOVING.test(nameOf(objectOf(node.callee))) ? node.arguments[0] : undefined;
}

/** Returns what a node assigns to, if anything. */
function targetOf(node: AnyNode): AnyNode | undefined {
  if (node.type === "UpdateExpression") return node.argument;
  const isLoop = node.type === "ForInStatement" || node.type === "ForOfStatement";
  return isLoop || node.type === "AssignmentExpression" ? node.left : undefined;
}

/** Whether a `var` within a node declares one of `names`. Inner functions have their own variables. */
function redeclares(node: AnyNode, names: ReadonlySet<unknown>): boolean {
  if (node.type === "VariableDeclaration" && node.kind === "var") {
    return node.declarations.some(({ id }) => [...namesInPattern(id)].some((name) => names.has(name)));
  }
  return childrenOf(node).some((child) => !isFunctionNode(child) && redeclares(child, names));
}

/**
 * Whether a block declares a function that `owner` also uses outside the block. Only sloppy mode makes the
 * function visible there.
 */
function leaksFunction(block: AnyNode, owner: FunctionNode): boolean {
  return childrenOf(block).some((declaration) => {
    if (declaration.type !== "FunctionDeclaration" || declaration.id === null) return false;
    const { name } = declaration.id;
    const isAround = (node: AnyNode) => node.start <= block.start && block.end <= node.end;
    const scope = nodesIn(owner).filter(isFunctionNode).findLast(isAround) ?? owner;
    if (statementsOf(scope).some((statement) => outerNamesOf(statement).has(name))) return true;
    return nodesIn(scope).some((node) =>
      // Search the operands of `typeof` separately, because `outerNamesOf` omits them.
      node.type === "UnaryExpression" && node.operator === "typeof" && identifierOf(node.argument) === name &&
      (node.start < block.start || node.end > block.end)
    );
  });
}
