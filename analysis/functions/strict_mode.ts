/** Finds code that silently behaves differently in strict mode, in which workers evaluate all functions. */

import { namesInPattern, outerNamesOf } from "./free_variables.ts";
import { asNode, childrenOf, keyOf, nameOf, nodesIn, nodesOf, type SyntaxNode } from "./ast_helpers.ts";

const ASSIGNING: ReadonlySet<string> = new Set([
  "AssignmentExpression",
  "UpdateExpression",
  "ForInStatement",
  "ForOfStatement",
]);

/** Array methods that overwrite existing elements. */
const MOVING = /^(copyWithin|fill|reverse|shift|sort|splice|unshift)$/;

/** Describes the first construct in a function that strict mode changes; undefined if there is none. */
export function findStrictDifference(fn: SyntaxNode): string | undefined {
  /** @param owner The function that gives `this` and `arguments` to `node`. */
  function visit(node: SyntaxNode, owner: SyntaxNode, isMethod: boolean): string | undefined {
    if (node.type === "ClassBody" || saysStrict(node)) return undefined; // always strict
    if (node.type === "ThisExpression" && !isMethod) return '"this" in a function that is not a method';
    if (node["name"] === "arguments" && changesParameters(owner)) {
      return '"arguments" together with reassigned parameters';
    }
    if (asNode(node["callee"])?.["name"] === "eval") return '"eval"';
    if (asNode(node["object"])?.["name"] === "arguments" && isNoParameter(node, owner)) return undefined;
    for (const child of childrenOf(node)) {
      if (isPropertyName(child, node)) continue;
      if (child.type === "ThisExpression" && child === node["object"]) continue; // throws without a receiver
      if (child.type === "ThisExpression" && isInstanceofSelf(node, owner)) continue;
      const isBlock = child.type === "SwitchCase" || (child.type === "BlockStatement" && !("params" in node));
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

function saysStrict(fn: SyntaxNode): boolean {
  return nodesOf(asNode(fn["body"])?.["body"]).some(({ directive }) => directive === "use strict");
}

/** Whether an access is `arguments.length`, or an index beyond the named parameters of `fn`. */
function isNoParameter(member: SyntaxNode, fn: SyntaxNode): boolean {
  const index = asNode(member["property"])?.["value"];
  return nameOf(member) === "length" || (typeof index === "number" && index >= nodesOf(fn["params"]).length);
}

/**
 * Whether a node is `… instanceof F` within the function `F`. If `F` is called without a receiver, `this
 * instanceof F` is false in both strict and sloppy mode.
 */
function isInstanceofSelf(node: SyntaxNode, fn: SyntaxNode): boolean {
  const name = asNode(fn["id"])?.["name"];
  return node["operator"] === "instanceof" && name !== undefined && asNode(node["right"])?.["name"] === name;
}

/**
 * Whether `fn` always gets a `this` value. That is so if it is a method, or if `root` refers to it by name
 * and calls it only with `new`.
 */
function hasReceiver(fn: SyntaxNode, parent: SyntaxNode, root: SyntaxNode): boolean {
  if (parent.type === "Property" || asNode(parent["left"])?.type === "MemberExpression") return true;
  const name = asNode(parent["id"] ?? fn["id"])?.["name"];
  if (name === undefined || !nodesIn(fn).some(({ type }) => type === "ThisExpression")) return false;
  let isConstructed = false;
  for (const user of nodesIn(root)) {
    for (const node of childrenOf(user)) {
      if (node["name"] !== name || node === user["id"] || isPropertyName(node, user)) continue;
      if (user.type === "NewExpression" && node === user["callee"]) isConstructed = true;
      else if (mayCall(user)) return false;
    }
  }
  return isConstructed;
}

/** Whether a node that refers to a constructor may call it without `new`, or pass it to code that does. */
function mayCall(user: SyntaxNode): boolean {
  if (user.type === "MemberExpression") return ["", "call", "apply", "bind"].includes(nameOf(user));
  if (user.type === "Property") return keyOf(user) !== "constructor";
  return user["operator"] !== "instanceof" && nameOf(asNode(user["left"]) ?? user) !== "constructor";
}

function isPropertyName(node: SyntaxNode, parent: SyntaxNode): boolean {
  return parent["computed"] === false && (node === parent["property"] || node === parent["key"]);
}

/**
 * Whether a function assigns to a simple parameter or to `arguments`. In sloppy mode they alias each other.
 */
function changesParameters(fn: SyntaxNode): boolean {
  const parameters = nodesOf(fn["params"]);
  if (parameters.length === 0 || parameters.some(({ type }) => type !== "Identifier")) return false;
  const names = new Set(["arguments", ...parameters.map((parameter) => parameter["name"])]);
  const lists = new Set<unknown>(["arguments"]);
  for (const node of nodesIn(fn)) { // find aliases, as in `var args = arguments`
    if (asNode(node["init"])?.["name"] === "arguments") lists.add(asNode(node["id"])?.["name"] ?? "");
  }
  return nodesIn(fn).some((node) => {
    if (lists.has(movedBy(node)?.["name"])) return true;
    const target = targetOf(node);
    if (target === undefined) return false;
    return lists.has(asNode(target["object"])?.["name"]) ||
      [...namesInPattern(target)].some((name) => names.has(name));
  }) || redeclares(fn, names);
}

/** Returns `x` if a node is `[].shift.call(x)` or the like. */
function movedBy(node: SyntaxNode): SyntaxNode | undefined {
  const method = asNode(asNode(node["callee"])?.["object"]);
  return method !== undefined && MOVING.test(nameOf(method)) ? nodesOf(node["arguments"])[0] : undefined;
}

/** Returns what a node assigns to, if anything. */
function targetOf(node: SyntaxNode): SyntaxNode | undefined {
  return ASSIGNING.has(node.type) ? asNode(node["left"] ?? node["argument"]) : undefined;
}

/** Whether a `var` within a node declares one of `names`. Inner functions have their own variables. */
function redeclares(node: SyntaxNode, names: ReadonlySet<unknown>): boolean {
  return childrenOf(node).some((child) =>
    node["kind"] === "var"
      ? [...namesInPattern(asNode(child["id"]))].some((name) => names.has(name))
      : !("params" in child) && redeclares(child, names)
  );
}

/**
 * Whether a block declares a function that `owner` also uses outside the block. Only sloppy mode makes the
 * function visible there.
 */
function leaksFunction(block: SyntaxNode, owner: SyntaxNode): boolean {
  return childrenOf(block).some((declaration) => {
    if (declaration.type !== "FunctionDeclaration") return false;
    const name = String(asNode(declaration["id"])?.["name"]);
    const isAround = (node: SyntaxNode) => node.start <= block.start && block.end <= node.end;
    const scope = nodesIn(owner).findLast((node) => "params" in node && isAround(node)) ?? owner;
    const statements = nodesOf(asNode(scope["body"])?.["body"]);
    if (statements.some((statement) => outerNamesOf(statement).has(name))) return true;
    return nodesIn(scope).some((node) =>
      // Search the operands of `typeof` separately, because `outerNamesOf` omits them.
      node["operator"] === "typeof" && asNode(node["argument"])?.["name"] === name &&
      (node.start < block.start || node.end > block.end)
    );
  });
}
