/**
 * Detects calls in a function that depend on time or randomness, so that equal arguments don't give equal
 * results.
 *
 * @module
 */

import { asNode, childrenOf, type SyntaxNode } from "../../internal/syntax/ast_helpers.ts";

/** Functions whose results depend on time or randomness. Any reference to one counts as a call. */
const IMPURE: ReadonlySet<string> = new Set([
  "Date.now",
  "Math.random",
  "Temporal.Now",
  "crypto.getRandomValues",
  "crypto.randomUUID",
  "crypto.subtle.generateKey",
  "performance.now",
]);

/** Names of the global object. */
const GLOBAL_OBJECTS: ReadonlySet<string> = new Set(["globalThis", "global"]);

/**
 * The globals through which an impure function can be reached. A function that uses none of them needs no
 * further scan.
 */
const ROOTS: readonly string[] = [
  "Date",
  ...GLOBAL_OBJECTS,
  ...new Set(Array.from(IMPURE, (path) => path.split(".")[0] ?? "")),
];

/**
 * Returns a call in a function whose result depends on time or randomness, such as `"Math.random()"`;
 * undefined if there is none. `new Date(x)` with an argument does not count.
 *
 * @param globals Names that the function does not declare itself.
 */
export function findImpurity(fn: SyntaxNode, globals: ReadonlySet<string>): string | undefined {
  if (!ROOTS.some((name) => globals.has(name))) return undefined;
  const stack = [fn];
  for (let node = stack.pop(); node !== undefined; node = stack.pop()) {
    const use = impureUse(node, globals);
    if (use !== undefined) return use;
    // Push one by one: a large literal has too many children to spread into arguments.
    for (const child of childrenOf(node)) stack.push(child);
  }
  return undefined;
}

function impureUse(node: SyntaxNode, globals: ReadonlySet<string>): string | undefined {
  switch (node.type) {
    case "CallExpression":
    case "NewExpression": {
      if (pathOf(asNode(node["callee"]), globals) !== "Date") return undefined;
      if (node.type === "CallExpression") return "Date()";
      return (node["arguments"] as readonly unknown[]).length === 0 ? "new Date()" : undefined;
    }
    case "MemberExpression":
      return impure(pathOf(node, globals));
    case "VariableDeclarator": { // const { random } = Math
      const pattern = asNode(node["id"]);
      const path = pathOf(asNode(node["init"]), globals);
      if (pattern?.type !== "ObjectPattern" || path === undefined) return undefined;
      const names = (pattern["properties"] as readonly unknown[]).map((property) => {
        const key = asNode(asNode(property)?.["key"]);
        return impure(withoutGlobalObject([path, String(key?.["name"] ?? key?.["value"])]));
      });
      return names.find((name) => name !== undefined);
    }
    default:
      return undefined;
  }
}

function impure(path: string | undefined): string | undefined {
  return path !== undefined && IMPURE.has(path) ? `${path}()` : undefined;
}

/**
 * Returns the dotted global path of an expression, such as `"Math.random"` for `globalThis.Math["random"]`;
 * undefined if it has none.
 */
function pathOf(node: SyntaxNode | undefined, globals: ReadonlySet<string>): string | undefined {
  if (node?.type === "ChainExpression") return pathOf(asNode(node["expression"]), globals);
  if (node?.type === "Identifier") {
    const name = String(node["name"]);
    return globals.has(name) ? name : undefined;
  }
  if (node?.type !== "MemberExpression") return undefined;
  const object = pathOf(asNode(node["object"]), globals);
  const property = asNode(node["property"]);
  const name = node["computed"] === true ? property?.["value"] : property?.["name"];
  return object === undefined || typeof name !== "string" ? undefined : withoutGlobalObject([object, name]);
}

function withoutGlobalObject([object, name]: readonly [string, string]): string {
  return GLOBAL_OBJECTS.has(object) ? name : `${object}.${name}`;
}
