/**
 * Has `require` give each job its own version of a local file. Node's cache has one module per path, and
 * hooks learn neither of its hits nor of the version that asks. So such files are loaded and kept here.
 *
 * @module
 */

import Module from "node:module";
import { pathToFileURL } from "node:url";
import { types } from "node:util";
import { type RawFrame, type Stack, withRawStacks } from "../../../../internal/v8/raw_stacks.ts";
import { isRequiredPath } from "../../../../internal/modules/required_path.ts";

/** A local file in the version of a job. */
export interface VersionedFile {
  /** Its URL with the version. */
  readonly name: string;
  /** Throws if the file here has another text. */
  readonly check: () => void;
}

/** Returns the file at `url` as the job of the module `asker` has it; undefined if it has no version. */
export type FindVersion = (url: string, asker: string) => VersionedFile | undefined;

/** A CommonJS module. */
interface Loaded {
  readonly exports: unknown;
  load(path: string): void;
}

type Parent = Loaded | null | undefined;

/** What Node's types leave out of `Module`. */
interface Loader {
  new (path: string, parent: Parent): Loaded;
  _load(request: string, parent: Parent, isMain?: boolean): unknown;
  _resolveFilename(request: string, parent: Parent, isMain?: boolean): string;
}

const loader = Module as unknown as Loader;
const { captureStackTrace } = Error; // tasks may replace it
/** Frames of a stack that are looked at: some of `require` itself, and those that call it. */
const FRAMES_MAX = 12;

/** Modules by their URL with the version, and the other way round. */
const loaded = new Map<string, Loaded>();
const names = new WeakMap<Loaded, string>();
/** By URL, the version of each file that a thread can load only once: ES modules and native addons. */
const onlyVersions = new Map<string, string>();

/**
 * Has `require` load the files that `find` knows by version; all others as before. Called once.
 *
 * @param isVersioned Whether any job has a version of the file at a URL. Only then it matters who asks.
 */
export function requireByVersion(isVersioned: (url: string) => boolean, find: FindVersion): void {
  const load = loader._load.bind(loader);
  loader._load = (request, parent, isMain) => {
    const asUsual = () => load(request, parent, isMain);
    if (!isRequiredPath(request)) return asUsual();
    const path = loader._resolveFilename(request, parent, isMain);
    const url = pathToFileURL(path).href;
    if (!isVersioned(url)) return asUsual();
    const file = (askers(parent) ?? refuseUnknown(url)).map((asker) => find(url, asker)).find(Boolean);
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
 * Returns the URLs of the modules that may be asking. `createRequire` drops the version from a URL, and so
 * does Deno's wrapper of an imported CommonJS module: then only the stack has it.
 */
function askers(parent: Parent): string[] | undefined {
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

/** To load the file as usual could give a job the version of another one. */
function refuseUnknown(url: string): never {
  throw new Error(
    `Cannot require "${url}": a task has frozen or replaced Error, whose stacks tell which job's ` +
      "version of the file is meant; require it before that, or use import",
  );
}

function loadVersion(path: string, { name }: VersionedFile, parent: Parent): unknown {
  const module = new loader(path, parent);
  loaded.set(name, module); // before it runs, as modules may require each other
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
    `Cannot require "${url}": an earlier job required another version of it, and an ES module or a native ` +
      "addon is required only once; restart the worker, or use import for an ES module",
  );
}
