/**
 * Removes from a class's source what runs when the class is defined: its `extends` clause and its static
 * initializers. These have already run in the program, and what they used may be gone. The worker defines the
 * bare class, and then gives it the parent and the static fields that it has in the program.
 */

import type { AnyNode } from "acorn";
import { writesOf } from "../../analysis/functions/assignment_targets.ts";
import { outerNamesOf } from "../../analysis/functions/free_variables.ts";
import { parseFunction } from "../../analysis/functions/parse_function.ts";
import { THREAD_GLOBALS } from "./executor_global_names.ts";
import { refuse } from "./function_refusals.ts";
import { identifierOf, keyNodeOf, nodesIn } from "../../analysis/functions/ast_helpers.ts";

const CURE = "export the class from a module, and import it";

/**
 * Returns the source of the bare class. Its lines are those of `text`.
 *
 * @throws {FunctionSourceError} If the class has state or member names that can't be restored.
 */
export function bareClass(name: string, text: string): string {
  const parsed = parseFunction(text);
  if (parsed?.node.type !== "ClassExpression") return text;
  const { node, offset } = parsed;
  const replaced = (source: string, { start, end }: AnyNode, by: string) => {
    const blank = source.slice(start - offset, end - offset).replace(/./g, " ");
    return source.slice(0, start - offset) + by + blank.replace(RegExp(`^ {0,${by.length}}`), "") +
      source.slice(end - offset);
  };
  let bare = text;
  for (const member of node.body.body) {
    if (member.type === "StaticBlock") {
      bare = replaced(bare, member, ";");
      continue;
    }
    const { key, computed } = member;
    const [outer] = computed ? outerNamesOf(key).keys().filter((name) => !THREAD_GLOBALS.has(name)) : [];
    if (outer !== undefined) throw refuse(name, `it computes the name of a member from "${outer}"`, CURE);
    if (member.type !== "PropertyDefinition" || !member.static) continue;
    if (key.type !== "PrivateIdentifier") bare = replaced(bare, member, ";");
    else if (member.value?.type !== "Literal" || isAssigned(key.name, node)) {
      throw refuse(name, `the value of its static field #${key.name} can't be read`, CURE);
    }
  }
  return node.superClass ? replaced(bare, node.superClass, "null") : bare;
}

function isAssigned(field: string, type: AnyNode): boolean {
  return nodesIn(type).flatMap(writesOf).some(({ target }) => identifierOf(keyNodeOf(target)) === field);
}
