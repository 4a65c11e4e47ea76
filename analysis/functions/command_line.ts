/** Finds code that reads the arguments of its process, which on a worker are not those of the program. */

import type { AnyNode } from "acorn";
import { identifierOf, keyOf, nodesIn } from "./ast_helpers.ts";

/** Returns the first `Deno.args` or `process.argv` in some code. */
export function findCommandLine(root: AnyNode): AnyNode | undefined {
  return nodesIn(root).find((node) =>
    node.type === "MemberExpression" &&
    /^(?:Deno\.args|(?:process|Bun)\.argv)$/.test(`${identifierOf(node.object)}.${keyOf(node)}`)
  );
}
