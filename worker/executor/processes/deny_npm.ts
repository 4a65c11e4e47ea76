/**
 * Denies tasks access to npm. Deno has no permission for npm, and checks none for URLs in its npm cache, even
 * if `..%2f` escapes from the cache.
 */

import { createRequire } from "node:module";
import { fileURLToPath, pathToFileURL } from "node:url";
import { importModule, tryResolveHere } from "../../../runtime/modules/import_module.ts";
import { IS_COMPILED } from "../../../runtime/modules/package_files.ts";
import type { Permissions } from "../../../protocol/messages/types/permissions.ts";
import { mayUseNpm } from "../../../protocol/messages/types/sandbox.ts";

/**
 * The npm packages that tasks load, each with its version and the file name of its ES module: the JavaScript
 * parser of clients, and the libraries for S3, Parquet and CSV.
 */
const LIBRARIES: readonly { readonly name: string; readonly version: string; readonly module: string }[] = [
  { name: "acorn", version: "8.19.2", module: "acorn.mjs" },
  { name: "aws4fetch", version: "1.0.20", module: "aws4fetch.esm.mjs" },
  { name: "hyparquet", version: "1.35.6", module: "index.js" },
  { name: "hyparquet-writer", version: "0.17.0", module: "index.js" },
  { name: "udsv", version: "0.7.3", module: "uDSV.mjs" },
];

/** File names of the libraries' modules, by the specifiers of a checkout and of the published package. */
const LIBRARY_MODULES: ReadonlyMap<string, string> = new Map(
  LIBRARIES.flatMap(({ name, version, module }) => [[name, module], [`npm:${name}@${version}`, module]]),
);

/** Milliseconds to wait for the libraries, because a firewall may drop the requests to the registry. */
const FETCH_MS = 15_000;

/**
 * The npm package that the vendored stand-in for `@std/yaml` depends on (`docs/internals/design.md`). The
 * real `@std/yaml` has no dependencies.
 */
const YAML_OF_STAND_IN = "npm:js-yaml@4.4.2";

const STANDARD_MODULES = ["@std/cli/parse-args", "@std/streams/text-line-stream", "@std/yaml/parse"];

/** The specifiers of this package's dependencies. In a checkout, only its `deno.json` resolves them. */
export const DEPENDENCIES: readonly string[] = [...LIBRARY_MODULES.keys(), ...STANDARD_MODULES];

/** The specifiers that the dependencies have in `node_modules`, where JSR has rewritten them. */
const INSTALLED_NAMES: readonly string[] = !IS_COMPILED ? [] : [
  "js-yaml",
  ...LIBRARIES.map(({ name }) => name),
  ...STANDARD_MODULES.map((name) => name.replace("@std/", "@jsr/std__")),
];

/**
 * Specifiers by which task modules import this package. They are mapped to local files if the package is a
 * checkout.
 */
const OWN_NAMES = ["", "/client", "/task"].flatMap((
  part,
) => [`jsr:@dask/distributed${part}`, `@dask/distributed${part}`]);

/**
 * These flags move the npm cache to `/dev/node_modules`, which does not exist, so no path can escape through
 * it.
 */
const HIDING_FLAGS = Deno.build.os === "windows"
  ? undefined
  : ["--config=/dev/null", "--node-modules-dir=auto"];

/** Whether tasks can read more files than these permissions allow (`docs/operations/executors.md`). */
export function leaksFiles(permissions: Permissions): boolean {
  return permissions.read !== true && (mayUseNpm(permissions) || HIDING_FLAGS === undefined);
}

/** Whether tasks have a use for the libraries, but may not download them. */
export function needsLibraries(permissions: Permissions): boolean {
  return !mayUseNpm(permissions) && (permissions.read ?? permissions.write ?? permissions.net) !== undefined;
}

let fetched: Promise<unknown> | undefined;

/**
 * Downloads the libraries into Deno's cache, once. It never rejects: if an import fails here, it fails again
 * in the task that needs the library, which reports the error.
 */
export async function fetchLibraries(): Promise<void> {
  if (IS_COMPILED) return; // they were installed with the package
  const late = Promise.withResolvers<void>();
  const timer = setTimeout(late.resolve, FETCH_MS);
  fetched ??= Promise.race([
    Promise.allSettled(LIBRARIES.map(({ name, version }) => importModule(`npm:${name}@${version}`))),
    late.promise,
  ]);
  await fetched;
  clearTimeout(timer);
}

/**
 * Returns the flags for a process without npm. This package's own npm dependencies are mapped to readable
 * files.
 */
export function flagsWithoutNpm({ read }: Permissions): string[] {
  const { imports, scopes } = importMap();
  const libraries = [...LIBRARY_MODULES.keys()].filter((name) => name.startsWith("npm:") || IS_COMPILED);
  const readable = [
    ...[YAML_OF_STAND_IN, ...INSTALLED_NAMES].map((name) => imports[name]),
    ...libraries.map((name) => imports[name] && folderOf(imports[name])),
    ...Object.values(scopes).map((scope) => scope["hyparquet/src/"]),
  ].flatMap((url) => url === undefined ? [] : [new URL(url)]);
  return [
    "--no-npm",
    ...HIDING_FLAGS ?? ["--no-config"],
    importMapFlag({ imports, scopes }),
    ...read === true ? [] : readFlags(readable),
  ];
}

/** Returns the flags that allow reading these local files and folders. */
export function readFlags(urls: readonly URL[]): string[] {
  // Skip paths with a comma: Deno would split the path there, and allow both parts.
  return urls.map((url) => fileURLToPath(url)).filter((path) => !path.includes(","))
    .map((path) => `--allow-read=${path}`);
}

/** URLs by specifier. JSON leaves out those that are undefined. */
type Imports = Readonly<Record<string, string | undefined>>;

interface ImportMap {
  readonly imports: Imports;
  readonly scopes: Readonly<Record<string, Imports>>;
}

/** Returns the flag that maps this package's names and dependencies to local files. */
export function importMapFlag(map: ImportMap = importMap()): string {
  return `--import-map=data:application/json,${encodeURIComponent(JSON.stringify(map))}`;
}

function importMap(): ImportMap {
  const names = [...OWN_NAMES, ...DEPENDENCIES, YAML_OF_STAND_IN, ...INSTALLED_NAMES];
  const imports = Object.fromEntries(names.map((name) => [name, fileOf(name)]));
  const writers = names.filter((name) => /^(?:npm:)?hyparquet-writer\b/.test(name));
  return { imports, scopes: Object.fromEntries(writers.flatMap((name) => scopeOfWriter(imports[name]))) };
}

/** Returns the scope in which hyparquet-writer finds its own version of hyparquet, if both are installed. */
function scopeOfWriter(writer: string | undefined): [string, Imports][] {
  if (writer === undefined) return [];
  try {
    const folder = folderOf(pathToFileURL(createRequire(writer).resolve("hyparquet")).href);
    return [[folderOf(writer), { "hyparquet": `${folder}index.js`, "hyparquet/src/": folder }]];
  } catch {
    return [];
  }
}

function folderOf(url: string): string {
  return new URL(".", url).href;
}

/** Resolves a specifier in this process. Returns undefined unless it is a local file. */
function fileOf(name: string): string | undefined {
  const url = tryResolveHere(name);
  if (!url?.startsWith("file:")) return undefined;
  const module = LIBRARY_MODULES.get(name); // the main module, beside it, may be CommonJS or made for Node
  return module === undefined ? url : new URL(module, url).href;
}
