/** Task functions that workers import from a module, so that no function source is sent. */

import { wrongArgument } from "../../internal/errors.ts";
import { BOOLEAN } from "../../internal/options/validators.ts";
import { checkOptions, type Validators } from "../../runtime/options/options.ts";
import { moduleBody } from "./bodies/module_body.ts";
import { adviceFor, exactPackage } from "./modules/package_versions.ts";
import { registerBody } from "./bodies/known_bodies.ts";
import { type ModuleGraph, readModuleGraph } from "./modules/module_graph.ts";

/** Schemes that a worker can import from. */
const SCHEMES: ReadonlySet<string> = new Set(["file:", "https:", "http:", "npm:", "jsr:", "node:", "data:"]);

/** Options of {@linkcode remoteModule}. */
export interface RemoteModuleOptions {
  /**
   * Whether to send workers the source of the module and of all local modules that it imports, so that they
   * don't need the files. Default: false.
   */
  readonly upload?: boolean;
}

const OPTIONS: Validators<RemoteModuleOptions> = { upload: BOOLEAN };

/**
 * Placeholders for a module's functions (for `submit` and `map`) and classes (for `actor`). They can't be
 * called locally.
 */
export type RemoteModule<M> = {
  readonly [
    Name in keyof M as M[Name] extends ((...args: never[]) => unknown) | (new (...args: never[]) => unknown)
      ? Name
      : never
  ]: M[Name];
};

/**
 * Returns the functions of the module at `url`, for `submit` and `map`. Each worker imports the module
 * itself, once per thread, so the functions can use everything that the module declares and imports. The
 * client does not load the module, and does not check its state: each thread has its own instance, with its
 * own counters, random numbers and command line.
 *
 * A `file:` URL must lead to the same file on all workers, unless the module is uploaded. The module's
 * version is fixed by this call: the source of the module, and of all local modules that it imports, is part
 * of the tasks' keys, and a worker that finds different source fails the task. So call this again after a
 * change. Specifiers from the program's import map are resolved for the workers. Packages (`npm:`, `jsr:`)
 * are imported in the exact version that the specifier or the program's `deno.lock` gives. Their own
 * dependencies have the program's versions too. Modules from `https:` URLs must match their hash in
 * `deno.lock`; if it has none, put a version in the URL.
 *
 * Each call reads the files, so don't call it for each task.
 *
 * ```ts
 * import { Client, remoteModule } from "jsr:@dask/distributed";
 *
 * // As a rule: remoteModule<typeof import("./tasks.ts")>(import.meta.resolve("./tasks.ts"))
 * const tasks = remoteModule<typeof import("node:path")>("node:path");
 * await using client = await Client.connect();
 * console.log(await client.submit(tasks.basename, "/data/log.txt").result()); // log.txt
 * ```
 *
 * @throws {TypeError} If `url` is not absolute, has a scheme that workers can't import, or can't be read or
 * uploaded; or if the exact version of a package can't be determined.
 */
export function remoteModule<M extends object>(
  url: string | URL,
  options: RemoteModuleOptions = {},
): RemoteModule<M> {
  checkOptions("remoteModule", options, OPTIONS);
  const given = absoluteUrl(url);
  const graph = readModuleGraph(given, undefined, options.upload);
  const address = graph?.web?.redirects[given] ?? given;
  if (options.upload === true && graph?.texts === undefined) {
    throw wrongArgument(`Cannot upload "${given}": it must be a file that this program can read`);
  }
  const functions = new Map<string, (...args: never[]) => unknown>();
  return new Proxy(Object.create(null) as RemoteModule<M>, {
    get: (_, name) => {
      // Never return a `then` function, because `await` would mistake the module object for a promise.
      if (typeof name !== "string" || name === "then") return undefined;
      let fn = functions.get(name);
      if (fn === undefined) functions.set(name, fn = remoteFunction(address, name, graph));
      return fn;
    },
    has: (_, name) => typeof name === "string" && name !== "then",
  });
}

function absoluteUrl(url: string | URL): string {
  const text = String(url);
  if (!text.isWellFormed()) {
    throw wrongArgument(`Cannot use module "${text}": its URL has half of a surrogate pair`);
  }
  const parsed = URL.canParse(text) ? new URL(text) : undefined;
  if (parsed === undefined) {
    throw wrongArgument(
      `Cannot use module "${text}": workers need an absolute URL; create one with import.meta.resolve("${text}")`,
    );
  }
  if (!SCHEMES.has(parsed.protocol)) {
    throw wrongArgument(
      `Cannot use module "${text}": workers import from ${
        [...SCHEMES].join(" ")
      } and not from ${parsed.protocol}`,
    );
  }
  const exact = exactPackage(text);
  if (exact === undefined) throw wrongArgument(`Cannot use module "${text}": ${adviceFor(text)}`);
  return exact;
}

/** Returns a placeholder for an export. Only the module's URL and the export's name are sent. */
function remoteFunction(
  url: string,
  name: string,
  graph: ModuleGraph | undefined,
): (...args: never[]) => unknown {
  if (!name.isWellFormed()) {
    throw wrongArgument(`Cannot use an export of "${url}": its name has half of a surrogate pair`);
  }
  const body = moduleBody(url, name, graph);
  const fn = () => {
    throw wrongArgument(
      `Cannot call "${name}" of "${url}" here: give it to client.submit or client.map, or import the module`,
    );
  };
  Object.defineProperty(fn, "name", { value: body.name });
  registerBody(fn, body);
  return fn;
}
