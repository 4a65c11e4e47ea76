/**
 * Imports local modules in the version that a client saw. The version is added to the module's URL as a query
 * parameter. That keeps different versions of a module apart, and a module that did not change is loaded only
 * once.
 */

import { createHash } from "node:crypto";
import { isBuiltin, type ResolveHookSync } from "node:module";
import { messageOf } from "../../../../internal/errors.ts";
import { setImportHooks } from "../../../../runtime/modules/import_hooks.ts";
import { importModule } from "../../../../runtime/modules/import_module.ts";
import type { Packages } from "../../../../runtime/modules/installed_packages.ts";
import { readText } from "../../../../runtime/modules/local_files.ts";
import { compiledModule, isTypeScript } from "../../../../runtime/modules/source_maps.ts";
import { noteModuleState } from "../guards/cancellation_checks.ts";
import { fetchModule, stopDownloader } from "./fetch_module.ts";
import { standInFor, standInSource } from "../pending_work/file_modules.ts";
import { trackImport, trackRequire } from "./import_tracking.ts";
import { prepareModuleChecks, withModuleChecks } from "./module_checks.ts";
import { noteResolved } from "./import_errors.ts";
import { requireByVersion, type VersionedFile } from "./versioned_require.ts";
import { redirectedImport, redirectRequire } from "./package_checks.ts";
import { NO_PACKAGES, pinOf, preparePackage, resolvePackage } from "./package_pins.ts";
import { checkImport, noteImport, noteLoad, type WebPins } from "./remote_module_hashes.ts";
import { independentOfPackage } from "./source_imports.ts";
import { isWasmFile, wasmModule } from "./wasm_module.ts";

/** The local modules that a function needs; see `client/functions/modules/module_graph.ts`. */
export interface ModuleVersions {
  /**
   * Version and SHA-256 of each file, by URL. The SHA-256 is empty if the client lacks the file. A file with
   * an empty version keeps its URL.
   */
  readonly files: Readonly<Record<string, readonly [version: string, content: string]>>;
  /** The client's import map. */
  readonly imports: Readonly<Record<string, string>>;
  /** Per-file import mappings, by the file's URL. They take precedence over `imports`. */
  readonly scopes?: Readonly<Record<string, Readonly<Record<string, string>>>>;
  /** Source of each file, if the client uploaded it. */
  readonly texts?: Readonly<Record<string, string>>;
  /** Whether the `texts` of TypeScript files are not compiled. */
  readonly typescript?: boolean;
  /** The lock file's entries, which remote modules must match. */
  readonly web?: WebPins;
  /** The packages that the modules import. */
  readonly packages?: Packages;
}

interface Upload {
  readonly text: string;
  /** Whether `text` must be compiled. */
  readonly isTypeScript: boolean;
}

interface Known {
  readonly url: string;
  readonly content: string;
  /** The module's source, if any client has uploaded it. */
  readonly upload: Upload | undefined;
  readonly versions: ModuleVersions;
}

/** Modules by versioned URL. */
const known = new Map<string, Known>();
/** The unversioned URLs of all modules in `known`. */
const versionedFiles = new Set<string>();
let areHooksSet = false;
const UNPREPARED = /^Loading unprepared module: (\S+), imported from: /;

/**
 * Registers a function's module versions, and returns the versioned URL of `url`. Importing that URL fails if
 * the worker's file differs from the client's.
 */
export async function versionedUrl(url: string, versions: ModuleVersions): Promise<string> {
  const versioned = withVersion(url, versions);
  const met = known.get(versioned);
  if (met !== undefined && (met.upload !== undefined || versions.texts === undefined)) return versioned;
  await prepareModuleChecks();
  setHooks();
  // Hooks are synchronous and can't fetch packages, so fetch them in advance.
  for (const target of [versions.imports, ...Object.values(versions.scopes ?? {})].flatMap(Object.values)) {
    if (/^https?:/.test(target)) await fetchModule(target).catch(() => {}); // fails again when it is imported
    else await preparePackage(target, versions.packages ?? NO_PACKAGES);
  }
  for (const [file, [, content]] of Object.entries(versions.files)) {
    const name = withVersion(file, versions);
    const text = versions.texts?.[file];
    const upload = text === undefined
      ? known.get(name)?.upload // an earlier submission may still import it
      : { text, isTypeScript: versions.typescript === true && isTypeScript(file) };
    known.set(name, { url: file, content, upload, versions });
    versionedFiles.add(file);
  }
  return versioned;
}

/** Throws if an unversioned file was deleted. Deno would otherwise still import its cached source. */
export function checkPresent(url: string): void {
  if (url.startsWith("file:") && isGone(new URL(url))) throw new Error(`Module not found "${url}"`);
}

function isGone(path: string | URL): boolean {
  try {
    Deno.statSync(path);
    return false;
  } catch (error) {
    return error instanceof Deno.errors.NotFound; // the import reports other errors
  }
}

/**
 * Returns the root cause of a failed import. If a dependency with a versioned URL fails, Deno says only that
 * it is "unprepared". Importing that dependency directly gives the real error.
 */
export async function importFailure(failure: unknown): Promise<unknown> {
  const [, url] = UNPREPARED.exec(messageOf(failure)) ?? [];
  if (url === undefined) return failure;
  try {
    await importModule(url);
    return failure;
  } catch (reason) {
    return messageOf(reason) === messageOf(failure) ? failure : await importFailure(reason);
  }
}

function withVersion(url: string, { files }: ModuleVersions): string {
  const version = Object.hasOwn(files, url) ? files[url]?.[0] : undefined;
  return version ? `${url}${url.includes("?") ? "&" : "?"}version=${version}` : url;
}

/** Removes the version parameter from all URLs in a message. */
export function withoutVersions(text: string): string {
  return text.replace(/[?&]version=[0-9a-f]{16}/g, "");
}

/** Registers the module hooks, once. They add versions to imports, and track imports. */
export function setHooks(): void {
  if (areHooksSet) return;
  areHooksSet = true;
  redirectRequire();
  trackRequire();
  requireByVersion((url) => versionedFiles.has(url), requiredFile);
  setImportHooks({
    resolve: (name, context, next) => {
      stopDownloader(context.parentURL ?? "");
      const found = resolveVersion(independentOfPackage(name, context.parentURL ?? ""), context, next);
      if (found.url.startsWith("node:") && !isBuiltin(found.url)) {
        throw new TypeError(`No such built-in module: ${found.url}`); // with hooks, Deno makes an empty one
      }
      trackImport(context.parentURL ?? "", found.url);
      const standIn = standInFor(found.url, context.parentURL ?? "");
      return standIn === undefined ? found : { url: standIn, shortCircuit: true };
    },
    load: (url, context, next) => {
      const standIn = standInSource(url);
      if (standIn !== undefined) return { format: "module", source: standIn, shortCircuit: true };
      if (/^https?:/.test(url) && context.importAttributes?.["type"] !== "text") noteLoad(url);
      const module = known.get(url);
      if (module?.upload !== undefined) {
        return context.importAttributes?.["type"] === "text"
          ? { format: "text", source: module.upload.text, shortCircuit: true }
          : { ...loadUpload(module.url, module.upload), shortCircuit: true };
      }
      if (module !== undefined) {
        checkContent(module);
        const source = context.importAttributes?.["type"] === undefined
          ? compiledFile(module.url)
          : undefined;
        if (source !== undefined) return { format: "module", source, shortCircuit: true };
        noteModuleState();
      }
      return isWasmFile(url)
        ? { format: "module", source: wasmModule(url), shortCircuit: true }
        : next(url, context);
    },
  });
}

const resolveVersion: ResolveHookSync = (name, context, next) => {
  // Resolve an uploaded module here, because Deno would drop the version from a URL in `node_modules`.
  if (known.get(name)?.upload !== undefined) return { url: name, shortCircuit: true };
  const { parentURL = "" } = context;
  const parent = known.get(parentURL);
  if (parent === undefined) {
    const redirected = redirectedImport(name, parentURL);
    // Deno takes no `npm:` specifier from a file in a package.
    if (redirected !== undefined) return next(redirected, { ...context, parentURL: import.meta.url });
    const pin = pinOf(parentURL, name);
    const found = pin ? resolvePackage(...pin, (one) => next(one, context)) : next(name, context);
    noteResolved(name, parentURL, found.url);
    if (/^https?:/.test(parentURL)) {
      checkImport(parentURL, found.url);
      noteImport(parentURL, name, found.url);
    }
    return found;
  }
  const { versions } = parent;
  const wanted = mappedName(name, parent);
  const found = resolvePackage(wanted, versions.packages ?? NO_PACKAGES, (one) => next(one, context));
  noteResolved(wanted, parentURL, found.url);
  const url = withVersion(found.url, versions);
  checkImport(parentURL, url, versions.web);
  noteImport(parentURL, wanted, url);
  return { ...found, url };
};

function loadUpload(url: string, { text, isTypeScript }: Upload): { format: string; source: string } {
  const isJson = new URL(url).pathname.endsWith(".json");
  const code = (isTypeScript ? compiledModule(text, url) : undefined) ?? text;
  const checked = isJson ? undefined : withModuleChecks(code, url);
  if (checked === undefined) noteModuleState();
  return { format: isJson ? "json" : "module", source: checked ?? code };
}

/**
 * Returns the code of an ES module in TypeScript, with stop checks; undefined for a file that Deno must load.
 * Deno would overwrite the file's entry in its cache of compiled code, so that a test which also imports the
 * module would lose its coverage.
 */
function compiledFile(url: string): string | undefined {
  try {
    const code = isTypeScript(url) ? compiledModule(readText(url) ?? "", url) : undefined;
    return code !== undefined && /^export\b/m.test(code) ? withModuleChecks(code, url) : undefined;
  } catch { // Deno reports the error
    return undefined;
  }
}

/** Applies the client's import map to a specifier that a module imports. */
function mappedName(name: string, { url, versions: { imports, scopes } }: Known): string {
  return [scopes?.[url] ?? {}, imports].find((table) => Object.hasOwn(table, name))?.[name] ?? name;
}

function requiredFile(url: string, asker: string): VersionedFile | undefined {
  const versions = known.get(asker)?.versions;
  const name = versions === undefined ? url : withVersion(url, versions);
  const module = known.get(name);
  return module && { name, check: () => checkContent(module) };
}

function checkContent({ url, content }: Known): void {
  if (content === "") {
    throw new Error(
      `Module not found "${url}": the client has no such file; restore it or fix the import, and call ` +
        "remoteModule(…) again",
    );
  }
  if (isGone(new URL(url))) {
    throw new Error(
      `Module not found "${url}": this worker has no such file; copy it there, or send it by ` +
        "remoteModule(url, { upload: true })",
    );
  }
  const bytes = Deno.readFileSync(new URL(url));
  if (createHash("sha256").update(bytes).digest("hex") === content) return;
  throw new Error(
    `"${url}" differs on this worker from the file that the client read. If it changed after remoteModule(…) ` +
      `was called, call that again; otherwise update this worker's copy`,
  );
}
