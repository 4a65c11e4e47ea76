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
import { codeOf, messageOf } from "../../../internal/errors.ts";
import { runtime } from "../../../internal/js_runtime_compat.ts";
import { guardDebugger } from "../../../internal/v8/debugger_guard.ts";
import { findDetachedProgram } from "../../../runtime/detached_program.ts";
import { tryResolveHere } from "../../../runtime/modules/import_module.ts";
import { requireLoaded } from "../../../runtime/modules/require_loaded.ts";
import { isUploaded, readText } from "../../../runtime/modules/local_files.ts";
import { compiledModule, isTypeScript } from "../../../runtime/modules/source_maps.ts";
import { reassignedIn } from "../../../analysis/functions/assignment_targets.ts";
import { outerNamesOf } from "../../../analysis/functions/free_variables.ts";
import { callingFiles, occurrencesOf } from "../program/call_sites.ts";
import { noteErrorClass } from "../bodies/known_bodies.ts";
import { isCode, isVariable, outlineOf } from "../program/module_outline.ts";
import { changeOf, hasChanged, programFile, programFiles } from "../program/program_files.ts";
import { resolveInProgram } from "../modules/program_imports.ts";
import { replImports } from "../program/repl_imports.ts";
import { identifierOf, literalOf } from "../../../analysis/functions/ast_helpers.ts";

/** The result of {@linkcode findExport}. */
export interface ExportSearch {
  /** The module that exports the function, and the name of the export. */
  readonly found?: { readonly url: string; readonly name: string };
  /** Otherwise: why a module that may export the function can't be searched, if there is one. */
  readonly obstacle?: string | undefined;
  /** Whether the source of the function is in that module. */
  readonly isLikely?: boolean;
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
      const search = searchModule(fn, module);
      if (search.found !== undefined) return search;
      obstacle ??= search.obstacle;
    }
  }
  const typed = Array.from(replImports, (name) => resolveInProgram(name, runtime.mainModule));
  for (const url of [home[0], ...typed]) {
    const search = url === undefined ? {} : searchModule(fn, { url, names: undefined });
    if (search.found !== undefined) return search;
  }
  return obstacle === undefined ? { obstacle: changed } : { obstacle, isLikely: true };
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
  return name === undefined ? {} : { found: { url, name } };
}

/**
 * Notes the error classes that the calling files import from these files, which workers load.
 */
export function noteErrorClassesOf(files: readonly string[]): void {
  for (const module of [...importsByFile.values()].flat().filter(({ url }) => files.includes(url))) {
    try {
      Object.values(exportsOf(module.url) ?? {}).forEach(noteErrorClass);
    } catch {
      // A module with a top-level await can't be read.
    }
  }
}

/**
 * Finds an export of a module that can't be required, as one with a top-level `await`. Source does identify a
 * function that is declared at the top level, and that stands nowhere else in the program.
 */
function exportWithSource(text: string, { url, names }: LoadedModule): string | undefined {
  const file = outlineOf(url);
  const bare = (code: string) => code.replace(/\s+/g, "");
  const name = (names ?? file?.exportNames())?.find((name) => {
    const variable = file?.exported(name);
    if (!isVariable(variable) || !isCode(variable.value)) return false;
    const assigned = reassignedIn(variable.file.program).map((target) => variable.file.bindingOf(target));
    return bare(variable.file.textOf(variable.value)) === bare(text) &&
      !assigned.some((binding) => binding?.isTopLevel && binding.name === variable.name);
  });
  return name && programFiles().flatMap((file) => file.offsetsOf(text)).length <= 1 ? name : undefined;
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
 * `deno test --coverage` needs. It would also follow symbolic links, unlike `import`, and so run the module
 * again. So it is given the code, which it does not use if the module is loaded.
 */
function required(file: string): Exports {
  const path = fileURLToPath(file);
  const text = runtime.compile === undefined ? "" : readText(file) ?? "";
  const code = isTypeScript(file) ? compiledModule(text, file) ?? "" : text;
  return /^export\b/m.test(code) ? requireLoaded(path, code) : createRequire(file)(path);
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
