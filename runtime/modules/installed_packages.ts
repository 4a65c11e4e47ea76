/**
 * Finds the installed copy of an npm package, and identifies its content. A client describes its packages
 * with this, and a worker compares its own with that description.
 */

import { createHash } from "node:crypto";
import { existsSync, readdirSync, readFileSync, realpathSync } from "node:fs";
import * as modules from "node:module"; // Bun has no `findPackageJSON`, so a named import would fail there
import { fileURLToPath, pathToFileURL } from "node:url";
import { messageOf } from "../../internal/errors.ts";
import { runtime } from "../../internal/js_runtime_compat.ts";
import { resolveHere } from "./import_module.ts";
import { foldersAbove } from "./local_files.ts";
import type { Lock, LockedPackage } from "./lock_file.ts";
import { packageParts } from "./package_versions.ts";

/** What a program knows of one of its npm packages (`docs/internals/wire.md`). */
export interface PackageFacts {
  /**
   * The packages that it imports, as `npm:NAME@VERSION`, by the names under which it does. Workers choose the
   * others: optional ones for a platform, and those that differ between the program's copies of the package.
   */
  readonly dependencies?: Readonly<Record<string, string>> | undefined;
  readonly digest?: string | undefined;
  readonly integrity?: string | undefined;
  /** The registry that the program would ask, if that is not the public one and nothing else is known. */
  readonly registry?: string | undefined;
}

/** The packages that a function needs, directly or not. */
export interface Packages {
  /** By `npm:NAME@VERSION`. A package comes after its dependencies, except in cycles. */
  readonly npm: Readonly<Record<string, PackageFacts>>;
  /** The versions of the ranges that JSR packages import, as in a lock file. */
  readonly specifiers: Readonly<Record<string, unknown>>;
}

/** The fields of a `package.json` that matter here. */
interface Manifest {
  readonly name: string;
  readonly version: string;
  readonly dependencies?: Readonly<Record<string, string>>;
  readonly optionalDependencies?: Readonly<Record<string, string>>;
  readonly peerDependencies?: Readonly<Record<string, string>>;
  /** The dependencies that are part of its archive; `true` for all. Both spellings are in use. */
  readonly bundleDependencies?: readonly string[] | boolean;
  readonly bundledDependencies?: readonly string[] | boolean;
  readonly scripts?: Readonly<Record<string, string>>;
  readonly os?: unknown;
  readonly cpu?: unknown;
}

/** An npm package on this machine. */
export interface Installed {
  /** Such as `npm:ms@2.1.3`. */
  readonly id: string;
  /** URL of its folder, with a final slash. */
  readonly folder: string;
  readonly manifest: Manifest;
}

/** The archive that a package in Deno's cache was unpacked from. Deno has verified its hash. */
export interface Archive {
  readonly integrity?: string | undefined;
  /** The URL that it came from. */
  readonly tarball?: string | undefined;
}

/** Returns the package of this name that the file at `url` is in. */
export function packageAround(url: string, name: string): Installed | undefined {
  if (!url.startsWith("file:")) return undefined;
  return foldersAbove(url).map(packageIn).find((found) => found?.manifest.name === name);
}

/** Returns the package that an `npm:` specifier means in this process; undefined if it is not installed. */
export function packageOf(specifier: string): Installed | undefined {
  const { name, version } = packageParts(specifier);
  try {
    return packageAround(resolveHere(`npm:${name}${version && `@${version}`}/package.json`), name);
  } catch (error) { // if the package does not export that file, only the error tells where it is
    const [, path] = /"exports"[^']* in '(.+?package\.json)'/.exec(messageOf(error)) ?? [];
    return path === undefined ? undefined : packageAround(pathToFileURL(path).href, name);
  }
}

/** Returns the package that `name` means in the file or folder at `url`; undefined if there is none. */
export function dependencyOf(name: string, url: string): Installed | undefined {
  if (!url.startsWith("file:")) return undefined;
  for (const above of isInDenoCache(url) ? [] : foldersAbove(url)) {
    const folder = new URL(`${above}node_modules/${name}/`);
    if (!runtime.may({ name: "read", path: folder }) || packageIn(folder.href) === undefined) continue;
    return packageIn(pathToFileURL(`${realpathSync(folder)}/`).href);
  }
  try {
    const path = runtime.name === "Deno"
      ? modules.findPackageJSON(name, `${url}${url.endsWith("/") ? "_" : ""}`)
      : undefined;
    return path === undefined ? undefined : packageIn(new URL(".", pathToFileURL(path)).href);
  } catch {
    return undefined;
  }
}

/** Returns the names under which a package imports packages that are not part of its own archive. */
export function dependencyNames({ manifest }: Installed): string[] {
  const { dependencies, optionalDependencies, peerDependencies } = manifest;
  const given = manifest.bundleDependencies ?? manifest.bundledDependencies;
  const bundled = Array.isArray(given) ? given : given ? Object.keys(dependencies ?? {}) : [];
  return Object.keys({ ...dependencies, ...optionalDependencies, ...peerDependencies })
    .filter((name) => !bundled.includes(name)).sort();
}

/** Whether a URL is in an installed package, and so is none of the program's own files. */
export function isInPackage(url: string): boolean {
  return url.includes("/node_modules/") || isInDenoCache(url);
}

/** Whether a URL is in a package that Deno keeps as its registry served it. Users may edit `node_modules`. */
function isInDenoCache(url: string): boolean {
  return /\/npm\/[^/]+\/.+\/\d+\.\d+\.\d+[^/]*\//.test(url) && !url.includes("/node_modules/");
}

/** Returns the package whose folder has this URL, with a final slash. */
export function packageIn(folder: string): Installed | undefined {
  const manifest = readJson(`${folder}package.json`) as Partial<Manifest> | undefined;
  const { name, version } = manifest ?? {};
  if (typeof name !== "string" || typeof version !== "string") return undefined;
  return { id: `npm:${name}@${version.replace(/^v|\+.*/g, "")}`, folder, manifest: manifest as Manifest };
}

/** The files that this process may not read, and has required instead; by URL. */
const required = new Map<string, unknown>();
let mayRequire = true;

/**
 * Calls `run` inside a module hook, where `require` would crash Deno. Earlier calls must have read the files.
 */
export function insideHook<T>(run: () => T): T {
  const before = mayRequire;
  mayRequire = false;
  try {
    return run();
  } finally {
    mayRequire = before;
  }
}

function readJson(url: string): unknown {
  try {
    if (runtime.may({ name: "read", path: new URL(url) })) {
      return JSON.parse(readFileSync(new URL(url), "utf8"));
    }
    // Deno lets every program require the files of packages.
    if (mayRequire && (isInPackage(url) || url.endsWith("/registry.json"))) {
      required.set(url, modules.createRequire(url)(fileURLToPath(url)));
    }
    return required.get(url);
  } catch {
    return undefined;
  }
}

/**
 * Returns the archive of a package in Deno's cache, and no fields for any other.
 *
 * @param locks Where to look if the cache lacks the registry's answer, because Deno has used a lock file.
 */
export function archiveOf({ id, folder }: Installed, locks: readonly Lock[]): Archive {
  if (!isInDenoCache(folder)) return {};
  const answer = readJson(new URL("../registry.json", folder).href) as
    | {
      readonly versions?: Readonly<
        Record<string, { readonly dist?: Archive & { readonly shasum?: string } }>
      >;
    }
    | undefined;
  const dist = answer?.versions?.[packageParts(id).version]?.dist;
  if (dist !== undefined) return { integrity: dist.integrity ?? dist.shasum, tarball: dist.tarball };
  return locks.map((lock) => lockedEntry(id, lock)).find(Boolean) ?? {};
}

/** Returns a lock file's entry for `npm:NAME@VERSION`. Its key may go on with the versions of peers. */
export function lockedEntry(id: string, { npm }: Lock): LockedPackage | undefined {
  const key = id.slice("npm:".length);
  return npm[key] ?? npm[Object.keys(npm).find((other) => other.startsWith(`${key}_`)) ?? ""];
}

/** The files that a digest covers in any case. */
const CODE = /\.(?:[cm]?js|json|wasm)$/;
/** Hidden files, which package managers add or rename, and the bulk of many packages, which never runs. */
const IGNORED = /(?:^|\/)\.|\.(?:d\.[cm]?ts|map|md)$/;

/**
 * Returns a SHA-256 of the names and contents of a package's files; undefined if they may not be read. If the
 * package has an install script, which Deno does not run, only its code counts.
 */
export function digestOf({ folder, manifest: { scripts = {} } }: Installed): string | undefined {
  if (!runtime.may({ name: "read", path: new URL(folder) })) return undefined;
  const [root, hash] = [fileURLToPath(folder), createHash("sha256")];
  const isBuilt = ["preinstall", "install", "postinstall"].some((name) => name in scripts) ||
    existsSync(`${root}binding.gyp`);
  const add = (path: string): void => {
    const entries = readdirSync(root + path, { withFileTypes: true });
    for (const entry of entries.sort((a, b) => a.name < b.name ? -1 : 1)) {
      const name = path + entry.name;
      if (entry.isDirectory()) {
        if (entry.name !== "node_modules") add(`${name}/`);
      } else if (entry.isFile() && (CODE.test(name) || !(isBuilt || IGNORED.test(name)))) {
        const bytes = readFileSync(root + name);
        // npm removes a CR from the end of a script's first line.
        const start = bytes[0] === 0x23 && bytes[1] === 0x21 ? bytes.indexOf("\n") + 1 : 0;
        hash.update(`${name} ${bytes.length - start}\n`).update(bytes.subarray(start));
      }
    }
  };
  add("");
  return hash.digest("hex");
}
