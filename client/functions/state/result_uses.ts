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
   * - `tested`: into the condition of a statement that declares nothing, such as a top-level `if`.
   * - `dropped`, `awaited`: nowhere; the latter after an `await`.
   */
  readonly use: "used" | "kept" | "tested" | "dropped" | "awaited";
  /** The names of the later calls of the chain. */
  readonly chained: readonly string[];
  /** Whether a function returns it first. */
  readonly isReturned: boolean;
}

/** The calls of the program's functions that are known so far. */
export type Callers = ReadonlyMap<AnyNode, readonly Step[]>;

/** Maximum number of functions through which a result is followed. It ends a recursion. */
const RETURNS_MAX = 8;

/** Follows the result of a call. */
export function followResult(call: Step, callers: Callers, returns = 0): Destination {
  const { file, node, runner } = call;
  const chained: string[] = [];
  let isAwaited = false;
  const to = (use: Destination["use"]): Destination => ({
    use: use === "dropped" && isAwaited ? "awaited" : use,
    chained,
    isReturned: returns > 0,
  });
  const returnedBy = (fn: AnyNode): Destination => {
    const outer = file.parentOf(fn);
    if (outer !== undefined && /\.forEach$/.test(file.textOf(calleeOf({ node: outer })))) {
      return to("dropped");
    }
    // Workers repeat only what statements do.
    if (runner.kind !== "statement" || returns === RETURNS_MAX) return to("used");
    const caller = callers.get(fn)?.find((one) => one.runner.main === runner.main);
    if (caller === undefined || !isCall(caller.node)) return to("used");
    const further = followResult(caller, callers, returns + 1);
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
    if (!passesOn(file, outer, inner)) return to(isTested(call, inner) ? "tested" : "used");
    isAwaited ||= outer.type === "AwaitExpression";
    if (isCall(outer)) chained.push(nameOf(outer.callee));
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

function isTested({ file, runner: { kind, statement } }: Step, expression: AnyNode): boolean {
  if (kind !== "statement" || statement?.file.declaredBy(statement.node).length !== 0) return false;
  const around = file.ancestorsOf(expression).find(({ type }) =>
    !/^(?:Binary|Unary|Logical)Expression$/.test(type)
  );
  return around?.type === "IfStatement";
}

/** Whether nothing refers to the variable of a declarator, in its own file or another. */
function isUnread(file: ModuleOutline, declarator: AnyNode & { readonly id: AnyNode }): boolean {
  const isExported = file.ancestorsOf(declarator)[1]?.type === "ExportNamedDeclaration";
  return !isExported && identifierOf(declarator.id) !== undefined &&
    file.bindingOf(declarator.id)?.identifiers.length === 1;
}
