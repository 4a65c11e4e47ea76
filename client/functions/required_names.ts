/**
 * Finds what a module loads by `require`, also by what `createRequire` gives, under whatever name.
 *
 * @module
 */

import { asNode, type SyntaxNode } from "../../internal/syntax/node.ts";

/** What looks like such a call with a path, in a text that can't be parsed. */
const REQUIRED = /require\b[^"'`\n]{0,100}\(\s*["'`](\.{0,2}\/[^"'`$\n]+)["'`]/gi;

/** Returns the first argument of each such call among `nodes`, which are all those of a module. */
export function requiredIn(nodes: readonly SyntaxNode[]): SyntaxNode[] {
  const makers = new Set<unknown>(["createRequire"]);
  for (const node of nodes) {
    const isMaker = node.type === "ImportSpecifier" && nameOf(node["imported"]) === "createRequire";
    if (isMaker) makers.add(nameOf(node["local"]));
  }
  const isMade = (value: unknown) => {
    const node = asNode(value);
    return node?.type === "CallExpression" && makers.has(nameOf(node["callee"]));
  };
  const loaders = new Set<unknown>(["require"]);
  for (const node of nodes) {
    if (isMade(node["init"] ?? node["right"])) loaders.add(nameOf(node["id"] ?? node["left"]) ?? "require");
  }
  return nodes
    .filter(({ type, callee }) =>
      type === "CallExpression" && (loaders.has(nameOf(callee)) || isMade(callee))
    )
    .flatMap((call) => asNode((call["arguments"] as readonly unknown[])[0]) ?? []);
}

/** Returns the paths that a text may require. */
export function guessRequired(text: string): string[] {
  return Array.from(text.matchAll(REQUIRED), ([, name = ""]) => name);
}

/** Returns the name of a variable, or of the property in `a.b`. */
function nameOf(value: unknown): unknown {
  const node = asNode(value);
  return node?.type === "MemberExpression" ? nameOf(node["property"]) : node?.["name"];
}
