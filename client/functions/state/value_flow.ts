/**
 * A points-to analysis of some of the program's files: it finds which objects each expression may give, and
 * so who reads and changes each of them, through aliases, calls, containers and closures.
 */

import type { AnyNode, CallExpression, NewExpression, TaggedTemplateExpression } from "acorn";
import {
  childrenOf,
  type ClassNode,
  type FunctionNode,
  hasInterpolatedKey,
  isClassNode,
  isFunctionNode,
  keyNodeOf,
  keyOf,
  type MaybeNode,
  specifierOf,
  stringOf,
} from "../../../analysis/functions/ast_helpers.ts";
import type { Binding } from "../../../analysis/functions/free_variables.ts";
import { runtime } from "../../../internal/js_runtime_compat.ts";
import {
  isExternal,
  isVariable,
  type ModuleOutline,
  type Referent,
  type Site,
  type Variable,
} from "../program/module_outline.ts";
import {
  type Arguments,
  Cell,
  compare,
  contentsOf,
  entriesOf,
  keep,
  note,
  PRIMITIVE,
  read,
  Runner,
  settle,
  type Step,
  Value,
  write,
} from "./abstract_heap.ts";
import {
  argumentOf,
  argumentsOf,
  arrayOf,
  type Call,
  callCommonMethod,
  callMethod,
  iterate,
  type Maker,
} from "./builtin_calls.ts";
import { Externals, GLOBAL, noteGetting } from "./external_calls.ts";

/** The variables of all calls of a function by one runner, or those of a top-level statement. */
interface Scope {
  readonly outer: Scope | undefined;
  readonly runner: Runner;
  readonly variables: Map<Binding, Value>;
  /** The function, and its value. */
  readonly owner?: AnyNode;
  readonly fn?: Value;
  /** What `this` may be. */
  readonly self: Cell;
  /** What the enclosing class extends. */
  readonly parents?: Cell | undefined;
  /** What the function returns or yields. */
  readonly results: Cell;
}

/** Where code is analysed. */
interface Frame {
  readonly file: ModuleOutline;
  readonly scope: Scope;
  readonly runner: Runner;
}

/** A call of one of the program's functions. It has no `nodes` if other code makes it. */
export type Invocation = Step & Pick<Arguments, "nodes">;

/** Tests for whether a module is the main one. */
const IS_MAIN = /^import\.meta\.main$|(?=.*import\.meta\.(?:url|filename)).*(?:argv|mainModule)/s;

/** The analysis of a set of files. All others count as external code. */
export class ValueFlow {
  /** The calls of each function. */
  readonly invocations: Map<AnyNode, Invocation[]> = new Map();
  readonly externals: Externals = new Externals(this.invocations);
  /** False if the analysis gave up, so that it may have missed anything. */
  isComplete = true;
  readonly #files: ReadonlySet<ModuleOutline>;
  readonly #blocks: ReadonlySet<AnyNode>;
  readonly #runners = new Map<AnyNode, Runner>();
  /** The instances of each variable that a statement declares. A top-level variable has one. */
  readonly #variables = new Map<Variable, Value[]>();
  /** The values that each function or class of the source has become. */
  readonly #functions = new Map<AnyNode, Value[]>();
  readonly #exposed = new Set<ModuleOutline>();
  readonly #importers = new Runner("callbacks");
  readonly #namespaces = new Map<ModuleOutline, Value>();
  readonly #thrown = Cell.of(PRIMITIVE);

  /** @param blocks The blocks whose statements get runners of their own, like those of a file. */
  constructor(files: ReadonlySet<ModuleOutline>, blocks: ReadonlySet<AnyNode>) {
    [this.#files, this.#blocks] = [files, blocks];
    this.#settle(() => {
      for (const file of files) {
        for (const node of file.program.body) {
          const runner = this.runnerOf({ file, node });
          const scope = {
            outer: undefined,
            runner,
            variables: new Map(),
            self: new Cell(),
            results: new Cell(),
          };
          this.#evaluate(node, { file, scope, runner });
        }
      }
    });
  }

  #settle(start: () => void): void {
    if (!this.isComplete) return;
    this.isComplete = false; // it stays so if the analysis throws
    this.isComplete = settle(start);
  }

  /** Whether a file is analysed. */
  has(file: ModuleOutline): boolean {
    return this.#files.has(file);
  }

  /** Returns the runner of a statement of a file, or of one of the `blocks`. */
  runnerOf({ file, node }: Site): Runner {
    if (!this.#runners.has(node)) this.#runners.set(node, new Runner("statement", { file, node }));
    return this.#runners.get(node) as Runner;
  }

  /** Returns the instances of a variable; none for a local one whose function nothing is seen to call. */
  instancesOf(variable: Variable): readonly Value[] {
    const isTopLevel = variable.file.variables.get(variable.name) === variable;
    if (isTopLevel && !this.#variables.has(variable)) {
      this.#variables.set(variable, [new Value("variable", this.runnerOf(variable))]);
    }
    return this.#variables.get(variable) ?? [];
  }

  /** Returns the values of a function or class of the source, or those that a variable holds. */
  valuesOf(site: Variable | Site): readonly Value[] {
    if (!("name" in site)) return this.#functions.get(site.node) ?? [];
    return this.instancesOf(site).flatMap((variable) => [...variable.field("").values]);
  }

  /**
   * Adds that tasks call a function or use a class with any arguments, unless the source shows their calls.
   */
  runAsTasks(site: Variable | Site): void {
    const { tasks, input } = this.externals;
    const calls = this.invocations.get("value" in site && site.value ? site.value : site.node);
    if (calls?.some(({ runner }) => runner.kind === "tasks")) return;
    this.#settle(() =>
      this.externals.callAll(Cell.of(...this.valuesOf(site)), { ...site, runner: tasks }, input)
    );
  }

  /** Adds that code without a file, as in a REPL, calls these functions and changes this data. */
  expose(values: readonly Value[], site: Site): void {
    const step = { ...site, runner: new Runner("callbacks") };
    for (const value of values) if (value.base.call === undefined) note(value, step, "write");
    this.#settle(() => this.externals.callAll(Cell.of(...values), step, this.externals.input));
  }

  /** Adds the worst that any importer of a file could do: it calls or changes all that it can get at. */
  exposeExports(file: ModuleOutline): void {
    if (this.#exposed.has(file)) return;
    this.#exposed.add(file);
    const step = { file, node: file.program, runner: this.#importers };
    const { outside } = this.externals;
    const args = { cells: [], rest: Cell.of(outside) };
    const got = new Cell();
    this.#settle(() => {
      got.add(outside.all).add(this.externals.named({ url: GLOBAL, path: [] }).all);
      for (const name of file.exportNames()) got.add(this.#valuesAt(file.exported(name), step));
      for (const from of file.stars) got.add(this.#valuesAt(file.importedFrom([from]), step));
      got.each((value) => {
        if (value === PRIMITIVE || value.base === outside) return;
        if (value.type === "namespace") got.add(read(value, "", step));
        else if (value.base.call === undefined) note(value, step, "write");
        else {
          got.add(
            value.base.call(
              value.base === value ? step : { ...step, runner: step.runner.twin },
              args.rest,
              args,
            ),
          );
        }
        got.add(contentsOf(value, value.base.all, step.runner)).add(value.base.prototypes);
      });
    });
    // A property on a function matters only if something reads one.
    for (const fn of got.values) if (fn.base.call && fn.base.accesses.length > 0) note(fn, step, "write");
  }

  #evaluate(node: MaybeNode, frame: Frame): Cell {
    if (!node) return new Cell();
    const { file, scope } = frame;
    const of = (inner: MaybeNode) => this.#evaluate(inner, frame);
    if (isFunctionNode(node) || isClassNode(node)) {
      const made = Cell.of(isClassNode(node) ? this.#class(node, frame) : this.#function(node, frame));
      if (node.type !== "FunctionExpression") this.#assign(node.id, made, stepAt(node, frame), frame);
      return made;
    }
    const step = stepAt(node, frame);
    switch (node.type) {
      case "Identifier":
        return this.#got(this.#readName(node, step, frame), step);
      case "MemberExpression": {
        const key = this.#keyOf(node, frame);
        return this.#got(of(node.object).map((object) => read(object, key, step)), step);
      }
      case "ThisExpression":
        return scope.self;
      case "Super":
        return Cell.of(scope.parents, scope.parents?.map((parent) => read(parent, "prototype", step)));
      case "CallExpression":
      case "NewExpression":
      case "TaggedTemplateExpression":
        return this.#got(this.#call(node, frame), step);
      case "ArrayExpression": {
        const array = step.create("Array");
        const hasSpread = node.elements.some((element) => element?.type === "SpreadElement");
        node.elements.forEach((element, i) => write(array, hasSpread ? "" : String(i), of(element), step));
        return Cell.of(array);
      }
      case "SpreadElement":
        return iterate(of(node.argument), step);
      case "ObjectExpression": {
        const object = step.create("object");
        for (const property of node.properties) {
          if (property.type === "Property") this.#define(object, property, frame);
          else write(object, "", of(property.argument).map((one) => entriesOf(one, step)), step);
        }
        return Cell.of(object);
      }
      case "VariableDeclarator":
        return this.#assign(node.id, node.init ? of(node.init) : Cell.of(PRIMITIVE), step, frame);
      case "AssignmentExpression": {
        const before = node.operator === "=" ? undefined : of(node.left);
        return Cell.of(before, this.#assign(node.left, of(node.right), step, frame));
      }
      case "UpdateExpression":
        return this.#assign(node.argument, Cell.of(PRIMITIVE), step, frame);
      case "UnaryExpression":
        if (node.operator !== "delete") break;
        return this.#assign(node.argument, Cell.of(PRIMITIVE), step, frame);
      case "BinaryExpression":
        this.#binary(node.operator, of(node.left), of(node.right), step);
        return Cell.of(PRIMITIVE);
      case "SwitchStatement":
        for (const { test } of node.cases) compare(of(test), step);
        break;
      case "LogicalExpression": {
        const outcome = outcomeOf(node.left, file);
        const isSkipped = outcome !== undefined && (node.operator === "&&") !== outcome;
        return Cell.of(
          outcome === undefined ? of(node.left) : PRIMITIVE,
          isSkipped ? undefined : of(node.right),
        );
      }
      case "IfStatement":
      case "ConditionalExpression": {
        const outcome = outcomeOf(node.test, file);
        if (outcome !== undefined) return of(outcome ? node.consequent : node.alternate);
        of(node.test);
        return Cell.of(of(node.consequent), of(node.alternate));
      }
      case "SequenceExpression":
        return node.expressions.map(of).at(-1) as Cell;
      case "AwaitExpression":
        return of(node.argument);
      case "ChainExpression":
        return of(node.expression);
      case "ReturnStatement":
        return scope.results.add(of(node.argument));
      case "YieldExpression":
        return scope.results.add(node.delegate ? iterate(of(node.argument), step) : of(node.argument));
      case "ThrowStatement":
        return this.#thrown.add(of(node.argument));
      case "CatchClause":
        this.#assign(node.param, this.#thrown, step, frame);
        return of(node.body);
      case "ForInStatement":
      case "ForOfStatement": {
        const entries = iterate(of(node.right), step);
        const target = node.left.type === "VariableDeclaration" ? node.left.declarations[0]?.id : node.left;
        this.#assign(target, node.type === "ForOfStatement" ? entries : Cell.of(PRIMITIVE), step, frame);
        return of(node.body);
      }
      case "BlockStatement":
        if (!this.#blocks.has(node) || frame.runner.kind === "tasks") break;
        frame.runner.does("fixes state", step);
        for (const statement of node.body) {
          const runner = this.runnerOf({ file, node: statement });
          frame.runner.include(runner);
          this.#evaluate(statement, { ...frame, runner });
        }
        return new Cell();
      case "ImportExpression": {
        const name = stringOf(node.source);
        return name === undefined ? of(node.source) : this.#valuesAt(file.importedFrom([name]), step);
      }
      case "ImportDeclaration": { // one without names is there to change its package
        const module = file.importedFrom([String(stringOf(specifierOf(node)))]);
        if (node.specifiers.length === 0 && isExternal(module)) {
          note(this.externals.named(module), step, "write");
        }
        return new Cell();
      }
      case "ExportDefaultDeclaration": {
        const [variable, values] = [file.variables.get("default"), of(node.declaration)];
        if (variable !== undefined) this.instancesOf(variable)[0]?.field("").add(values);
        return values;
      }
      case "ExportNamedDeclaration":
        return of(node.declaration);
      case "LabeledStatement":
        return of(node.body);
      case "MetaProperty": // a worker has another main module
        if (file.url === runtime.mainModule && keyOf(file.parentOf(node) as AnyNode) === "main") {
          frame.runner.does("varying", { file, node: file.parentOf(node) as AnyNode });
        }
        return Cell.of(PRIMITIVE);
      case "Literal":
      case "BreakStatement":
      case "ContinueStatement":
      case "ExportAllDeclaration":
        return Cell.of(PRIMITIVE);
    }
    childrenOf(node).forEach(of);
    return Cell.of(PRIMITIVE);
  }

  #got(values: Cell, step: Step): Cell {
    values.each((value) => noteGetting(value, step));
    return values;
  }

  #binary(operator: string, left: Cell, right: Cell, step: Step): void {
    const operands = childrenOf(step.node);
    const hasConstant = operands.some((one) =>
      one.type === "Literal" || step.file.textOf(one) === "undefined"
    );
    if (/^[!=]==?$/.test(operator) && !hasConstant) compare(Cell.of(left, right), step);
    if (operator === "in") right.each((object) => note(object, step, "read"));
    if (operator !== "instanceof") return;
    left.each((value) => {
      if (value.base === this.externals.input) right.each((type) => type.base.tested ??= step);
    });
  }

  /** Returns the name in a member access or a property; empty if it is computed. */
  #keyOf(node: AnyNode, frame: Frame): string {
    const key = keyNodeOf(node);
    if ("computed" in node && node.computed) this.#evaluate(key, frame);
    return key?.type === "PrivateIdentifier" ? `#${key.name}` : hasInterpolatedKey(node) ? "" : keyOf(node);
  }

  #readName(node: AnyNode & { readonly name: string }, step: Step, frame: Frame): Cell {
    const binding = frame.file.bindingOf(node);
    if (binding === undefined) {
      return node.name === "undefined"
        ? Cell.of(PRIMITIVE)
        : read(this.externals.named({ url: GLOBAL, path: [] }), node.name, step);
    }
    const isImport = binding.isTopLevel && frame.file.imports.has(node.name);
    return isImport
      ? this.#valuesAt(frame.file.named(node.name), step)
      : valueIn(this.#variable(binding, frame), step);
  }

  /** Returns the values of what another module exports. */
  #valuesAt(referent: Referent | undefined, step: Step): Cell {
    if (referent === undefined) return new Cell();
    if (isExternal(referent)) return Cell.of(this.externals.named(referent));
    if (isVariable(referent)) {
      return this.#files.has(referent.file)
        ? valueIn(this.instancesOf(referent)[0] as Value, step)
        : Cell.of(this.externals.named({ url: referent.file.url, path: [referent.name] }));
    }
    let namespace = this.#namespaces.get(referent);
    if (namespace === undefined) {
      this.#namespaces.set(referent, namespace = new Value("namespace"));
      const exported = (name: string) => {
        const found = referent.exported(name);
        const isAnalysed = isVariable(found) && this.#files.has(found.file);
        return isAnalysed ? this.instancesOf(found)[0]?.field("") : this.#valuesAt(found, step);
      };
      namespace.property = (key) => Cell.of(...(key === "" ? referent.exportNames() : [key]).map(exported));
    }
    return Cell.of(namespace);
  }

  #variable(binding: Binding, { file, scope: inner }: Frame): Value {
    const declared = binding.isTopLevel || this.#hasBlockIn(binding.owner)
      ? file.referentOf(binding)
      : undefined;
    if (binding.isTopLevel && isVariable(declared)) return this.instancesOf(declared)[0] as Value;
    const users: Scope[] = [];
    let scope = inner;
    for (
      ;
      scope.outer !== undefined && (!scope.owner || scope.owner !== binding.owner);
      scope = scope.outer
    ) {
      users.push(scope);
    }
    let variable = scope.variables.get(binding);
    if (variable === undefined) {
      const isInBlock = isVariable(declared) && scope.runner.kind !== "tasks" &&
        this.#blocks.has(file.parentOf(declared.node) as AnyNode);
      variable = new Value("variable", isInBlock ? this.runnerOf(declared) : scope.runner);
      scope.variables.set(binding, variable);
      if (isInBlock) this.#variables.set(declared, [...this.instancesOf(declared), variable]);
    }
    for (const { fn } of users) fn?.captured.add(variable);
    return variable;
  }

  #hasBlockIn(fn: AnyNode | undefined): boolean {
    return this.#blocks.values().some(({ start, end }) =>
      fn === undefined || (fn.start <= start && end <= fn.end)
    );
  }

  /** Assigns to a variable, a property or a pattern. Returns `values`. */
  #assign(target: MaybeNode, values: Cell, step: Step, frame: Frame): Cell {
    switch (target?.type) {
      case "Identifier": {
        const binding = frame.file.bindingOf(target);
        if (binding !== undefined) write(this.#variable(binding, frame), "", values, step);
        break;
      }
      case "MemberExpression": {
        const key = this.#keyOf(target, frame);
        this.#evaluate(target.object, frame).each((object) => {
          write(object, key, values, step);
          if (object.source?.url === GLOBAL && object.runner === undefined) {
            step.runner.does("writes globals", step);
          }
        });
        break;
      }
      case "ChainExpression":
        return this.#assign(target.expression, values, step, frame);
      case "AssignmentPattern":
        this.#assign(target.left, Cell.of(values, this.#evaluate(target.right, frame)), step, frame);
        break;
      case "RestElement":
        this.#assign(target.argument, Cell.of(arrayOf(values, stepAt(target, frame))), step, frame);
        break;
      case "ArrayPattern": {
        const at = stepAt(target, frame);
        target.elements.forEach((element, i) => {
          const index = element?.type === "RestElement" ? "" : String(i);
          const entries = values.map((one) =>
            one.type === "Array" ? read(one, index, at) : iterate(Cell.of(one), at)
          );
          this.#assign(element, entries, step, frame);
        });
        break;
      }
      case "ObjectPattern":
        for (const property of target.properties) {
          const at = stepAt(property, frame);
          const key = property.type === "Property" ? this.#keyOf(property, frame) : undefined;
          const parts = values.map((one) => key === undefined ? entriesOf(one, at) : read(one, key, at));
          this.#assign(
            property.type === "Property" ? property.value : property,
            this.#got(parts, at),
            step,
            frame,
          );
        }
    }
    return values;
  }

  /** Adds a property, a method or a field to an object. */
  #define(object: Value, member: AnyNode & { readonly value?: MaybeNode }, frame: Frame): void {
    const kind = "kind" in member ? member.kind : undefined;
    const values = (kind === "get" || kind === "set") && isFunctionNode(member.value)
      ? Cell.of(this.#function(member.value, frame, kind))
      : this.#evaluate(member.value, frame);
    keep(values, stepAt(member, frame));
    object.field(this.#keyOf(member, frame)).add(values);
  }

  /** Creates a function. `enter` analyses its code in a new frame, and returns what receives each call. */
  #callable(
    node: AnyNode,
    outer: Frame,
    type: string,
    enter: (frame: Frame) => (self: Cell, args: Arguments) => Cell,
  ): Value {
    const fn = new Value(type, outer.runner);
    const entered = new Map<Runner, ReturnType<typeof enter>>();
    this.#functions.set(node, [...this.#functions.get(node) ?? [], fn]);
    if (!this.invocations.has(node)) this.invocations.set(node, []);
    fn.call = (step, self, args) => {
      const { runner } = step;
      if (!entered.has(runner)) {
        const { parents, self: around } = outer.scope;
        const scope = { outer: outer.scope, runner, variables: new Map(), owner: node, fn, parents };
        const own = node.type === "ArrowFunctionExpression" ? around : new Cell();
        entered.set(runner, enter({ ...outer, runner, scope: { ...scope, self: own, results: new Cell() } }));
      }
      this.invocations.get(node)?.push({ ...step, ...args.nodes && { nodes: args.nodes } });
      return entered.get(runner)?.(self, args) as Cell;
    };
    return fn;
  }

  #function(node: FunctionNode, outer: Frame, type = "function"): Value {
    const isArrow = node.type === "ArrowFunctionExpression";
    const fn: Value = this.#callable(node, outer, type, (frame) => {
      const { scope, file } = frame;
      const parameters = node.params.map((pattern) =>
        this.#assign(pattern, new Cell(), stepAt(pattern, frame), frame)
      );
      const all = new Cell();
      const step = stepAt(node, frame);
      const name = isArrow || !file.textOf(node).includes("arguments") ? undefined : argumentsIn(node, file);
      this.#assign(name, Cell.of(arrayOf(all, step, "arguments")), step, frame);
      if (node.type === "FunctionExpression") this.#assign(node.id, Cell.of(fn), step, frame);
      const body = this.#evaluate(node.body, frame);
      scope.results.add(node.body.type === "BlockStatement" ? PRIMITIVE : body);
      if (node.generator) write(step.create("Generator"), "", scope.results, step);
      const result = node.generator ? Cell.of(step.create("Generator")) : scope.results;
      return (self, args) => {
        if (!isArrow) scope.self.add(self);
        if (name !== undefined) all.add(argumentsOf(args));
        parameters.forEach((cell, i) =>
          cell.add(node.params[i]?.type === "RestElement" ? argumentsOf(args, i) : argumentOf(args, i))
        );
        return result;
      };
    });
    if (
      /^(?:async\s+)?function\b/.test(outer.file.textOf(node)) &&
      (/\bthis\b/.test(outer.file.textOf(node)) || outer.file.code.includes(`${node.id?.name}.prototype`))
    ) {
      fn.field("prototype").add(new Value("object", outer.runner));
    }
    return fn;
  }

  #class(node: ClassNode, around: Frame): Value {
    const parents = this.#evaluate(node.superClass, around);
    const scope = { outer: around.scope, runner: around.runner, variables: new Map(), results: new Cell() };
    const frame = { ...around, scope: { ...scope, parents, self: new Cell() } };
    const prototype = new Value("object", around.runner);
    const members = node.body.body;
    const own = members.find((member) => member.type === "MethodDefinition" && member.kind === "constructor");
    const constructors = own?.type === "MethodDefinition" ? this.#evaluate(own.value, frame) : parents;
    const type = this.#callable(node, frame, "function", (inner) => {
      const step = stepAt(node, inner);
      // A call without an object is that of other code, which uses `new`.
      const instance = step.create("object");
      instance.prototypes.add(prototype);
      for (const member of members) {
        if (member.type !== "PropertyDefinition" || member.static) continue;
        const [key, values] = [this.#keyOf(member, inner), this.#evaluate(member.value, inner)];
        inner.scope.self.each((object) => write(object, key, values, stepAt(member, inner)));
      }
      return (given, args) => {
        const self = given.map((object) => object.type === "object" ? object : instance);
        inner.scope.self.add(self);
        constructors.each((fn) => fn.base.call?.(step, self, args));
        return self;
      };
    });
    frame.scope.self.add(type);
    type.prototypes.add(parents);
    type.field("prototype").add(prototype);
    type.field(" constructor").add(constructors);
    prototype.field("constructor").add(type);
    prototype.prototypes.add(
      parents.map((parent) => parent.type === "function" ? parent.field("prototype") : parent),
    );
    for (const member of members) {
      if (member.type === "StaticBlock") this.#evaluate(member, frame);
      else if (member.static) this.#define(type, member, frame);
      else if (member.type === "MethodDefinition" && member !== own) this.#define(prototype, member, frame);
    }
    return type;
  }

  #call(node: CallExpression | NewExpression | TaggedTemplateExpression, frame: Frame): Cell {
    const isTagged = node.type === "TaggedTemplateExpression";
    const [target, nodes] = isTagged
      ? [node.tag, [node.quasi, ...node.quasi.expressions]]
      : [node.callee, node.arguments];
    const callee = target.type === "ChainExpression" ? target.expression : target;
    const given = nodes.map((one) => this.#evaluate(one, frame));
    const spread = nodes.findIndex(({ type }) => type === "SpreadElement");
    const args = spread < 0
      ? { cells: given, nodes }
      : { cells: given.slice(0, spread), rest: Cell.of(...given.slice(spread)) };
    const method = callee.type === "MemberExpression" ? this.#keyOf(callee, frame) : "";
    const call: Call = {
      ...stepAt(node, frame),
      ...args,
      method,
      invoke: (functions, self, args) => functions.map((fn) => this.#invoke(fn, self, args, call)),
    };
    if (callee.type === "Super") {
      return call.invoke(frame.scope.parents ?? new Cell(), frame.scope.self, args);
    }
    if (node.type === "NewExpression") {
      const instance = call.create("object");
      return this.#evaluate(callee, frame).map((type) => {
        if (type.type !== "function") return this.#invoke(type, new Cell(), args, call);
        instance.prototypes.add(type.field("prototype"));
        return Cell.of(instance, this.#invoke(type, Cell.of(instance), args, call));
      });
    }
    if (callee.type !== "MemberExpression") {
      return call.invoke(this.#evaluate(callee, frame), Cell.of(PRIMITIVE), args);
    }
    const objects = this.#evaluate(callee.object, frame);
    const self = (object: Value) => callee.object.type === "Super" ? frame.scope.self : Cell.of(object);
    const common = callCommonMethod(objects, call);
    return Cell.of(
      common,
      objects.map((object) => {
        if (object.isBuiltIn || object === PRIMITIVE) {
          return this.#callBuiltIn(object, call, common !== undefined);
        }
        if (object.type === "external" && common !== undefined) {
          return undefined;
        }
        if (object.type === "external" && object.runner !== undefined) {
          return this.externals.call(object, call);
        }
        const methods = this.#got(read(object, method, call), call);
        // A method that it inherits from a built-in class, such as `Map`, acts on the object.
        const isInherited = (fn: Value) =>
          object.type === "object" && fn.source?.url === GLOBAL && fn.source.path[0] !== method;
        const inherited = object.chain.map((one) => one !== object && isInherited(one) ? object : undefined);
        return Cell.of(
          call.invoke(
            methods.map((fn) => isInherited(fn) && fn.source?.path.at(-1) === method ? undefined : fn),
            self(object),
            args,
          ),
          inherited.map(() => self(object).map((one) => callMethod(one, call))),
        );
      }),
    );
  }

  #callBuiltIn(object: Value, call: Call, isCommon: boolean): Cell | Value | undefined {
    if (isCommon) return undefined;
    const isEntry = object !== PRIMITIVE && /^\d*$/.test(call.method); // as in `steps[i](x)`
    return isEntry
      ? call.invoke(read(object, call.method, call), Cell.of(object), call)
      : callMethod(object, call);
  }

  #invoke(fn: Value, self: Cell, args: Arguments, call: Call): Cell | Value | undefined {
    if (fn.type === "external") {
      const isOfCall = args.cells === call.cells && !/^(?:call|apply)$/.test(call.method);
      return this.externals.call(fn, {
        ...call,
        rest: undefined,
        ...args,
        method: isOfCall && !fn.runner ? call.method : "",
      });
    }
    return fn.base.call?.(fn.base === fn ? call : { ...call, runner: call.runner.twin }, self, args);
  }
}

function stepAt(node: AnyNode, { file, runner }: Frame): Maker {
  let created: Map<string, Value> | undefined;
  const create = (type: string, label = "") => {
    const id = `${type} ${label}`;
    if (!created?.has(id)) (created ??= new Map()).set(id, new Value(type, runner));
    return created?.get(id) as Value;
  };
  return { file, node, runner, create };
}

function valueIn(variable: Value, step: Step): Cell {
  note(variable, step, "read");
  return contentsOf(variable, variable.field(""), step.runner);
}

/** Returns an identifier of the object `arguments` of a function, if it uses that. */
function argumentsIn(fn: FunctionNode, file: ModuleOutline): AnyNode | undefined {
  const search = (node: AnyNode): AnyNode | undefined => {
    const binding = file.bindingOf(node);
    if (binding?.name === "arguments" && binding.owner === fn) return node;
    return childrenOf(node).values().map(search).find(Boolean);
  };
  return search(fn.body);
}

/** Returns the value of a test for the main module in any other module; undefined for other tests. */
function outcomeOf(test: AnyNode, file: ModuleOutline): boolean | undefined {
  if (file.url === runtime.mainModule || !file.textOf(test).includes("import.meta")) return undefined;
  if (test.type === "UnaryExpression" && test.operator === "!") {
    const outcome = outcomeOf(test.argument, file);
    return outcome === undefined ? undefined : !outcome;
  }
  if (test.type === "LogicalExpression" && test.operator !== "??") {
    const [left, right] = [test.left, test.right].map((part) => outcomeOf(part, file) === false);
    return (test.operator === "&&" ? left || right : left && right) ? false : undefined;
  }
  if (!IS_MAIN.test(file.textOf(test))) return undefined;
  return test.type === "BinaryExpression" && test.operator.startsWith("!");
}
