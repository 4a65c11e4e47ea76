/** Helpers for reading and traversing the ESTree syntax trees that acorn produces. */

/** A node from acorn; its fields are checked when they are read. */
export interface SyntaxNode {
  /** Type in ESTree's spelling. */
  readonly type: string;
  /** Offset of the first character. */
  readonly start: number;
  /** Offset after the last character. */
  readonly end: number;
  /** Other fields depend on the type. */
  readonly [field: string]: unknown;
}

/** Returns `value` if it is a node, else undefined. */
export function asNode(value: unknown): SyntaxNode | undefined {
  return typeof value === "object" && value !== null && typeof (value as { type?: unknown }).type === "string"
    ? value as SyntaxNode
    : undefined;
}

/** Returns the nodes of a list field, without the holes that array literals and patterns can have. */
export function nodesOf(value: unknown): readonly SyntaxNode[] {
  if (!Array.isArray(value)) return [];
  return value.includes(null) ? value.filter((node) => node !== null) : value;
}

/** Returns the name of the property in a member expression; empty if it is computed. */
export function nameOf(member: SyntaxNode): string {
  return member["computed"] === true ? "" : String(asNode(member["property"])?.["name"]);
}

/** Returns the name in a member access, object literal or pattern; empty if it is not statically known. */
export function keyOf(property: SyntaxNode): string {
  const key = asNode(property["key"] ?? property["property"]);
  if (key?.type === "Literal") return String(key["value"]);
  if (key?.type !== "TemplateLiteral") {
    return property["computed"] === true ? "" : String(key?.["name"] ?? "");
  }
  return nodesOf(key["quasis"]).map(({ value }) => (value as { cooked: string }).cooked).join("");
}

/** Key under which a node caches its children, as several analyses traverse the same tree. */
const CHILDREN = Symbol("children");

/** Returns the nodes directly inside `node`, in the order of the source. */
export function childrenOf(node: SyntaxNode): readonly SyntaxNode[] { // hot: per node of a new function
  return (node as { [CHILDREN]?: readonly SyntaxNode[] })[CHILDREN] ??= findChildren(node);
}

function findChildren(node: SyntaxNode): SyntaxNode[] {
  const children: SyntaxNode[] = [];
  for (const field in node) {
    const value = node[field];
    if (typeof value !== "object") continue;
    const values: readonly unknown[] = Array.isArray(value) ? value : [value];
    for (let i = 0; i < values.length; i++) {
      const child = asNode(values[i]);
      if (child !== undefined) children.push(child);
    }
  }
  return children;
}

const NODES = Symbol("nodes");

/** Returns `root` and all nodes inside it, outer ones first. */
export function nodesIn(root: SyntaxNode): readonly SyntaxNode[] { // hot: per new function
  return (root as { [NODES]?: readonly SyntaxNode[] })[NODES] ??= findNodes(root);
}

function findNodes(root: SyntaxNode): SyntaxNode[] {
  const nodes = [root];
  for (let i = 0; i < nodes.length; i++) {
    const children = childrenOf(nodes[i] as SyntaxNode);
    for (let j = 0; j < children.length; j++) nodes.push(children[j] as SyntaxNode);
  }
  return nodes;
}
