/**
 * Describes imports that can change while a function's hash stays. Such a function has the field `unpinned`
 * with one of these texts, which say why it is not cached, and what to do.
 */

import { isBuiltin } from "node:module";
import type { AnyNode } from "acorn";
import { stringOf } from "../../../analysis/functions/ast_helpers.ts";

/** Returns the text for code that loads a module by a computed name. `subject` names the code. */
export function computedName(subject: string): string {
  return `${subject} computes the name of a module that it imports. Write the names as string literals`;
}

/** Returns the text for a module or package whose version is not fixed. */
export function unknownVersion(name: string): string {
  return `the version of "${name}" is unknown. Import it at the top of a module, and give a package or URL an ` +
    "exact version, or record that in deno.lock";
}

/** Returns the first name among the arguments of `require` calls that is not one of Node's own modules. */
export function firstRequired(
  names: readonly AnyNode[],
  isPinned: (name: string) => boolean,
): string | undefined {
  return names.map(stringOf).find((name) => name !== undefined && !isBuiltin(name) && !isPinned(name));
}
