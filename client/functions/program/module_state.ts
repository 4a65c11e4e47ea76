/**
 * Finds state that an imported function reads, and that it would not have on a worker, where its module is
 * loaded anew. Only the source decides, so it needs no permission but to read the program's files.
 *
 * The analysis follows names, through imports, aliases, calls, the methods of an object and the parameters of
 * top-level functions. It does not follow a value through other parameters, or through a result. If in doubt,
 * it lets the function run.
 */

import { runtime } from "../../../internal/js_runtime_compat.ts";
import { callingFiles } from "./call_sites.ts";
import { ANY_IMPORT } from "../modules/module_graph.ts";
import { isCode, isProgramFile, isVariable, outlineOf, resolvedIn, type Variable } from "./module_outline.ts";
import { findConfiguration } from "./package_configuration.ts";
import { programFile } from "./program_files.ts";
import { allUses, externalPlaceOf, makerOf, type Use, usesIn, usesOf } from "./variable_uses.ts";
import { identifierOf, literalOf, nodesIn, specifierOf } from "../../../analysis/functions/ast_helpers.ts";

/** Why a function would compute something else on a worker, and what to do. */
export interface UnseenState {
  readonly why: string;
  readonly whatToDo: string;
  /**
   * Whether the program's values must not be sent instead. That is so if some come from the environment or a
   * file: they may be secrets, and workers have their own.
   */
  readonly isFinal?: boolean;
}

/** A use of a variable. `origin` is the use in the source, which for a method is one of `this`. */
interface Access extends Use {
  readonly root: Variable;
  readonly origin: Use;
}

/** A write by the program. */
interface Change extends Access {
  /** What makes the write, for the error message. */
  readonly cause: string;
  /** Whether it may happen before the function's module is loaded. */
  readonly isEarly?: boolean;
}

/**
 * Returns the state that workers would lack for the export `name` of the module at `url`, if there is any.
 *
 * @param loaded The URLs of the files that workers load with the module.
 */
export function findUnseenState(
  url: string,
  name: string,
  loaded: readonly string[],
): UnseenState | undefined {
  const task = outlineOf(url)?.exported(name)?.root;
  if (!isVariable(task)) return undefined;
  const uses = usesFrom(task);
  const externals = uses.flatMap((use) => externalPlaceOf(use)?.root ?? []);
  const configuration = findConfiguration(externals, { loaded });
  if (configuration !== undefined) {
    return {
      why: `it uses a module that the program configures (${configuration}), and workers import that anew`,
      whatToDo: "do that at the top level of the function's module",
      isFinal: true,
    };
  }
  const own = uses.flatMap(accessesOf);
  // The export itself may be changed too.
  const self = accessesOf(useOf(task, isCode(task.value) ? "call" : "read", [], "later"));
  // The export itself may be changed too.
  const reads = [...self, ...own.filter(({ kind }) => kind !== "write")];
  const state = findCommandLine(task, reads, loaded) ?? findChanged(own, reads, new Set(loaded));
  return state && { ...state, isFinal: findSource(reads, loaded, hostDataIn) !== undefined };
}

/** Returns the uses of top-level variables by the export `name` of the module at `url`, direct or not. */
export function accessesBy(url: string, name: string): Use[] {
  const task = outlineOf(url)?.exported(name)?.root;
  return isVariable(task) ? usesFrom(task).flatMap(accessesOf) : [];
}

/** Returns a use that is not in the source. */
function useOf(root: Variable, kind: Use["kind"], path: readonly string[], when: Use["when"]): Use {
  return { root, kind, path, when, start: 0, end: 0 };
}

/** Returns the uses in a function, and those in the declarations of all that it uses. */
function usesFrom(task: Variable): Use[] {
  const uses = new Set(usesOf(task));
  for (const use of uses) {
    const [access] = accessesOf(use);
    if (access !== undefined && use.kind !== "write") { for (const inner of usesAt(access)) uses.add(inner); }
  }
  return [...uses];
}

/**
 * Returns the uses in the declaration of a variable. Of an object literal, only the property that is read.
 */
function usesAt({ root, path: [key = ""], kind }: Access): readonly Use[] {
  const uses = usesOf(root);
  const mayUseOthers = key === "" || uses.some((use) => use.member === key && use.root === "this");
  if (root.value?.type !== "ObjectExpression" || (mayUseOthers && (key === "" || kind === "call"))) {
    return uses;
  }
  return uses.filter(({ member = "" }) => member === "" || member === key);
}

/** Returns a use if it is of a variable. For the call of a method, adds what that does with `this`. */
function accessesOf(use: Use): Access[] {
  const { root, path, kind } = use;
  if (!isVariable(root)) return [];
  const maker = makerOf(root)?.root;
  const members = kind === "call" && path.length === 1
    ? [root, ...isVariable(maker) ? [maker] : []].flatMap(usesOf)
    : [];
  const names = new Set(path);
  for (const name of names) {
    for (const inner of members) {
      if (inner.member === name && inner.root === "this") names.add(inner.path[0] ?? "");
    }
  }
  const writes = members.filter((inner) =>
    inner.kind === "write" && inner.root === "this" && inner.member !== undefined && names.has(inner.member)
  );
  return [{ ...use, root, origin: use }, ...writes.map((origin) => ({ ...origin, root, origin }))];
}

/** Whether a write changes what a read gives. */
function affects(write: Access & Pick<Change, "isEarly">, read: Access): boolean {
  if (write.root !== read.root) return false;
  const path = read.kind === "call" ? read.path.slice(0, -1) : read.path; // a method can read its object
  // A value that was read when the module was loaded no longer changes, but its parts do.
  if (read.when === "now" && write.isEarly !== true && write.path.length <= path.length) return false;
  // Calling a function does not read its properties.
  if (read.kind === "call" && read.path.length === 0) return write.path.length === 0;
  return write.path.every((name, i) => name === "" || (path[i] || name) === name);
}

function findChanged(
  own: readonly Access[],
  reads: readonly Access[],
  loaded: ReadonlySet<string>,
): UnseenState | undefined {
  const ownWrites = own.filter(({ kind, when }) => kind === "write" && when !== "now");
  const candidates = reads.filter(mayChange);
  if (candidates.length === 0) return undefined;
  for (const change of changesBy(loaded, new Set(candidates.map(({ root }) => root.file.url)))) {
    if (ownWrites.some(({ origin }) => origin === change.origin)) continue;
    const read = candidates.find((read) => affects(change, read));
    if (read === undefined) continue;
    // What the function writes itself is a cache. The program may fill or clear it, but not set it.
    const isCache = ownWrites.some((write) => affects(write, { ...change, kind: "read", when: "later" }));
    if (isCache && (change.isSetting !== true || change.path.includes(""))) continue;
    const name = [read.root.name, ...change.path].join(".").replace(/\.(?:\..*)?$/, "");
    return {
      why: `it reads "${name}" of "${read.root.file.url}", which ${change.cause}, ` +
        "and workers load the module anew",
      whatToDo: "pass the value as an argument, or make the change at the top level of the function's module",
    };
  }
  return undefined;
}

/** Whether anything in the file of a variable, or outside it, could change what is read. */
function mayChange({ root, path }: Access): boolean {
  const isObject = !isCode(root.value) && !/Literal$/.test(root.value?.type ?? "");
  return isObject || path.length > 0 || isReassigned(root);
}

/** Whether any code assigns to a variable. */
export function isReassigned(variable: Variable): boolean {
  return allUses(variable.file).some(({ root, path, kind }) =>
    root === variable && kind === "write" && path.length === 0
  );
}

/**
 * Yields the writes that the program makes, and that workers don't make when they load the files `loaded`.
 */
function* changesBy(loaded: ReadonlySet<string>, targets: ReadonlySet<string>): Generator<Change> {
  const roots = [runtime.mainModule, ...callingFiles()];
  const files = importersOf(targets, roots).filter((url) => !loaded.has(url)).flatMap((url) =>
    outlineOf(url) ?? []
  );
  const uses = files.flatMap(allUses);
  // A function that the program also runs on workers may make the same change there.
  const sent = new Set(
    uses.filter(({ isSent, path }) => isSent && path.length === 0).map(({ root }) => root),
  );
  const names = new Set(
    files.flatMap(({ program }) =>
      nodesIn(program).flatMap((node) =>
        node.type === "MemberExpression" ? identifierOf(node.property) ?? [] : []
      )
    ),
  );
  const running = new Map<Use, Pick<Change, "cause" | "isEarly">>();
  const run = (all: readonly Use[], cause: string, isEarly = false) => {
    for (const use of all) if (!use.isSent && !running.has(use)) running.set(use, { cause, isEarly });
  };
  for (const file of files) {
    const parts = [
      ...file.statements.map((node) => usesIn(file, node)),
      ...file.variables.values().filter(({ value }) => !isCode(value)).map(usesOf),
    ];
    run(parts.flat(), `the program changes in "${file.url}"`, !roots.includes(file.url));
  }
  if (runtime.isRepl) run([...loaded].flatMap(usesByAnyone), "code in the REPL may have changed");
  for (const [use, { cause, isEarly }] of running) {
    const accesses = accessesOf(use);
    for (const access of accesses) {
      if (access.kind === "write") yield { ...access, cause, isEarly: !!isEarly };
    }
    const { root, path, kind } = use;
    if (typeof root === "string" && kind === "call") path.forEach((name) => names.add(name));
    if (!isVariable(root) || kind === "write") continue;
    // The program's other functions run if it mentions them, as callbacks do. Tasks are mentioned too.
    if (!loaded.has(root.file.url)) run(usesOf(root), cause, isEarly);
    else if (kind === "call" && !sent.has(root)) {
      path.forEach((name) => names.add(name));
      const maker = path.length > 0 ? makerOf(root)?.root : undefined;
      const methods = isVariable(maker) ? usesOf(maker).filter(({ member }) => member === path[0]) : [];
      const isCalled = ({ when, member = "constructor" }: Use) =>
        when !== "now" &&
        (member === "constructor" || names.has(member) || /Function/.test(root.value?.type ?? ""));
      const through = cause.includes(" through ")
        ? cause
        : `${cause} through "${[root.name, ...path].join(".")}"`;
      run([...usesOf(root).filter(isCalled), ...methods], through, isEarly);
    }
  }
}

/** Returns the uses that code outside a module could make: it calls each export, or changes it. */
function usesByAnyone(url: string): Use[] {
  const file = outlineOf(url);
  return (file?.exportNames() ?? []).flatMap((name): Use[] => {
    const root = file?.exported(name)?.root;
    if (!isVariable(root) || /Literal$/.test(root.value?.type ?? "")) return [];
    return [isCode(root.value) ? useOf(root, "call", [], "now") : useOf(root, "write", [""], "now")];
  });
}

/** Returns the files that the program loads, and that import one of `targets`, directly or not. */
function importersOf(targets: ReadonlySet<string>, roots: readonly string[]): string[] {
  // Parsing is slow, so first follow all that looks like an import, and parse only what leads to a target.
  const all = new Set(roots.filter(isProgramFile));
  const importers = new Map<string, string[]>();
  for (const url of all) {
    for (const target of likelyImportsOf(url)) {
      all.add(target);
      importers.set(target, [...importers.get(target) ?? [], url]);
    }
  }
  const leading = new Set(targets);
  for (const url of leading) importers.get(url)?.forEach((importer) => leading.add(importer));
  const loaded = new Set(roots.filter((url) => leading.has(url)));
  for (const url of loaded) {
    const program = outlineOf(url)?.program;
    const specifiers = program && nodesIn(program).flatMap((node) => literalOf(specifierOf(node)) ?? []);
    const imports = specifiers?.map((name) => resolvedIn(url, String(name))) ?? likelyImportsOf(url);
    for (const target of imports) if (target !== undefined && leading.has(target)) loaded.add(target);
  }
  return [...loaded];
}

const likelyImports = new Map<string, readonly string[]>();

function likelyImportsOf(url: string): readonly string[] {
  let urls = likelyImports.get(url);
  if (urls === undefined) {
    const names = Array.from(programFile(url)?.source.matchAll(ANY_IMPORT) ?? [], ([, name = ""]) => name);
    // The import map is slow, and a program can have thousands of imports.
    urls = names.flatMap((name) =>
      /^(?:\.\.?\/|[a-z]+:)/.test(name) ? URL.parse(name, url)?.href ?? [] : resolvedIn(url, name) ?? []
    );
    likelyImports.set(url, urls = urls.filter(isProgramFile));
  }
  return urls;
}

/** Saves parsing the files of most modules. */
const MAY_READ_ARGUMENTS = /\bDeno\s*\.\s*args\b|=\s*Deno\b(?!\.)|\bargv\b|\bparseArgs\b/;

/** Finds a variable that the function reads, and that its module computes from the command line. */
function findCommandLine(
  task: Variable,
  reads: readonly Access[],
  loaded: readonly string[],
): UnseenState | undefined {
  if (!loaded.some((url) => MAY_READ_ARGUMENTS.test(programFile(url)?.source ?? ""))) return undefined;
  const { root, source } = findSource(reads, loaded, commandLineIn) ?? {};
  return root && {
    why: `${root === task ? "it is made" : `it reads "${root.name}", which is computed`} from ` +
      `the command line (${source}) when "${root.file.url}" is loaded, and workers have another one`,
    whatToDo: "read the command line in the main file, and pass the value as an argument",
  };
}

/** Finds a variable among `reads` that is computed from a use for which `test` returns a description. */
function findSource(
  reads: readonly Access[],
  loaded: readonly string[],
  test: (use: Use) => string | undefined,
): { readonly root: Variable; readonly source: string } | undefined {
  const modules = loaded.flatMap((url) => outlineOf(url) ?? []);
  const statements = modules.flatMap((file) => file.statements.map((node) => atLoad(usesIn(file, node))));
  for (const read of reads) {
    const uses = new Set<Use>([{ ...read, kind: "read" }]);
    for (const use of uses) {
      const source = test(use);
      if (source !== undefined) return { root: read.root, source };
      const [access] = accessesOf(use);
      if (access === undefined || access.kind === "write") continue;
      const setters = statements.filter((statement) =>
        statement.flatMap(accessesOf).some((write) =>
          write.kind === "write" && affects({ ...write, isEarly: true }, access)
        )
      );
      for (const inner of [...atLoad(usesAt(access)), ...setters.flat()]) uses.add(inner);
    }
  }
  return undefined;
}

/**
 * Returns those of `uses` that may run as their module is loaded, and all in the functions that they call.
 */
function atLoad(uses: readonly Use[]): Use[] {
  const found = new Set(uses.filter(({ when }) => when !== "later"));
  for (const { root, path, kind } of found) {
    if (!isVariable(root) || kind !== "call") continue;
    const isFunction = /Function/.test(root.value?.type ?? "");
    for (const use of usesOf(root)) {
      if (isFunction || use.member === (path[0] ?? "constructor")) found.add(use);
    }
  }
  return [...found];
}

/** Returns the expression with which a use reads the arguments of the command line, if it does. */
function commandLineIn(use: Use): string | undefined {
  const name = platformNameOf(use);
  if (use.kind === "call" && name === "util.parseArgs") return name;
  return /^(?:Deno\.args|Bun\.argv|process\.argv(?!\.[01]\b))\b/.exec(name)?.[0];
}

/** Like {@linkcode commandLineIn}, for the environment and for files. */
function hostDataIn(use: Use): string | undefined {
  return /^(?:Deno|Bun|process)\.(?:env|file)\b|\.read\w*File|dotenv/.exec(platformNameOf(use))?.[0];
}

/** Returns a name such as `process.argv`, however that was imported; empty for a variable of the program. */
function platformNameOf({ root, path }: Use): string {
  if (typeof root !== "string") return "";
  return [root, ...path].join(".").replace(/^(?:node:|globalThis\.)|\.default\b/g, "");
}
