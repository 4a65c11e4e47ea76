/**
 * Finds functions that change nothing in their arguments, at any depth. Tasks of such functions can share one
 * decoded operand (`docs/decisions/0106-operands-are-decoded-once.md`).
 *
 * This holds for arguments of plain objects, arrays, typed arrays, `Map`, `Set` and `Date`. They can be
 * changed only by assignments, by built-in methods, and by global functions. A function counts if it uses the
 * first two only on objects that it has made itself, and names only globals that are known to read.
 *
 * More functions change at least no typed array. Theirs need not be copied
 * (`docs/decisions/0134-columns-are-lent.md`).
 *
 * @module
 */

import { asNode, childrenOf, keyOf, nameOf, nodesIn, nodesOf, type SyntaxNode } from "./node.ts";
import { isChanger, NUMERIC, OTHER_CHANGERS, setOf } from "./builtin_calls.ts";
import { findNewObjects } from "./new_objects.ts";

/** Globals that change no argument, besides {@linkcode NUMERIC}; `Object` only with {@linkcode OF_OBJECT}. */
const READING = setOf(`
  Array BigInt Boolean Error Infinity Intl JSON Map Math NaN Number Object Promise RangeError RegExp Reschedule
  Set String TextDecoder TextEncoder TypeError URL atob btoa clearTimeout console currentTask decodeURIComponent
  encodeURIComponent isFinite isNaN parseFloat parseInt performance setTimeout undefined`);
const OF_OBJECT = setOf("create entries fromEntries groupBy hasOwn is keys values");

/** Built-in methods that can change an argument, or call another method on it. */
const INDIRECT = setOf("apply bind call captureStackTrace encodeInto");
/** Built-in methods that take a function, and after it an object to call that on. */
const WITH_THIS = setOf("every filter find findIndex findLast findLastIndex flatMap forEach map some");
/** Properties that lead to such methods, or to memory that a new typed array would share. */
const DETOURS = setOf("__defineGetter__ __defineSetter__ __proto__ buffer constructor prototype");
/** Callees that show which function is called, besides methods with a name. */
const NAMED = setOf("ArrowFunctionExpression FunctionExpression Identifier");

/** What a function leaves unchanged in its arguments. With "typed arrays" it may change all else. */
export type Spared = "everything" | "typed arrays" | "nothing";

/**
 * Returns what the source of a function shows it to leave unchanged.
 *
 * @param globals Names that the function does not declare itself.
 */
export function findSpared(fn: SyntaxNode, globals: ReadonlySet<string>): Spared {
  for (const name of globals) if (!READING.has(name) && !NUMERIC.has(name)) return "nothing";
  const nodes = nodesIn(fn);
  if (globals.has("Object")) { // alone it could reach `assign`
    const uses = nodes.filter((node) => node.type === "Identifier" && node["name"] === "Object");
    if (uses.length !== nodes.filter(isOfObject).length) return "nothing";
  }
  const writes = new Writes(fn, globals);
  if (!nodes.every((node) => writes.isSafe(node))) return "nothing";
  return writes.changesOthers ? "typed arrays" : "everything";
}

/** `Object.keys` and the like. */
function isOfObject(node: SyntaxNode): boolean {
  return asNode(node["object"])?.["name"] === "Object" && OF_OBJECT.has(nameOf(node));
}

/** The places where one function changes objects. */
class Writes {
  /** Whether one of them may change an object that the function has not made. */
  changesOthers = false;
  readonly #fn: SyntaxNode;
  readonly #globals: ReadonlySet<unknown>;
  /** They are looked for at the first write: most functions have none. */
  #newObjects: ReadonlySet<unknown> | undefined = undefined;

  constructor(fn: SyntaxNode, globals: ReadonlySet<string>) {
    this.#fn = fn;
    this.#globals = globals;
  }

  /** Whether a node itself changes no typed array but those that the function has made. */
  isSafe(node: SyntaxNode): boolean {
    switch (node.type) {
      case "MemberExpression":
      case "Property":
        return !DETOURS.has(keyOf(node));
      case "CallExpression":
      case "TaggedTemplateExpression": {
        const callee = asNode(node["callee"] ?? node["tag"]);
        const args = nodesOf(node["arguments"]); // they may be called, too
        return isNamed(callee) && !givesThis(callee, args) &&
          [callee, ...args].every((one) => this.#isSafeToCall(one));
      }
      case "AssignmentExpression":
      case "ForInStatement":
      case "ForOfStatement":
        return this.#isOwnTarget(node["left"]);
      case "UpdateExpression":
        return this.#isOwnTarget(node["argument"]);
      case "UnaryExpression":
        return node["operator"] !== "delete" || this.#isOwnTarget(node["argument"]);
      case "ClassDeclaration":
      case "ClassExpression":
      case "ImportExpression":
        return false;
      default:
        return true;
    }
  }

  #isSafeToCall(node: SyntaxNode | undefined): boolean {
    if (node?.type === "ChainExpression") return this.#isSafeToCall(asNode(node["expression"]));
    if (node?.type !== "MemberExpression") return true;
    const name = nameOf(node);
    return !INDIRECT.has(name) && (!isChanger(name) || this.#mayChange(node, OTHER_CHANGERS.has(name)));
  }

  #isOwnTarget(value: unknown): boolean {
    const node = asNode(value);
    if (node?.type === "MemberExpression") return this.#mayChange(node, node["computed"] !== true);
    if (node?.type === "ArrayPattern") return childrenOf(node).every((one) => this.#isOwnTarget(one));
    return node?.type === "Identifier"
      ? !this.#globals.has(node["name"])
      : node?.type === "VariableDeclaration";
  }

  /** Notes a change of the object of `member`. `isNoElement`: it can't be of a typed array's elements. */
  #mayChange(member: SyntaxNode, isNoElement: boolean): boolean {
    if ((this.#newObjects ??= findNewObjects(this.#fn)).has(member["object"])) return true;
    this.changesOthers = true;
    return isNoElement;
  }
}

/** Whether a call may have a function called on another object, as `items.forEach(set.add, set)` does. */
function givesThis(callee: SyntaxNode | undefined, args: readonly SyntaxNode[]): boolean {
  const name = callee?.type === "MemberExpression" ? nameOf(callee) : "";
  const isFrom = name === "from" || name === "fromAsync";
  if (!isFrom && !WITH_THIS.has(name)) return false;
  return args.length > (isFrom ? 2 : 1) || args.some(({ type }) => type === "SpreadElement");
}

/** Whether it shows which function is called. */
function isNamed(callee: SyntaxNode | undefined): boolean {
  return callee?.type === "MemberExpression" ? callee["computed"] !== true : NAMED.has(callee?.type ?? "");
}
