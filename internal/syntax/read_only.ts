/**
 * Finds functions that change nothing in their arguments, at any depth. Tasks of such functions can share one
 * decoded operand (`docs/decisions/0106-operands-are-decoded-once.md`).
 *
 * Operands are data, so they can be changed only by assignments, by built-in methods, and by global
 * functions. A function counts if it uses the first two only on objects that it has made itself, and names
 * only globals that are known to read.
 *
 * @module
 */

import { asNode, childrenOf, nodesIn, nodesOf, type SyntaxNode } from "./node.ts";

const setOf = (names: string): ReadonlySet<string> => new Set(names.trim().split(/\s+/));

/** Classes whose `new` makes an object that shares nothing which its methods change. */
const COLLECTIONS = setOf("Array Date Map RegExp Set");
/** The same, if they are given a length. Given a buffer, they share its memory. */
const TYPED_ARRAYS = setOf(`
  BigInt64Array BigUint64Array Float16Array Float32Array Float64Array Int8Array Int16Array Int32Array
  Uint8Array Uint8ClampedArray Uint16Array Uint32Array`);
/** Other globals that change no argument. So does `Object`, if one of {@linkcode OF_OBJECT} follows. */
const READING = setOf(`
  BigInt Boolean Error Infinity JSON Math NaN Number Promise RangeError String TextDecoder TypeError atob btoa
  console isFinite isNaN parseFloat parseInt performance undefined`);
const OF_OBJECT = setOf("entries fromEntries groupBy hasOwn is keys values");

/** Built-in methods that change their object, besides those of {@linkcode SETTER}. */
const CHANGERS = setOf(`
  add captureStackTrace clear compile copyWithin delete exec fill getOrInsert getOrInsertComputed pop push
  resize reverse shift sort splice test transfer transferToFixedLength unshift`);
const SETTER = /^set([A-Z]|$)/;
/** Properties by which any of them could be called under another name. */
const DETOURS = setOf("__defineGetter__ __defineSetter__ __proto__ apply bind call constructor prototype");
/** Built-in methods that return a new array. */
const COPIERS = setOf("concat filter flat flatMap from map slice split toReversed toSorted toSpliced");
/** Callees that show which function is called, besides methods with a name. */
const NAMED = setOf("ArrowFunctionExpression FunctionExpression Identifier");

/** Whether a built-in method of this name may change its object. */
export function isChanger(name: string): boolean {
  return CHANGERS.has(name) || SETTER.test(name);
}

/**
 * Whether a function changes nothing that it is given.
 *
 * @param globals Names that the function does not declare itself.
 */
export function isReadOnly(fn: SyntaxNode, globals: ReadonlySet<string>): boolean {
  for (const name of globals) {
    if (!READING.has(name) && !COLLECTIONS.has(name) && !TYPED_ARRAYS.has(name) && name !== "Object") {
      return false;
    }
  }
  return fn.type !== "ClassExpression" && new Writes(fn).areOwn(fn);
}

/** The places where one function changes objects. */
class Writes {
  readonly #fn: SyntaxNode;
  /** Nodes by their names. They are looked for at the first write: most functions have none. */
  #declared: ReadonlyMap<unknown, readonly SyntaxNode[]> | undefined = undefined;
  #newConstants: ReadonlyMap<unknown, readonly SyntaxNode[]> | undefined = undefined;

  constructor(fn: SyntaxNode) {
    this.#fn = fn;
  }

  /** Whether all inside of `node` change only what the function has made. */
  readonly areOwn = (node: SyntaxNode): boolean => {
    switch (node.type) {
      case "Identifier":
        return node["name"] !== "Object";
      case "MemberExpression":
        if (isOfObject(node)) return true;
        if (DETOURS.has(nameOf(node))) return false;
        if (isChanger(nameOf(node)) && !this.#isNew(node["object"])) return false;
        break;
      case "CallExpression":
      case "TaggedTemplateExpression":
        if (!isNamed(asNode(node["callee"] ?? node["tag"]))) return false;
        break;
      case "AssignmentExpression":
      case "ForInStatement":
      case "ForOfStatement":
        if (!this.#isOwnTarget(node["left"])) return false;
        break;
      case "UpdateExpression":
        if (!this.#isOwnTarget(node["argument"])) return false;
        break;
      case "UnaryExpression":
        if (node["operator"] === "delete" && !this.#isOwnTarget(node["argument"])) return false;
        break;
      case "Property": // it would be taken for the built-in method
        if (COPIERS.has(keyOf(node))) return false;
        break;
      case "ObjectPattern":
        return nodesOf(node["properties"]).every((one) => !isChanger(keyOf(one)) && this.#isTaken(one));
      case "ClassDeclaration":
      case "ClassExpression":
      case "ImportExpression":
        return false;
    }
    return childrenOf(node).every(this.areOwn);
  };

  #isTaken(property: SyntaxNode): boolean {
    return !DETOURS.has(keyOf(property)) && childrenOf(property).every(this.areOwn);
  }

  #isOwnTarget(value: unknown): boolean {
    const node = asNode(value);
    if (node?.type === "MemberExpression") return !COPIERS.has(nameOf(node)) && this.#isNew(node["object"]);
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
    switch (node?.type) {
      case "ArrayExpression":
      case "Literal":
      case "ObjectExpression":
        return true;
      case "NewExpression": {
        const name = String(callee?.["name"]);
        const isOwn = COLLECTIONS.has(name) ||
          (TYPED_ARRAYS.has(name) && isLength(nodesOf(node["arguments"])[0]));
        return isOwn && this.#declarationsOf(name) === 0;
      }
      case "CallExpression":
        if (callee?.type !== "MemberExpression") return false;
        return isOfObject(callee) || COPIERS.has(nameOf(callee)) ||
          (nameOf(callee) === "fill" && this.#isMade(asNode(callee["object"])));
      default:
        return false;
    }
  }

  /** Whether each variable of this name is a constant with a new object. */
  #isNewConstant(name: string): boolean {
    this.#newConstants ??= Map.groupBy(
      nodesIn(this.#fn)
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
      nodesIn(this.#fn)
        .flatMap((node) => [asNode(node["id"]), asNode(node["param"]), ...nodesOf(node["params"])])
        .flatMap((pattern) => pattern === undefined ? [] : nodesIn(pattern)),
      (node) => node["name"],
    );
    return this.#declared.get(name)?.length ?? 0;
  }
}

/** Name of a property; empty if it is computed. */
function nameOf(member: SyntaxNode): string {
  return member["computed"] === true ? "" : String(asNode(member["property"])?.["name"]);
}

/** Name of a property in a literal or a pattern; empty if it is computed. */
function keyOf(property: SyntaxNode): string {
  const key = asNode(property["key"]);
  return property["computed"] === true ? "" : String(key?.["name"] ?? key?.["value"] ?? "");
}

function isOfObject(member: SyntaxNode): boolean {
  return asNode(member["object"])?.["name"] === "Object" && OF_OBJECT.has(nameOf(member));
}

/** Whether it shows which function is called. */
function isNamed(callee: SyntaxNode | undefined): boolean {
  return callee?.type === "MemberExpression" ? callee["computed"] !== true : NAMED.has(callee?.type ?? "");
}

/** Whether an argument is a number, if it is anything that makes sense. */
function isLength(node: SyntaxNode | undefined): boolean {
  return node?.type === "Literal" || node?.type === "BinaryExpression" ||
    (node?.type === "MemberExpression" && nameOf(node) === "length");
}
