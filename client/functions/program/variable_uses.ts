/** Lists where the code of a file reads, writes and calls top-level variables, its own or imported ones. */

import type { AnyNode, CallExpression, Identifier, NewExpression, Pattern } from "acorn";
import { runtime } from "../../../internal/js_runtime_compat.ts";
import { writesOf } from "../../../analysis/functions/assignment_targets.ts";
import { type ModuleVariables, resolveModuleVariables } from "../../../analysis/functions/free_variables.ts";
import { isCode, isVariable, ModuleOutline, type Place, type Variable } from "./module_outline.ts";
import {
  childrenOf,
  type FunctionNode,
  hasInterpolatedKey,
  isCall,
  isClassNode,
  isFunctionNode,
  keyOf,
  literalOf,
  type MaybeNode,
  nodesIn,
} from "../../../analysis/functions/ast_helpers.ts";

/** Where a use stands within its top-level statement. */
interface Context {
  /** When it runs: with the statement, in a function that the statement passes to a call, or later. */
  readonly when: "now" | "callback" | "later";
  /** The name of the outermost method or property that it is in. */
  readonly member?: string;
  /** Whether it is, or is in, a function that is given to this package, and so runs on workers. */
  readonly isSent?: boolean;
}

/**
 * One use of a place. The root `"this"` stands for the object of the method, and `"argument 0"` for the first
 * argument of the top-level function.
 */
export interface Use extends Place, Context {
  readonly kind: "read" | "call" | "write";
  /** Its offsets in the file. */
  readonly start: number;
  readonly end: number;
  /** Whether it is a plain assignment of something that a parameter gives. */
  readonly isSetting?: boolean;
  /** Present for a call that seems to be made for its effect, as its result is dropped. */
  readonly effect?: "top-level method" | "other" | undefined;
}

/** A place in a package, a built-in module or a JSON file. Its path begins with the name of an export. */
export interface ExternalPlace extends Place {
  readonly root: string;
}

/** Methods with which arrays, typed arrays, maps, sets and dates change themselves. */
const MUTATOR =
  /^(?:push|pop|shift|unshift|splice|sort|reverse|fill|copyWithin|add|append|delete|clear|set(?:UTC|Full|Month|Date|Hours|Minutes|Time)?\w*)$/;
/** Functions that change their first argument. */
const CHANGES_ARGUMENT = /^(?:Object\.(?:assign|definePropert(?:y|ies))|Reflect\.(?:set|\w+Property))$/;
/** Those of lodash and its like. */
const UTILITIES = /^(?:npm|jsr):(?:lodash|underscore|@?es-toolkit)/;
const CHANGES_FIRST = /^(?:assign|defaults|extend|fill|merge|pull|remove|reverse|set|unset|update)/;
/** Functions and methods of this package that send their arguments to workers. */
const SENDS =
  /(?:^|\.)(?:submit|delayed|closure|actor|registerClass|registerPlugin)$|client\w*\.(?:run|map\w*)$/i;
const SURE_EFFECT = /^(?:config(?:ure)?|extend|set|setOptions|use)$/;
/** Tests for whether a module is the main one. */
const IS_MAIN = /^import\.meta\.main$|(?=.*import\.meta\.(?:url|filename)).*(?:argv|mainModule)/s;

const finders = new WeakMap<ModuleOutline, UseFinder>();

function finderOf(file: ModuleOutline): UseFinder {
  let finder = finders.get(file);
  if (finder === undefined) finders.set(file, finder = new UseFinder(file));
  return finder;
}

/** Returns the uses in a top-level statement or declaration. The same use is always the same object. */
export function usesIn(file: ModuleOutline, node: AnyNode): readonly Use[] {
  return finderOf(file).usesIn(node);
}

/** Returns the uses in the declaration of a variable. */
export function usesOf({ file, declaration }: Variable): readonly Use[] {
  return usesIn(file, declaration);
}

/** Returns all uses in a file. */
export function allUses(file: ModuleOutline): Use[] {
  return [
    ...file.statements.flatMap((node) => usesIn(file, node)),
    ...file.variables.values().flatMap(usesOf),
  ];
}

/** Returns the place that an expression of a file is, if it is one. */
export function placeAt(file: ModuleOutline, node: AnyNode | undefined): Place | undefined {
  return finderOf(file).placeOf(node);
}

/** Follows a place through aliases. Returns undefined unless it ends outside of the program's code. */
export function externalPlaceOf(start: Place): ExternalPlace | undefined {
  const seen = new Set<Variable>();
  let place: Place | undefined = start;
  while (isVariable(place?.root) && !seen.has(place.root)) {
    const { root, path }: Place & { root: Variable } = place as Place & { root: Variable };
    seen.add(root);
    place = path.reduce((at, name) => at && inside(at, name), finderOf(root.file).aliases.get(root.name));
  }
  const { root, path = [] } = place ?? {};
  return typeof root === "string" && root.includes(":") ? { root, path } : undefined;
}

/** Returns what the initial value of a variable is made by, if it is the result of a call or of `new`. */
export function makerOf({ file, value }: Variable): Place | undefined {
  const call = value && unwrapped(value);
  return isCall(call) ? finderOf(file).placeOf(call.callee) : undefined;
}

function unwrapped(node: AnyNode): AnyNode {
  if (node.type === "AwaitExpression") return unwrapped(node.argument);
  return node.type === "ChainExpression" ? unwrapped(node.expression) : node;
}

/** Returns a property of a place. */
export function inside({ root, path }: Place, name: string): Place | undefined {
  return root instanceof ModuleOutline && name !== "" ? root.exported(name) : { root, path: [...path, name] };
}

class UseFinder {
  readonly #file: ModuleOutline;
  readonly #variables: ModuleVariables;
  /** The variables that are declared as a place, as in `const { limits } = settings`. */
  readonly aliases = new Map<string, Place>();
  readonly #parameters: ReadonlySet<string>;
  readonly #effects = new Map<AnyNode, Use["effect"]>();
  readonly #known = new Map<AnyNode, readonly Use[]>();
  #uses: Use[] = [];

  constructor(file: ModuleOutline) {
    this.#file = file;
    this.#variables = resolveModuleVariables(file.program);
    for (const { value } of file.variables.values()) if (isFunctionNode(value)) this.#aliasParameters(value);
    const declarators = nodesIn(file.program)
      .flatMap((node) =>
        node.type === "VariableDeclaration" && node.kind === "const" ? node.declarations : []
      )
      .sort((a, b) => a.start - b.start);
    for (const { id, init } of declarators) this.#alias(id, this.placeOf(init, true));
    const parameters = nodesIn(file.program).filter(isFunctionNode).flatMap(({ params }) => params).flatMap(
      nodesIn,
    );
    this.#parameters = new Set(parameters.flatMap((node) => this.#variables.locals.get(node) ?? []));
    const topLevel = new Set(file.statements);
    for (const node of nodesIn(file.program)) {
      const isStatement = node.type === "ExpressionStatement";
      const result = isStatement ? node.expression : isFunctionNode(node) ? node.body : undefined;
      const call = firstCallIn(result);
      if (call === undefined) continue;
      const isMethod = call.callee.type === "MemberExpression" && result?.type !== "AwaitExpression";
      // An arrow function may also be called for its result, so only the surest names count there.
      if (isStatement || SURE_EFFECT.test(keyOf(call.callee))) {
        this.#effects.set(call, isMethod && topLevel.has(node) ? "top-level method" : "other");
      }
    }
  }

  /** Lets the parameters of a function stand for its arguments, except those that it assigns to. */
  #aliasParameters(fn: FunctionNode): void {
    fn.params.forEach((parameter, i) => {
      const pattern = parameter.type === "AssignmentPattern" ? parameter.left : parameter;
      this.#alias(pattern, { root: `argument ${i}`, path: [] });
    });
    for (const { target } of nodesIn(fn.body).flatMap(writesOf)) {
      if (target.type === "Identifier") this.aliases.delete(this.#variables.locals.get(target) ?? "");
    }
  }

  #alias(pattern: Pattern, place: Place | undefined): void {
    if (place === undefined) return;
    if (pattern.type === "Identifier") this.aliases.set(this.#idOf(pattern), place);
    for (const property of pattern.type === "ObjectPattern" ? pattern.properties : []) {
      if (property.type === "Property") this.#alias(property.value, inside(place, keyOf(property)));
    }
  }

  #idOf(name: Identifier): string {
    return this.#variables.locals.get(name) ?? name.name;
  }

  /** @param seesThrough Whether an alias stands for the object that it was given, and not for itself. */
  placeOf(expression: MaybeNode, seesThrough = false): Place | undefined {
    const node = expression && unwrapped(expression);
    switch (node?.type) {
      case "ThisExpression":
        return { root: "this", path: [] };
      case "ImportExpression":
        return this.#file.importedFrom([String(literalOf(node.source))]);
      case "MemberExpression": {
        const object = this.placeOf(node.object, seesThrough);
        return object && inside(object, hasInterpolatedKey(node) ? "" : keyOf(node));
      }
      case "Identifier": {
        const [name, isLocal] = [node.name, this.#variables.locals.has(node)];
        const alias = this.aliases.get(this.#idOf(node));
        if (isLocal || (alias !== undefined && (seesThrough || alias.root instanceof ModuleOutline))) {
          return alias;
        }
        return this.#file.named(name) ?? { root: name, path: [] };
      }
      default:
        return undefined;
    }
  }

  usesIn(node: AnyNode): readonly Use[] {
    if (!this.#known.has(node)) {
      const outer = this.#uses; // a call needs the uses of its function
      this.#known.set(node, this.#uses = []);
      this.#visit(node, { when: "now" });
      this.#uses = outer;
    }
    return this.#known.get(node) as readonly Use[];
  }

  #visit(node: AnyNode, context: Context): void {
    const visitAll = (nodes: readonly MaybeNode[], inner = context) =>
      nodes.forEach((child) => child && this.#visit(child, inner));
    switch (node.type) {
      case "Identifier":
      case "MemberExpression":
        return this.#use(node, "read", context);
      case "CallExpression":
      case "NewExpression":
        return this.#call(node, context);
      case "AssignmentExpression":
      case "UpdateExpression":
        for (const { target } of writesOf(node)) this.#write(target, node, context);
        return visitAll(node.type === "AssignmentExpression" ? [node.right] : []);
      case "UnaryExpression":
        if (node.operator !== "delete") break;
        return this.#write(node.argument, node, context);
      case "VariableDeclarator":
        return visitAll([...defaultsIn(node.id), node.init]);
      case "Property":
      case "MethodDefinition":
      case "PropertyDefinition": {
        const isDeferred = node.type === "PropertyDefinition" && !node.static;
        const inner = { member: isDeferred ? "constructor" : keyOf(node), ...context };
        visitAll(node.computed ? [node.key] : []);
        return visitAll([node.value], isDeferred ? { ...inner, when: "later" } : inner);
      }
      case "IfStatement":
      case "ConditionalExpression":
      case "LogicalExpression": {
        const test = node.type === "LogicalExpression" ? node.left : node.test;
        const outcome = this.#outcomeOf(test);
        if (outcome === undefined) break;
        if (node.type !== "LogicalExpression") return visitAll([outcome ? node.consequent : node.alternate]);
        return visitAll((node.operator === "&&") === outcome ? [node.right] : []);
      }
    }
    if (isClassNode(node)) return visitAll([node.superClass, node.body]);
    if (!isFunctionNode(node)) return visitAll(childrenOf(node));
    visitAll([...node.params.flatMap(defaultsIn), node.body], { ...context, when: "later" });
  }

  /** Returns the value of a test for the main module in any other module; undefined for other tests. */
  #outcomeOf(test: AnyNode): boolean | undefined {
    if (this.#file.url === runtime.mainModule) return undefined;
    if (test.type === "UnaryExpression" && test.operator === "!") {
      const outcome = this.#outcomeOf(test.argument);
      return outcome === undefined ? undefined : !outcome;
    }
    if (test.type === "LogicalExpression" && test.operator !== "??") {
      const [left, right] = [test.left, test.right].map((part) => this.#outcomeOf(part) === false);
      return (test.operator === "&&" ? left || right : left && right) ? false : undefined;
    }
    if (!IS_MAIN.test(this.#textOf(test))) return undefined;
    return test.type === "BinaryExpression" && (test.operator === "!==" || test.operator === "!=");
  }

  #textOf(node: AnyNode): string {
    return this.#file.code.slice(node.start, node.end);
  }

  /** Adds the use of a chain of properties, and the uses in its computed names. */
  #use(node: AnyNode, kind: Use["kind"], context: Context & Pick<Use, "isSetting" | "effect">): void {
    const place = this.placeOf(node, kind === "call" || (kind === "write" && node.type !== "Identifier"));
    if (place !== undefined) {
      this.#uses.push({ ...place, ...context, kind, start: node.start, end: node.end });
    }
    context = { ...context, effect: undefined };
    let part = unwrapped(node);
    for (; part.type === "MemberExpression"; part = unwrapped(part.object)) {
      if (part.computed) this.#visit(part.property, context);
    }
    if (part.type !== "Identifier") this.#visit(part, context);
  }

  #write(target: AnyNode, assignment: AnyNode, context: Context): void {
    const value = assignment.type === "AssignmentExpression" && assignment.operator === "="
      ? assignment.right
      : undefined;
    const isSetting = value !== undefined &&
      nodesIn(value).some((node) => this.#parameters.has(this.#variables.locals.get(node) ?? ""));
    this.#use(target, "write", { ...context, isSetting });
    if (value === undefined) this.#use(target, "read", context);
  }

  #call(call: CallExpression | NewExpression, context: Context): void {
    const [callee, args] = [unwrapped(call.callee), call.arguments];
    const name = isCode(callee) ? "" : this.#textOf(callee);
    const method = callee.type === "MemberExpression" ? keyOf(callee) : "";
    if (isCode(callee)) this.#callback(callee, context);
    const called = this.placeOf(callee, true);
    const isUtility = UTILITIES.test(String(called?.root)) && CHANGES_FIRST.test(called?.path.at(-1) ?? "");
    if (!isCode(callee)) {
      this.#use(callee, "call", { ...context, effect: isUtility ? undefined : this.#effects.get(call) });
    }
    const changed = isUtility || CHANGES_ARGUMENT.test(name)
      ? this.placeOf(args[0], true)
      : callee.type === "MemberExpression" && MUTATOR.test(method) && this.#containerOf(callee.object);
    if (changed) {
      this.#uses.push({
        ...changed,
        ...context,
        path: [...changed.path, ""],
        kind: "write",
        start: callee.start,
        end: callee.end,
      });
    }
    if (isVariable(called?.root) && called.path.length === 0) {
      this.#writeArguments(called.root, call, context);
    }
    // Unlike the `map` of an array, that of a client has a second argument.
    const sends = SENDS.test(name) || (method === "map" && args.length > 1);
    for (const arg of args) {
      const isSent = sends && (isCode(arg) || /^(?:Identifier|Member|Object)/.test(arg.type));
      const inner = isSent ? { ...context, isSent } : context;
      if (isCode(arg)) this.#callback(arg, inner);
      else this.#visit(arg, inner);
    }
  }

  /** Adds the writes that a function of the program makes to the objects that a call passes to it. */
  #writeArguments(callee: Variable, call: CallExpression | NewExpression, context: Context): void {
    if (!isFunctionNode(callee.value)) return;
    call.arguments.forEach((arg, i) => {
      const given = this.placeOf(arg, true);
      if (given === undefined) return;
      const writes = usesOf(callee).filter(({ root, kind }) => root === `argument ${i}` && kind === "write");
      for (const { path, isSetting = false } of writes) {
        const place = path.reduce<Place | undefined>((at, name) => at && inside(at, name), given);
        if (place === undefined) continue;
        this.#uses.push({ ...place, ...context, kind: "write", isSetting, start: arg.start, end: arg.end });
      }
    });
  }

  #callback(fn: AnyNode, context: Context): void {
    const first = this.#uses.length;
    this.#visit(fn, context);
    if (context.when === "later") return;
    for (let i = first; i < this.#uses.length; i++) {
      this.#uses[i] = { ...this.#uses[i] as Use, when: "callback" };
    }
  }

  /**
   * Returns the place of an object that may be a built-in container. The `set` or `delete` of a package's
   * object, such as a database, often changes something outside the program.
   */
  #containerOf(object: AnyNode): Place | undefined {
    const place = this.placeOf(object, true);
    if (!isVariable(place?.root)) {
      return String(place?.root).match(/^(?:this$|argument |file:)/) ? place : undefined;
    }
    const maker = makerOf(place.root)?.root;
    const isForeign = typeof maker === "string" && (maker === "Deno" || !/^[A-Z]\w*$/.test(maker));
    return isForeign ? undefined : place;
  }
}

/** Returns the first call in a chain such as `a.use(x).use(y)`, which may be awaited. */
function firstCallIn(expression: AnyNode | undefined): CallExpression | undefined {
  let call: CallExpression | undefined;
  let at = expression && unwrapped(expression);
  while (isCall(at) || at?.type === "MemberExpression") {
    if (at.type === "CallExpression") call = at;
    at = isCall(at) ? at.callee : at.object;
  }
  return call;
}

/** Returns the default values in a pattern. */
function defaultsIn(pattern: Pattern): AnyNode[] {
  return nodesIn(pattern).flatMap((node) => node.type === "AssignmentPattern" ? node.right : []);
}
