/** Parses modules, and the source of functions as `Function.prototype.toString` returns it. */

import {
  type ArrowFunctionExpression,
  type ClassExpression,
  type Expression,
  type FunctionExpression,
  type Options,
  parse,
  parseExpressionAt,
  type Program,
  type Property,
} from "acorn";
import { isFunctionNode } from "./ast_helpers.ts";

const OPTIONS: Options = { ecmaVersion: "latest", sourceType: "module" };

/** A parsed function or class. */
export interface ParsedFunction {
  /** Its syntax tree. */
  readonly node: ArrowFunctionExpression | FunctionExpression | ClassExpression;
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
    if (node.type === "ClassExpression" || isFunctionNode(node)) {
      return { node, offset: 1, kind: "expression" };
    }
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    failure = error;
  }
  const method = methodOf(text.replace(PRIVATE_NAME, "$1 "));
  if (method?.value.type === "FunctionExpression") {
    return { node: method.value, offset: 2, kind: method.kind === "init" ? "method" : "accessor" };
  }
  if (failure !== undefined) throw failure;
  return undefined;
}

/** Matches the start of a private method. The `#` must be removed to parse it inside an object literal. */
const PRIVATE_NAME = /^((?:async|get|set)?[\s*]*)#/;

/** Parses source as the only member of an object literal, and returns that property node. */
function methodOf(text: string): Property | undefined {
  try {
    const object = expressionOf(`({${text}\n})`);
    const [property, second] = object.type === "ObjectExpression" ? object.properties : [];
    return property?.type === "Property" && second === undefined ? property : undefined;
  } catch (error) {
    if (error instanceof SyntaxError && !error.message.startsWith("Private field")) return undefined;
    throw error;
  }
}

/** Parses the expression after the opening parenthesis of `text`. Trailing source is ignored. */
function expressionOf(text: string): Expression {
  return parseExpressionAt(text, 1, OPTIONS);
}

/** Parses the JavaScript of an ES module; undefined if it is not valid. */
export function parseModule(code: string): Program | undefined {
  try {
    return parse(code, OPTIONS);
  } catch {
    return undefined;
  }
}
