/**
 * Finds the expressions of a function that give objects which it has made itself. It may change those without
 * harm to its arguments (`changes_nothing.ts`). Variables with one name are taken for one.
 *
 * @module
 */

import { asNode, childrenOf, keyOf, nameOf, nodesIn, nodesOf, type SyntaxNode } from "./node.ts";

/** Returns the words of a text. */
export const setOf = (names: string): ReadonlySet<string> => new Set(names.trim().split(/\s+/));

/** Classes whose `new` and `from` make an object that can be changed without harm to their arguments. */
export const MAKERS: ReadonlySet<string> = setOf(`
  Array Date Map Set BigInt64Array BigUint64Array Float16Array Float32Array Float64Array Int8Array Int16Array
  Int32Array Uint8Array Uint8ClampedArray Uint16Array Uint32Array`);
/** Built-in methods that return a new array. */
export const COPIERS: ReadonlySet<string> = setOf(
  "concat filter flat flatMap map slice split toReversed toSorted toSpliced",
);
/** Built-in methods that return their object. */
const CHAINED = setOf("fill reverse sort");
const OF_OBJECT = setOf("create entries fromEntries groupBy hasOwn is keys values");
const ASSIGNING = setOf("AssignmentExpression ForInStatement ForOfStatement");
/** Number of variables through which an object is followed. */
const DEPTH_MAX = 16;

/** `Object.keys` and the like. */
export function isOfObject(node: SyntaxNode): boolean {
  return asNode(node["object"])?.["name"] === "Object" && OF_OBJECT.has(nameOf(node));
}

type ByName = ReadonlyMap<unknown, readonly SyntaxNode[]>;

/** The new objects of one function. */
export class NewObjects {
  /** Where names are declared, or occur in a pattern that declares others. */
  readonly #declared: ByName;
  /** Declarators of `const` and `let`. */
  readonly #variables: ByName;
  /** Names that are assigned to. */
  readonly #assigned: ReadonlySet<unknown>;
  /** Names of properties that it defines or assigns to. A method of such a name may not be built in. */
  readonly #properties: ReadonlySet<string>;
  /** Names that occur where something could be put into their object. */
  readonly #open: ReadonlySet<unknown>;
  /** Whether variables and members have new objects, by names such as `out` and `out.data`. */
  readonly #known = new Map<unknown, boolean>();
  #depth = 0;

  /** Looks at the declarations of `fn`. */
  constructor(fn: SyntaxNode) {
    const nodes = nodesIn(fn);
    this.#declared = Map.groupBy(
      nodes
        .flatMap((node) => [asNode(node["id"]), asNode(node["param"]), ...nodesOf(node["params"])])
        .flatMap((pattern) => pattern === undefined ? [] : nodesIn(pattern)),
      (node) => node["name"],
    );
    this.#variables = Map.groupBy(
      nodes.flatMap((node) =>
        node.type === "VariableDeclaration" && node["kind"] !== "var" ? childrenOf(node) : []
      ),
      (one) => asNode(one["id"])?.["name"],
    );
    const targets = nodes.flatMap(targetsOf);
    this.#assigned = new Set(targets.map((node) => node["name"]));
    this.#properties = new Set([...nodes.filter(({ type }) => type === "Property"), ...targets].map(keyOf));
    this.#open = openNames(fn, targets);
  }

  /** Whether an expression gives an object that the function has made. What is in it may be of others. */
  has(value: unknown): boolean {
    const node = asNode(value);
    switch (node?.type) {
      case "ArrayExpression":
      case "ObjectExpression":
        return true;
      case "Identifier":
        return this.#hasAll(node["name"], () => this.#valuesOf(node["name"]));
      case "ConditionalExpression":
        return this.has(node["consequent"]) && this.has(node["alternate"]);
      case "NewExpression":
        return MAKERS.has(this.#globalOf(node["callee"]));
      case "CallExpression":
        return this.#hasResultOf(node);
      case "MemberExpression":
        return this.#hasMember(node);
      default:
        return false;
    }
  }

  /** Whether all `values` that a variable or member can have are new. One that refers to itself is not. */
  #hasAll(owner: unknown, values: () => readonly unknown[] | undefined): boolean {
    if (!this.#known.has(owner) && this.#depth < DEPTH_MAX) {
      this.#known.set(owner, false);
      this.#depth++;
      this.#known.set(owner, values()?.every((value) => this.has(value)) === true);
      this.#depth--;
    }
    return this.#known.get(owner) === true;
  }

  #hasResultOf(call: SyntaxNode): boolean {
    const callee = asNode(call["callee"]);
    if (callee?.type !== "MemberExpression") return this.#globalOf(callee) === "Array";
    const [name, owner] = [nameOf(callee), this.#globalOf(callee["object"])];
    if (CHAINED.has(name)) return !this.#properties.has(name) && this.has(callee["object"]);
    if (name === "create" && nodesOf(call["arguments"])[0]?.type !== "Literal") return false;
    if (isOfObject(callee)) return owner === "Object";
    return COPIERS.has(name) || ((name === "from" || name === "groupBy") && MAKERS.has(owner));
  }

  /** Such as `sums[i]` or `out.data`, if that was made with the object around it, and nothing replaces it. */
  #hasMember(member: SyntaxNode): boolean {
    const name = asNode(member["object"])?.["name"];
    if (name === undefined || this.#open.has(name)) return false;
    const key = nameOf(member);
    const parts = () => this.#valuesOf(name)?.map((value) => value && this.#partOf(value, key));
    return this.#hasAll(`${name}.${key}`, parts);
  }

  /** Returns the expression that gives a new object its property `key`; for an empty key, all elements. */
  #partOf(made: SyntaxNode, key: string): unknown {
    if (key !== "") {
      const properties = made.type === "ObjectExpression" ? nodesOf(made["properties"]) : [];
      if (properties.some((one) => one["computed"] === true || one["kind"] === "get")) return undefined;
      const last = properties.findLast((one) => keyOf(one) === key || keyOf(one) === "");
      return last !== undefined && keyOf(last) === key ? last["value"] : undefined;
    }
    const callee = asNode(made["callee"]);
    if (callee === undefined || this.#globalOf(callee["object"]) !== "Array" || nameOf(callee) !== "from") {
      return undefined;
    }
    const [, make] = nodesOf(made["arguments"]);
    return make?.type === "ArrowFunctionExpression" ? make["body"] : undefined;
  }

  /** Returns what the variables of a name begin with; undefined if they can have other values, too. */
  #valuesOf(name: unknown): (SyntaxNode | undefined)[] | undefined {
    const variables = this.#variables.get(name);
    if (this.#assigned.has(name) || variables?.length !== this.#declared.get(name)?.length) return undefined;
    return variables?.map((one) => asNode(one["init"]));
  }

  /** Name of a global; empty if the expression is something else. */
  #globalOf(value: unknown): string {
    const name = asNode(value)?.["name"];
    return typeof name === "string" && !this.#declared.has(name) ? name : "";
  }
}

/** Returns the variables and members that a node assigns to. */
function targetsOf(node: SyntaxNode): readonly SyntaxNode[] {
  const left = ASSIGNING.has(node.type) ? asNode(node["left"]) : undefined;
  return left === undefined ? [] : targetsIn(left);
}

function targetsIn(node: SyntaxNode): readonly SyntaxNode[] {
  return node.type === "MemberExpression" || node.type === "Identifier"
    ? [node]
    : childrenOf(node).flatMap(targetsIn);
}

/** Returns names that occur other than to be declared, to have a member read, or to be returned at last. */
function openNames(fn: SyntaxNode, targets: readonly SyntaxNode[]): ReadonlySet<unknown> {
  const nodes = nodesIn(fn);
  const unread = new Set<unknown>([...targets, ...nodes.map((node) => node["callee"] ?? node["tag"])]);
  const body = asNode(fn["body"]);
  const last = body?.type === "BlockStatement" ? childrenOf(body).at(-1) : undefined;
  const closed = new Set<unknown>(last?.type === "ReturnStatement" ? childrenOf(last).flatMap(leavesOf) : []);
  for (const node of nodes) {
    if (node.type === "VariableDeclarator") closed.add(node["id"]);
    if (node.type === "MemberExpression" && !unread.has(node)) closed.add(node["object"]);
  }
  return new Set(nodes.filter((node) => !closed.has(node)).map((node) => node["name"]));
}

/** Returns what is in literals such as `{ sums, counts }`. */
function leavesOf(node: SyntaxNode): readonly SyntaxNode[] {
  const isLiteral = node.type === "ObjectExpression" || node.type === "ArrayExpression" ||
    node.type === "Property";
  return isLiteral ? childrenOf(node).flatMap(leavesOf) : [node];
}
