/**
 * Finds what a module loads by `require`, also by what `createRequire` gives, under other names.
 *
 * @module
 */

import { asNode, type SyntaxNode } from "../../internal/syntax/node.ts";

/** What looks like such a call with a path. */
const REQUIRED = /require\b[^"'`\n]{0,100}\(\s*["'`](\.{0,2}\/[^"'`$\n]+)["'`]/gi;

/** Returns the first argument of each such call among `nodes`, which are all those of a module. */
export function requiredIn(nodes: readonly SyntaxNode[]): SyntaxNode[] {
  const makers = new Set<unknown>(["createRequire"]);
  for (const node of nodes) { // { createRequire as make }, { createRequire: make }
    const isMaker = nameOf(node["imported"] ?? node["key"]) === "createRequire";
    if (isMaker) makers.add(nameOf(node["local"] ?? node["value"]) ?? "createRequire");
  }
  const loaders = new Set<unknown>(["require"]);
  const isLoader = (value: unknown): boolean => {
    const node = asNode(value);
    switch (node?.type) {
      case "Identifier":
        return loaders.has(node["name"]);
      case "MemberExpression":
        return nameOf(node) === "require" && OWNERS.has(nameOf(node["object"]));
      case "CallExpression":
        return makers.has(nameOf(node["callee"]));
      case "LogicalExpression":
        return isLoader(node["left"]) || isLoader(node["right"]);
      case "SequenceExpression":
        return isLoader(lastOf(node));
      default:
        return false;
    }
  };
  for (let known = 0; known < loaders.size;) { // until no name is new
    known = loaders.size;
    for (const node of nodes) {
      const target = asNode(node["id"] ?? node["left"]);
      const isNamed = NAMING.has(node.type) && target?.type === "Identifier";
      if (isNamed && isLoader(node["init"] ?? node["right"])) loaders.add(target["name"]);
    }
  }
  return nodes
    .filter(({ type, callee }) => type === "CallExpression" && isLoader(callee))
    .flatMap((call) => asNode((call["arguments"] as readonly unknown[])[0]) ?? []);
}

/** Objects whose `require` is Node's. */
const OWNERS: ReadonlySet<unknown> = new Set(["global", "globalThis", "module"]);

/** Nodes that give a name to a value. */
const NAMING: ReadonlySet<string> = new Set([
  "AssignmentExpression",
  "AssignmentPattern",
  "VariableDeclarator",
]);

/**
 * Returns the paths that a text may require. That finds more than a look at its syntax, such as calls of a
 * bundler's `__require`.
 */
export function guessRequired(text: string): string[] {
  return Array.from(text.matchAll(REQUIRED), ([, name = ""]) => name);
}

/** Returns the name of a variable, or of the property in `a.b` and `(0, a.b)`. */
function nameOf(value: unknown): unknown {
  const node = asNode(value);
  if (node?.type === "SequenceExpression") return nameOf(lastOf(node));
  return node?.type === "MemberExpression" ? nameOf(node["property"]) : node?.["name"];
}

function lastOf(sequence: SyntaxNode): unknown {
  return (sequence["expressions"] as readonly unknown[]).at(-1);
}
