/**
 * Imports local modules in the version that a client saw. A module keeps its URL, with the version as a query
 * parameter: so other versions stay apart, and a module that did not change is loaded once.
 *
 * @module
 */

import { createHash } from "node:crypto";
import { messageOf } from "../../../../internal/errors.ts";
import { importModule } from "../../../../internal/modules/import_module.ts";
import { fetchModule } from "./fetch_module.ts";
import { setImportHooks } from "./import_hooks.ts";
import { findLockedName, lockedName } from "./locked_ranges.ts";
import { noteResolved } from "./missing_import.ts";
import { requireByVersion, type VersionedFile } from "./require_versions.ts";
import { pinnedName } from "./web_packages.ts";
import { checkImport, noteImport, noteLoad, type WebPins } from "./web_texts.ts";
import { isWasmFile, wasmModule } from "./wasm_module.ts";

/** The local modules that a function needs; see `client/functions/module_graph.ts`. */
export interface ModuleVersions {
  /** Version and SHA-256 of each file, by URL; no SHA-256 if the client lacks the file. */
  readonly files: Readonly<Record<string, readonly [version: string, content: string]>>;
  /** The client's import map. */
  readonly imports: Readonly<Record<string, string>>;
  /** By the URL of a file: what counts there before `imports`. */
  readonly scopes?: Readonly<Record<string, Readonly<Record<string, string>>>>;
  /** Texts of the files, if the client sent them. */
  readonly texts?: Readonly<Record<string, string>>;
  /** Texts that modules from the Web must have. */
  readonly web?: WebPins;
}

interface Known {
  readonly url: string;
  readonly content: string;
  /** Its text, if any job has sent it. */
  readonly text: string | undefined;
  readonly versions: ModuleVersions;
}

/** Modules by their URL with the version. */
const known = new Map<string, Known>();
/** Their URLs without it. */
const versionedFiles = new Set<string>();
let areHooksSet = false;
const UNPREPARED = /^Loading unprepared module: (\S+), imported from: /;

/**
 * Returns the URL under which `url` is imported in this version. Importing it fails if the file here has
 * another text.
 */
export async function versionedUrl(url: string, versions: ModuleVersions): Promise<string> {
  const versioned = withVersion(url, versions);
  const met = known.get(versioned);
  if (met !== undefined && (met.text !== undefined || versions.texts === undefined)) return versioned;
  setHooks();
  // Hooks can't fetch packages, so they are here before.
  for (const target of [versions.imports, ...Object.values(versions.scopes ?? {})].flatMap(Object.values)) {
    if (target.startsWith("file:")) continue;
    await fetchModule(await findLockedName(target)).catch((failure) => {
      if (!/^https?:/.test(target)) throw failure; // one from the Web is refused when it is imported
    });
  }
  for (const [file, [, content]] of Object.entries(versions.files)) {
    const name = withVersion(file, versions);
    const text = versions.texts?.[file] ?? known.get(name)?.text; // an earlier job may still import it
    known.set(name, { url: file, content, text, versions });
    versionedFiles.add(file);
  }
  return versioned;
}

/** Refuses a file without a version if it is gone: Deno would still import the text that it saw first. */
export function checkPresent(url: string): void {
  if (url.startsWith("file:") && isGone(new URL(url))) throw new Error(`Module not found "${url}"`);
}

function isGone(path: string | URL): boolean {
  try {
    Deno.statSync(path);
    return false;
  } catch (error) {
    return error instanceof Deno.errors.NotFound; // the import reports all else
  }
}

/**
 * Returns why a module can't be imported. Of a module that another one needs, Deno says only that it was not
 * prepared, because its URL has a version. Imported alone, it fails with the reason.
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
  return version === undefined ? url : `${url}${url.includes("?") ? "&" : "?"}version=${version}`;
}

/** Returns a text with the URLs that people know. */
export function withoutVersions(text: string): string {
  return text.replace(/[?&]version=[0-9a-f]{16}\b/g, "");
}

/** Sets the hooks, once. They give imports their versions, and note which modules come from the Web. */
export function setHooks(): void {
  if (areHooksSet) return;
  areHooksSet = true;
  requireByVersion((url) => versionedFiles.has(url), requiredFile);
  setImportHooks({
    resolve: (name, context, next) => {
      // In `node_modules`, Deno would drop the version.
      if (known.get(name)?.text !== undefined) return { url: name, shortCircuit: true };
      const { parentURL = "" } = context;
      const parent = known.get(parentURL);
      if (parent === undefined) {
        const found = next(pinnedName(parentURL, name), context);
        noteResolved(name, parentURL, found.url);
        if (/^https?:/.test(parentURL)) {
          checkImport(parentURL, found.url);
          noteImport(parentURL, name, found.url);
        }
        return found;
      }
      const { versions } = parent;
      const wanted = mappedName(name, parent);
      const found = next(lockedName(wanted), context);
      noteResolved(wanted, parentURL, found.url);
      const url = withVersion(found.url, versions);
      checkImport(parentURL, url, versions.web);
      noteImport(parentURL, wanted, url);
      return { ...found, url };
    },
    load: (url, context, next) => {
      if (/^https?:/.test(url) && context.importAttributes?.["type"] !== "text") noteLoad(url);
      const module = known.get(url);
      if (module?.text !== undefined) {
        const format = new URL(module.url).pathname.endsWith(".json") ? "json" : "module";
        return { format, source: module.text, shortCircuit: true };
      }
      if (module !== undefined) checkContent(module);
      return isWasmFile(url)
        ? { format: "module", source: wasmModule(url), shortCircuit: true }
        : next(url, context);
    },
  });
}

/** Returns what the client's import map makes of a name that a module imports. */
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
      `Module not found "${url}": the client has no such file; restore it or mend the import, and call ` +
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
    `"${url}" has another text here than the client saw: it was changed after remoteModule(…) was called, which ` +
      `has to be called again; or this worker has another copy of it`,
  );
}
