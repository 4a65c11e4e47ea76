/** Finds out what happens to the result of a call, also beyond the function that returns it. */

import type { AnyNode } from "acorn";
import { identifierOf, isCall, isFunctionNode, nameOf } from "../../../analysis/functions/ast_helpers.ts";
import type { ModuleOutline } from "../program/module_outline.ts";
import type { Step } from "./abstract_heap.ts";
import { calleeOf } from "./builtin_calls.ts";

/** Where the result of a call goes. In a chain of calls, that is where the result of the last one goes. */
export interface Destination {
  /**
   * - `used`: into a value.
   * - `kept`: into a variable that nothing reads.
   * - `dropped`, `awaited`: nowhere; the latter after an `await`.
   */
  readonly use: "used" | "kept" | "dropped" | "awaited";
  /** The names of the later calls of the chain. */
  readonly chained: readonly string[];
  /** Whether a later call of the chain gives it to a callback, as `then` and `forEach` do. */
  readonly isPassedOn: boolean;
  /** Whether a function returns it first. */
  readonly isReturned: boolean;
}

/** The calls of the program's functions that are known so far. */
export type Callers = ReadonlyMap<AnyNode, readonly Step[]>;

/** Maximum number of functions through which a result is followed. It ends a recursion. */
const RETURNS_MAX = 4;

/** Follows the result of a call. */
export function followResult(call: Step, callers: Callers): Destination {
  // Many paths can lead through one function, so each is asked about once for each number of returns.
  const known = Array.from({ length: RETURNS_MAX }, () => new Map<AnyNode, Destination | undefined>());
  const beyond: Beyond = (fn, returns) =>
    known[returns]?.getOrInsertComputed(fn, () =>
      callers.get(fn)?.values()
        .filter((one) => one.runner.main === call.runner.main && isCall(one.node))
        .map((one) => destinationOf(one, returns + 1, beyond))
        .find((one) => one.use !== "used" && !one.isPassedOn));
  return destinationOf(call, 0, beyond);
}

/** Returns the destination of the first call of `fn` that does not use its result, if there is one. */
type Beyond = (fn: AnyNode, returns: number) => Destination | undefined;

/** @param returns The number of functions that have returned the result so far. */
function destinationOf({ file, node, runner }: Step, returns: number, beyond: Beyond): Destination {
  const chained: string[] = [];
  let [isAwaited, isPassedOn] = [false, false];
  const to = (use: Destination["use"]): Destination => ({
    use: use === "dropped" && isAwaited ? "awaited" : use,
    chained,
    isPassedOn,
    isReturned: returns > 0,
  });
  const returnedBy = (fn: AnyNode): Destination => {
    const outer = file.parentOf(fn);
    if (outer !== undefined && /\.forEach$/.test(file.textOf(calleeOf({ node: outer })))) {
      return to("dropped");
    }
    // Workers repeat only what statements do.
    const further = runner.kind === "statement" ? beyond(fn, returns) : undefined;
    if (further === undefined) return to("used");
    return { ...further, use: further.use === "dropped" ? to("dropped").use : further.use, chained };
  };
  let inner = node;
  for (const outer of file.ancestorsOf(node)) {
    if (outer.type === "ExpressionStatement") return to("dropped");
    if (outer.type === "UnaryExpression" && outer.operator === "void") return to("dropped");
    if (outer.type === "VariableDeclarator") return to(isUnread(file, outer) ? "kept" : "used");
    if (outer.type === "ArrowFunctionExpression") return returnedBy(outer);
    if (outer.type === "ReturnStatement") {
      return returnedBy(file.ancestorsOf(outer).find(isFunctionNode) ?? outer);
    }
    if (!passesOn(file, outer, inner)) return to("used");
    isAwaited ||= outer.type === "AwaitExpression";
    if (isCall(outer)) chained.push(nameOf(outer.callee));
    isPassedOn ||= takesResult(outer, inner);
    inner = outer;
  }
  return to("used");
}

/** Whether `outer` stands for the result of `inner`: if it is dropped, so is that. */
function passesOn(file: ModuleOutline, outer: AnyNode, inner: AnyNode): boolean {
  if (isCall(outer)) {
    return outer.callee === inner || /^Promise\.(?:all|race|any)/.test(file.textOf(outer.callee));
  }
  if (outer.type === "MemberExpression") return outer.object === inner;
  if (outer.type === "LogicalExpression") return outer.right === inner;
  if (outer.type === "ConditionalExpression") return outer.test !== inner;
  return /^(?:Await|Chain|Sequence|Array)Expression$/.test(outer.type);
}

function takesResult(outer: AnyNode, callee: AnyNode): boolean {
  if (!isCall(outer) || outer.callee !== callee) return false;
  const [callback] = outer.arguments;
  return /^(?:then|forEach|map|flatMap|filter|reduce)$/.test(nameOf(callee)) &&
    !(isFunctionNode(callback) && callback.params.length === 0);
}

/** Whether a call is part of an argument or of an assigned value, directly in its runner's statement. */
export function isOperand({ file, node }: Step): boolean {
  const around = file.ancestorsOf(node);
  const takesValue = (outer: AnyNode) =>
    outer.type === "AssignmentExpression" ||
    (isCall(outer) && outer.callee.end <= node.start &&
      !/^(?:console|Promise)\./.test(file.textOf(outer.callee)));
  return !around.some(isFunctionNode) && around.some(takesValue);
}

/** Whether nothing refers to the variable of a declarator, in its own file or another. */
function isUnread(file: ModuleOutline, declarator: AnyNode & { readonly id: AnyNode }): boolean {
  const isExported = file.ancestorsOf(declarator)[1]?.type === "ExportNamedDeclaration";
  return !isExported && identifierOf(declarator.id) !== undefined &&
    file.bindingOf(declarator.id)?.identifiers.length === 1;
}
