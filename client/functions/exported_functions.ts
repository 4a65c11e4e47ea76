/**
 * Finds the module that exports a function, among the static imports of the calling files.
 *
 * A function matches if it is the very object that a module exports: equal source alone proves nothing, since
 * two closures of one factory have the same. `submit` is synchronous, so the exports are read with `require`,
 * which returns the module that `import` has already evaluated.
 *
 * The modules of a detached job report their exports instead. They come from a load hook, and with such a
 * hook Deno's `require` first analyses the file at that path on the disk. It blocks the event loop meanwhile,
 * so it never returns if it must ask a registry.
 */

import type { AnyNode } from "acorn";
import { createRequire } from "node:module";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { codeOf, messageOf } from "../../internal/errors.ts";
import { runtime } from "../../internal/js_runtime_compat.ts";
import { guardDebugger } from "../../internal/v8/debugger_guard.ts";
import { findDetachedProgram } from "../../runtime/detached_program.ts";
import { tryResolveHere } from "../../runtime/modules/import_module.ts";
import { requireLoaded } from "../../runtime/modules/require_loaded.ts";
import { isUploaded, readText } from "../../runtime/modules/local_files.ts";
import { compiledModule, isTypeScript } from "../../runtime/modules/source_maps.ts";
import { outerNamesOf } from "../../analysis/functions/free_variables.ts";
import { callingFiles, occurrencesOf } from "./program/call_sites.ts";
import { noteErrorClass } from "./known_bodies.ts";
import { graphOfImport, type ModuleBody, moduleBody } from "./module_body.ts";
import { isCode, isVariable, outlineOf, type Variable } from "./program/module_outline.ts";
import { accessesBy, findUnseenState, isReassigned, type UnseenState } from "./program/module_state.ts";
import { programFile, programFiles } from "./program/program_files.ts";
import { resolveInProgram } from "./modules/program_imports.ts";
import { replImports } from "./repl_imports.ts";
import type { Use } from "./program/variable_uses.ts";
import { identifierOf, literalOf } from "../../analysis/functions/ast_helpers.ts";

/** The result of {@linkcode findExport}. */
export interface ExportSearch {
  /** Whether the export was found; `"maybe"` if its source is in a module that can't be searched. */
  readonly isExported?: true | "maybe";
  /** The reference to the export, if one was found that workers can import. */
  readonly body?: ModuleBody;
  /** Otherwise: why a module that may export the function can't be used, if there is one. */
  readonly obstacle?: string | undefined;
  /** Or: the state that the export reads, and that it would not have if workers imported it. */
  readonly state?: UnseenState;
}

/** A module that the program has loaded. */
interface LoadedModule {
  /** The URL or package specifier that workers import. */
  readonly url: string;
  /** The names that the importing file takes from it; undefined for all. */
  readonly names: readonly string[] | undefined;
}

type Exports = Readonly<Record<string, unknown>>;

/** The exports of each module that was searched, by the URL of its file. */
const exportsByFile = new Map<string, Exports>();
/** The imports of each file that was searched, by its URL. */
const importsByFile = new Map<string, readonly LoadedModule[]>();
/** The URLs of the modules whose files were found to be those that the program has loaded. */
const unchanged = new Set<string>();

/** The files that registered each class. */
const homes = new WeakMap<object, readonly string[]>();

/**
 * Makes later searches for `fn` begin at the files that register it. The first of them may also export it.
 */
export function noteHome(fn: object, files: readonly string[]): void {
  homes.set(fn, files);
}

/** Searches for the export that is `fn`, among the imports of the user's files on the stack. */
export function findExport(fn: object): ExportSearch {
  const home = homes.get(fn) ?? [];
  let obstacle: string | undefined;
  let changed: string | undefined;
  for (const file of new Set([...home, ...callingFiles()])) {
    if (!importsByFile.has(file) && hasChanged(file)) {
      changed ??= changeOf(file);
      continue;
    }
    for (const module of importsOf(file)) {
      const found = searchModule(fn, module);
      if (found.isExported === true) return found;
      obstacle ??= found.obstacle;
    }
  }
  const typed = Array.from(replImports, (name) => resolveInProgram(name, runtime.mainModule));
  for (const url of [home[0], ...typed]) {
    const found = url === undefined ? {} : searchModule(fn, { url, names: undefined });
    if (found.isExported === true) return found;
  }
  return obstacle === undefined ? { obstacle: changed } : { obstacle, isExported: "maybe" };
}

function searchModule(fn: object, { url, names }: LoadedModule): ExportSearch {
  if (url === runtime.mainModule) return {};
  let name: string | undefined;
  try {
    const exports = exportsOf(url);
    // For a CommonJS module, `require` returns what `import` calls the default export.
    const isDefault = (name: string) => name === "default" && exports === fn;
    name = exports &&
      (names ?? [...Object.keys(exports), "default"]).find((name) => isDefault(name) || exports[name] === fn);
  } catch (error) {
    const text = Function.prototype.toString.call(fn);
    name = exportWithSource(text, { url, names });
    if (name === undefined) {
      const [occurrence] = occurrencesOf(text, [url]);
      if (occurrence === undefined || occurrence.file === runtime.mainModule) return {};
      const isAsync = codeOf(error) === "ERR_REQUIRE_ASYNC_MODULE";
      return {
        obstacle: isAsync ? `"${url}" or one of its imports has a top-level await` : messageOf(error),
      };
    }
  }
  if (name === undefined) return {};
  const reference = referenceTo(url, name);
  if (reference.body !== undefined) {
    locations.set(fn, { url, name });
    noteErrorClassesOf(url);
  }
  return { isExported: true, ...reference };
}

/**
 * Notes the error classes that the calling files import from a module that workers load, or from its imports.
 */
function noteErrorClassesOf(url: string): void {
  const { files = {} } = graphOfImport(url) ?? {};
  for (const module of [...importsByFile.values()].flat().filter(({ url }) => url in files)) {
    try {
      Object.values(exportsOf(module.url) ?? {}).forEach(noteErrorClass);
    } catch {
      // A module with a top-level await can't be read.
    }
  }
}

/** Where each function was found that workers import. */
const locations = new WeakMap<
  object,
  { readonly url: string; readonly name: string; uses?: ReadonlyMap<unknown, readonly Use[]> }
>();

/** Returns what `fn` does with a variable, if workers import `fn` and so have their own instance of that. */
export function importedUsesOf(fn: object, variable: Variable): readonly Use[] {
  const found = locations.get(fn);
  if (found === undefined) return [];
  found.uses ??= Map.groupBy(accessesBy(found.url, found.name), ({ root }) => root);
  return found.uses.get(variable) ?? [];
}

/**
 * Finds an export of a module that can't be required, as one with a top-level `await`. Source does identify a
 * function that is declared at the top level, and that stands nowhere else in the program.
 */
function exportWithSource(text: string, { url, names }: LoadedModule): string | undefined {
  const file = outlineOf(url);
  const bare = (code: string) => code.replace(/\s+/g, "");
  const name = (names ?? file?.exportNames())?.find((name) => {
    const root = file?.exported(name)?.root;
    return isVariable(root) && isCode(root.value) && !isReassigned(root) &&
      bare(root.file.code.slice(root.value?.start, root.value?.end)) === bare(text);
  });
  return name && programFiles().flatMap((file) => file.offsetsOf(text)).length <= 1 ? name : undefined;
}

/** Returns the reference to an export, or why workers can't import it. */
export function referenceTo(url: string, name: string): ExportSearch {
  const graph = graphOfImport(url);
  const files = Object.keys(graph?.files ?? {});
  if (files.includes(runtime.mainModule)) {
    return { obstacle: `"${url}" imports the main module, which each worker would then run` };
  }
  // Workers get the files as they are now, but must run what this program has loaded.
  const changed = unchanged.has(url) ? undefined : files.find(hasChanged);
  if (changed !== undefined) return { obstacle: changeOf(changed) };
  unchanged.add(url);
  const state = findUnseenState(url, name, files);
  return state === undefined ? { body: moduleBody(url, name, graph) } : { state };
}

/**
 * Returns the exports of a loaded module; undefined if they can't be read synchronously or without a prompt.
 */
function exportsOf(url: string): Exports | undefined {
  if (url.startsWith("node:")) return process.getBuiltinModule(url) as Record<string, unknown> | undefined;
  // Require a package by its file, because its name may lead `require` to a build that is not loaded.
  const file = url.startsWith("npm:") ? tryResolveHere(url) : url;
  if (file !== undefined && isUploaded(file) && !file.endsWith(".json")) return uploadedExports(file);
  // `require` can't address a module whose URL has a query, and would load another instance of it.
  if (file === undefined || !/^file:[^?#]*$/.test(file) || file.endsWith(".json")) return undefined;
  if (exportsByFile.has(file)) return exportsByFile.get(file);
  if (!runtime.may({ name: "read", path: new URL(file) })) return undefined;
  try {
    return exportsByFile.set(file, required(file)).get(file);
  } finally {
    guardDebugger();
  }
}

function uploadedExports(file: string): Exports {
  const exports = findDetachedProgram()?.exports.get(file);
  if (exports === undefined) throw new Error(`"${file}" has not finished loading`);
  return exports;
}

/**
 * Requires a file. Deno's `require` would compile TypeScript again, and overwrite the entry in its cache that
 * `deno test --coverage` needs. So it is given the code, which it does not use if the module is loaded.
 */
function required(file: string): Exports {
  const path = fileURLToPath(file);
  const code = isTypeScript(file) ? compiledModule(readText(file) ?? "", file) : undefined;
  if (code === undefined || !/^export\b/m.test(code)) return createRequire(file)(path);
  return requireLoaded(process.getBuiltinModule("node:fs").realpathSync(path), code);
}

/** Whether a local file was written while this program has been running. */
function hasChanged(url: string): boolean {
  if (!url.startsWith("file:") || isUploaded(url)) return false;
  if (!runtime.may({ name: "read", path: new URL(url) })) return false;
  const info = process.getBuiltinModule("node:fs").statSync(new URL(url), { throwIfNoEntry: false });
  // A time in the future comes from another machine's clock, and says nothing.
  return info !== undefined && info.mtimeMs > performance.timeOrigin && info.mtimeMs <= Date.now() + 1;
}

function changeOf(url: string): string {
  return `"${url}" has changed since this program started, so it may differ from the code that is running`;
}

function importsOf(file: string): readonly LoadedModule[] {
  let modules = importsByFile.get(file);
  if (modules === undefined) importsByFile.set(file, modules = readImports(file));
  return modules;
}

/**
 * Returns the modules from which a file imports names that its code uses. The compiler may drop any other
 * import, such as that of a type, and then the module is not loaded.
 */
function readImports(file: string): LoadedModule[] {
  const statements = programFile(file)?.syntax?.body ?? [];
  const code = statements.flatMap((statement): AnyNode | [] => {
    if ("declaration" in statement) return statement.declaration ?? [];
    return "source" in statement ? [] : statement;
  });
  const used = new Set(code.flatMap((statement) => [...outerNamesOf(statement).keys()]));
  return statements.filter((statement) => statement.type === "ImportDeclaration").flatMap((declaration) => {
    const specifiers = declaration.specifiers.filter(({ local }) => used.has(local.name));
    if (specifiers.length === 0 || declaration.attributes.length > 0) return [];
    const url = resolveInProgram(String(declaration.source.value), file);
    const isWhole = specifiers.some(({ type }) => type === "ImportNamespaceSpecifier");
    return url === undefined ? [] : { url, names: isWhole ? undefined : specifiers.map(importedName) };
  });
}

function importedName(specifier: AnyNode): string {
  if (specifier.type !== "ImportSpecifier") return "default";
  return identifierOf(specifier.imported) ?? String(literalOf(specifier.imported));
}
