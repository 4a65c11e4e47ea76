/**
 * Finds the stop points of a function or module: the positions at which the worker inserts cancellation
 * checks.
 *
 * There is a stop point in each loop iteration and at each call of an inner function, so the function's own
 * code can't run for long without passing one. The length argument of `new Array(n)` is a stop point too.
 * Without it, V8 would not interrupt a loop that allocates arrays of constant length, even if the heap is
 * full.
 */

import type { AnyNode, Program } from "acorn";
import { StopPoint, type StopPoints } from "./messages/functions/cancellation_points.ts";
import { resolveBindings } from "../analysis/functions/free_variables.ts";
import {
  childrenOf,
  type FunctionNode,
  identifierOf,
  idOf,
  isCall,
  isFunctionNode,
  type MaybeNode,
  nodesIn,
} from "../analysis/functions/ast_helpers.ts";

const LOOPS = [
  "DoWhileStatement",
  "ForInStatement",
  "ForOfStatement",
  "ForStatement",
  "WhileStatement",
] as const;
const LOOP_TYPES: ReadonlySet<string> = new Set(LOOPS);

/** Types of nodes that may end without a semicolon. */
const STATEMENT = /Statement$|^VariableDeclaration$|^PropertyDefinition$|^ExportDefault/;

/**
 * Returns the stop points of a function.
 *
 * @param shift Offset in the parsed string at which the sent source starts.
 */
export function findStopPoints(fn: FunctionNode, shift: number): StopPoints {
  const found = new Found();
  // The task function itself needs a stop point only if it is recursive. Otherwise it is entered just once
  // per task.
  if (callsItself(fn)) visit(fn, found);
  else if (nodesIn(fn).some(hasStopPoint)) childrenOf(fn).forEach((child) => visit(child, found));
  else return [];
  return found.flattened(shift);
}

/**
 * Returns the stop points of a module. Modules have many small helpers, in which a check is a large part of
 * the work. So a function that visibly can't recurse has none at its start: it calls only `Math`, and other
 * such functions.
 */
export function findModuleStopPoints(program: Program): StopPoints {
  const bindings = resolveBindings(program);
  const variableOf = (name: MaybeNode) => name ? bindings.get(name) ?? identifierOf(name) : undefined;
  const declared = new Map(
    nodesIn(program).flatMap((node) => {
      const fn = node.type === "VariableDeclarator" ? node.init : node;
      const variable = variableOf(idOf(node));
      return variable !== undefined && isFunctionNode(fn) ? [[variable, fn] as const] : [];
    }),
  );
  const mayCallBack = (node: AnyNode): boolean => {
    if (!isCall(node)) return node.type === "TaggedTemplateExpression";
    const { callee } = node;
    if (callee.type === "MemberExpression") return variableOf(callee.object) !== "Math";
    return mayRecurse(declared.get(variableOf(callee) ?? ""));
  };
  const known = new Map<AnyNode, boolean>();
  const mayRecurse = (fn: AnyNode | undefined): boolean => {
    if (fn === undefined) return true;
    if (!known.has(fn)) {
      known.set(fn, true); // if it is reached again
      known.set(fn, nodesIn(fn).some(mayCallBack));
    }
    return known.get(fn) === true;
  };
  const found = new Found(mayRecurse);
  visit(program, found);
  return found.flattened(0);
}

function isLoopNode(node: AnyNode): node is Extract<AnyNode, { type: typeof LOOPS[number] }> {
  return LOOP_TYPES.has(node.type);
}

/** The stop points that were found so far. */
class Found {
  readonly #points: (readonly [offset: number, kind: StopPoint])[] = [];
  /** Whether a function gets a stop point at its start. */
  readonly isChecked: (fn: AnyNode) => boolean;

  constructor(isChecked: (fn: AnyNode) => boolean = () => true) {
    this.isChecked = isChecked;
  }

  push(point: readonly [offset: number, kind: StopPoint]): void {
    this.#points.push(point);
  }

  flattened(shift: number): StopPoints {
    return this.#points.sort(([a], [b]) => a - b).flatMap(([offset, kind]) => [offset - shift, kind]);
  }
}

/**
 * Whether a node needs a cancellation check of its own: a loop, an inner function, or `new Array(n)`. The
 * node at index 0 is the task function itself, which does not count.
 */
function hasStopPoint(node: AnyNode, index: number): boolean {
  return isLoopNode(node) || (index > 0 && isFunctionNode(node)) ||
    lengthOfNewArray(node) !== undefined;
}

/**
 * Adds the stop points in `node` to `found`. If two stop points have the same offset, the inner one comes
 * first.
 *
 * @param around End offset of the statement that contains the node.
 */
function visit(node: AnyNode, found: Found, around = -1): void {
  const end = STATEMENT.test(node.type) ? node.end : around;
  const length = lengthOfNewArray(node);
  if (length !== undefined) found.push([length.start, StopPoint.beforeExpression]);
  const isLoop = isLoopNode(node);
  const body = isLoop || isFunctionNode(node) && found.isChecked(node) ? node.body : undefined;
  for (const child of childrenOf(node)) if (child !== body) visit(child, found, end);
  if (length !== undefined) found.push([length.end, StopPoint.afterExpression]);
  if (body === undefined) return;
  if (!isLoop && body.end === end && endsStatement(body)) return visitOperands(body, found, end);
  const isBlock = body.type === "BlockStatement";
  if (isBlock) found.push([body.start + 1, StopPoint.inBlock]);
  else found.push([body.start, isLoop ? StopPoint.beforeStatement : StopPoint.beforeExpression]);
  visit(body, found, end);
  if (!isBlock) found.push([body.end, isLoop ? StopPoint.afterStatement : StopPoint.afterExpression]);
}

/**
 * Like {@linkcode visit}, for the body of an arrow function after which nothing may be inserted (see
 * `endsStatement`). The cancellation check wraps only the body's first operand.
 */
function visitOperands(
  body: AnyNode,
  found: Found,
  around: number,
): void {
  let value = body;
  while (value.type === "AssignmentExpression") value = value.right;
  const first = "test" in value ? value.test : "left" in value ? value.left : undefined;
  if (!first || first.type === "PrivateIdentifier") return visit(body, found, around);
  found.push([first.start, StopPoint.beforeExpression]);
  visit(body, found, around);
  found.push([first.end, StopPoint.afterExpression]);
}

/**
 * Whether the body of an arrow function ends in `x++` or `() => {}`. After such an ending, a line that starts
 * with a bracket is a new statement, even without a semicolon. Wrapping the body in a cancellation check
 * would add a `)`, and that line would then continue the expression.
 */
function endsStatement(body: AnyNode): boolean {
  if (body.type === "BlockStatement") return false;
  return nodesIn(body).some((node) =>
    node.end === body.end &&
    (node.type === "UpdateExpression" && !node.prefix ||
      node.type === "ArrowFunctionExpression" && node.body.type === "BlockStatement")
  );
}

/** Returns the argument of `Array(n)` or `new Array(n)`. */
function lengthOfNewArray(node: AnyNode): AnyNode | undefined {
  if (!isCall(node) || identifierOf(node.callee) !== "Array") return undefined;
  const [first, ...others] = node.arguments;
  return others.length > 0 || first?.type === "SpreadElement" ? undefined : first;
}

/** Whether a function expression mentions its own name. Arrow functions have none. */
function callsItself(fn: FunctionNode): boolean {
  const id = fn.id ?? undefined;
  return id !== undefined &&
    nodesIn(fn).some((node) => node !== id && node.type === "Identifier" && node.name === id.name);
}
