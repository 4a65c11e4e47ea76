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

const setOf = (names: string): ReadonlySet<string> => new Set(names.trim().split(/\s+/));

/** Classes whose `new` and `from` make an object that can be changed without harm to their arguments. */
const MAKERS = setOf(`
  Array Date Map Set BigInt64Array BigUint64Array Float16Array Float32Array Float64Array Int8Array Int16Array
  Int32Array Uint8Array Uint8ClampedArray Uint16Array Uint32Array`);
/** Other globals that change no argument. `Object` does so only if one of {@linkcode OF_OBJECT} follows. */
const READING = setOf(`
  BigInt Boolean Error Infinity Intl JSON Math NaN Number Object Promise RangeError RegExp String TextDecoder
  TextEncoder TypeError URL atob btoa console decodeURIComponent encodeURIComponent isFinite isNaN parseFloat
  parseInt performance undefined`);
const OF_OBJECT = setOf("entries fromEntries groupBy hasOwn is keys values");

/** Built-in methods that change a typed array, besides those of {@linkcode SETTER}; and other objects. */
const ARRAY_CHANGERS = setOf("copyWithin fill reverse sort");
const OTHER_CHANGERS = setOf(
  "add clear delete getOrInsert getOrInsertComputed pop push shift splice unshift",
);
const SETTER = /^set([A-Z]|$)/;
/** Those of them that return their object. */
const CHAINED = setOf("fill reverse sort");
/** Built-in methods that can change an argument, or call another method on it. */
const INDIRECT = setOf("apply bind call captureStackTrace encodeInto");
/** Built-in methods that take a function, and after it an object to call that on. */
const WITH_THIS = setOf("every filter find findIndex findLast findLastIndex flatMap forEach map some");
/** Properties that lead to such methods, or to memory that a new typed array would share. */
const DETOURS = setOf("__defineGetter__ __defineSetter__ __proto__ buffer constructor prototype");
/** Built-in methods that return a new array. */
const COPIERS = setOf("concat filter flat flatMap map slice split toReversed toSorted toSpliced");
/** Callees that show which function is called, besides methods with a name. */
const NAMED = setOf("ArrowFunctionExpression FunctionExpression Identifier");

/** Whether a built-in method of this name may change its object. */
export function isChanger(name: string): boolean {
  return ARRAY_CHANGERS.has(name) || OTHER_CHANGERS.has(name) || SETTER.test(name);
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
  const writes = new Writes(nodes, spared);
  return nodes.every((node) => writes.isSafe(node));
}

/** The places where one function changes objects. */
class Writes {
  readonly #nodes: readonly SyntaxNode[];
  readonly #spared: Spared;
  /** Nodes by their names. They are looked for at the first write: most functions have none. */
  #declared: ReadonlyMap<unknown, readonly SyntaxNode[]> | undefined = undefined;
  #newConstants: ReadonlyMap<unknown, readonly SyntaxNode[]> | undefined = undefined;

  constructor(nodes: readonly SyntaxNode[], spared: Spared) {
    this.#nodes = nodes;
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

  /** Whether an expression gives an object that the function has made. What is in it may be of others. */
  #isNew(value: unknown): boolean {
    const node = asNode(value);
    return node?.type === "Identifier" ? this.#isNewConstant(String(node["name"])) : this.#isMade(node);
  }

  #isMade(node: SyntaxNode | undefined): boolean {
    const callee = asNode(node?.["callee"]);
    if (node?.type === "NewExpression") return this.#isMaker(callee);
    if (node?.type !== "CallExpression") {
      return node?.type === "ArrayExpression" || node?.type === "ObjectExpression";
    }
    if (callee?.type !== "MemberExpression") return false;
    const [name, object] = [nameOf(callee), asNode(callee["object"])];
    if (CHAINED.has(name)) return this.#isMade(object);
    if (isOfObject(callee)) return this.#declarationsOf("Object") === 0;
    return COPIERS.has(name) || (name === "from" && this.#isMaker(object));
  }

  #isMaker(node: SyntaxNode | undefined): boolean {
    const name = String(node?.["name"]);
    return MAKERS.has(name) && this.#declarationsOf(name) === 0;
  }

  /** Whether each variable of this name is a constant with a new object. */
  #isNewConstant(name: string): boolean {
    this.#newConstants ??= Map.groupBy(
      this.#nodes
        .flatMap((node) =>
          node.type === "VariableDeclaration" && node["kind"] === "const" ? childrenOf(node) : []
        )
        .filter((one) => this.#isMade(asNode(one["init"]))),
      (one) => asNode(one["id"])?.["name"],
    );
    return this.#newConstants.get(name)?.length === this.#declarationsOf(name);
  }

  /** Returns how often a name is declared, or occurs in a pattern that declares others. */
  #declarationsOf(name: string): number {
    this.#declared ??= Map.groupBy(
      this.#nodes
        .flatMap((node) => [asNode(node["id"]), asNode(node["param"]), ...nodesOf(node["params"])])
        .flatMap((pattern) => pattern === undefined ? [] : nodesIn(pattern)),
      (node) => node["name"],
    );
    return this.#declared.get(name)?.length ?? 0;
  }
}

/** Whether a call may have a function called on another object, as `items.forEach(set.add, set)` does. */
function givesThis(callee: SyntaxNode | undefined, args: readonly SyntaxNode[]): boolean {
  const name = callee?.type === "MemberExpression" ? nameOf(callee) : "";
  const isFrom = name === "from" || name === "fromAsync";
  if (!isFrom && !WITH_THIS.has(name)) return false;
  return args.length > (isFrom ? 2 : 1) || args.some(({ type }) => type === "SpreadElement");
}

/** `Object.keys` and the like. */
function isOfObject(node: SyntaxNode): boolean {
  return asNode(node["object"])?.["name"] === "Object" && OF_OBJECT.has(nameOf(node));
}

/** Whether it shows which function is called. */
function isNamed(callee: SyntaxNode | undefined): boolean {
  return callee?.type === "MemberExpression" ? callee["computed"] !== true : NAMED.has(callee?.type ?? "");
}
