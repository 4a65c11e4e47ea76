/**
 * The rule for a function's state: a worker may rebuild a declaration from its source only if that gives what
 * the program has. So for the declaration and for all that it reaches:
 *
 * - The initializer has no effect, and reads nothing that differs between runs.
 * - Nothing changes it but such statements, which are then rebuilt too, and tasks that use it as a cache.
 *
 * Only the source decides, so this needs no permission but to read the program's files. In doubt, the answer
 * is no.
 */

import type { AnyNode } from "acorn";
import { identifierOf, idOf, isCall, nameOf } from "../../../analysis/functions/ast_helpers.ts";
import { findCommandLine } from "../../../analysis/functions/command_line.ts";
import { runtime } from "../../../internal/js_runtime_compat.ts";
import {
  type External,
  isExternal,
  isVariable,
  type ModuleOutline,
  outlineOf,
  type Site,
  type Variable,
} from "../program/module_outline.ts";
import { type Access, PRIMITIVE, type Runner, type Value } from "./abstract_heap.ts";
import { completesFill, findNonCacheWrite, functionAround } from "./cache_writes.ts";
import { GLOBAL, homeOf, OWN, RESIZES } from "./external_calls.ts";
import { importersOf, programRoots } from "./importers.ts";
import { changesDespiteResult } from "./package_calls.ts";
import { Reach, withImports } from "./reached_code.ts";
import { ValueFlow } from "./value_flow.ts";

/** What is to be rebuilt: a variable, a function or class that has none, or a part of a package. */
export type Root = Variable | Site | External;

/** The code that a worker must run to have a root. */
export interface Recipe {
  readonly root: Root;
  /** The statements that configure something. */
  readonly configuration: readonly Site[];
  /** Those of them that configure a package. */
  readonly ofPackages: ReadonlySet<AnyNode>;
  readonly reach: Reach;
  /** The reached files that the program loads at its start, in the order in which they run. */
  readonly order: readonly ModuleOutline[];
  /** The files whose top level has no other effect, so that they are imported as they are. */
  readonly wholeFiles: ReadonlySet<ModuleOutline>;
  /** The variables that tasks assign to. */
  readonly assigned: ReadonlySet<Variable>;
  /** Whether tasks fill a cache in it. */
  readonly hasCache: boolean;
}

/** Why a root can't be rebuilt. */
export interface Obstacle {
  readonly reason:
    | "local" // it needs a parameter, or the variable of a loop
    | "unparsed"
    | "too large"
    | "effect"
    | "varying"
    | "command line"
    | "unknown call" // the program calls a package, which may be a setting or an effect
    | "program changes"
    | "task changes"
    | "cache is read"
    | "draws"
    | "compared";
  /** The variable or package that is in the way. */
  readonly name: string;
  /** The code that is in the way. */
  readonly site: Site | undefined;
  /** For a change that workers could repeat but for a variable that it needs: that variable. */
  readonly input?: string;
  /** For an unknown call: whether it would count as a change even if its result were kept. */
  readonly isChange?: boolean;
}

/** The outcome of the rule. */
export interface Verdict {
  readonly recipe?: Recipe;
  readonly obstacle?: Obstacle;
  /** Whether a module computes the root itself from the environment. Such a value may be a secret. */
  readonly isFromEnvironment: boolean;
}

/** Maximum number of entries in `flows`. */
const FLOWS_MAX = 4;
/** The latest analyses, by their files and blocks. */
const flows = new Map<string, ValueFlow>();

/**
 * Applies the rule.
 *
 * @param user The function that is sent, if that is not the root. It may use the root in any way.
 */
export function judge(root: Root, user?: Site): Verdict {
  try {
    // Most state can't be reached from outside its file. That spares analysing a large program around it.
    const first = new Judgement(root, user, "assumed").verdict();
    const isFinal = /^(?:local|unparsed|too large)?$/.test(first.obstacle?.reason ?? "");
    return isFinal ? first : new Judgement(root, user, "analysed").verdict();
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    return { obstacle: TOO_LARGE, isFromEnvironment: false }; // its syntax is nested deeper than the stack
  }
}

/** Returns the code that some roots and statements need. */
export function reachOf(roots: readonly Root[], statements: readonly Site[] = []): Reach {
  const reach = new Reach();
  for (const root of roots) {
    if (isExternal(root)) reach.packages.add(homeOf(root.url));
    else if ("name" in root) reach.addStatement(root);
    else reach.addNamesOf(root);
  }
  for (const statement of statements) reach.addStatement(statement);
  return reach;
}

/** The application of the rule to one root. It starts again whenever it finds more code to include. */
class Judgement {
  readonly #root: Root;
  readonly #user: Site | undefined;
  readonly #assumesImporters: boolean;
  readonly #reach: Reach;
  readonly #configuration: Site[] = [];
  /** The files that are analysed although they neither are reached nor import what is. */
  readonly #others = new Set<ModuleOutline>();
  /** For each statement that only a setting needs: that setting, as the obstacle if it can't be repeated. */
  readonly #settings = new Map<AnyNode, Obstacle>();
  readonly #ofPackages = new Set<AnyNode>();
  readonly #assigned = new Set<Variable>();
  #flow!: ValueFlow;
  #whole = new Set<ModuleOutline>();
  #hasCache = false;

  /** @param importers Whether the files that import the reached ones are assumed to do the worst. */
  constructor(root: Root, user: Site | undefined, importers: "assumed" | "analysed") {
    this.#assumesImporters = importers === "assumed";
    [this.#root, this.#user, this.#reach] = [root, user, reachOf([root])];
    if (user !== undefined) this.#others.add(user.file);
  }

  verdict(): Verdict {
    let obstacle: Obstacle | undefined;
    for (let size = -1; size !== (size = this.#reach.statements.length + this.#others.size);) {
      const { unreachable } = this.#reach;
      if (unreachable !== undefined) {
        return { obstacle: { ...unreachable, site: unreachable }, isFromEnvironment: false };
      }
      this.#analyse();
      obstacle = this.#flow.isComplete ? this.#findImpure() ?? this.#findChanged() : TOO_LARGE;
      if (obstacle !== undefined) break;
    }
    const isFromEnvironment = this.#isFromEnvironment(this.#root);
    if (obstacle !== undefined) return { obstacle, isFromEnvironment };
    const order = this.#loadedWith().filter((file) => this.#reach.files.has(file));
    const [root, reach, wholeFiles, assigned] = [this.#root, this.#reach, this.#whole, this.#assigned];
    const [configuration, ofPackages, hasCache] = [this.#configuration, this.#ofPackages, this.#hasCache];
    return {
      recipe: { root, configuration, ofPackages, reach, order, wholeFiles, assigned, hasCache },
      isFromEnvironment,
    };
  }

  /** Returns the analysed files that are sure to have run, in their order. */
  #loadedWith(): ModuleOutline[] {
    const roots = programRoots().flatMap((url) => outlineOf(url) ?? []);
    // A module that the program imports later has run too, if the root comes from it.
    const own = isExternal(this.#root) ? [] : [this.#root.file];
    return withImports([...roots, ...own], (file) => this.#flow.has(file));
  }

  #analyse(): void {
    const { files: reached, packages, statements } = this.#reach;
    const names = [...packages].filter((name) => name !== OWN && !name.startsWith("node:"));
    const importers = this.#assumesImporters
      ? importersOf(names, "direct")
      : importersOf([...reached.keys().map(({ url }) => url), ...names], "all");
    const exposed = this.#assumesImporters ? [...reached.keys(), ...importers] : [];
    const files = new Set([...reached.keys(), ...importers, ...this.#others]);
    const parents = statements.map(({ file, node }) => file.parentOf(node) as AnyNode);
    const blocks = new Set(parents.filter(({ type }) => type !== "Program"));
    const key = [
      ...files.values().map(({ url }) => url),
      ...statements.map(blockIdOf),
      ...exposed.map(({ url }) => `exposed:${url}`),
    ];
    const id = [...new Set(key)].sort().join(" ");
    if (flows.size >= FLOWS_MAX && !flows.has(id)) flows.clear();
    if (!flows.has(id)) flows.set(id, new ValueFlow(files, blocks));
    const flow = this.#flow = flows.get(id) as ValueFlow;
    for (const site of [this.#user ?? this.#root, ...statements]) {
      if (!isExternal(site)) this.#ensureRun(site);
    }
    const task = this.#user ?? this.#root;
    if (!isExternal(task)) flow.runAsTasks(task);
    for (const file of exposed) flow.exposeExports(file);
    for (const file of runtime.isRepl ? reached.keys() : []) {
      const exported = file.exportNames().map((name) => file.exported(name)).filter(isVariable);
      const values = exported.filter((one) => one !== this.#root).flatMap((one) => flow.valuesOf(one));
      flow.expose(values, { file, node: file.program });
    }
    this.#whole = new Set(withImports(reached.keys().filter((file) => this.#isWhole(file))));
  }

  /** Whether importing a file has no effect. One that is not analysed yet will be in the next round. */
  #isWhole(file: ModuleOutline): boolean {
    let isWhole = true;
    withImports([file], (one) => {
      if (isWhole && !this.#flow.has(one) && one.url !== runtime.mainModule) this.#others.add(one);
      return isWhole &&= this.#hasNoEffect(one);
    });
    return isWhole;
  }

  /** Calls the function around a site, if the analysis has not seen that happen. */
  #ensureRun({ file, node }: Site): void {
    for (const fn of file.ancestorsOf(node).reverse()) {
      if (this.#flow.invocations.get(fn)?.length === 0) {
        this.#flow.expose(this.#flow.valuesOf({ file, node: fn }), { file, node: fn });
      }
    }
  }

  #hasNoEffect(file: ModuleOutline): boolean {
    return file.url !== runtime.mainModule &&
      file.program.body.every((node) => {
        const runner = this.#flow.runnerOf({ file, node });
        // A statement that declares nothing, such as `clean()`, is there for what its calls do.
        const mayAct = file.declaredBy(node).length === 0 && runner.find("calls package") !== undefined;
        return !mayAct && !mayHaveEffect(runner);
      });
  }

  #isFromEnvironment(root: Root): boolean {
    if (
      isExternal(root) || root.file.url === runtime.mainModule ||
      root.file.parentOf(root.node)?.type !== "Program"
    ) {
      return false;
    }
    if ("name" in root && /Function|Class/.test(root.value?.type ?? "")) return false;
    return reachOf([root]).statements.some((one) =>
      one.file.url !== runtime.mainModule && this.#flow.runnerOf(one).find("reads environment") !== undefined
    );
  }

  #findImpure(): Obstacle | undefined {
    for (const statement of this.#reach.statements) {
      for (const reason of IMPURE) {
        const site = this.#flow.runnerOf(statement).find(reason);
        if (site !== undefined) return { reason, name: this.#nameOf(statement), site };
      }
    }
    const sites = [...this.#reach.statements, ...isExternal(this.#root) ? [] : [this.#root]];
    const site = sites.find(({ node }) => findCommandLine(node) !== undefined);
    return site && { reason: "command line", name: this.#nameOf(site), site };
  }

  /** Returns the first variable that a statement declares, or that it configures. */
  #nameOf({ file, node }: Site): string {
    return file.declaredBy(node)[0]?.name ?? /[\w$]+/.exec(file.textOf(node))?.[0] ?? "";
  }

  /** Returns the objects and variables that the reached code has, each with the name that leads to it. */
  #state(): Map<Value, string> {
    const state = new Map<Value, string>();
    const flow = this.#flow;
    for (const name of this.#reach.packages) if (name !== OWN) state.set(flow.externals.home(name), name);
    for (const { file, node } of this.#reach.statements) {
      for (const variable of file.declaredBy(node)) {
        const instances = flow.instancesOf(variable);
        for (const one of instances) state.set(one, variable.name);
        const isAssigned = instances.some(({ accesses }) =>
          accesses.some((one) => one.kind === "write" && this.#isTask(one.runner))
        );
        if (isAssigned) this.#assigned.add(variable);
      }
    }
    if (!isExternal(this.#root) && !("name" in this.#root)) {
      for (const fn of flow.valuesOf(this.#root)) {
        state.set(fn, identifierOf(idOf(this.#root.node)) ?? "the function");
      }
    }
    for (const [{ all, prototypes, captured }, name] of state) {
      for (const { base } of [...all.values, ...prototypes.values, ...captured]) {
        if (
          base !== PRIMITIVE && !state.has(base) && (base.type !== "external" || base.runner !== undefined)
        ) {
          state.set(base, name);
        }
      }
    }
    return state;
  }

  /** Whether workers do what a runner does, when they run tasks. */
  #isTask({ kind, statement }: Runner): boolean {
    return kind === "tasks" ||
      (kind === "callbacks" && statement !== undefined && this.#reach.has(statement));
  }

  #findChanged(): Obstacle | undefined {
    for (const [value, name] of this.#state()) {
      // What a task has got from elsewhere and stored is its own affair.
      const isForeign = value.type === "external" && value.runner !== undefined &&
        value.runner.kind !== "statement";
      const obstacle = isForeign
        ? undefined
        : this.#checkWrites(value, name) ?? this.#checkIdentity(value, name);
      if (obstacle !== undefined) return obstacle;
      const draw = this.#flow.externals.draws.get(value)?.find(({ runner }) => this.#isTask(runner));
      if (draw !== undefined) return { reason: "draws", name, site: draw };
    }
    return this.#checkGlobals();
  }

  #checkWrites(value: Value, name: string): Obstacle | undefined {
    const { accesses } = value;
    const ofTasks = new Set(accesses.filter(({ runner }) => this.#isTask(runner)).map(({ node }) => node));
    for (const { to } of accesses) if (to !== undefined) this.#others.add(outlineOf(to) as ModuleOutline);
    const all = accesses.filter(({ kind }) => kind === "write");
    const isPackage = value.type === "external" || value.runner === undefined;
    // The state inside a package's object belongs to each thread, but the user's code must not count in it.
    const writes = all.filter((write) =>
      isPackage && (ofTasks.has(write.node) || this.#flow.externals.callsOfTasks.has(write.node))
        ? accumulates(write)
        : !this.#isRebuilt(write.runner) || !this.#runsOnce(write, value)
    );
    for (const [key, group] of Map.groupBy(writes, ({ key }) => key)) {
      const isUsedByTasks = group.some(({ node }) => ofTasks.has(node));
      const settings = group.filter((write) => !ofTasks.has(write.node) && this.#configures(write, value));
      for (const site of settings) {
        const [statement, known] = [site.runner.statement as Site, this.#reach.statements.length];
        this.#include(statement);
        for (const { node } of this.#reach.statements.slice(known)) {
          this.#settings.set(node, { reason: "program changes", name, site });
        }
        if (value.runner === undefined) this.#ofPackages.add(statement.node);
      }
      const isSetUp = (write: Access) =>
        !isPackage && !this.#isRebuilt(value.runner as Runner) && completesFill(write, this.#flow);
      const rest = group.filter((write) => !settings.includes(write) && !isSetUp(write));
      if (rest.length === 0) continue;
      const mayBeCache = !isPackage && (isUsedByTasks || rest.every(({ runner }) => this.#isRebuilt(runner)));
      const wrong = mayBeCache ? findNonCacheWrite(value, rest, this.#flow) : rest[0];
      if (wrong !== undefined) return this.#changeBy(wrong, name, ofTasks.has(wrong.node));
      this.#hasCache = true;
      const writers = new Set(rest.map((write) => functionAround(write) ?? write.node));
      const isSeen = (one: Access) =>
        one.kind === "list" ? key === "" : one.kind === "read" && (one.key === key || key === "") &&
          !ofTasks.has(one.node) && !writers.has(functionAround(one) ?? one.node);
      const read = accesses.find((one) => !this.#isRebuilt(one.runner) && isSeen(one));
      if (read !== undefined) return { reason: "cache is read", name, site: read };
    }
    return undefined;
  }

  /** Returns the obstacle for a write that workers can't repeat. */
  #changeBy(site: Access, name: string, isOfTasks: boolean): Obstacle {
    if (isOfTasks) return { reason: "task changes", name, site };
    const call = this.#flow.externals.unknownCalls.get(site.node);
    if (call === undefined) return { reason: "program changes", name, site };
    return { reason: "unknown call", name, site, isChange: changesDespiteResult(call) };
  }

  #isRebuilt({ kind, statement }: Runner): boolean {
    return kind === "statement" && this.#reach.has(statement as Site);
  }

  #include(statement: Site): void {
    if (!this.#configuration.some(({ node }) => node === statement.node)) this.#configuration.push(statement);
    this.#reach.addStatement(statement);
  }

  /** Whether a write is made by a statement that has run before any task, and that a worker can repeat. */
  #configures(write: Access, value: Value): boolean {
    const { runner } = write;
    if (runner.kind !== "statement" || !isPure(runner) || !this.#runsOnce(write, value)) return false;
    const { file, node } = runner.statement as Site;
    const block = file.parentOf(node) as AnyNode & { readonly body: readonly AnyNode[] };
    const isLate = block.body.slice(0, block.body.indexOf(node) + 1).some((one) => {
      const earlier = this.#flow.runnerOf({ file, node: one });
      return earlier.find("fixes state") ?? earlier.callbacks.find("fixes state");
    });
    return !isLate && (block === blockOf(value) || this.#loadedWith().includes(file));
  }

  /** Whether a statement changes an object once, in the program and in a thread. */
  #runsOnce({ runner }: Access, value: Value): boolean {
    const { file, node } = runner.statement as Site;
    const block = file.parentOf(node) as AnyNode;
    // Each slice that needs a statement runs it, but all slices share the modules that are imported whole.
    return block === blockOf(value) ||
      (block.type === "Program" && (blockOf(value) === undefined || this.#isWhole(file)));
  }

  /** A rebuilt object is not the one that an argument or a copied variable has. */
  #checkIdentity({ compared, tested, keepers, runner, type }: Value, name: string): Obstacle | undefined {
    if (type === "external") return undefined;
    const file = runner?.statement?.file;
    if (tested !== undefined && file !== undefined && !this.#whole.has(file)) {
      return { reason: "compared", name, site: tested };
    }
    const isKept = type !== "function" &&
      keepers.keys().some((one) => !this.#isRebuilt(one) && !this.#isTask(one));
    return compared !== undefined && isKept ? { reason: "compared", name, site: compared } : undefined;
  }

  /**
   * Includes the statements of reached modules that set globals, and finds others that set one which is read.
   */
  #checkGlobals(): Obstacle | undefined {
    const flow = this.#flow;
    const files = withImports(
      this.#reach.files.keys().filter(({ url }) => url !== runtime.mainModule),
      (one) => flow.has(one),
    );
    for (const file of files) {
      for (const node of file.program.body) {
        const runner = flow.runnerOf({ file, node });
        if (runner.find("writes globals") && isPure(runner) && !this.#reach.has({ file, node })) {
          this.#include({ file, node });
        }
      }
    }
    const names = this.#reach.globals;
    const write = flow.externals.home(GLOBAL).accesses.find(({ key, runner }) =>
      names.has(key) && !this.#isTask(runner) && !this.#isRebuilt(runner)
    );
    return write && { reason: "program changes", name: write.key, site: write };
  }
}

const TOO_LARGE: Obstacle = { reason: "too large", name: "", site: undefined };

const IMPURE = ["effect", "varying"] as const;

/** Whether a worker may repeat a statement that no declaration needs. */
function isPure(runner: Runner): boolean {
  return !mayHaveEffect(runner) && runner.find("varying") === undefined;
}

function mayHaveEffect(runner: Runner): boolean {
  return (runner.find("effect") ?? runner.find("may have effect")) !== undefined;
}

/** Returns the block or file whose statement has created a value. */
function blockOf({ runner }: Value): AnyNode | undefined {
  return runner?.statement?.file.parentOf(runner.statement.node);
}

/** Whether a write builds on what was there, as `++`, `+=` and `push` do. */
function accumulates({ node }: Site): boolean {
  if (isCall(node)) return RESIZES.test(nameOf(node.callee));
  return node.type === "UpdateExpression" ||
    (node.type === "AssignmentExpression" && !/^(?:\?\?|\|\|)?=$/.test(node.operator));
}

function blockIdOf({ file, node }: Site): string {
  const block = file.parentOf(node);
  return block?.type === "Program" ? file.url : `${file.url}#${block?.start}`;
}
