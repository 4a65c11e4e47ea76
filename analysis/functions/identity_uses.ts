/** Finds code whose result may depend on whether two objects are the same, or only equal. */

import type { AnyNode } from "acorn";
import { identifierOf, isCall, type MaybeNode, nameOf, nodesIn } from "./ast_helpers.ts";

/** Methods that look their first argument up by its identity. */
const LOOKUPS = /^(?:add|delete|get|getOrInsert(?:Computed)?|has|includes|indexOf|is|lastIndexOf|set)$/;
/** Methods that compare what is in their arguments. */
const COMPARISONS = /^(?:difference|groupBy|intersection|is\w+(?:Of|From)|symmetricDifference|union)$/;
/** Functions and methods that return a primitive. */
const CONVERSIONS =
  /^(?:Number|String|floor|getTime|join|parseInt|round|stringify|to\w*(?:Case|Fixed|String)|trim)$/;
const PRIMITIVES = /^(?:Literal|TemplateLiteral|(?:Binary|Unary|Update)Expression)$/;

/**
 * Whether code may compare two objects.
 *
 * @param isPrimitiveKey Whether the properties with a name are known to have no objects.
 */
export function mayCompareObjects(code: AnyNode, isPrimitiveKey: (key: string) => boolean): boolean {
  const unpacked = new Set(
    nodesIn(code).flatMap((node) => node.type === "ObjectPattern" ? node.properties : [])
      .flatMap((one) => one.type === "Property" && one.shorthand ? identifierOf(one.key) ?? [] : []),
  );
  const mayBeObject = (node: MaybeNode): boolean => {
    if (node?.type === "ChainExpression") return mayBeObject(node.expression);
    if (!node || PRIMITIVES.test(node.type) || identifierOf(node) === "undefined") return false;
    if (node.type === "CallExpression") {
      return !CONVERSIONS.test(identifierOf(node.callee) ?? nameOf(node.callee));
    }
    const key = node.type === "Identifier" && unpacked.has(node.name) ? node.name : nameOf(node);
    return key === "" || (key !== "length" && !isPrimitiveKey(key));
  };
  return nodesIn(code).some((node) => {
    if (node.type === "BinaryExpression") {
      return /^[!=]==?$/.test(node.operator) && mayBeObject(node.left) && mayBeObject(node.right);
    }
    if (node.type === "SwitchStatement") {
      return mayBeObject(node.discriminant) && node.cases.some(({ test }) => mayBeObject(test));
    }
    if (!isCall(node) || !mayBeObject(node.arguments[0])) return false;
    const method = nameOf(node.callee);
    return LOOKUPS.test(method) || COMPARISONS.test(method) ||
      /(?:Map|Set)$/.test(identifierOf(node.callee) ?? "");
  });
}
