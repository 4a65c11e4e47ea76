/**
 * Finds the names that a function uses without declaring them, by scope analysis of an ESTree syntax tree.
 */

import type {
  AnyNode,
  BlockStatement,
  ForInStatement,
  ForOfStatement,
  ForStatement,
  Identifier,
  ImportExpression,
  Program,
  StaticBlock,
  UnaryExpression,
} from "acorn";
import {
  childrenOf,
  type ClassNode,
  type FunctionNode,
  isFunctionNode,
  type MaybeNode,
  stringOf,
} from "./ast_helpers.ts";

/** An occurrence of an identifier. */
export interface NameUse {
  /** The name. */
  readonly name: string;
  /** Offset in the parsed source. */
  readonly start: number;
}

/** Names on which a function depends outside itself. */
export interface Dependencies {
  /** Names that the function does not declare, each once, at its first use. Globals are among them. */
  readonly free: readonly NameUse[];
  /**
   * Undeclared names used as the operand of `typeof`. Since `typeof` does not throw for an undeclared name,
   * such a name is in `free` only if it is also used in another way.
   */
  readonly tested: readonly NameUse[];
  /** `this`, `super`, `import.meta` and relative imports, which can't work on a worker. */
  readonly bound: readonly NameUse[];
}

/** Analyses a function expression or arrow function. */
export function findDependencies(fn: FunctionNode): Dependencies {
  const analysis = new Analysis();
  analysis.function(fn, undefined, false);
  return { free: [...analysis.free.values()], tested: analysis.tested, bound: analysis.bound };
}

/** Returns the names that a statement uses, except those that a block or function within it declares. */
export function outerNamesOf(statement: AnyNode): ReadonlyMap<string, NameUse> {
  const analysis = new Analysis();
  analysis.visit(statement, new Scope(undefined));
  return analysis.free;
}

/** Returns the source offsets of the identifiers that no scope of the module `program` declares. */
export function globalsUsedIn(program: Program): ReadonlySet<number> {
  const analysis = new Analysis();
  analysis.module(program);
  return new Set([...analysis.freeStarts, ...analysis.tested.map(({ start }) => start)]);
}

/** Maps each identifier in a function, except globals, to a string that identifies its variable. */
export function resolveVariables(fn: FunctionNode): ReadonlyMap<AnyNode, string> {
  const variables = new Map<AnyNode, string>();
  const numbers = new Map<Scope, number>();
  new Analysis((name, scope) => {
    if (!numbers.has(scope)) numbers.set(scope, numbers.size);
    variables.set(name, `${name.name} ${numbers.get(scope)}`);
  }).function(fn, undefined, false);
  return variables;
}

/** A variable, parameter or import of a module. */
export interface Binding {
  readonly name: string;
  /** Whether the module's top level declares it. */
  readonly isTopLevel: boolean;
  /** The function of which each call has its own, if there is one. */
  readonly owner: FunctionNode | undefined;
  /** The identifiers that declare it or refer to it. */
  readonly identifiers: Identifier[];
}

/** Maps each identifier of a module, except globals, to its binding. */
export function resolveBindings(program: Program): ReadonlyMap<AnyNode, Binding> {
  const bindings = new Map<AnyNode, Binding>();
  const byScope = new Map<Scope, Map<string, Binding>>();
  new Analysis((identifier, scope) => {
    const { name } = identifier;
    const own = byScope.get(scope) ?? new Map<string, Binding>();
    const binding = own.get(name) ??
      { name, isTopLevel: scope.parent === undefined, owner: scope.owner, identifiers: [] };
    byScope.set(scope, own.set(name, binding));
    binding.identifiers.push(identifier);
    bindings.set(identifier, binding);
  }).module(program);
  return bindings;
}

class Scope {
  readonly names = new Set<string>();
  readonly parent: Scope | undefined;
  /** Whether `this` belongs to something inside the analysed function. */
  readonly hasThis: boolean;
  /** The innermost function that the scope belongs to. */
  readonly owner: FunctionNode | undefined;

  constructor(parent: Scope | undefined, hasThis: boolean = parent?.hasThis ?? false, owner?: FunctionNode) {
    this.parent = parent;
    this.owner = owner ?? parent?.owner;
    this.hasThis = hasThis;
  }

  /** Returns the scope that declares a name. */
  find(name: string): Scope | undefined {
    return this.names.has(name) ? this : this.parent?.find(name);
  }
}

class Analysis {
  readonly free = new Map<string, NameUse>();
  /** The offsets of all uses of the names in `free`. */
  readonly freeStarts: number[] = [];
  readonly tested: NameUse[] = [];
  readonly bound: NameUse[] = [];
  readonly #onVariable: ((name: Identifier, scope: Scope) => void) | undefined;

  /** @param onVariable Gets each name of a variable, with the scope that declares it. */
  constructor(onVariable?: (name: Identifier, scope: Scope) => void) {
    this.#onVariable = onVariable;
  }

  /**
   * Analyses a function. `hasThisValue` is true if the function's `this` is valid on a worker. An arrow
   * function ignores the flag, and uses that of the enclosing scope.
   */
  function(node: FunctionNode, outer: Scope | undefined, hasThisValue: boolean): void {
    const isArrow = node.type === "ArrowFunctionExpression";
    let around = outer;
    if (node.type === "FunctionExpression" && node.id) {
      around = new Scope(outer);
      declarePattern(node.id, around);
    }
    if (this.#onVariable !== undefined && around !== undefined) this.#child(node.id, around);
    const scope = new Scope(around, isArrow ? around?.hasThis ?? false : hasThisValue, node);
    if (!isArrow) scope.names.add("arguments");
    const { params, body } = node;
    for (const param of params) declarePattern(param, scope);
    for (const param of params) this.visit(param, scope);
    if (body.type === "BlockStatement") this.#body(body, scope);
    else this.visit(body, scope);
  }

  /** Analyses a module or script. */
  module(program: Program): void {
    const scope = new Scope(undefined);
    const statements = program.body;
    for (const statement of statements) {
      if (statement.type !== "ImportDeclaration") continue;
      for (const { local } of statement.specifiers) declarePattern(local, scope);
    }
    // exported declarations
    declareStatements(statements.flatMap((one) => "declaration" in one ? one.declaration ?? [] : []), scope);
    this.#body(program, scope);
  }

  /** Visits a node that is not a function. */
  visit(node: AnyNode, scope: Scope): void {
    if (isFunctionNode(node)) return this.function(node, scope, true);
    switch (node.type) {
      case "Identifier":
        return this.#use(node, scope);
      case "ThisExpression":
        if (!scope.hasThis) this.#bind("this", node);
        return;
      case "Super":
        if (!scope.hasThis) this.#bind("super", node);
        return;
      case "MetaProperty":
        if (node.meta.name === "import") this.#bind("import.meta", node);
        return;
      case "ImportExpression":
        return this.#import(node, scope);
      case "UnaryExpression":
        return this.#unary(node, scope);
      case "MemberExpression": // a name is a use of a variable only if it is computed
        if (node.computed) this.visit(node.property, scope);
        return this.visit(node.object, scope);
      case "Property":
      case "MethodDefinition":
      case "PropertyDefinition":
        if (node.computed) this.visit(node.key, scope);
        // The initializer of a field is a function: its `this` is the instance.
        return this.#child(node.value, node.type === "PropertyDefinition" ? new Scope(scope, true) : scope);
      case "LabeledStatement":
        return this.#child(node.body, scope);
      case "BreakStatement":
      case "ContinueStatement":
        return;
      case "ClassDeclaration":
      case "ClassExpression":
        return this.#class(node, scope);
      case "StaticBlock":
        return this.#body(node, new Scope(scope, true));
      case "BlockStatement":
        return this.#block(node.body, scope);
      case "SwitchStatement":
        this.#child(node.discriminant, scope);
        return this.#block(node.cases, scope);
      case "ForStatement":
      case "ForInStatement":
      case "ForOfStatement":
        return this.#for(node, scope);
      case "CatchClause": {
        const inside = new Scope(scope);
        declarePattern(node.param, inside);
        return this.#children(node, inside);
      }
      default:
        return this.#children(node, scope);
    }
  }

  #use(node: Identifier, scope: Scope): void {
    const { name } = node;
    const declaring = scope.find(name);
    if (declaring !== undefined) return this.#onVariable?.(node, declaring);
    this.freeStarts.push(node.start);
    if (!this.free.has(name)) this.free.set(name, { name, start: node.start });
  }

  #unary({ operator, argument }: UnaryExpression, scope: Scope): void {
    if (operator === "typeof" && argument.type === "Identifier" && scope.find(argument.name) === undefined) {
      this.tested.push({ name: argument.name, start: argument.start });
    } else this.visit(argument, scope);
  }

  #bind(name: string, node: AnyNode): void {
    this.bound.push({ name, start: node.start });
  }

  #import(node: ImportExpression, scope: Scope): void {
    const [whole, start] = [stringOf(node.source), startOf(node.source)];
    if (whole === undefined ? /^\.\.?\//.test(start) : /^\.{0,2}\//.test(whole)) {
      this.#bind(`import("${whole ?? `${start}…`}")`, node);
    }
    this.#children(node, scope);
  }

  #class(node: ClassNode, scope: Scope): void {
    const inside = new Scope(scope);
    // The name in a declared class is always that class, so it can share the variable of the outer scope.
    const isDeclared = node.type === "ClassDeclaration" && scope.names.has(node.id?.name ?? "");
    if (!isDeclared) declarePattern(node.id, inside);
    this.#child(node.id, inside);
    this.#child(node.superClass, inside);
    this.#child(node.body, inside);
  }

  #body(node: BlockStatement | StaticBlock | Program, scope: Scope): void {
    const statements = node.body;
    for (const statement of statements) hoistVars(statement, scope);
    declareStatements(statements, scope);
    for (const statement of statements) this.visit(statement, scope);
  }

  #block(statements: readonly AnyNode[], scope: Scope): void {
    const inside = new Scope(scope);
    declareStatements(statements, inside);
    for (const statement of statements) {
      if (statement.type === "SwitchCase") declareStatements(statement.consequent, inside);
    }
    for (const statement of statements) this.visit(statement, inside);
  }

  #for(node: ForStatement | ForInStatement | ForOfStatement, scope: Scope): void {
    const inside = new Scope(scope);
    const head = node.type === "ForStatement" ? node.init : node.left;
    if (head) declareStatements([head], inside);
    this.#children(node, inside);
  }

  #child(node: MaybeNode, scope: Scope): void {
    if (node) this.visit(node, scope);
  }

  #children(node: AnyNode, scope: Scope): void {
    for (const child of childrenOf(node)) this.visit(child, scope);
  }
}

/** Adds the names that the statements of a block declare in that block. */
function declareStatements(statements: readonly AnyNode[], scope: Scope): void {
  for (const statement of statements) {
    if (statement.type === "FunctionDeclaration" || statement.type === "ClassDeclaration") {
      declarePattern(statement.id, scope);
    } else if (statement.type === "VariableDeclaration" && statement.kind !== "var") {
      for (const declarator of statement.declarations) {
        declarePattern(declarator.id, scope);
      }
    }
  }
}

/** Adds the names that `var` declares in a subtree, except in functions and in static blocks of classes. */
function hoistVars(node: AnyNode, scope: Scope): void {
  if (isFunctionNode(node) || node.type === "StaticBlock") return;
  if (node.type === "VariableDeclaration" && node.kind === "var") {
    for (const declarator of node.declarations) declarePattern(declarator.id, scope);
  }
  for (const child of childrenOf(node)) hoistVars(child, scope);
}

/** Returns the variables that a pattern declares, or assigns to. */
export function namesInPattern(pattern: MaybeNode): ReadonlySet<string> {
  const scope = new Scope(undefined);
  declarePattern(pattern, scope);
  return scope.names;
}

/** Adds the names that a binding pattern declares. */
function declarePattern(pattern: MaybeNode, scope: Scope): void {
  switch (pattern?.type) {
    case "Identifier":
      scope.names.add(pattern.name);
      break;
    case "ObjectPattern":
      for (const property of pattern.properties) {
        declarePattern(property.type === "Property" ? property.value : property, scope);
      }
      break;
    case "ArrayPattern":
      for (const element of pattern.elements) declarePattern(element, scope);
      break;
    case "RestElement":
      declarePattern(pattern.argument, scope);
      break;
    case "AssignmentPattern":
      declarePattern(pattern.left, scope);
      break;
  }
}

/** Returns the text with which a computed string is known to begin; empty if there is none. */
function startOf(node: AnyNode): string {
  if (node.type === "TemplateLiteral") return node.quasis[0]?.value.cooked ?? "";
  return node.type === "BinaryExpression" && node.operator === "+"
    ? startOf(node.left)
    : stringOf(node) ?? "";
}
