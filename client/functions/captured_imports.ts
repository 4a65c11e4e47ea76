/**
 * Finds the packages that a function's outer variables are imported from, so that workers import them too.
 * The function's file names them, which also works for modules whose exports can't be read synchronously.
 *
 * @module
 */

import { PACKAGE } from "../../internal/modules/package_files.ts";
import { isRange, packageName } from "../../internal/modules/package_versions.ts";
import { asNode, nodesIn, nodesOf, type SyntaxNode } from "../../internal/syntax/ast_helpers.ts";
import { resolveModuleVariables } from "../../internal/syntax/free_variables.ts";
import { type Chain, chainOf, propertiesChangedBy } from "../../internal/syntax/outer_uses.ts";
import { encodeMsgpack } from "../../protocol/msgpack/msgpack.ts";
import { bodyHash, withFields } from "./body_hash.ts";
import { isOwnEntry } from "./call_sites.ts";
import { refuse } from "./function_refusals.ts";
import { graphOfImport, type ModuleBody, moduleBody } from "./module_body.ts";
import { adviceFor } from "./package_versions.ts";
import { type ProgramFile, programFiles } from "./program_files.ts";
import { resolveInProgram } from "./program_imports.ts";

/** What a variable is imported from. */
export interface ImportBinding {
  /** The module, as the file names it. */
  readonly specifier: string;
  /** The name of the export; `*` for the namespace. */
  readonly export: string;
}

/** Names of methods and functions that configure a package, if their result is not used. */
const CONFIGURES =
  /^(?:add|config|default|define|disable|enable|extend|init|install|load|locale|mixin|plugin|register|set|update|use)/;
/** Names of methods that are called for another effect than configuration. */
const ACTS = /^(?:each|forEach|times|log|debug|info|warn|error)$|Sync$/;
/** Maximum number of entries in `found`. */
const FOUND_MAX = 1000;

/** Returns the variables that a module imports, by name. Imports of JSON or text are data, and left out. */
export function importBindingsOf(program: SyntaxNode): ReadonlyMap<string, ImportBinding> {
  return new Map(
    importsIn(program).flatMap((declaration) => {
      const specifier = specifierOf(declaration);
      return nodesOf(declaration["specifiers"]).map(({ type, local, imported }) => {
        const name = asNode(imported)?.["name"] ?? asNode(imported)?.["value"] ?? "default";
        const binding = { specifier, export: type === "ImportNamespaceSpecifier" ? "*" : String(name) };
        return [String(asNode(local)?.["name"]), binding] as const;
      });
    }),
  );
}

function importsIn(program: SyntaxNode): SyntaxNode[] {
  return nodesOf(program["body"])
    .filter(({ type, attributes }) => type === "ImportDeclaration" && nodesOf(attributes).length === 0);
}

function specifierOf(declaration: SyntaxNode): string {
  return String(asNode(declaration["source"])?.["value"]);
}

/** A variable at the top level of a function's module. */
export interface ModuleVariable {
  readonly name: string;
  /** The names of all variables of that module that functions use. They tell equal functions' files apart. */
  readonly neighbours: readonly string[];
}

const found = new Map<string, ModuleBody | undefined>();

/**
 * Returns the body that imports the value of a variable; undefined if it is not an import from a package.
 *
 * @param fn The name and the source of the function that uses the variable.
 * @throws {FunctionSourceError} If the program configures the package, or its version is unknown.
 */
export function packageImportOf(
  fn: { readonly name: string; readonly text: string },
  variable: ModuleVariable,
): ModuleBody | undefined {
  const key = `${variable.name} ${variable.neighbours}\n${fn.text}`;
  if (found.has(key)) return found.get(key);
  const files = programFiles();
  const origin = originOf(variable, fn.text, files);
  if (origin !== undefined) {
    const uses = `it uses "${variable.name}" from "${origin.url}"`;
    if (isRange(origin.url)) throw refuse(fn.name, uses, adviceFor(origin.url));
    const place = origin.url.startsWith("node:") ? undefined : findConfiguration(origin.url, fn.text, files);
    if (place !== undefined) {
      throw refuse(
        fn.name,
        `${uses}, which the program configures (${place}), and workers would import it unconfigured`,
        "configure it in a module other than the main one, and export the function from there",
      );
    }
  }
  if (found.size >= FOUND_MAX) found.clear();
  found.set(key, origin && importBody(origin.url, origin.export));
  return found.get(key);
}

function originOf(
  { name, neighbours }: ModuleVariable,
  text: string,
  files: readonly ProgramFile[],
): { readonly url: string; readonly export: string } | undefined {
  let homes = files.filter((file) => file.offsetsOf(text).length > 0);
  if (homes.length > 1) homes = homes.filter(({ source }) => neighbours.every((one) => source.includes(one)));
  const [first, ...others] = homes.map((file) => {
    const binding = file.syntax && importBindingsOf(file.syntax).get(name);
    const url = binding && resolveInProgram(binding.specifier, file.url);
    return binding && url !== undefined && isPackage(url) ? { url, export: binding.export } : undefined;
  });
  return others.every((one) => one?.url === first?.url && one?.export === first?.export) ? first : undefined;
}

function isPackage(url: string): boolean {
  return !url.startsWith("file:") || isOwnEntry(url);
}

function importBody(url: string, name: string): ModuleBody {
  if (!isOwnEntry(url) && packageName(url) !== "jsr:@dask/distributed") {
    return withFields(moduleBody(url, name, graphOfImport(url)), { is_value: true });
  }
  const path = isOwnEntry(url) ? url.slice(PACKAGE.href.length, -3) : url.split("/")[2] ?? "mod";
  const body = encodeMsgpack({ kind: "own", name, entry: path, export: name });
  return { hash: bodyHash(body), body, name };
}

/** Describes a place in the program that configures a package, outside of the function `text`. */
function findConfiguration(url: string, text: string, files: readonly ProgramFile[]): string | undefined {
  if (isOwnEntry(url)) return undefined;
  const packageOf = (url = "") => /^(?:npm|jsr):/.test(url) ? packageName(url) : url;
  for (const file of files) {
    const { syntax } = file;
    if (syntax === undefined) continue;
    const isOfPackage = (name: string) => packageOf(resolveInProgram(name, file.url)) === packageOf(url);
    const plugin = importsIn(syntax).filter(({ specifiers }) => nodesOf(specifiers).length === 0)
      .map(specifierOf).find((name) => isOfPackage(name) && resolveInProgram(name, file.url) !== url);
    if (plugin !== undefined) return `import "${plugin}" in ${file.url}`;
    const names = [...importBindingsOf(syntax)].filter(([, { specifier }]) => isOfPackage(specifier));
    if (names.length === 0) continue;
    const { topLevel } = resolveModuleVariables(syntax);
    const own = file.offsetsOf(text);
    const chain = configurationsIn(syntax).find(({ root }) =>
      topLevel.has(root) && names.some(([name]) => name === root["name"]) &&
      !own.some((at) => at <= root.start && root.end <= at + text.length)
    );
    if (chain !== undefined) return `${[chain.root["name"], ...chain.path].join(".")} in ${file.url}`;
  }
  return undefined;
}

/**
 * Returns the assignments to properties, and the calls whose result is dropped and that may configure. At the
 * top level that is any synchronous call of a method; elsewhere the name must say so.
 */
function configurationsIn(program: SyntaxNode): Chain[] {
  const topLevel = new Set(nodesOf(program["body"]));
  return nodesIn(program).flatMap((node) => {
    if (node.type !== "ExpressionStatement") return propertiesChangedBy(node);
    let call = asNode(node["expression"]);
    const isAwaited = call?.type === "AwaitExpression";
    if (isAwaited) call = asNode(call?.["argument"]);
    // In `a.use(x).use(y)`, take the first call.
    for (let at = call; at !== undefined; at = asNode(at["callee"] ?? at["object"])) {
      if (at.type === "CallExpression") call = at;
    }
    const chain = call?.type === "CallExpression" ? chainOf(asNode(call["callee"])) : undefined;
    if (chain === undefined) return [];
    const name = chain.path.at(-1) ?? String(chain.root["name"]);
    const isPlainMethod = chain.path.length > 0 && !isAwaited && topLevel.has(node);
    return !ACTS.test(name) && (isPlainMethod || CONFIGURES.test(name)) ? [chain] : [];
  });
}
