/**
 * Finds the names that a function uses without declaring them, by scope analysis of an ESTree syntax tree.
 */

import { asNode, childrenOf, nodesOf, type SyntaxNode } from "./ast_helpers.ts";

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
export function findDependencies(fn: SyntaxNode): Dependencies {
  const analysis = new Analysis();
  analysis.function(fn, undefined, false);
  return { free: [...analysis.free.values()], tested: analysis.tested, bound: analysis.bound };
}

/** Returns the names that a statement uses, except those that a block or function within it declares. */
export function outerNamesOf(statement: SyntaxNode): ReadonlyMap<string, NameUse> {
  const analysis = new Analysis();
  analysis.visit(statement, new Scope(undefined));
  return analysis.free;
}

/** Returns the source offsets of the identifiers that no scope of the module `program` declares. */
export function globalsUsedIn(program: SyntaxNode): ReadonlySet<number> {
  const analysis = new Analysis();
  analysis.module(program);
  return new Set([...analysis.freeStarts, ...analysis.tested.map(({ start }) => start)]);
}

/** Maps each identifier in a function, except globals, to a string that identifies its variable. */
export function resolveVariables(fn: SyntaxNode): ReadonlyMap<SyntaxNode, string> {
  const variables = new Map<SyntaxNode, string>();
  const numbers = new Map<Scope, number>();
  new Analysis((name, scope) => {
    if (!numbers.has(scope)) numbers.set(scope, numbers.size);
    variables.set(name, `${name["name"]} ${numbers.get(scope)}`);
  }).function(fn, undefined, false);
  return variables;
}

/** The variables that the identifiers of a module refer to. An identifier that is a global is in neither. */
export interface ModuleVariables {
  /** The identifiers of top-level variables and imports. */
  readonly topLevel: ReadonlySet<SyntaxNode>;
  /** For each identifier of an inner variable, a string that identifies the variable. */
  readonly locals: ReadonlyMap<SyntaxNode, string>;
}

/** Resolves the identifiers of a module. */
export function resolveModuleVariables(program: SyntaxNode): ModuleVariables {
  const [topLevel, locals] = [new Set<SyntaxNode>(), new Map<SyntaxNode, string>()];
  const numbers = new Map<Scope, number>();
  new Analysis((name, scope) => {
    if (scope.parent === undefined) return void topLevel.add(name);
    if (!numbers.has(scope)) numbers.set(scope, numbers.size);
    locals.set(name, `${name["name"]} ${numbers.get(scope)}`);
  }).module(program);
  return { topLevel, locals };
}

class Scope {
  readonly names = new Set<string>();
  readonly parent: Scope | undefined;
  /** Whether `this` belongs to something inside the analysed function. */
  readonly hasThis: boolean;

  constructor(parent: Scope | undefined, hasThis: boolean = parent?.hasThis ?? false) {
    this.parent = parent;
    this.hasThis = hasThis;
  }

  /** Returns the scope that declares a name. */
  find(name: string): Scope | undefined {
    return this.names.has(name) ? this : this.parent?.find(name);
  }
}

const FUNCTIONS: ReadonlySet<string> = new Set([
  "FunctionDeclaration",
  "FunctionExpression",
  "ArrowFunctionExpression",
]);

class Analysis {
  readonly free = new Map<string, NameUse>();
  /** The offsets of all uses of the names in `free`. */
  readonly freeStarts: number[] = [];
  readonly tested: NameUse[] = [];
  readonly bound: NameUse[] = [];
  readonly #onVariable: ((name: SyntaxNode, scope: Scope) => void) | undefined;

  /** @param onVariable Gets each name of a variable, with the scope that declares it. */
  constructor(onVariable?: (name: SyntaxNode, scope: Scope) => void) {
    this.#onVariable = onVariable;
  }

  /**
   * Analyses a function. `hasThisValue` is true if the function's `this` is valid on a worker. An arrow
   * function ignores the flag, and uses that of the enclosing scope.
   */
  function(node: SyntaxNode, outer: Scope | undefined, hasThisValue: boolean): void {
    const isArrow = node.type === "ArrowFunctionExpression";
    let around = outer;
    if (node.type === "FunctionExpression" && asNode(node["id"]) !== undefined) {
      around = new Scope(outer);
      declarePattern(asNode(node["id"]), around);
    }
    if (this.#onVariable !== undefined && around !== undefined) this.#child(node["id"], around);
    const scope = new Scope(around, isArrow ? around?.hasThis ?? false : hasThisValue);
    if (!isArrow) scope.names.add("arguments");
    const params = nodesOf(node["params"]);
    for (const param of params) declarePattern(param, scope);
    for (const param of params) this.visit(param, scope);
    const body = asNode(node["body"]);
    if (body?.type === "BlockStatement") this.#body(body, scope);
    else if (body !== undefined) this.visit(body, scope);
  }

  /** Analyses a module or script. */
  module(program: SyntaxNode): void {
    const scope = new Scope(undefined);
    const statements = nodesOf(program["body"]);
    for (const statement of statements) {
      if (statement.type !== "ImportDeclaration") continue;
      for (const { local } of nodesOf(statement["specifiers"])) declarePattern(asNode(local), scope);
    }
    // exported declarations
    declareStatements(statements.flatMap(({ declaration }) => asNode(declaration) ?? []), scope);
    this.#body(program, scope);
  }

  /** Visits a node that is not a function. */
  visit(node: SyntaxNode, scope: Scope): void {
    if (FUNCTIONS.has(node.type)) return this.function(node, scope, true);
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
        if (asNode(node["meta"])?.["name"] === "import") this.#bind("import.meta", node);
        return;
      case "ImportExpression":
        return this.#import(node, scope);
      case "UnaryExpression":
        return this.#unary(node, scope);
      case "MemberExpression":
        return this.#named(node, "object", "property", undefined, scope);
      case "Property":
        return this.#named(node, "value", "key", undefined, scope);
      case "MethodDefinition":
        return this.#named(node, "value", "key", undefined, scope);
      case "PropertyDefinition": // an initializer is a function: its `this` is the instance
        return this.#named(node, "value", "key", new Scope(scope, true), scope);
      case "LabeledStatement":
        return this.#child(node["body"], scope);
      case "BreakStatement":
      case "ContinueStatement":
        return;
      case "ClassDeclaration":
      case "ClassExpression":
        return this.#class(node, scope);
      case "StaticBlock":
        return this.#body(node, new Scope(scope, true));
      case "BlockStatement":
        return this.#block(nodesOf(node["body"]), scope);
      case "SwitchStatement":
        this.#child(node["discriminant"], scope);
        return this.#block(nodesOf(node["cases"]), scope);
      case "ForStatement":
      case "ForInStatement":
      case "ForOfStatement":
        return this.#for(node, scope);
      case "CatchClause": {
        const inside = new Scope(scope);
        declarePattern(asNode(node["param"]), inside);
        return this.#children(node, inside);
      }
      default:
        return this.#children(node, scope);
    }
  }

  #use(node: SyntaxNode, scope: Scope): void {
    const name = String(node["name"]);
    const declaring = scope.find(name);
    if (declaring !== undefined) return this.#onVariable?.(node, declaring);
    this.freeStarts.push(node.start);
    if (!this.free.has(name)) this.free.set(name, { name, start: node.start });
  }

  #unary(node: SyntaxNode, scope: Scope): void {
    const argument = asNode(node["argument"]) as SyntaxNode;
    const name = String(argument["name"]);
    const isTest = node["operator"] === "typeof" && argument.type === "Identifier";
    if (isTest && scope.find(name) === undefined) this.tested.push({ name, start: argument.start });
    else this.visit(argument, scope);
  }

  #bind(name: string, node: SyntaxNode): void {
    this.bound.push({ name, start: node.start });
  }

  #import(node: SyntaxNode, scope: Scope): void {
    const specifier = asNode(node["source"])?.["value"];
    if (typeof specifier === "string" && /^\.{0,2}\//.test(specifier)) {
      this.#bind(`import("${specifier}")`, node);
    }
    this.#children(node, scope);
  }

  /** Visits a member access or property definition. Its name is a variable use only if it is computed. */
  #named(node: SyntaxNode, value: string, name: string, inside: Scope | undefined, scope: Scope): void {
    if (node["computed"] === true) this.#child(node[name], scope);
    this.#child(node[value], inside ?? scope);
  }

  #class(node: SyntaxNode, scope: Scope): void {
    const inside = new Scope(scope);
    declarePattern(asNode(node["id"]), inside);
    this.#child(node["superClass"], inside);
    this.#child(node["body"], inside);
  }

  #body(node: SyntaxNode, scope: Scope): void {
    const statements = nodesOf(node["body"]);
    for (const statement of statements) hoistVars(statement, scope);
    declareStatements(statements, scope);
    for (const statement of statements) this.visit(statement, scope);
  }

  #block(statements: readonly SyntaxNode[], scope: Scope): void {
    const inside = new Scope(scope);
    declareStatements(statements, inside);
    for (const statement of statements) {
      if (statement.type === "SwitchCase") declareStatements(nodesOf(statement["consequent"]), inside);
    }
    for (const statement of statements) this.visit(statement, inside);
  }

  #for(node: SyntaxNode, scope: Scope): void {
    const inside = new Scope(scope);
    const head = asNode(node["init"]) ?? asNode(node["left"]);
    if (head !== undefined) declareStatements([head], inside);
    this.#children(node, inside);
  }

  #child(value: unknown, scope: Scope): void {
    const node = asNode(value);
    if (node !== undefined) this.visit(node, scope);
  }

  #children(node: SyntaxNode, scope: Scope): void {
    for (const child of childrenOf(node)) this.visit(child, scope);
  }
}

/** Adds the names that the statements of a block declare in that block. */
function declareStatements(statements: readonly SyntaxNode[], scope: Scope): void {
  for (const statement of statements) {
    if (statement.type === "FunctionDeclaration" || statement.type === "ClassDeclaration") {
      declarePattern(asNode(statement["id"]), scope);
    } else if (statement.type === "VariableDeclaration" && statement["kind"] !== "var") {
      for (const declarator of nodesOf(statement["declarations"])) {
        declarePattern(asNode(declarator["id"]), scope);
      }
    }
  }
}

/** Adds the names that `var` declares in a subtree, except in functions and in static blocks of classes. */
function hoistVars(node: SyntaxNode, scope: Scope): void {
  if (FUNCTIONS.has(node.type) || node.type === "StaticBlock") return;
  if (node.type === "VariableDeclaration" && node["kind"] === "var") {
    for (const declarator of nodesOf(node["declarations"])) declarePattern(asNode(declarator["id"]), scope);
  }
  for (const child of childrenOf(node)) hoistVars(child, scope);
}

/** Returns the variables that a pattern declares, or assigns to. */
export function namesInPattern(pattern: SyntaxNode | undefined): ReadonlySet<string> {
  const scope = new Scope(undefined);
  declarePattern(pattern, scope);
  return scope.names;
}

/** Adds the names that a binding pattern declares. */
function declarePattern(pattern: SyntaxNode | undefined, scope: Scope): void {
  switch (pattern?.type) {
    case "Identifier":
      scope.names.add(String(pattern["name"]));
      break;
    case "ObjectPattern":
      for (const property of nodesOf(pattern["properties"])) {
        declarePattern(property.type === "Property" ? asNode(property["value"]) : property, scope);
      }
      break;
    case "ArrayPattern":
      for (const element of nodesOf(pattern["elements"])) declarePattern(element, scope);
      break;
    case "RestElement":
      declarePattern(asNode(pattern["argument"]), scope);
      break;
    case "AssignmentPattern":
      declarePattern(asNode(pattern["left"]), scope);
      break;
  }
}
