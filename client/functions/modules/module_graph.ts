/**
 * Computes the version of a local module from its source and that of all local modules it imports. Workers
 * import exactly this version, or report that they can't.
 */

import { createHash } from "node:crypto";
import { createRequire } from "node:module";
import { pathToFileURL } from "node:url";
import { getLogger } from "../../../runtime/config/logging.ts";
import { messageOf, wrongArgument } from "../../../internal/errors.ts";
import { resolveHere } from "../../../runtime/modules/import_module.ts";
import { isInPackage, type Packages } from "../../../runtime/modules/installed_packages.ts";
import { isRange, packageId } from "../../../runtime/modules/package_versions.ts";
import { readBytes, readText, stringFromUtf8 } from "../../../runtime/modules/local_files.ts";
import { isRequiredPath } from "../../../runtime/modules/require_specifiers.ts";
import { compiledModule, isTypeScript } from "../../../runtime/modules/source_maps.ts";
import { runtime } from "../../../internal/js_runtime_compat.ts";
import { syntaxOf } from "./module_syntax.ts";
import { describePackages } from "./package_tree.ts";
import { installedPackage } from "./program_imports.ts";
import { adviceFor, exactPackage } from "./package_versions.ts";
import { absolute, readScopes, remapped } from "./import_map.ts";
import { guessRequired, requiredIn } from "./require_calls.ts";
import { isFromWeb, unpinnedRoot, type WebPins, webPins } from "./http_modules.ts";
import { nodesIn, specifierOf, stringOf } from "../../../analysis/functions/ast_helpers.ts";
import { computedName, firstRequired, unknownVersion } from "./unpinned_imports.ts";
import { isOwnEntry } from "../../../runtime/modules/package_files.ts";

const logger = getLogger("distributed.client");

/** Maximum number of files in a module graph. */
const FILES_MAX = 10_000;
/** Matches what looks like an import, and captures its specifier. */
export const ANY_IMPORT: RegExp = /(?:\bfrom|\bimport)\s*\(?\s*["'`]([^"'`$\n]+)["'`]/g;

/** Matches what looks like an `import()` or `require()` of anything but one string literal. */
const COMPUTED = /\b(?:import|require)\s*\((?!\s*(["'`])[^"'`$\n]*\1\s*[,)])/;

/** Matches the ways in which a module learns its own URL or path. */
const LOCATION =
  /\bimport\s*\.\s*meta\b(?!\s*\.\s*main\b)|\b(?:__dirname|__filename|require\.resolve|module\.(?:filename|id|paths?)|getCallSites)\b|\.stack\b/;

/**
 * A module and its local dependencies, as they appear in a serialized function (`docs/internals/wire.md`).
 */
export interface ModuleGraph {
  /**
   * For each file URL: the file's version, which changes whenever the file or one of its dependencies does,
   * and the SHA-256 of its content. The SHA-256 is empty for a file that is imported but does not exist.
   */
  readonly files: Readonly<Record<string, readonly [version: string, content: string]>>;
  /** URLs by specifier, from the program's import map; packages have their exact versions. */
  readonly imports: Readonly<Record<string, string>>;
  /** By file URL: the specifiers and paths that resolve differently in that file. */
  readonly scopes?: Readonly<Record<string, Readonly<Record<string, string>>>>;
  /** By file URL: its source, for workers that don't have the file. */
  readonly texts?: Readonly<Record<string, string>>;
  /** Present if the `texts` of TypeScript files are not compiled. */
  readonly typescript?: true;
  /** The lock file's entries for remote (HTTP) modules, if one is imported. */
  readonly web?: WebPins;
  /** Present if a module may find out where it is, so that a copy elsewhere could compute something else. */
  readonly sees_location?: true;
  /** Present if a module can change while the fields above stay: why (`unpinned_imports.ts`). */
  readonly unpinned?: string;
  /** The packages that the modules import, directly or not. */
  readonly packages?: Packages;
}

/** The specifiers that a file loads. */
interface Imports {
  /** Specifiers loaded by `import`. */
  readonly names: ReadonlySet<string>;
  /** Specifiers loaded by `require`. */
  readonly required: readonly string[];
  /** Whether the file could be parsed. If not, the specifiers are guesses. */
  readonly areSure: boolean;
  /** Whether it may also load modules by computed names, which depend on its folder. */
  readonly hasComputed?: boolean;
  /** A package that it loads by `require`, in the version that the worker has. */
  readonly requiredPackage?: string | undefined;
}

/** The cached analysis of a file, which depends only on its bytes. */
interface Scanned extends Imports {
  /** The SHA-256 of the file. */
  readonly content: string;
  readonly seesLocation: boolean;
  /** The compiled source for workers, once the file was uploaded. */
  runnable?: string;
}

interface File {
  readonly bytes: Uint8Array;
  readonly scanned: Scanned;
  readonly imported: Set<string>;
  /** The input to the file's version: its content hash, and what its specifiers resolve to. */
  needs: string;
  /** Why one of its imports can change unnoticed, if it can. */
  unpinned?: string;
}

const ABSENT: File = {
  bytes: new Uint8Array(0),
  scanned: { content: "", seesLocation: false, names: new Set(), required: [], areSure: true },
  imported: new Set(),
  needs: "",
};

/** The latest analysis of each file, by URL. User code may call `remoteModule` for each task. */
const scans = new Map<string, Scanned>();

/**
 * Reads the module at `url` and the local modules that it imports. Returns undefined if the module has no
 * version, or none beyond its URL.
 *
 * @param resolve Resolves a specifier by the program's import map; throws if it is not mapped.
 * @param isUploaded Whether the sources are sent to the workers.
 * @param slices JavaScript that stands in for files, by URL. It is always sent.
 * @throws {TypeError} If a source can't be read or sent, or the version of a package can't be determined.
 */
export function readModuleGraph(
  url: string,
  resolve: (name: string) => string = resolveHere,
  isUploaded = false,
  slices: ReadonlyMap<string, string> = new Map(),
): ModuleGraph | undefined {
  if (!url.startsWith("file:")) {
    const pinned = pinsOf([url], isFromWeb(url) ? [webPins(url)] : []);
    return Object.keys(pinned).length === 0
      ? undefined
      : { files: {}, imports: {}, ...pinned, ...unpinnedOnWeb(pinned) };
  }
  const files = new Map<string, File>();
  const imports: Record<string, string> = {};
  const scopes: Record<string, Record<string, string>> = {};
  const scoped = readScopes();
  const fromWeb = new Map<string, string>();
  const targets = new Set<string>();
  const stack = [url];
  for (let at = stack.pop(); at !== undefined && files.size < FILES_MAX; at = stack.pop()) {
    if (files.has(at)) continue;
    const bytes = slices.has(at) ? new TextEncoder().encode(slices.get(at)) : readBytes(at);
    if (!(bytes instanceof Uint8Array)) {
      // Record a missing import in the version, so that the version changes once the file is created.
      // Otherwise workers would keep the source that they loaded first.
      if (!bytes.isAbsent || at === url) {
        throw wrongArgument(`Cannot use the module "${at}", whose source fixes its version: ${bytes.why}`);
      }
      files.set(at, ABSENT);
      continue;
    }
    const scanned = scan(at, bytes);
    const file: File = { bytes, scanned, imported: new Set(), needs: scanned.content };
    files.set(at, file);
    if (scanned.hasComputed === true) file.unpinned ??= computedName(`"${at}"`);
    if (scanned.requiredPackage !== undefined) file.unpinned ??= unknownVersion(scanned.requiredPackage);
    const names = new Set(scanned.names);
    for (const target of requiredFiles(scanned.required, at)) {
      names.delete(target.name);
      file.imported.add(target.url);
      stack.push(target.url);
    }
    for (const name of names) {
      const own = scoped(name, at) ?? remapped(absolute(name, at)) ??
        (URL.canParse(absolute(name, at)) ? undefined : installedPackage(name, at));
      const table = own === undefined ? imports : Object.assign(scopes[at] ??= {}, { [name]: own });
      const target = own === undefined ? resolveFrom(at, name, imports, resolve) : localFile(own);
      pinPackage(at, name, table, scanned.areSure);
      const mapped = Object.hasOwn(table, name) ? table[name] : undefined;
      if (mapped !== undefined) {
        file.needs += ` ${name} ${mapped} ${JSON.stringify(describePackages([mapped], url))}`;
        targets.add(mapped);
      }
      // What the program can't resolve, or has only a range for, is left to the worker.
      if (isRange(mapped ?? name) || !URL.canParse(absolute(mapped ?? name, at))) {
        file.unpinned ??= unknownVersion(name);
      }
      if (isFromWeb(mapped ?? name)) fromWeb.set(mapped ?? name, at);
      if (target === undefined) continue;
      file.imported.add(target);
      stack.push(target);
    }
  }
  const present = Array.from(files).filter(([, file]) => file !== ABSENT);
  const sent = present.filter(([at]) => isUploaded || slices.has(at)).map(([at, { scanned, bytes }]) =>
    [at, slices.get(at) ?? (scanned.runnable ??= runnable(at, stringFromUtf8(bytes)))] as const
  );
  const texts = sent.length > 0 && Object.fromEntries(sent);
  const pinned = pinsOf(
    [...targets],
    Array.from(fromWeb, ([target, importer]) => webPins(target, importer)),
    url,
  );
  // A program may import this package by its path. Its computed imports load only what tasks ask for.
  const ofProgram = reach(url, (at) => isOwnEntry(at) ? [] : files.get(at)?.imported ?? [], files);
  const unpinned = ofProgram.values().map((at) => files.get(at)?.unpinned).find(Boolean);
  return {
    files: versionsOf(files),
    imports,
    ...Object.keys(scopes).length > 0 && { scopes },
    ...texts && { texts },
    ...texts && runtime.compile === undefined && { typescript: true },
    ...present.some(([, { scanned }]) => scanned.seesLocation) && { sees_location: true },
    ...pinned,
    ...unpinned === undefined ? unpinnedOnWeb(pinned) : { unpinned },
  };
}

function unpinnedOnWeb({ web }: Pick<ModuleGraph, "web">): Pick<ModuleGraph, "unpinned"> {
  const url = web && unpinnedRoot(web);
  return url === undefined ? {} : { unpinned: unknownVersion(url) };
}

/** Returns what fixes the versions of the packages among `targets`, and of remote modules. */
export function pinsOf(
  targets: string[],
  pins: WebPins[],
  importer?: string,
): Pick<ModuleGraph, "web" | "packages"> {
  const web = pins.length > 0 ? joined(pins) : undefined;
  // A remote module may import any package of the lock file.
  const ofWeb = Object.entries(web?.specifiers ?? {}).map(([range, version]) =>
    packageId(range, String(version))
  );
  const packages = describePackages([...targets, ...ofWeb], importer);
  return { ...web && { web }, ...packages && { packages } };
}

function scan(url: string, bytes: Uint8Array): Scanned {
  const content = sha256(bytes);
  const known = scans.get(url);
  if (known?.content === content) return known;
  const text = stringFromUtf8(bytes);
  const imports = url.endsWith(".wasm") ? importsOfWasm(bytes) : importsOf(text, url);
  const seesLocation = LOCATION.test(text) || imports.hasComputed === true || !imports.areSure;
  const scanned = { content, seesLocation, ...imports };
  if (scans.size >= FILES_MAX) scans.clear();
  scans.set(url, scanned);
  return scanned;
}

function joined(pins: readonly WebPins[]): WebPins {
  return {
    specifiers: Object.assign({}, ...new Set(pins.map(({ specifiers }) => specifiers))),
    remote: Object.assign({}, ...new Set(pins.map(({ remote }) => remote))),
    redirects: Object.assign({}, ...new Set(pins.map(({ redirects }) => redirects))),
    roots: pins.flatMap(({ roots }) => roots),
  };
}

/**
 * Yields the URL and source of the modules in `first`, and of the local modules that they may import. Nothing
 * is parsed, so anything that looks like an import is followed too.
 *
 * @param isFollowed Whether to read an imported file. Default: always.
 */
export function* localTexts(
  first: readonly string[],
  resolve: (name: string) => string,
  isFollowed: (url: string) => boolean = () => true,
): Generator<readonly [url: string, text: string]> {
  const urls = new Set(first);
  for (const at of urls) {
    const text = readText(at);
    if (text === undefined) continue;
    yield [at, text];
    for (const [, name = ""] of text.matchAll(ANY_IMPORT)) {
      const target = resolveFrom(at, name, {}, resolve);
      if (target !== undefined && isFollowed(target)) urls.add(target);
    }
  }
}

/** Returns the source to upload. Only Deno compiles TypeScript as workers do, so others send it unchanged. */
export function runnable(url: string, text: string): string {
  if (/\.(?:json|m?js)$/.test(new URL(url).pathname)) return text;
  if (!isTypeScript(url)) {
    throw wrongArgument(`Cannot upload "${url}": only ES modules without JSX, and JSON, can be sent`);
  }
  try {
    const code = compiledModule(text, url);
    if (code !== undefined) return code;
    if (syntaxOf(url, text) === undefined) throw new SyntaxError("it has decorators, or a syntax error");
    return text;
  } catch (cause) {
    throw wrongArgument(`Cannot upload "${url}": ${messageOf(cause)}`, { cause });
  }
}

/**
 * Returns the specifiers that a module imports. If the module can't be parsed, they are guessed by a regular
 * expression.
 */
function importsOf(text: string, url: string): Imports {
  const names = new Set<string>();
  if (url.endsWith(".json")) return { names, required: [], areSure: true };
  const program = syntaxOf(url, text);
  if (program === undefined) {
    // Guess the imports. The file has JSX, or a syntax error that the worker will report.
    for (const [, name] of text.matchAll(ANY_IMPORT)) if (name !== undefined) names.add(name);
    return { names, required: guessRequired(text), areSure: false, hasComputed: COMPUTED.test(text) };
  }
  const nodes = nodesIn(program);
  const { sure, likely } = requiredIn(nodes);
  let hasComputed = sure.some((node) => stringOf(node) === undefined);
  for (const node of nodes) {
    const name = stringOf(specifierOf(node));
    if (name !== undefined) names.add(name);
    else hasComputed ||= node.type === "ImportExpression";
  }
  if (hasComputed) warnOfComputed(url);
  const required = [...sure, ...likely].flatMap((node) => stringOf(node) ?? []);
  hasComputed ||= required.length < sure.length + likely.length;
  return {
    names,
    required,
    areSure: true,
    hasComputed,
    requiredPackage: firstRequired(sure, isRequiredPath),
  };
}

/** Yields the local files that a CommonJS module requires. The specifiers may lack an extension. */
function* requiredFiles(
  names: readonly string[],
  at: string,
): Generator<{ readonly name: string; readonly url: string }> {
  for (const name of names.filter(isRequiredPath)) {
    try {
      yield { name, url: pathToFileURL(createRequire(at).resolve(name)).href };
    } catch {
      // Skip a path that can't be resolved. If the call is a real `require`, the worker reports the error.
    }
  }
}

/** Returns the specifiers that a WebAssembly module imports. */
function importsOfWasm(bytes: Uint8Array): Imports {
  try {
    const module = new WebAssembly.Module(new Uint8Array(bytes));
    const names = new Set(WebAssembly.Module.imports(module).map((one) => one.module));
    return { names, required: [], areSure: true };
  } catch {
    // Treat an invalid module as having no imports. The worker will report the error.
    return { names: new Set(), required: [], areSure: false };
  }
}

const computing = new Set<string>();

/** Warns once that a module has dynamic imports with computed specifiers. */
function warnOfComputed(url: string): void {
  if (computing.has(url)) return;
  computing.add(url);
  logger.warning(
    `"${url}" computes the name of a module that it imports. Workers that imported that module before it changed ` +
      "keep its old version: write the names as string literals, such as one import() or require() for each",
  );
}

/** Pins a package to the version that this program uses. */
function pinPackage(importer: string, name: string, imports: Record<string, string>, isSure: boolean): void {
  const wanted = (Object.hasOwn(imports, name) ? imports[name] : undefined) ?? name;
  const exact = exactPackage(wanted, importer);
  if (exact !== undefined) {
    if (/^(?:npm|jsr):/.test(exact)) imports[name] = exact; // workers download what is listed
    return;
  }
  const text = `"${importer}" imports "${name}"${wanted === name ? "" : `, which is "${wanted}"`}: ` +
    adviceFor(wanted, importer);
  if (isSure) throw wrongArgument(`Cannot use a module: ${text}`);
  logger.warning(text);
}

/** Returns the URL of an imported local file. Records the import map's entry for `name` in `imports`. */
function resolveFrom(
  importer: string,
  name: string,
  imports: Record<string, string>,
  resolve: (name: string) => string,
): string | undefined {
  const url = absolute(name, importer);
  if (URL.canParse(url)) return url.startsWith("file:") ? url : undefined;
  try {
    const target = resolve(name);
    imports[name] = target;
    return localFile(target);
  } catch {
    logger.warning(
      `"${importer}" imports "${name}", which the import map of this program does not have: tasks will fail ` +
        `unless the workers' import map has it. Import "npm:${name}" or a URL, or add it to "imports" in deno.json`,
    );
    return undefined;
  }
}

/** Returns `url` if it is one of the program's own files, and not of an installed package. */
function localFile(url: string): string | undefined {
  return url.startsWith("file:") && !isInPackage(url) ? url : undefined;
}

/** A file's version is the hash of all files that can be reached from it, itself included. */
function versionsOf(files: ReadonlyMap<string, File>): ModuleGraph["files"] {
  const edges = [...files].flatMap(([from, { imported }]) => Array.from(imported, (to) => ({ from, to })));
  const incoming = Map.groupBy(edges, ({ to }) => to);
  const known = new Map<string, string>();
  const versionOf = (url: string) => {
    const reached = reach(url, (at) => files.get(at)?.imported ?? [], files);
    const lines = Array.from(reached, (at) => `${at} ${files.get(at)?.needs}`).sort();
    const version = sha256(lines.join("\n")).slice(0, 16);
    // All files in an import cycle have the same version, so compute it only once. An index file can put
    // thousands of files into one cycle.
    const cycle = reach(url, (at) => incoming.get(at)?.map(({ from }) => from) ?? [], reached);
    for (const at of cycle) known.set(at, version);
    return version;
  };
  return Object.fromEntries(
    Array.from(files, ([url, { scanned }]) => [url, [known.get(url) ?? versionOf(url), scanned.content]]),
  );
}

/** Returns `first`, and all files in `among` that are reachable from it through `next`. */
function reach(
  first: string,
  next: (at: string) => Iterable<string>,
  among: { has(url: string): boolean },
): Set<string> {
  const reached = new Set([first]);
  for (const at of reached) for (const url of next(at)) if (among.has(url)) reached.add(url);
  return reached;
}

function sha256(content: string | Uint8Array): string {
  return createHash("sha256").update(content).digest("hex");
}
