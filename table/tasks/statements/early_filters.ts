/**
 * Conditions that are tested earlier than they are written. There they see rows that a join or another
 * condition would have dropped, and must not fail for those: `text::integer > 0` may follow a test of `text`.
 */

import type { Schema } from "../common/contract.ts";
import { columnOf } from "../common/sql_text.ts";
import { calledBy } from "./functions.ts";
import {
  coalesceOf,
  isExpression,
  mentionsOf,
  nodesOf,
  type Part,
  partsOf,
  type Tree,
  TRUE,
} from "./syntax.ts";

/**
 * The most operations that an expression may have after others were put in place of its columns. Each step of
 * a chain such as `x + x as x` doubles them.
 */
const OPERATIONS_MAX = 200;

/** The types of expressions that give a value for all values of their operands. */
const TOTAL_TYPES =
  /^(?:COLUMN_REF|COMPARE_|CONJUNCTION_|CASE_|STRUCT_EXTRACT|OPERATOR_(?:NOT|IS_|COALESCE))/;
/** The functions that do. `~~` is `LIKE`. */
const TOTAL_FUNCTIONS =
  /^(?:!?~~\*?|contains|prefix|suffix|(?:starts|ends)_with|lower|upper|len(?:gth)?|substr(?:ing)?|year|month|day)$/;

const FALSE: Tree = { ...TRUE, literal: { kind: "BOOLEAN", text: "false" } };

/** Whether an expression is too large to be copied once more. */
export function isOvergrown(tree: Tree): boolean {
  return nodesOf(tree).filter((node) => node.class !== "CONSTANT").length > OPERATIONS_MAX;
}

/** Whether an expression may fail for some values of the columns `schema`. */
export function mayFail(tree: Tree, schema: Schema): boolean {
  const isTry = (part: Part) => isExpression(part) && part.type === "OPERATOR_TRY";
  const isTotal = (node: Tree) =>
    (TOTAL_TYPES.test(node.type) && !parsesText(node, schema)) || TOTAL_FUNCTIONS.test(calledBy(node));
  return partsOf(tree, isTry).filter(isExpression).some((node) =>
    !isTry(node) && !isTotal(node) &&
    nodesOf(node).some((own) => own.column_names !== undefined || calledBy(own) === "error")
  );
}

/** Whether a comparison may cast text to the type of another operand, as `zip = 1234` does. */
function parsesText(node: Tree, schema: Schema): boolean {
  if (!node.type.startsWith("COMPARE_")) return false;
  const operands = Object.values(node).flat().filter((value) => value?.class !== undefined) as Tree[];
  const hasText = (operand: Tree) =>
    mentionsOf(operand).some((name) => /VARCHAR|JSON/.test(columnOf(schema, name)?.type ?? ""));
  return operands.some(hasText) && !operands.every((one) => hasText(one) || one.literal?.kind === "STRING");
}

/** Returns a condition that holds if the given one holds or fails, unless there is none. */
export function lenient(condition: Tree, schema: Schema = []): Tree | undefined {
  if (!mayFail(condition, schema)) return condition;
  if (nodesOf(condition).some((node) => calledBy(node) === "error")) return undefined; // TRY refuses it
  const holds = {
    class: "CASE",
    type: "CASE_EXPR",
    case_checks: [{ when_expr: condition, then_expr: TRUE }],
  };
  const children = [{ ...holds, else_expr: FALSE }];
  return coalesceOf({ class: "OPERATOR", type: "OPERATOR_TRY", children }, TRUE);
}
