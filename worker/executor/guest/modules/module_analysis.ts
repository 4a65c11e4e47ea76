/** Finds where a module can be stopped, and whether stopping it could damage state that later tasks use. */

import type { AnyNode, Program } from "acorn";
import { reassignedIn } from "../../../../analysis/functions/assignment_targets.ts";
import { resolveBindings } from "../../../../analysis/functions/free_variables.ts";
import { parseModule } from "../../../../analysis/functions/parse_function.ts";
import { findModuleStopPoints } from "../../../../protocol/find_stop_points.ts";
import type { StopPoints } from "../../../../protocol/messages/functions/cancellation_points.ts";
import { childrenOf } from "../../../../analysis/functions/ast_helpers.ts";

/** The result of {@linkcode analyseModule}. */
export interface ModuleAnalysis {
  readonly stops: StopPoints;
  /**
   * False if the module has only functions, classes and primitive constants, and runs no code as it loads.
   */
  readonly mayKeepState: boolean;
}

/** Analyses the JavaScript of a module; undefined if it can't be parsed, which its import will report. */
export function analyseModule(code: string): ModuleAnalysis | undefined {
  const program = parseModule(code);
  return program && {
    stops: findModuleStopPoints(program),
    mayKeepState: !isInert(program) || writesOutside(program),
  };
}

const INERT = /^(?:Import|ExportAll|ExportSpecifier|Empty|Literal|TemplateElement|\w*Identifier)|Function/;
const INERT_IF_ITS_PARTS_ARE =
  /^(?:Program|Export|Variable|Class|MethodDefinition|TemplateLiteral|Unary|Binary|Member|Meta)/;

/** Whether evaluating a node runs no code, and creates no object but functions and classes. */
function isInert(node: AnyNode): boolean {
  if (node.type === "ImportExpression") return false;
  if (node.type === "PropertyDefinition") return !node.static;
  return INERT.test(node.type) || (INERT_IF_ITS_PARTS_ARE.test(node.type) && childrenOf(node).every(isInert));
}

/** Whether a function assigns to a variable of the module or a global, or to a property of one. */
function writesOutside(program: Program): boolean {
  const bindings = resolveBindings(program);
  return reassignedIn(program).some((target) => {
    while (target.type === "MemberExpression") target = target.object;
    return target.type === "Identifier" && bindings.get(target)?.isTopLevel !== false;
  });
}
