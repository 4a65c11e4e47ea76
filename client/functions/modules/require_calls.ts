/**
 * Finds a module's `require` calls, including calls through aliases and through the result of
 * `createRequire`.
 */

import type { AnyNode } from "acorn";
import { identifierOf, type MaybeNode } from "../../../analysis/functions/ast_helpers.ts";

/** Matches likely `require` calls with a path, in source that can't be parsed. */
const REQUIRED = /require\b[^"'`\n]{0,100}\(\s*["'`](\.{0,2}\/[^"'`$\n]+)["'`]/gi;

/** The first arguments of a module's `require` calls. */
export interface RequiredNames {
  /** Arguments of calls that are known to load a module. */
  readonly sure: readonly AnyNode[];
  /**
   * Arguments of calls that probably load a module, such as calls of a bundler's `__require`, or of an alias
   * like `this.load`.
   */
  readonly likely: readonly AnyNode[];
}

/** Finds the `require` calls among `nodes`, which are all syntax nodes of one module. */
export function requiredIn(nodes: readonly AnyNode[]): RequiredNames {
  const makers = new Set<unknown>(["createRequire"]);
  for (const node of nodes) { // Collect aliases: { createRequire as make } or { createRequire: make }
    const [name, alias] = node.type === "ImportSpecifier" ? [node.imported, node.local] : propertyIn(node);
    if (lastNameOf(name) === "createRequire") makers.add(lastNameOf(alias) ?? "createRequire");
  }
  const loaders = new Set<unknown>(["require"]);
  const isLoader = (node: MaybeNode): boolean => {
    switch (node?.type) {
      case "Identifier":
        return loaders.has(node.name);
      case "MemberExpression":
        return lastNameOf(node) === "require" && OWNERS.has(lastNameOf(node.object));
      case "CallExpression":
        return makers.has(lastNameOf(node.callee));
      case "LogicalExpression":
        return isLoader(node.left) || isLoader(node.right);
      case "SequenceExpression":
        return isLoader(node.expressions.at(-1));
      default:
        return false;
    }
  };
  for (let known = 0; known < loaders.size;) { // repeat until no new alias is found
    known = loaders.size;
    for (const node of nodes) {
      const [target, value] = bindingIn(node);
      if (target?.type === "Identifier" && isLoader(value)) loaders.add(target.name);
    }
  }
  const properties = new Set<unknown>();
  for (const node of nodes) {
    const isAssigned = node.type === "AssignmentExpression" && node.left.type === "MemberExpression";
    const [target, value] = isAssigned ? bindingIn(node) : propertyIn(node);
    if (isLoader(value)) properties.add(lastNameOf(target));
  }
  const [sure, likely]: [AnyNode[], AnyNode[]] = [[], []];
  for (const node of nodes) {
    if (node.type !== "CallExpression") continue;
    const { callee, arguments: [first] } = node;
    if (first === undefined) continue;
    const name = lastNameOf(callee);
    if (isLoader(callee)) sure.push(first);
    else if (
      name !== undefined && !makers.has(name) && (properties.has(name) || LIKE_REQUIRE.test(name))
    ) {
      likely.push(first);
    }
  }
  return { sure, likely };
}

const LIKE_REQUIRE = /require[_$\d]*$/i;

/** Objects whose `require` is Node's. */
const OWNERS: ReadonlySet<unknown> = new Set(["global", "globalThis", "module"]);

/** Returns the paths that unparsable source may require. */
export function guessRequired(text: string): string[] {
  return Array.from(text.matchAll(REQUIRED), ([, name = ""]) => name);
}

/** Returns the name of a variable, or of the property in `a.b` and `(0, a.b)`. */
function lastNameOf(node: MaybeNode): string | undefined {
  if (node?.type === "SequenceExpression") return lastNameOf(node.expressions.at(-1));
  return node?.type === "MemberExpression" ? lastNameOf(node.property) : identifierOf(node);
}

/** Returns the two sides of an assignment, a declarator or a default value. */
function bindingIn(node: AnyNode): [target?: MaybeNode, value?: MaybeNode] {
  if (node.type === "VariableDeclarator") return [node.id, node.init];
  return node.type === "AssignmentExpression" || node.type === "AssignmentPattern"
    ? [node.left, node.right]
    : [];
}

function propertyIn(node: AnyNode): [key?: MaybeNode, value?: MaybeNode] {
  return "key" in node ? [node.key, node.value] : [];
}
