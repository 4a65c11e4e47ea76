/** Parses the source of a function, as returned by `Function.prototype.toString`. */

import { parse, parseExpressionAt } from "acorn";
import { asNode, type SyntaxNode } from "./ast_helpers.ts";

/** A parsed function or class. */
export interface ParsedFunction {
  /** Its syntax tree. */
  readonly node: SyntaxNode;
  /** Number of wrapper characters that preceded the source during parsing. Node offsets include them. */
  readonly offset: number;
  /** The syntactic form of the definition. */
  readonly kind: "expression" | "method" | "accessor";
}

/**
 * Returns the syntax tree of a function or class; undefined if the source is something else.
 *
 * @throws {SyntaxError} If the source is not valid strict-mode JavaScript.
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

/** Matches the start of a private method. The `#` must be removed to parse it inside an object literal. */
const PRIVATE_NAME = /^((?:async|get|set)?[\s*]*)#/;

const EXPRESSIONS: ReadonlySet<string> = new Set([
  "ArrowFunctionExpression",
  "ClassExpression",
  "FunctionExpression",
]);

/** Parses source as the only member of an object literal, and returns that property node. */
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

/** Parses the expression after the opening parenthesis of `text`. Trailing source is ignored. */
function expressionOf(text: string): SyntaxNode | undefined {
  return asNode(parseExpressionAt(text, 1, { ecmaVersion: "latest", sourceType: "module" }));
}

/** Parses the JavaScript of an ES module; undefined if it is not valid. */
export function parseModule(code: string): SyntaxNode | undefined {
  try {
    return asNode(parse(code, { ecmaVersion: "latest", sourceType: "module" }));
  } catch {
    return undefined;
  }
}
