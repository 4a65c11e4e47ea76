/**
 * Finds the expressions of a function that give only objects which it has made itself. It may change those
 * without harm to its arguments (`changes_nothing.ts`).
 *
 * This is a points-to analysis (`docs/decisions/0136-origins-of-objects.md`). It evaluates the function on a
 * model of its objects, again and again, until no variable or property gets further origins. Whatever is not
 * understood is unknown. It relies on its user to refuse code that changes objects in other ways than by
 * assignments and named methods, or that assigns to `unknown[key]`.
 *
 * @module
 */

import { resolveVariables } from "./free_variables.ts";
import { asNode, childrenOf, keyOf, nameOf, nodesIn, nodesOf, type SyntaxNode } from "./node.ts";
import { type Call, callGlobal, callMethod, isChanger, setOf } from "./builtin_calls.ts";
import {
  ANY,
  type Cell,
  FUNCTION,
  Heap,
  type Key,
  NONE,
  type Origins,
  SPREAD,
  UNKNOWN,
} from "./heap_model.ts";

/** Number of objects that are told apart. Their bits fit into the word by which V8 hashes a bigint. */
const OBJECTS_MAX = 60;
/** It gives up after so many looks at nodes and objects, and at expressions that are nested deeper. */
const STEPS_MAX = 100_000;
const DEPTH_MAX = 400;

const FUNCTIONS = setOf("ArrowFunctionExpression FunctionDeclaration FunctionExpression");
const PRIMITIVES = setOf("BinaryExpression TemplateLiteral UnaryExpression UpdateExpression");
/** Operators that assign their right side as it is. */
const PASSING = setOf("= &&= ||= ??=");

/** Returns those nodes of `fn` whose value is a primitive, or an object that the same call has made. */
export function findNewObjects(fn: SyntaxNode): ReadonlySet<unknown> {
  // To tell no objects apart takes fewer steps, and still finds most.
  return new Evaluation(fn, OBJECTS_MAX).run() ?? new Evaluation(fn, 0).run() ?? new Set();
}

/** Functions are not followed as values. Where one is not called, it is taken to get unknown arguments. */
class Evaluation {
  readonly #root: SyntaxNode;
  readonly #heap: Heap;
  readonly #variables: ReadonlyMap<unknown, string>;
  /** The functions that variables are declared as. */
  readonly #declared = new Map<unknown, SyntaxNode[]>();
  /** Of variables; of parameters by their nodes; and of the results of functions by theirs. */
  readonly #cells = new Map<unknown, Cell>();
  /** Names of properties that it defines. A method of such a name may not be built in. */
  readonly #defined = new Set<Key>();
  #found = new Set<unknown>();
  /** Result of the function whose body is evaluated. */
  #result: Cell = { origins: NONE };
  #steps = 0;
  #depth = 0;
  #hasGivenUp = false;

  constructor(root: SyntaxNode, objectsMax: number) {
    this.#heap = new Heap(objectsMax);
    this.#root = root;
    this.#variables = resolveVariables(root);
    for (const node of nodesIn(root)) {
      const fn = node.type === "VariableDeclarator" ? asNode(node["init"]) : node;
      const variable = this.#variables.get(node["id"]);
      if (fn === undefined || !FUNCTIONS.has(fn.type) || variable === undefined) continue;
      this.#declared.set(variable, [...this.#declared.get(variable) ?? [], fn]);
    }
  }

  /** Returns the nodes with new objects; undefined if it gives up. */
  run(): ReadonlySet<unknown> | undefined {
    for (;;) {
      const { size } = this.#defined;
      this.#heap.hasGrown = false;
      this.#found = new Set();
      this.#value(this.#root);
      if (this.#hasGivenUp) return undefined;
      if (!this.#heap.hasGrown && this.#defined.size === size) return this.#found;
    }
  }

  #cell(owner: unknown): Cell {
    const cell = this.#cells.get(owner) ?? { origins: NONE };
    this.#cells.set(owner, cell);
    return cell;
  }

  /** Evaluates an expression or a statement. */
  #value(part: unknown): Origins {
    const node = asNode(part);
    if (node === undefined) return NONE;
    this.#hasGivenUp ||= this.#depth === DEPTH_MAX || ++this.#steps + this.#heap.steps > STEPS_MAX;
    if (this.#hasGivenUp) return UNKNOWN;
    this.#depth++;
    const origins = this.#expression(node);
    this.#depth--;
    if ((origins & UNKNOWN) === NONE) this.#found.add(node);
    return origins;
  }

  #expression(node: SyntaxNode): Origins {
    switch (node.type) {
      case "Literal":
        return node["regex"] === undefined ? NONE : UNKNOWN;
      case "Identifier":
        return this.#read(node);
      case "ArrowFunctionExpression":
      case "FunctionExpression":
        return this.#invoke(node, []) | FUNCTION;
      case "ArrayExpression":
        return this.#array(node);
      case "ObjectExpression":
        return this.#object(node);
      case "SpreadElement":
        return this.#heap.iterate(this.#value(node["argument"]));
      case "MemberExpression":
        return this.#member(node);
      case "ChainExpression":
        return this.#value(node["expression"]);
      case "ConditionalExpression":
        this.#value(node["test"]);
        return this.#value(node["consequent"]) | this.#value(node["alternate"]);
      case "LogicalExpression":
        return this.#value(node["left"]) | this.#value(node["right"]);
      case "SequenceExpression":
        return childrenOf(node).map((one) => this.#value(one)).at(-1) ?? NONE;
      case "AssignmentExpression":
        return this.#assignment(node);
      case "CallExpression":
      case "NewExpression":
        return this.#call(node);
      default:
        this.#statement(node);
        return PRIMITIVES.has(node.type) ? NONE : UNKNOWN;
    }
  }

  /** Evaluates a node whose own value does not matter. */
  #statement(node: SyntaxNode): void {
    switch (node.type) {
      case "FunctionDeclaration":
        return this.#body(node);
      case "VariableDeclarator": {
        const init = asNode(node["init"]);
        if (init !== undefined && this.#functionsOf(node["id"]).includes(init)) return this.#body(init);
        return void this.#assign(node["id"], this.#value(init));
      }
      case "ReturnStatement":
        return this.#heap.add(this.#result, this.#value(node["argument"]));
      case "ForInStatement":
      case "ForOfStatement":
        this.#assign(
          node["left"],
          this.#heap.iterate(this.#value(node["right"])) | (node["await"] ? UNKNOWN : NONE),
        );
        return void this.#value(node["body"]);
      case "CatchClause":
        this.#assign(node["param"], UNKNOWN);
        return void this.#value(node["body"]);
    }
    for (const child of childrenOf(node)) this.#value(child);
  }

  #read(name: SyntaxNode): Origins {
    const variable = this.#variables.get(name);
    if (variable === undefined) return name["name"] === "undefined" ? NONE : UNKNOWN;
    if (this.#declared.has(variable)) return this.#invoke(name, []) | FUNCTION;
    return name["name"] === "arguments" ? UNKNOWN : this.#cell(variable).origins;
  }

  #member(node: SyntaxNode): Origins {
    const heap = this.#heap;
    const object = this.#value(node["object"]);
    // A method such as `push` that is not called here may be called anywhere.
    if (isChanger(nameOf(node))) heap.store(object & ~UNKNOWN & ~heap.recordsOf(object), ANY, UNKNOWN);
    return heap.load(object, this.#key(node));
  }

  /** Evaluates the key of a member or property. */
  #key(node: SyntaxNode): Key {
    const key = asNode(node["key"] ?? node["property"]);
    if (node["computed"] !== true || key?.type === "Literal") return keyOf(node);
    this.#value(key);
    return ANY;
  }

  #array(node: SyntaxNode): Origins {
    const array = this.#heap.make(node, "list", NONE);
    const elements = node["elements"] as readonly unknown[];
    const isPlaced = !nodesOf(elements).some(isSpread);
    elements.forEach((one, i) => this.#heap.store(array, isPlaced ? `${i}` : ANY, this.#value(one)));
    return array;
  }

  #object(node: SyntaxNode): Origins {
    const heap = this.#heap;
    const object = heap.make(node, "record", NONE);
    const lastSpread = childrenOf(node).findLastIndex(isSpread);
    childrenOf(node).forEach((property, i) => {
      if (isSpread(property)) return heap.store(object, SPREAD, heap.load(this.#value(property["argument"])));
      const key = this.#key(property);
      if (i > lastSpread) heap.replace(object, key);
      this.#define(object, key, this.#value(property["value"]));
    });
    return object;
  }

  #define(object: Origins, key: Key, value: Origins): void {
    if ((value & UNKNOWN) !== NONE) this.#defined.add(key); // else it is no function
    if (key === ANY) this.#heap.noteUnnamed(value);
    this.#heap.store(object, key, value);
  }

  #assignment(node: SyntaxNode): Origins {
    const right = this.#value(node["right"]);
    const isPassed = PASSING.has(String(node["operator"]));
    const held = this.#assign(node["left"], isPassed ? right : NONE);
    return node["operator"] === "=" ? right : isPassed ? held | right : NONE;
  }

  /** Gives a value to a variable, a member or a pattern. Returns all that it may hold. */
  #assign(target: unknown, value: Origins): Origins {
    const node = asNode(target);
    switch (node?.type) {
      case "Identifier":
        this.#heap.add(
          this.#cell(this.#variables.get(node)),
          this.#functionsOf(node).length > 0 ? UNKNOWN : value,
        );
        return this.#read(node);
      case "MemberExpression": {
        const [object, key] = [this.#value(node["object"]), this.#key(node)] as const;
        this.#define(object, key, value);
        return this.#heap.load(object, key);
      }
      case "VariableDeclaration":
        return this.#assign(childrenOf(node)[0]?.["id"], value);
      case "AssignmentPattern":
        return this.#assign(node["left"], value | this.#value(node["right"]));
      case "RestElement":
        return this.#assign(node["argument"], this.#heap.make(node, "list", UNKNOWN));
      case "ArrayPattern":
        (node["elements"] as unknown[]).forEach((one, i) =>
          this.#assign(one, this.#heap.iterate(value, `${i}`))
        );
        break;
      case "ObjectPattern":
        for (const one of childrenOf(node)) {
          if (one.type === "RestElement") {
            this.#assign(one["argument"], this.#heap.make(one, "record", UNKNOWN));
          } else this.#assign(one["value"], this.#heap.load(value, this.#key(one)));
        }
    }
    return UNKNOWN;
  }

  #body(fn: SyntaxNode): void {
    const outer = this.#result;
    this.#result = this.#cell(fn);
    for (const parameter of nodesOf(fn["params"])) this.#assign(parameter, this.#cell(parameter).origins);
    const value = this.#value(fn["body"]);
    if (fn["expression"] === true) this.#heap.add(this.#result, value);
    if (fn["async"] === true || fn["generator"] === true) this.#heap.add(this.#result, UNKNOWN);
    this.#result = outer;
  }

  /** Returns the functions that a name is declared as. */
  #functionsOf(name: unknown): readonly SyntaxNode[] {
    return this.#declared.get(this.#variables.get(name)) ?? [];
  }

  /** Evaluates `callee`, and calls it with `given` and then `others`. Returns the result. */
  #invoke(callee: SyntaxNode | undefined, given: readonly Origins[], others = UNKNOWN): Origins {
    const isLiteral = callee !== undefined && FUNCTIONS.has(callee.type);
    const functions = isLiteral ? [callee] : this.#functionsOf(callee);
    if (functions.length === 0) return this.#value(callee) | UNKNOWN;
    for (const fn of functions) {
      nodesOf(fn["params"]).forEach((one, i) => this.#heap.add(this.#cell(one), given[i] ?? others));
    }
    if (isLiteral) this.#body(callee);
    const ofAssigned = isLiteral ? NONE : this.#cell(this.#variables.get(callee)).origins;
    return functions.reduce((result, fn) => result | this.#cell(fn).origins, ofAssigned);
  }

  #call(node: SyntaxNode): Origins {
    const args = nodesOf(node["arguments"]);
    const isPlaced = !args.some(isSpread);
    const left = new Set<unknown>(args);
    const take = (index: number) => (left.delete(args[index]), args[index]);
    const result = this.#resultOf({
      heap: this.#heap,
      node,
      count: isPlaced ? args.length : undefined,
      value: (index) => isPlaced ? this.#value(take(index)) : UNKNOWN,
      values: () => args.reduce((all, _, index) => all | this.#value(take(index)), NONE),
      callback: (index, ...given) => isPlaced ? this.#invoke(take(index), given) : UNKNOWN,
    });
    for (const other of left) this.#value(other);
    return result;
  }

  #resultOf(call: Call): Origins {
    const callee = call.node["callee"] as SyntaxNode;
    if (this.#isGlobal(callee)) return callGlobal(String(callee["name"]), call);
    if (call.node.type === "NewExpression") return this.#value(callee) | UNKNOWN;
    if (callee.type !== "MemberExpression" || callee["computed"] === true) {
      const given = Array.from({ length: call.count ?? 0 }, (_, index) => call.value(index));
      return this.#invoke(callee, given, call.count === undefined ? UNKNOWN : NONE);
    }
    const [owner, name] = [callee["object"] as SyntaxNode, nameOf(callee)];
    if (this.#isGlobal(owner)) return callGlobal(`${owner["name"]}.${name}`, call);
    const self = this.#value(owner);
    const mayBeOwn = this.#defined.has(name) || this.#heap.hasUnnamedMethods;
    if (!mayBeOwn && this.#heap.recordsOf(self) === NONE) return callMethod(name, self, call);
    if (isChanger(name)) this.#heap.store(self, ANY, UNKNOWN);
    return UNKNOWN;
  }

  #isGlobal(node: SyntaxNode): boolean {
    return node.type === "Identifier" && !this.#variables.has(node);
  }
}

function isSpread({ type }: SyntaxNode): boolean {
  return type === "SpreadElement";
}
