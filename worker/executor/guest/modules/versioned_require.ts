/**
 * Makes `require` load the version of a local file that the calling task was submitted with. Node caches one
 * module per path, and hooks see neither cache hits nor the caller's version. So versioned files are loaded
 * and cached here.
 */

import Module from "node:module";
import { pathToFileURL } from "node:url";
import { types } from "node:util";
import { type RawFrame, type Stack, withRawStacks } from "../../../../internal/v8/raw_stacks.ts";
import { isRequiredPath } from "../../../../runtime/modules/require_specifiers.ts";

/** One version of a local file. */
export interface VersionedFile {
  /** The versioned URL. */
  readonly name: string;
  /** Throws if the worker's file differs from the client's. */
  readonly check: () => void;
}

/**
 * Returns the version of the file at `url` that the module `requirer` needs; undefined if it is unversioned.
 */
export type FindVersion = (url: string, requirer: string) => VersionedFile | undefined;

/** A CommonJS module. */
interface Loaded {
  readonly exports: unknown;
  load(path: string): void;
}

type Parent = Loaded | null | undefined;

/** The private members of `Module`, which Node's types omit. */
interface Loader {
  new (path: string, parent: Parent): Loaded;
  _load(request: string, parent: Parent, isMain?: boolean): unknown;
  _resolveFilename(request: string, parent: Parent, isMain?: boolean): string;
}

const loader = Module as unknown as Loader;
const { captureStackTrace } = Error; // tasks may replace it
/** Number of stack frames to inspect: enough for those of `require` itself, and its callers. */
const FRAMES_MAX = 12;

/** Loaded modules by versioned URL, and the reverse mapping. */
const loaded = new Map<string, Loaded>();
const names = new WeakMap<Loaded, string>();
/** By URL, the version of each file that a thread can load only once: ES modules and native addons. */
const onlyVersions = new Map<string, string>();

/**
 * Patches `require` to load the files that `find` knows by version. Other files are unaffected. Call it once.
 *
 * @param isVersioned Whether any version of the file at a URL is known. Only then is the caller looked up.
 */
export function requireByVersion(isVersioned: (url: string) => boolean, find: FindVersion): void {
  const load = loader._load.bind(loader);
  loader._load = (request, parent, isMain) => {
    const asUsual = () => load(request, parent, isMain);
    if (!isRequiredPath(request)) return asUsual();
    const path = loader._resolveFilename(request, parent, isMain);
    const url = pathToFileURL(path).href;
    if (!isVersioned(url)) return asUsual();
    const file = (requirers(parent) ?? refuseUnknown(url)).map((requirer) => find(url, requirer)).find(
      Boolean,
    );
    if (file === undefined) return asUsual();
    const known = loaded.get(file.name);
    if (known !== undefined) return known.exports;
    checkOnlyVersion(url, file);
    file.check();
    const isAddon = path.endsWith(".node");
    const exports = isAddon ? asUsual() : loadVersion(path, file, parent);
    if (isAddon || types.isModuleNamespaceObject(exports)) onlyVersions.set(url, file.name);
    return exports;
  };
}

/**
 * Returns the URLs of the modules that may be calling `require`. `createRequire` drops the version from a
 * URL, as does Deno's wrapper of an imported CommonJS module. Then only the stack trace has the version.
 */
function requirers(parent: Parent): string[] | undefined {
  const name = parent ? names.get(parent) : undefined;
  return name === undefined ? callers() : [name];
}

/**
 * Returns the URLs on the stack; undefined if it can't be read. `util.getCallSites` and `getFileName` would
 * drop their versions.
 */
function callers(): string[] | undefined {
  return withRawStacks(() => {
    const stack: Stack = {};
    captureStackTrace(stack, callers);
    return (stack.stack as readonly RawFrame[]).map((frame) => frame.getScriptNameOrSourceURL() ?? "");
  }, FRAMES_MAX);
}

/** Throws when the caller is unknown, as a normal `require` could then return the wrong version. */
function refuseUnknown(url: string): never {
  throw new Error(
    `Cannot require "${url}": a task has frozen or replaced Error. The worker needs stack traces to ` +
      "select the version of the file; require the file before changing Error, or use import",
  );
}

function loadVersion(path: string, { name }: VersionedFile, parent: Parent): unknown {
  const module = new loader(path, parent);
  loaded.set(name, module); // before it runs, to support circular requires
  names.set(module, name);
  try {
    module.load(path);
  } catch (error) {
    loaded.delete(name);
    throw error;
  }
  return module.exports;
}

function checkOnlyVersion(url: string, { name }: VersionedFile): void {
  if ((onlyVersions.get(url) ?? name) === name) return;
  throw new Error(
    `Cannot require "${url}": an earlier task required another version of it, and an ES module or a native ` +
      "addon is required only once; restart the worker, or use import for an ES module",
  );
}
