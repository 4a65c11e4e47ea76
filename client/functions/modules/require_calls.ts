/**
 * Finds a module's `require` calls, including calls through aliases and through the result of
 * `createRequire`.
 */

import { asNode, type SyntaxNode } from "../../../analysis/functions/ast_helpers.ts";

/** Matches likely `require` calls with a path, in source that can't be parsed. */
const REQUIRED = /require\b[^"'`\n]{0,100}\(\s*["'`](\.{0,2}\/[^"'`$\n]+)["'`]/gi;

/** The first arguments of a module's `require` calls. */
export interface RequiredNames {
  /** Arguments of calls that are known to load a module. */
  readonly sure: readonly SyntaxNode[];
  /**
   * Arguments of calls that probably load a module, such as calls of a bundler's `__require`, or of an alias
   * like `this.load`.
   */
  readonly likely: readonly SyntaxNode[];
}

/** Finds the `require` calls among `nodes`, which are all syntax nodes of one module. */
export function requiredIn(nodes: readonly SyntaxNode[]): RequiredNames {
  const makers = new Set<unknown>(["createRequire"]);
  for (const node of nodes) { // Collect aliases: { createRequire as make } or { createRequire: make }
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
  for (let known = 0; known < loaders.size;) { // repeat until no new alias is found
    known = loaders.size;
    for (const node of nodes) {
      const target = asNode(node["id"] ?? node["left"]);
      const isNamed = NAMING.has(node.type) && target?.type === "Identifier";
      if (isNamed && isLoader(node["init"] ?? node["right"])) loaders.add(target["name"]);
    }
  }
  const properties = new Set<unknown>();
  for (const node of nodes) {
    const target = asNode(node["left"] ?? node["key"]);
    const isProperty = node.type === "AssignmentExpression"
      ? target?.type === "MemberExpression"
      : "key" in node;
    if (isProperty && isLoader(node["right"] ?? node["value"])) properties.add(nameOf(target));
  }
  const [sure, likely]: [SyntaxNode[], SyntaxNode[]] = [[], []];
  for (const { type, callee, arguments: args } of nodes) {
    const first = type === "CallExpression" ? asNode((args as readonly unknown[])[0]) : undefined;
    if (first === undefined) continue;
    const name = nameOf(callee);
    if (isLoader(callee)) sure.push(first);
    else if (
      typeof name === "string" && !makers.has(name) && (properties.has(name) || LIKE_REQUIRE.test(name))
    ) {
      likely.push(first);
    }
  }
  return { sure, likely };
}

const LIKE_REQUIRE = /require[_$\d]*$/i;

/** Objects whose `require` is Node's. */
const OWNERS: ReadonlySet<unknown> = new Set(["global", "globalThis", "module"]);

/** Types of nodes that bind a value to a name. */
const NAMING: ReadonlySet<string> = new Set([
  "AssignmentExpression",
  "AssignmentPattern",
  "VariableDeclarator",
]);

/** Returns the paths that unparsable source may require. */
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
