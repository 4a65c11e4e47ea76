/**
 * Conditions that are tested earlier than they are written. There they see rows that a join or another
 * condition would have dropped, and must not fail for those: `text::integer > 0` may follow a test of `text`.
 */

import type { Schema } from "../common/contract.ts";
import { columnOf } from "../common/sql_text.ts";
import { calledBy } from "./functions.ts";
import { coalesceOf, isExpression, mentionsOf, nodesOf, partsOf, type Tree, TRUE } from "./syntax.ts";

/**
 * The most operations that an expression may have after others were put in place of its columns. Each step of
 * a chain such as `x + x as x` doubles them.
 */
const OPERATIONS_MAX = 200;

/** The functions that test a text with another. `~~` is `LIKE`. */
const TEXT_TESTS = /^(?:!?~~\*?|contains|prefix|suffix|(?:starts|ends)_with)$/;
/** The functions that make a text of any text, if their other arguments are constant. */
const TO_TEXT = /^(?:lower|upper|substr(?:ing)?)$/;
/** The functions that make a number of any value that they take. */
const TO_NUMBER = /^(?:len(?:gth)?|year|month|day)$/;

const FALSE: Tree = { ...TRUE, literal: { kind: "BOOLEAN", text: "false" } };

/** Whether an expression is too large to be copied once more. */
export function isOvergrown(tree: Tree): boolean {
  return nodesOf(tree).filter((node) => node.class !== "CONSTANT").length > OPERATIONS_MAX;
}

/** Whether a condition may fail for some values of the columns `schema`. It says so if it is in doubt. */
export function mayFail(condition: Tree, schema: Schema): boolean {
  const { type } = condition;
  if (type === "OPERATOR_TRY" || isConstant(condition)) return false;
  if (/^(?:CONJUNCTION_|OPERATOR_(?:NOT|COALESCE)$)/.test(type)) {
    return childrenOf(condition).some((child) => mayFail(child, schema));
  }
  if (type.startsWith("OPERATOR_IS_")) return !childrenOf(condition).every(isSafeValue);
  const isComparison = type.startsWith("COMPARE_") || TEXT_TESTS.test(calledBy(condition));
  const operands = isComparison ? childrenOf(condition) : [condition];
  // DuckDB parses text that it needs as another type, as in `zip = 1234` or in the condition `flag`.
  const hasText = mentionsOf(condition).some((name) =>
    /VARCHAR|JSON/.test(columnOf(schema, name)?.type ?? "")
  );
  const parsesText = hasText && !(isComparison && operands.every((operand) => isText(operand, schema)));
  return parsesText || !operands.every(isSafeValue);
}

/** Whether an expression has a value in every row. */
function isSafeValue(tree: Tree): boolean {
  if (tree.class === "COLUMN_REF" || isConstant(tree)) return true;
  const [[first, ...others], name] = [childrenOf(tree), calledBy(tree)];
  return (tree.type === "STRUCT_EXTRACT" || TO_TEXT.test(name) || TO_NUMBER.test(name)) &&
    first !== undefined && isSafeValue(first) && others.every(isConstant);
}

function isText(tree: Tree, schema: Schema): boolean {
  const { column_names: [name, field] = [], literal } = tree;
  if (name === undefined) return literal?.kind === "STRING" || TO_TEXT.test(calledBy(tree));
  return field === undefined && columnOf(schema, name)?.type === "VARCHAR";
}

function isConstant(tree: Tree): boolean {
  return mentionsOf(tree).length === 0 && !escapesTry(tree);
}

/** `TRY` refuses `error`, and does not catch the error for an unknown time zone, which a column may have. */
function escapesTry(tree: Tree): boolean {
  return nodesOf(tree).some((node) =>
    calledBy(node) === "error" ||
    (calledBy(node) === "timezone" && mentionsOf(node.arguments?.at(-2)).length > 0)
  );
}

function childrenOf(tree: Tree): Tree[] {
  return partsOf(Object.values(tree), isExpression).filter(isExpression);
}

/** Returns a condition that holds if the given one holds or fails, unless there is none. */
export function lenient(condition: Tree, schema: Schema = []): Tree | undefined {
  if (!mayFail(condition, schema)) return condition;
  if (escapesTry(condition)) return undefined;
  const holds = {
    class: "CASE",
    type: "CASE_EXPR",
    case_checks: [{ when_expr: condition, then_expr: TRUE }],
  };
  const children = [{ ...holds, else_expr: FALSE }];
  return coalesceOf({ class: "OPERATOR", type: "OPERATOR_TRY", children }, TRUE);
}
