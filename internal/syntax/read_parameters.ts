/**
 * Finds parameters that a function only reads: it neither changes a typed array that it gets there, nor hands
 * it to other code. Then its worker does not have to copy the array for it.
 *
 * A parameter counts only if each place where its name occurs is known to read. So nothing has to be known of
 * the rest of the function, and what this module does not know costs a copy, and no more.
 *
 * @module
 */

import { namesInPattern } from "./free_variables.ts";
import { asNode, childrenOf, nameOf, nodesIn, nodesOf, type SyntaxNode } from "./node.ts";

/** Properties of typed arrays whose values are numbers. */
const FACTS: ReadonlySet<string> = new Set(["BYTES_PER_ELEMENT", "byteLength", "byteOffset", "length"]);

/**
 * Methods that leave a typed array as it is, and the number of parameters a callback may have: one more is
 * the array itself.
 */
const READERS: ReadonlyMap<string, number> = new Map([
  ...[
    "at",
    "entries",
    "includes",
    "indexOf",
    "join",
    "keys",
    "lastIndexOf",
    "slice",
    "toReversed",
    "toString",
  ]
    .map((name) => [name, 0] as const),
  ...[
    "every",
    "filter",
    "find",
    "findIndex",
    "findLast",
    "findLastIndex",
    "forEach",
    "map",
    "some",
    "toSorted",
  ]
    .map((name) => [name, 2] as const),
  ...["reduce", "reduceRight"].map((name) => [name, 3] as const),
  ...["subarray", "values", "with"].map((name) => [name, 0] as const),
]);

/** Objects whose functions read their arguments, and keep none of them. */
const READING_OBJECTS: ReadonlyMap<string, object> = new Map(Object.entries({ Math, Number }));

/** Classes that copy the numbers of a typed array, by `from`, and all but `Array` by `new`. */
const COPIERS: ReadonlySet<string> = new Set([
  ...[
    "Array",
    "BigInt64Array",
    "BigUint64Array",
    "Float16Array",
    "Float32Array",
    "Float64Array",
    "Int16Array",
  ],
  ...["Int32Array", "Int8Array", "Set", "Uint16Array", "Uint32Array", "Uint8Array", "Uint8ClampedArray"],
]);

/**
 * Returns the indices of the parameters that a function only reads.
 *
 * @param globals Names that the function does not declare itself.
 */
export function findReadParameters(fn: SyntaxNode, globals: ReadonlySet<string>): number[] {
  const params = fn["params"] as readonly unknown[];
  const reads: number[] = [];
  if (params.length === 0 || nodesIn(fn).some(isHiddenAccess)) return reads;
  for (let i = 0; i < params.length; i++) {
    const node = asNode(params[i]);
    if (node?.type === "Identifier" && new Uses(fn, String(node["name"]), globals).areReading(fn)) {
      reads.push(i);
    }
  }
  return reads;
}

/** Whether it is a name by which code reaches variables without naming them. */
function isHiddenAccess(node: SyntaxNode): boolean {
  return node.type === "Identifier" && (node["name"] === "arguments" || node["name"] === "eval");
}

/**
 * The places where a function uses an array. Variables of inner functions with the same name are taken for
 * it, too.
 */
class Uses {
  /** The parameter, and constants that are parts of the same memory. */
  readonly #names: Set<string>;
  readonly #globals: ReadonlySet<string>;
  readonly #fn: SyntaxNode;

  constructor(fn: SyntaxNode, name: string, globals: ReadonlySet<string>) {
    this.#globals = globals;
    this.#fn = fn;
    this.#names = new Set([name]);
    while (this.#addParts(fn));
  }

  /** Adds names such as `head` in `const head = array.subarray(0, 9)`. Returns whether there was one. */
  #addParts(fn: SyntaxNode): boolean {
    const nodes = nodesIn(fn);
    const { size } = this.#names;
    for (let i = 0; i < nodes.length; i++) {
      const name = this.#nameOfPart(nodes[i] as SyntaxNode);
      if (name !== undefined) this.#names.add(name);
    }
    return this.#names.size > size;
  }

  #nameOfPart(node: SyntaxNode): string | undefined {
    if (node.type !== "VariableDeclarator" || !this.#isArray(asNode(node["init"]))) return undefined;
    const id = asNode(node["id"]);
    return id?.type === "Identifier" ? String(id["name"]) : undefined;
  }

  /** Whether an expression is the array, or a part of its memory. */
  #isArray(node: SyntaxNode | undefined): boolean {
    if (node?.type === "Identifier") return this.#names.has(String(node["name"]));
    if (node?.type !== "CallExpression") return false;
    const callee = withoutChain(node["callee"]);
    return callee?.type === "MemberExpression" && nameOf(callee) === "subarray" &&
      this.#isArray(asNode(callee["object"]));
  }

  /** Whether all uses inside of `node` only read. Its own value may go anywhere. */
  areReading(node: SyntaxNode | undefined): boolean {
    if (node === undefined) return true;
    switch (node.type) {
      case "Identifier":
        return !this.#names.has(String(node["name"]));
      case "FunctionDeclaration":
      case "FunctionExpression":
      case "ArrowFunctionExpression":
        return nodesOf(node["params"]).every((param) =>
          param.type === "Identifier" || this.areReading(param)
        ) &&
          this.areReading(asNode(node["body"]));
      case "MemberExpression":
        return this.#isMemberRead(node);
      case "Property":
      case "MethodDefinition":
      case "PropertyDefinition":
        return this.#isKeyReading(node) && this.areReading(asNode(node["value"]));
      case "VariableDeclarator":
        return this.#isDeclarationReading(node);
      case "AssignmentExpression":
        if (!this.#isTargetOther(node["left"])) return false;
        if (node["operator"] === "=") return this.areReading(asNode(node["right"]));
        // The value of `x ??= y` may be `x`.
        return /^(\?\?|&&|\|\|)=$/.test(String(node["operator"]))
          ? childrenOf(node).every((child) => this.areReading(child))
          : this.#onlyReads(node["right"]);
      case "UpdateExpression":
        return this.#isTargetOther(node["argument"]);
      case "UnaryExpression":
        return node["operator"] === "delete"
          ? this.#isTargetOther(node["argument"])
          : this.#onlyReads(node["argument"]);
      case "BinaryExpression": // a class decides itself what its instances are
        return node["operator"] === "instanceof"
          ? childrenOf(node).every((child) => this.areReading(child))
          : this.#onlyReads(node["left"]) && this.#onlyReads(node["right"]);
      case "ForOfStatement":
      case "ForInStatement":
        return this.#isTargetOther(node["left"]) && this.#onlyReads(node["right"]) &&
          this.areReading(asNode(node["body"]));
      case "SpreadElement":
        return this.#onlyReads(node["argument"]);
      case "CallExpression":
        return !this.#isArray(node) && this.#isCallReading(node);
      case "NewExpression":
        return this.#isMakerReading(node);
      case "TaggedTemplateExpression": // a method could be called by it
        return this.#isTargetOther(withoutChain(node["tag"])) && this.areReading(asNode(node["quasi"]));
      default:
        return childrenOf(node).every((child) => this.areReading(child));
    }
  }

  /** As {@linkcode areReading}, where the value itself is only read. */
  #onlyReads(value: unknown): boolean {
    const node = asNode(value);
    if (node === undefined || node.type === "Identifier") return true;
    return this.#isArray(node) ? this.#isCallReading(node) : this.areReading(node);
  }

  /** Whether nothing that is written to, or called, is a part of the array. */
  #isTargetOther(value: unknown): boolean {
    const node = asNode(value);
    switch (node?.type) {
      case "Identifier":
        return true; // the variable gets another value
      case "MemberExpression":
        return this.areReading(asNode(node["object"])) && this.#isKeyReading(node);
      case "ArrayPattern":
      case "ObjectPattern":
        return childrenOf(node).every((child) => this.#isTargetOther(child));
      case "Property":
        return this.#isTargetOther(node["value"]) && this.#isKeyReading(node);
      case "RestElement":
        return this.#isTargetOther(node["argument"]);
      case "AssignmentPattern":
        return this.#isTargetOther(node["left"]) && this.areReading(asNode(node["right"]));
      default:
        return this.areReading(node);
    }
  }

  #isMemberRead(node: SyntaxNode): boolean {
    const object = asNode(node["object"]);
    if (!this.#isArray(object)) return this.areReading(object) && this.#isKeyReading(node);
    return (node["computed"] === true ? this.#isKeyReading(node) : FACTS.has(nameOf(node))) &&
      this.#onlyReads(object);
  }

  #isKeyReading(node: SyntaxNode): boolean {
    return node["computed"] !== true || this.#onlyReads(node["property"] ?? node["key"]);
  }

  #isDeclarationReading(node: SyntaxNode): boolean {
    const id = asNode(node["id"]);
    if (this.#nameOfPart(node) !== undefined) return this.#onlyReads(node["init"]);
    const takesNumbers = id?.type === "ArrayPattern";
    return (id?.type === "Identifier" || this.areReading(id)) &&
      (takesNumbers ? this.#onlyReads(node["init"]) : this.areReading(asNode(node["init"])));
  }

  #isCallReading(node: SyntaxNode): boolean {
    const callee = withoutChain(node["callee"]);
    const args = nodesOf(node["arguments"]);
    if (callee?.type !== "MemberExpression") {
      return this.areReading(callee) && args.every((arg) => this.areReading(arg));
    }
    const object = asNode(callee["object"]);
    if (this.#isArray(object)) {
      const most = callee["computed"] === true ? undefined : READERS.get(nameOf(callee));
      return most !== undefined && this.#onlyReads(object) &&
        args.every((arg, i) => this.areReading(arg) && (i > 0 || most === 0 || this.#takesAtMost(arg, most)));
    }
    const isReading = this.#isReadingFunction(callee) ||
      (COPIERS.has(this.#globalOf(object)) && nameOf(callee) === "from");
    return this.areReading(callee) &&
      args.every((arg, i) => isReading && i === 0 ? this.#onlyReads(arg) : this.areReading(arg));
  }

  #isMakerReading(node: SyntaxNode): boolean {
    const callee = asNode(node["callee"]);
    const name = this.#globalOf(callee);
    const copies = COPIERS.has(name) && name !== "Array"; // which would have it as an element
    return this.areReading(callee) &&
      nodesOf(node["arguments"]).every((arg) => copies ? this.#onlyReads(arg) : this.areReading(arg));
  }

  /** Whether a callback gets no more than `most` arguments to see. */
  #takesAtMost(callback: SyntaxNode, most: number): boolean {
    if (callback.type === "MemberExpression") return this.#isReadingFunction(callback);
    if (callback.type !== "ArrowFunctionExpression" && callback.type !== "FunctionExpression") return false;
    const params = nodesOf(callback["params"]);
    return params.length <= most && params.every(({ type }) => type !== "RestElement");
  }

  /** `Math.max` and the like, but not what is inherited, as `Number.call`, or added by a program. */
  #isReadingFunction(member: SyntaxNode): boolean {
    const owner = READING_OBJECTS.get(this.#globalOf(asNode(member["object"])));
    return owner !== undefined &&
      Object.getOwnPropertyDescriptor(owner, nameOf(member))?.enumerable === false;
  }

  /** Name of a global; empty if the expression is something else. */
  #globalOf(node: SyntaxNode | undefined): string {
    const name = node?.type === "Identifier" ? String(node["name"]) : "";
    return this.#globals.has(name) && !declaredIn(this.#fn).has(name) ? name : "";
  }
}

const declared = new WeakMap<SyntaxNode, ReadonlySet<string>>();

/** Returns the names that any scope of a function declares. One may be a global in another scope. */
function declaredIn(fn: SyntaxNode): ReadonlySet<string> {
  const known = declared.get(fn);
  if (known !== undefined) return known;
  const names = new Set(
    nodesIn(fn)
      .flatMap((node) => [asNode(node["id"]), asNode(node["param"]), ...nodesOf(node["params"])])
      .flatMap((pattern) => pattern === undefined ? [] : [...namesInPattern(pattern)]),
  );
  declared.set(fn, names);
  return names;
}

/** Returns the member in `(a?.b)`: a call of it still has `a` as `this`. */
function withoutChain(value: unknown): SyntaxNode | undefined {
  const node = asNode(value);
  return node?.type === "ChainExpression" ? asNode(node["expression"]) : node;
}
