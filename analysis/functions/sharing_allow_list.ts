/**
 * The allow-list that decides whether a function can get its inputs without a copy.
 *
 * A function qualifies if all of its source keeps to these rules. Anything else costs a copy, and no more.
 *
 * 1. It is synchronous, uses only the syntax in `SYNTAX`, and names only the globals in `GLOBALS`.
 * 2. It calls only listed methods, listed functions, and functions that it defines. Its callbacks, too, are
 *    listed functions or its own. So it can't call a built-in that it has read as a property.
 * 3. It writes only to its own variables, and to the top level of containers that it creates.
 * 4. It never gives a property the name of a listed method, and sets no prototype. So such a name always
 *    means the built-in. An implicit call, as of `valueOf`, gets nothing but the function's own object.
 *
 * It may also read outer variables that are sent with it, and call them, if every function that is sent with
 * it qualifies too. The caller checks that.
 *
 * Such a function can change nothing that it is given, and nothing of it remains after the call. The worker
 * checks that no task has changed or extended the built-in classes
 * (`worker/executor/guest/inputs/shared_inputs.ts`).
 *
 * Only `buffer` shows whether a typed array is in shared memory. So a function gets views of a stored result
 * only if it can't read that property: it does not name it, and all its computed keys are numeric.
 */

import type { AnyNode, AssignmentProperty, MemberExpression, Property } from "acorn";
import { findDependencies, type NameUse, resolveVariables } from "./free_variables.ts";
import { type Write, writesOf } from "./assignment_targets.ts";
import { type FunctionNode, isFunctionNode, keyNodeOf, keyOf, nameOf, nodesIn } from "./ast_helpers.ts";

const words = (list: string): ReadonlySet<string> => new Set(list.trim().split(/\s+/));

/**
 * The allowed types of syntax nodes. Among those not allowed are `this`, classes, `try`, `import()` and
 * tagged templates.
 */
const SYNTAX = words(`
  ArrowFunctionExpression FunctionDeclaration FunctionExpression CallExpression NewExpression
  Identifier Literal TemplateLiteral TemplateElement ArrayExpression ObjectExpression Property SpreadElement
  MemberExpression ChainExpression UnaryExpression BinaryExpression LogicalExpression ConditionalExpression
  SequenceExpression AssignmentExpression UpdateExpression VariableDeclaration VariableDeclarator
  ArrayPattern ObjectPattern AssignmentPattern RestElement BlockStatement EmptyStatement ExpressionStatement
  IfStatement SwitchStatement SwitchCase ForStatement ForInStatement ForOfStatement WhileStatement
  DoWhileStatement LabeledStatement BreakStatement ContinueStatement ReturnStatement ThrowStatement`);

/** Methods that leave their object and their arguments unchanged, in every class that has them. */
const READING_METHODS = words(`
  at concat entries flat get has includes indexOf join keys lastIndexOf slice subarray toReversed values
  every filter find findIndex findLast findLastIndex flatMap forEach map reduce reduceRight some toSorted
  charAt charCodeAt codePointAt endsWith localeCompare padEnd padStart repeat split startsWith substring
  toLowerCase toUpperCase trim trimEnd trimStart toFixed toString getTime toISOString`);

/** Methods that change only their object. They are allowed on containers that the function creates. */
const WRITING_METHODS = words("add fill pop push reverse set sort");

/** Global functions that leave their arguments unchanged. So do all functions of `Math`. */
const READING_FUNCTIONS = words(`
  BigInt Boolean Number String isFinite isNaN parseFloat parseInt Array.from Array.isArray Number.isFinite
  Number.isInteger Number.isNaN Object.entries Object.hasOwn Object.keys Object.values`);

/** The listed methods and functions that call an argument, with the index of that argument. */
const CALLBACKS: ReadonlyMap<string, number> = new Map([
  ...Array.from(
    words(`every filter find findIndex findLast findLastIndex flatMap forEach map reduce reduceRight some
      sort toSorted`),
    (name) => [name, 0] as const,
  ),
  ["Array.from", 1],
]);

/** Classes whose `new` never returns an argument, or a view of one. */
const CONSTRUCTORS = words("Array Date Error Map RangeError Set TypeError");

/**
 * Typed array classes. Given a buffer, their constructor returns a view of it, not a copy. So the analysed
 * function may write to a typed array only if it created that array from a size.
 */
const TYPED_ARRAYS = words(`
  BigInt64Array BigUint64Array Float16Array Float32Array Float64Array Int8Array Int16Array Int32Array
  Uint8Array Uint8ClampedArray Uint16Array Uint32Array`);

const GLOBALS = words("Infinity Math NaN Object undefined")
  .union(READING_FUNCTIONS).union(CONSTRUCTORS).union(TYPED_ARRAYS);

/**
 * Returns what the tasks of a function can share: nothing, decoded inputs, or also the memory of stored
 * typed arrays. See `Sharing` in `protocol/messages/functions/input_access_mode.ts`.
 *
 * @param outer The outer variables that are sent with the function.
 */
export function findSharing(fn: FunctionNode, outer: readonly string[] = []): "none" | "values" | "memory" {
  const nodes = nodesIn(fn);
  const isListed = ({ name }: NameUse) => GLOBALS.has(name) || outer.includes(name);
  if (!nodes.every(isListedSyntax) || !findDependencies(fn).free.every(isListed)) return "none";
  const writes = nodes.flatMap(writesOf);
  const rules = new Rules(fn, writes, outer);
  if (!nodes.every((node) => rules.allows(node)) || !writes.every((write) => rules.allowsWrite(write))) {
    return "none";
  }
  return nodes.some((node) => rules.mayReadBuffer(node)) ? "values" : "memory";
}

function isListedSyntax(node: AnyNode): boolean {
  if (isFunctionNode(node)) return !node.async && !node.generator;
  return SYNTAX.has(node.type) && !(node.type === "UnaryExpression" && node.operator === "delete");
}

/** A node that names a property. */
type Keyed = MemberExpression | Property | AssignmentProperty;

/** A predicate on an expression. It must return false for `undefined`, which stands for an unknown value. */
type Test = (node: AnyNode | undefined) => boolean;

/**
 * Checks one function against rules 2 to 4 of this module's description: which calls, writes and property
 * names are allowed.
 */
class Rules {
  /** The variable that each identifier refers to. Globals are absent. */
  readonly #variables: ReadonlyMap<AnyNode | undefined, string>;
  /** All assignments to each variable. */
  readonly #writes: ReadonlyMap<string | undefined, readonly Write[]>;
  /** Variables that only ever hold numeric values. */
  readonly #numeric = new Set<string | undefined>();
  readonly #outer: readonly string[];

  constructor(fn: FunctionNode, writes: readonly Write[], outer: readonly string[]) {
    this.#outer = outer;
    this.#variables = resolveVariables(fn);
    const ofVariables = writes.filter(({ target }) => this.#variables.has(target));
    this.#writes = Map.groupBy(ofVariables, ({ target }) => this.#variables.get(target));
    // First assume that all variables are numeric. Then repeatedly remove those that are assigned a
    // non-numeric value, until the set no longer changes.
    for (const variable of this.#writes.keys()) this.#numeric.add(variable);
    for (let size = Infinity; this.#numeric.size < size;) {
      size = this.#numeric.size;
      for (const { target, value } of ofVariables) {
        if (!this.#isNumeric(value)) this.#numeric.delete(this.#variables.get(target));
      }
    }
  }

  /** Whether a node keeps to the rules. Only calls, `new` and the names in object literals are restricted. */
  allows(node: AnyNode): boolean {
    switch (node.type) {
      case "CallExpression":
        return this.#allowsCall(node.callee, node.arguments);
      case "NewExpression": {
        const name = this.#globalName(node.callee);
        return CONSTRUCTORS.has(name) || TYPED_ARRAYS.has(name);
      }
      case "ObjectExpression":
        return node.properties.every((property) =>
          property.type === "SpreadElement" || this.#allowsName(property, property.value)
        );
      default:
        return true;
    }
  }

  /**
   * Whether an assignment is allowed: its target must be the function's own variable, or a property of a
   * container that the function created.
   */
  allowsWrite({ target, value }: Write): boolean {
    if (target.type !== "MemberExpression") return this.#variables.has(target);
    return this.#isOwnContainer(target.object) && this.#allowsName(target, value);
  }

  /** Whether a node may read a property called `buffer`. */
  mayReadBuffer(node: AnyNode): boolean {
    if (node.type !== "MemberExpression" && node.type !== "Property") return false;
    return node.computed ? !this.#hasNumericKey(node) : keyOf(node) === "buffer";
  }

  #allowsCall(callee: AnyNode | undefined, args: readonly AnyNode[]): boolean {
    if (this.#isListedFunction(callee)) return this.#allowsCallback(this.#globalName(callee), args);
    if (callee?.type !== "MemberExpression") return this.#isOwnFunction(callee);
    if (this.#globalName(callee) !== "") return false;
    const method = nameOf(callee);
    const isListed = READING_METHODS.has(method) ||
      (WRITING_METHODS.has(method) && this.#isOwnContainer(callee.object));
    return isListed && this.#allowsCallback(method, args);
  }

  #allowsCallback(callee: string, args: readonly AnyNode[]): boolean {
    const index = CALLBACKS.get(callee);
    if (index === undefined) return true;
    if (args.some(({ type }) => type === "SpreadElement")) return false;
    const callback = args[index];
    // A built-in that takes a callback itself, such as `Array.from`, is not allowed as a callback. It would
    // call one of its arguments, and those are not checked.
    const isListed = this.#isListedFunction(callback) && !CALLBACKS.has(this.#globalName(callback));
    return callback === undefined || isListed || this.#isOwnFunction(callback);
  }

  /** Whether the function may define this property. `#isSize` relies on `length` being a size. */
  #allowsName(property: Keyed, value: AnyNode | undefined): boolean {
    if (property.computed) return this.#hasNumericKey(property);
    const name = keyOf(property);
    if (name === "length") return this.#isSize(value);
    return name !== "__proto__" && !READING_METHODS.has(name) && !WRITING_METHODS.has(name);
  }

  #isListedFunction(node: AnyNode | undefined): boolean {
    return READING_FUNCTIONS.has(this.#globalName(node)) || this.#isOfMath(node);
  }

  #isOfMath(node: AnyNode | undefined): boolean {
    const [owner, name = ""] = this.#globalName(node).split(".");
    return owner === "Math" && Object.hasOwn(Math, name);
  }

  #isOwnFunction(node: AnyNode | undefined): boolean {
    return this.#always(node, (value) => value?.type.includes("Function") === true || this.#isOuter(value));
  }

  #isOuter(node: AnyNode | undefined): boolean {
    return node?.type === "Identifier" && !this.#variables.has(node) && this.#outer.includes(node.name);
  }

  #isOwnContainer(node: AnyNode | undefined): boolean {
    return this.#always(node, (value) => this.#createsContainer(value));
  }

  #createsContainer(node: AnyNode | undefined): boolean {
    if (node?.type !== "NewExpression") {
      return node?.type === "ArrayExpression" || node?.type === "ObjectExpression";
    }
    const name = this.#globalName(node.callee);
    return CONSTRUCTORS.has(name) || this.#isSize(node.arguments[0]);
  }

  #isSize(node: AnyNode | undefined): boolean {
    return this.#always(
      node,
      (value) => this.#isNumeric(value) || (value?.type === "MemberExpression" && nameOf(value) === "length"),
    );
  }

  #hasNumericKey(property: Keyed): boolean {
    return this.#isNumeric(keyNodeOf(property));
  }

  /**
   * Whether an expression is the result of arithmetic or of a comparison. Because `+` also joins strings, the
   * value may be a string that contains such a result. That is harmless as a property key: it can't equal
   * `buffer`, or any name in this module's lists.
   */
  #isNumeric(node: AnyNode | undefined): boolean {
    switch (node?.type) {
      case "Literal":
        return typeof node.value === "number";
      case "Identifier":
        return this.#numeric.has(this.#variables.get(node));
      case "CallExpression":
        return this.#isOfMath(node.callee);
      case "UpdateExpression":
        return true;
      case "UnaryExpression":
        return ["+", "-", "~"].includes(node.operator);
      case "BinaryExpression":
      case "AssignmentExpression":
        if (["=", "&&=", "||=", "??="].includes(node.operator)) return false;
        return !["+", "+="].includes(node.operator) ||
          this.#isNumeric(node.left) || this.#isNumeric(node.right);
      default:
        return false;
    }
  }

  /** Applies a test to an expression or, if that is a variable, to all values that it is ever given. */
  #always(node: AnyNode | undefined, test: Test): boolean {
    const writes = this.#writes.get(this.#variables.get(node));
    return writes === undefined ? test(node) : writes.every(({ value }) => test(value));
  }

  /** Returns the name of a global or of its property, such as `"Math.max"`; else an empty string. */
  #globalName(node: AnyNode | undefined): string {
    const member = node?.type === "MemberExpression" ? node : undefined;
    const root = member?.object ?? node;
    if (root?.type !== "Identifier" || this.#variables.has(root) || this.#isOuter(root)) return "";
    return member === undefined ? root.name : `${root.name}.${nameOf(member)}`;
  }
}
