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

import { COPIERS, isOfObject, MAKERS, NewObjects, setOf } from "./new_objects.ts";
import { asNode, childrenOf, keyOf, nameOf, nodesIn, nodesOf, type SyntaxNode } from "./node.ts";

/** Globals that change no argument, besides {@linkcode MAKERS}; `Object` only as {@linkcode isOfObject}. */
const READING = setOf(`
  BigInt Boolean Error Infinity Intl JSON Math NaN Number Object Promise RangeError RegExp String TextDecoder
  TextEncoder TypeError URL atob btoa console decodeURIComponent encodeURIComponent isFinite isNaN parseFloat
  parseInt performance undefined`);

/** Built-in methods that change a typed array, besides those of {@linkcode SETTER}; and other objects. */
const TYPED_CHANGERS = setOf("copyWithin fill reverse sort");
const OTHER_CHANGERS = setOf(
  "add clear delete getOrInsert getOrInsertComputed pop push shift splice unshift",
);
const SETTER = /^set([A-Z]|$)/;
/** Built-in methods that can change an argument, or call another method on it. */
const INDIRECT = setOf("apply bind call captureStackTrace encodeInto");
/** Built-in methods that take a function, and after it an object to call that on. */
const WITH_THIS = setOf("every filter find findIndex findLast findLastIndex flatMap forEach map some");
/** Properties that lead to such methods, or to memory that a new typed array would share. */
const DETOURS = setOf("__defineGetter__ __defineSetter__ __proto__ buffer constructor prototype");
/** Callees that show which function is called, besides methods with a name. */
const NAMED = setOf("ArrowFunctionExpression FunctionExpression Identifier");

/** Whether a built-in method of this name may change its object. */
export function isChanger(name: string): boolean {
  return TYPED_CHANGERS.has(name) || OTHER_CHANGERS.has(name) || SETTER.test(name);
}

/**
 * Whether a function changes nothing that it is given.
 *
 * @param globals Names that the function does not declare itself.
 */
export function changesNothing(fn: SyntaxNode, globals: ReadonlySet<string>): boolean {
  return spares("everything", fn, globals);
}

/** As {@linkcode changesNothing}, for the elements of typed arrays. It may change the objects around them. */
export function changesNoTypedArray(fn: SyntaxNode, globals: ReadonlySet<string>): boolean {
  return spares("typed arrays", fn, globals);
}

/** What a function must not change, unless it has made it. */
type Spared = "everything" | "typed arrays";

function spares(spared: Spared, fn: SyntaxNode, globals: ReadonlySet<string>): boolean {
  for (const name of globals) if (!READING.has(name) && !MAKERS.has(name)) return false;
  const nodes = nodesIn(fn);
  if (globals.has("Object")) { // alone it could reach `assign`
    const uses = nodes.filter((node) => node.type === "Identifier" && node["name"] === "Object");
    if (uses.length !== nodes.filter(isOfObject).length) return false;
  }
  const writes = new Writes(fn, spared);
  return nodes.every((node) => writes.isSafe(node));
}

/** The places where one function changes objects. */
class Writes {
  readonly #fn: SyntaxNode;
  readonly #spared: Spared;
  /** They are looked for at the first write: most functions have none. */
  #newObjects: NewObjects | undefined = undefined;

  constructor(fn: SyntaxNode, spared: Spared) {
    this.#fn = fn;
    this.#spared = spared;
  }

  /** Whether a node itself changes only what the function has made, or need not spare. */
  isSafe(node: SyntaxNode): boolean {
    switch (node.type) {
      case "MemberExpression":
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
      case "Property": // an own `map` or `slice` would be mistaken for the built-in one, which copies
        return !DETOURS.has(keyOf(node)) && !COPIERS.has(keyOf(node));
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
    if (this.#spared === "typed arrays" && OTHER_CHANGERS.has(nameOf(node))) return true;
    return !INDIRECT.has(nameOf(node)) && (!isChanger(nameOf(node)) || this.#isNew(node["object"]));
  }

  #isOwnTarget(value: unknown): boolean {
    const node = asNode(value);
    if (node?.type === "MemberExpression") {
      const isNoElement = this.#spared === "typed arrays" && node["computed"] !== true;
      return !COPIERS.has(keyOf(node)) && (isNoElement || this.#isNew(node["object"]));
    }
    if (node?.type === "ArrayPattern") return childrenOf(node).every((one) => this.#isOwnTarget(one));
    return node?.type === "Identifier" || node?.type === "VariableDeclaration";
  }

  #isNew(value: unknown): boolean {
    return (this.#newObjects ??= new NewObjects(this.#fn)).has(value);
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
