/** Helpers for reading and traversing the ESTree syntax trees that acorn produces. */

import type { AnyNode, CallExpression, ClassBody, NewExpression } from "acorn";

/** A node, or what a field has in place of one. */
export type MaybeNode = AnyNode | null | undefined;

/** A function of any form. */
export type FunctionNode = Extract<AnyNode, { params: unknown }>;

/** A class declaration or expression. */
export type ClassNode = Extract<AnyNode, { body: ClassBody }>;

export function isFunctionNode(node: MaybeNode): node is FunctionNode {
  const type = node?.type;
  return type === "ArrowFunctionExpression" || type === "FunctionExpression" ||
    type === "FunctionDeclaration";
}

export function isClassNode(node: MaybeNode): node is ClassNode {
  return node?.type === "ClassDeclaration" || node?.type === "ClassExpression";
}

/** Whether a node is a call, with or without `new`. */
export function isCall(node: MaybeNode): node is CallExpression | NewExpression {
  return node?.type === "CallExpression" || node?.type === "NewExpression";
}

/** Returns the name of an identifier, a private one without its `#`; undefined for other nodes. */
export function identifierOf(node: MaybeNode): string | undefined {
  return node?.type === "Identifier" || node?.type === "PrivateIdentifier" ? node.name : undefined;
}

/** Returns the name or pattern that a function, class or variable declarator declares. */
export function idOf(node: AnyNode): AnyNode | undefined {
  return "id" in node ? node.id ?? undefined : undefined;
}

/** Returns the value of a literal; undefined for other nodes. */
export function literalOf(node: MaybeNode): unknown {
  return node?.type === "Literal" ? node.value : undefined;
}

/** Returns the value of a string literal, or of a template literal without substitutions. */
export function stringOf(node: MaybeNode): string | undefined {
  const isTemplate = node?.type === "TemplateLiteral" && node.expressions.length === 0;
  const value = isTemplate ? node.quasis[0]?.value.cooked : literalOf(node);
  return typeof value === "string" ? value : undefined;
}

/** Returns the specifier of an import or re-export. */
export function specifierOf(node: AnyNode): MaybeNode {
  return "source" in node ? node.source : undefined;
}

/** Returns the members of a class; none for a function. */
export function membersOf(node: AnyNode): ClassBody["body"] {
  return isClassNode(node) ? node.body.body : [];
}

/** Whether a node is a static field or method. A static block is neither. */
export function isStatic(node: AnyNode): boolean {
  return "static" in node && node.static;
}

/** Returns the key of a member access, or of a property in a class, object literal or pattern. */
export function keyNodeOf(node: AnyNode): AnyNode | undefined {
  if (node.type === "MemberExpression") return node.property;
  return "key" in node ? node.key : undefined;
}

/** Returns the name of the property in a member access; empty if it is computed, and for other nodes. */
export function nameOf(node: MaybeNode): string {
  return node?.type === "MemberExpression" && !node.computed ? identifierOf(node.property) ?? "" : "";
}

/** Returns the name in a member access, object literal or pattern; empty if it is not statically known. */
export function keyOf(property: AnyNode): string {
  const key = keyNodeOf(property);
  if (key?.type === "Literal") return String(key.value);
  if (key?.type === "TemplateLiteral") return key.quasis.map(({ value }) => value.cooked).join("");
  return "computed" in property && property.computed ? "" : identifierOf(key) ?? "";
}

/** Whether the key of a member access or property is a template with substitutions. */
export function hasInterpolatedKey(property: AnyNode): boolean {
  const key = keyNodeOf(property);
  return key?.type === "TemplateLiteral" && key.expressions.length > 0;
}

/** Key under which a node caches its children, as several analyses traverse the same tree. */
const CHILDREN = Symbol("children");

/** Returns the nodes directly inside `node`, in the order of the source. */
export function childrenOf(node: AnyNode): readonly AnyNode[] { // hot: per node of a new function
  return (node as { [CHILDREN]?: readonly AnyNode[] })[CHILDREN] ??= findChildren(node);
}

function findChildren(node: AnyNode): AnyNode[] {
  const children: AnyNode[] = [];
  for (const field in node) {
    const value: unknown = node[field as keyof AnyNode];
    if (typeof value !== "object") continue;
    const values: readonly unknown[] = Array.isArray(value) ? value : [value];
    for (let i = 0; i < values.length; i++) {
      const child = values[i] as Partial<AnyNode> | null;
      if (typeof child?.type === "string") children.push(child as AnyNode);
    }
  }
  return children;
}

const NODES = Symbol("nodes");

/** Returns `root` and all nodes inside it, outer ones first. */
export function nodesIn(root: AnyNode): readonly AnyNode[] { // hot: per new function
  return (root as { [NODES]?: readonly AnyNode[] })[NODES] ??= findNodes(root);
}

function findNodes(root: AnyNode): AnyNode[] {
  const nodes = [root];
  for (let i = 0; i < nodes.length; i++) {
    const children = childrenOf(nodes[i] as AnyNode);
    for (let j = 0; j < children.length; j++) nodes.push(children[j] as AnyNode);
  }
  return nodes;
}
