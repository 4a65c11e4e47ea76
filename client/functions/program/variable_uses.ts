/** Lists where the code of a file reads, writes and calls top-level variables, its own or imported ones. */

import { runtime } from "../../../internal/js_runtime_compat.ts";
import { writesOf } from "../../../analysis/functions/assignment_targets.ts";
import {
  asNode,
  childrenOf,
  keyOf,
  nodesIn,
  nodesOf,
  type SyntaxNode,
} from "../../../analysis/functions/ast_helpers.ts";
import { type ModuleVariables, resolveModuleVariables } from "../../../analysis/functions/free_variables.ts";
import { isCode, isVariable, Outline, type Place, type Variable } from "./module_outline.ts";

/** Where a use stands within its top-level statement. */
interface Context {
  /** When it runs: with the statement, in a function that the statement passes to a call, or later. */
  readonly when: "now" | "callback" | "later";
  /** The name of the outermost method or property that it is in. */
  readonly member?: string;
  /** Whether it is, or is in, a function that is given to this package, and so runs on workers. */
  readonly isSent?: boolean;
}

/** One use of a place. The root `"this"` stands for the object of the method. */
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

const finders = new WeakMap<Outline, UseFinder>();

function finderOf(file: Outline): UseFinder {
  let finder = finders.get(file);
  if (finder === undefined) finders.set(file, finder = new UseFinder(file));
  return finder;
}

/** Returns the uses in a top-level statement or declaration. The same use is always the same object. */
export function usesIn(file: Outline, node: SyntaxNode): readonly Use[] {
  return finderOf(file).usesIn(node);
}

/** Returns the uses in the declaration of a variable. */
export function usesOf({ file, declaration }: Variable): readonly Use[] {
  return usesIn(file, declaration);
}

/** Returns all uses in a file. */
export function allUses(file: Outline): Use[] {
  return [
    ...file.statements.flatMap((node) => usesIn(file, node)),
    ...file.variables.values().flatMap(usesOf),
  ];
}

/** Returns the place that an expression of a file is, if it is one. */
export function placeAt(file: Outline, node: SyntaxNode | undefined): Place | undefined {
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
  const callee = asNode(unwrapped(value)?.["callee"]);
  return callee && finderOf(file).placeOf(callee);
}

function unwrapped(node: SyntaxNode | undefined): SyntaxNode | undefined {
  if (node?.type === "AwaitExpression") return unwrapped(asNode(node["argument"]));
  return node?.type === "ChainExpression" ? unwrapped(asNode(node["expression"])) : node;
}

/** Returns a property of a place. */
export function inside({ root, path }: Place, name: string): Place | undefined {
  return root instanceof Outline && name !== "" ? root.exported(name) : { root, path: [...path, name] };
}

class UseFinder {
  readonly #file: Outline;
  readonly #variables: ModuleVariables;
  /** The variables that are declared as a place, as in `const { limits } = settings`. */
  readonly aliases = new Map<string, Place>();
  readonly #parameters: ReadonlySet<string>;
  readonly #effects = new Map<SyntaxNode, Use["effect"]>();
  readonly #known = new Map<SyntaxNode, readonly Use[]>();
  #uses: Use[] = [];

  constructor(file: Outline) {
    this.#file = file;
    this.#variables = resolveModuleVariables(file.program);
    const declarators = nodesIn(file.program).filter(({ kind }) => kind === "const")
      .flatMap(({ declarations }) => nodesOf(declarations)).sort((a, b) => a.start - b.start);
    for (const { id, init } of declarators) this.#alias(asNode(id), this.placeOf(asNode(init), true));
    const parameters = nodesIn(file.program).flatMap(({ params }) => nodesOf(params)).flatMap(nodesIn);
    this.#parameters = new Set(parameters.flatMap((node) => this.#variables.locals.get(node) ?? []));
    const topLevel = new Set(file.statements);
    for (const node of nodesIn(file.program)) {
      const result = asNode(
        node.type === "ExpressionStatement"
          ? node["expression"]
          : node["expression"] === true && node["body"],
      );
      const call = firstCallIn(result);
      const isMethod = asNode(call?.["callee"])?.type === "MemberExpression" &&
        result?.type !== "AwaitExpression";
      // An arrow function may also be called for its result, so only the surest names count there.
      const counts = node.type === "ExpressionStatement" ||
        SURE_EFFECT.test(keyOf(asNode(call?.["callee"]) ?? node));
      if (call && counts) {
        this.#effects.set(call, isMethod && topLevel.has(node) ? "top-level method" : "other");
      }
    }
  }

  #alias(pattern: SyntaxNode | undefined, place: Place | undefined): void {
    if (pattern === undefined || place === undefined) return;
    if (pattern.type === "Identifier") this.aliases.set(this.#idOf(pattern), place);
    for (const property of nodesOf(pattern["properties"])) {
      this.#alias(asNode(property["value"]), inside(place, keyOf(property)));
    }
  }

  #idOf(name: SyntaxNode): string {
    return this.#variables.locals.get(name) ?? String(name["name"]);
  }

  /** @param seesThrough Whether an alias stands for the object that it was given, and not for itself. */
  placeOf(expression: SyntaxNode | undefined, seesThrough = false): Place | undefined {
    const node = unwrapped(expression);
    switch (node?.type) {
      case "ThisExpression":
        return { root: "this", path: [] };
      case "ImportExpression":
        return this.#file.linked([String(asNode(node["source"])?.["value"])]);
      case "MemberExpression": {
        const object = this.placeOf(asNode(node["object"]), seesThrough);
        return object && inside(object, isInterpolated(node) ? "" : keyOf(node));
      }
      case "Identifier": {
        const [name, isLocal] = [String(node["name"]), this.#variables.locals.has(node)];
        const alias = this.aliases.get(this.#idOf(node));
        if (isLocal || (alias !== undefined && (seesThrough || alias.root instanceof Outline))) return alias;
        return this.#file.named(name) ?? { root: name, path: [] };
      }
      default:
        return undefined;
    }
  }

  usesIn(node: SyntaxNode): readonly Use[] {
    if (!this.#known.has(node)) {
      this.#known.set(node, this.#uses = []);
      this.#visit(node, { when: "now" });
    }
    return this.#known.get(node) as readonly Use[];
  }

  #visit(node: SyntaxNode, context: Context): void {
    const visitAll = (nodes: readonly unknown[], inner = context) =>
      nodes.forEach((child) => asNode(child) && this.#visit(child as SyntaxNode, inner));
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
        return visitAll([node["right"]]);
      case "UnaryExpression":
        if (node["operator"] !== "delete") break;
        return this.#write(node["argument"] as SyntaxNode, node, context);
      case "VariableDeclarator":
        return visitAll([...defaultsIn(asNode(node["id"])), node["init"]]);
      case "Property":
      case "MethodDefinition":
      case "PropertyDefinition": {
        const isDeferred = node.type === "PropertyDefinition" && node["static"] !== true;
        const inner = { member: isDeferred ? "constructor" : keyOf(node), ...context };
        visitAll(node["computed"] === true ? [node["key"]] : []);
        return visitAll([node["value"]], isDeferred ? { ...inner, when: "later" } : inner);
      }
      case "IfStatement":
      case "ConditionalExpression":
      case "LogicalExpression": {
        const test = (node["test"] ?? node["left"]) as SyntaxNode;
        const outcome = this.#outcomeOf(test);
        if (outcome === undefined) break;
        if (node.type !== "LogicalExpression") return visitAll([node[outcome ? "consequent" : "alternate"]]);
        return visitAll((node["operator"] === "&&") === outcome ? [node["right"]] : []);
      }
    }
    if (!isCode(node)) return visitAll(childrenOf(node));
    const parts = [node["superClass"], ...nodesOf(node["params"]).flatMap(defaultsIn), node["body"]];
    visitAll(parts, node.type.startsWith("Class") ? context : { ...context, when: "later" });
  }

  /** Returns the value of a test for the main module in any other module; undefined for other tests. */
  #outcomeOf(test: SyntaxNode): boolean | undefined {
    if (this.#file.url === runtime.mainModule) return undefined;
    const { operator, argument, left, right } = test;
    const outcomeOf = (part: unknown) => this.#outcomeOf(part as SyntaxNode);
    if (operator === "!") {
      return ((outcome) => outcome === undefined ? undefined : !outcome)(outcomeOf(argument));
    }
    if (operator === "&&") return outcomeOf(left) === false || outcomeOf(right) === false ? false : undefined;
    if (operator === "||") return outcomeOf(left) === false && outcomeOf(right) === false ? false : undefined;
    if (!IS_MAIN.test(this.#textOf(test))) return undefined;
    return operator === "!==" || operator === "!=";
  }

  #textOf(node: SyntaxNode): string {
    return this.#file.code.slice(node.start, node.end);
  }

  /** Adds the use of a chain of properties, and the uses in its computed names. */
  #use(node: SyntaxNode, kind: Use["kind"], context: Context & Pick<Use, "isSetting" | "effect">): void {
    const place = this.placeOf(node, kind === "call" || (kind === "write" && node.type !== "Identifier"));
    if (place !== undefined) {
      this.#uses.push({ ...place, ...context, kind, start: node.start, end: node.end });
    }
    context = { ...context, effect: undefined };
    let part = unwrapped(node) as SyntaxNode;
    for (; part.type === "MemberExpression"; part = unwrapped(asNode(part["object"])) as SyntaxNode) {
      if (part["computed"] === true) this.#visit(part["property"] as SyntaxNode, context);
    }
    if (part.type !== "Identifier") this.#visit(part, context);
  }

  #write(target: SyntaxNode, assignment: SyntaxNode, context: Context): void {
    const value = assignment["operator"] === "=" ? asNode(assignment["right"]) : undefined;
    const isSetting = value !== undefined &&
      nodesIn(value).some((node) => this.#parameters.has(this.#variables.locals.get(node) ?? ""));
    this.#use(target, "write", { ...context, isSetting });
    if (value === undefined) this.#use(target, "read", context);
  }

  #call(call: SyntaxNode, context: Context): void {
    const [callee, args] = [unwrapped(asNode(call["callee"])) as SyntaxNode, nodesOf(call["arguments"])];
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
      : MUTATOR.test(method) && this.#containerOf(callee["object"] as SyntaxNode);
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
    // Unlike the `map` of an array, that of a client has a second argument.
    const sends = SENDS.test(name) || (method === "map" && args.length > 1);
    for (const arg of args) {
      const isSent = sends && (isCode(arg) || /^(?:Identifier|Member|Object)/.test(arg.type));
      const inner = isSent ? { ...context, isSent } : context;
      if (isCode(arg)) this.#callback(arg, inner);
      else this.#visit(arg, inner);
    }
  }

  #callback(fn: SyntaxNode, context: Context): void {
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
  #containerOf(object: SyntaxNode): Place | undefined {
    const place = this.placeOf(object, true);
    if (!isVariable(place?.root)) return String(place?.root).match(/^(?:this$|file:)/) ? place : undefined;
    const maker = makerOf(place.root)?.root;
    const isForeign = typeof maker === "string" && (maker === "Deno" || !/^[A-Z]\w*$/.test(maker));
    return isForeign ? undefined : place;
  }
}

/** Returns the first call in a chain such as `a.use(x).use(y)`, which may be awaited. */
function firstCallIn(expression: SyntaxNode | undefined): SyntaxNode | undefined {
  let call: SyntaxNode | undefined;
  for (let at = unwrapped(expression); at !== undefined; at = asNode(at["callee"] ?? at["object"])) {
    if (at.type === "CallExpression") call = at;
  }
  return call;
}

function isInterpolated(member: SyntaxNode): boolean {
  return nodesOf(asNode(member["property"])?.["expressions"]).length > 0;
}

/** Returns the default values in a pattern. */
function defaultsIn(pattern: SyntaxNode | undefined): unknown[] {
  return (pattern ? nodesIn(pattern) : []).filter(({ type }) => type === "AssignmentPattern")
    .map(({ right }) => right);
}
