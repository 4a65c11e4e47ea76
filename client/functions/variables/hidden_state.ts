/** Finds state of a class's instances that is not in their own properties, and so would not be sent. */

import type { AnyNode } from "acorn";
import { parseFunction } from "../../../analysis/functions/parse_function.ts";
import { type AnyFunction, isClass, textOf } from "../bodies/source_body.ts";
import {
  identifierOf,
  isCall,
  isStatic,
  keyNodeOf,
  keyOf,
  membersOf,
  nodesIn,
} from "../../../analysis/functions/ast_helpers.ts";

/** The helpers that TypeScript, Babel, SWC and esbuild compile `#private` fields to. */
const COMPILED_PRIVATE = /\b_+(?:class_?private_?field|private(?:Add|Get|Set))\w*(?=\)?\()/i;

/** Describes such state of a class or of its parents; undefined if their source shows none. */
export function hiddenStateOf(Class: AnyFunction): string | undefined {
  for (let at = Class; at !== Function.prototype && at !== Object; at = Object.getPrototypeOf(at)) {
    const source = textOf(at);
    if (/\{\s*\[native code\]\s*\}$/.test(source)) return `it has the internal state of ${at.name}`;
    if (COMPILED_PRIVATE.test(source)) return "it has private members";
    const node = /#|\(\s*this\s*,/.test(source) ? parseFunction(source)?.node : undefined;
    if (node === undefined) continue;
    const members: readonly AnyNode[] = isClass(at) ? membersOf(node) : [node];
    const own = members.filter((member) => !isStatic(member));
    const hidden = own.find((member) => keyNodeOf(member)?.type === "PrivateIdentifier");
    if (hidden !== undefined) return `it has the private member #${keyOf(hidden)}`;
    const table = sideTableOf(own);
    if (table !== undefined) return `it keeps state in "${table}"`;
  }
  return undefined;
}

/**
 * Returns the name of a map in which instances are the keys. A memo table does not count: only one method
 * uses it, and that computes the entry if it is missing.
 */
function sideTableOf(members: readonly AnyNode[]): string | undefined {
  const calls = members.flatMap((member) =>
    nodesIn(member).flatMap((node) => {
      if (!isCall(node) || node.callee.type !== "MemberExpression") return [];
      const table = identifierOf(node.callee.object);
      const isOfThis = table !== undefined && node.arguments[0]?.type === "ThisExpression";
      return isOfThis ? { member, table, method: keyOf(node.callee) } : [];
    })
  );
  return calls.find(({ member, table, method }) => {
    if (method !== "set") return false;
    const isMemo = member.type === "MethodDefinition" && /^(?:method|get)$/.test(member.kind) &&
      calls.every((other) => other.table !== table || other.member === member) &&
      nodesIn(member).some(({ type }) => type === "IfStatement");
    return !isMemo;
  })?.table;
}
