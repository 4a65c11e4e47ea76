/**
 * Parses the text of a function, as `Function.prototype.toString` gives it.
 *
 * @module
 */

import { parseExpressionAt } from "acorn";
import { asNode, type SyntaxNode } from "./node.ts";

/** A function, or a class, and where its text stands. */
export interface ParsedFunction {
  /** Its syntax tree. */
  readonly node: SyntaxNode;
  /** Number of characters before its text in what was parsed. */
  readonly offset: number;
  /** As what it was defined. */
  readonly kind: "expression" | "method" | "accessor";
}

/**
 * Returns the syntax tree of a function or class; undefined if the text is something else.
 *
 * @throws {SyntaxError} If it is no strict JavaScript.
 */
export function parseFunction(text: string): ParsedFunction | undefined {
  let failure: SyntaxError | undefined;
  try {
    const node = expressionOf(`(${text}\n)`);
    if (node !== undefined && EXPRESSIONS.has(node.type)) return { node, offset: 1, kind: "expression" };
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    failure = error;
  }
  const method = methodOf(text.replace(PRIVATE_NAME, "$1 "));
  const node = asNode(method?.["value"]);
  if (node !== undefined) {
    return { node, offset: 2, kind: method?.["kind"] === "init" ? "method" : "accessor" };
  }
  if (failure !== undefined) throw failure;
  return undefined;
}

/** The beginning of a private method. An object literal can have it only without the `#`. */
const PRIVATE_NAME = /^((?:async|get|set)?[\s*]*)#/;

const EXPRESSIONS: ReadonlySet<string> = new Set([
  "ArrowFunctionExpression",
  "ClassExpression",
  "FunctionExpression",
]);

/** Returns the property that a text defines inside an object literal. */
function methodOf(text: string): SyntaxNode | undefined {
  try {
    const object = expressionOf(`({${text}\n})`);
    const properties = object?.["properties"];
    return Array.isArray(properties) && properties.length === 1 ? asNode(properties[0]) : undefined;
  } catch (error) {
    if (error instanceof SyntaxError && !error.message.startsWith("Private field")) return undefined;
    throw error;
  }
}

/** Returns the expression that stands in the parentheses of `text`, or the first part of it. */
function expressionOf(text: string): SyntaxNode | undefined {
  return asNode(parseExpressionAt(text, 1, { ecmaVersion: "latest", sourceType: "module" }));
}
