/**
 * Describes the packages that a function needs, with all their dependencies, so that workers run the same
 * ones or refuse. The source is the program's installed copy of a package, or else its lock file.
 */

import { homedir } from "node:os";
import { pathToFileURL } from "node:url";
import {
  archiveOf,
  dependencyNames,
  dependencyOf,
  digestOf,
  type Installed,
  lockedEntry,
  type PackageFacts,
  packageOf,
  type Packages,
} from "../../../runtime/modules/installed_packages.ts";
import { type Lock, locksFor } from "../../../runtime/modules/lock_file.ts";
import { packageId, packageParts } from "../../../runtime/modules/package_versions.ts";
import { foldersAbove, programUrl, readText } from "../../../runtime/modules/local_files.ts";
import { HOME, runtime } from "../../../internal/js_runtime_compat.ts";

/** The packages that the program's imports were seen to lead to, by id. */
const installed = new Map<string, Installed>();
/** What was read of installed packages, by folder. Like the program, this reads a package once. */
const known = new Map<string, Node>();

/** One copy of a package. */
interface Node {
  readonly facts: PackageFacts;
  /** All that it imports, also what workers choose themselves: by id, with the installed copy if any. */
  readonly imported: readonly (readonly [id: string, found?: Installed])[];
}

/** Records a package that an import of the program leads to. Returns its id. */
export function noteInstalled(found: Installed): string {
  installed.set(found.id, found);
  return found.id;
}

/**
 * Returns the description of the packages among `specifiers`; undefined if there is nothing to say.
 *
 * @param importer URL of the importing module, whose lock file counts after the program's.
 */
export function describePackages(specifiers: Iterable<string>, importer?: string): Packages | undefined {
  const locks = locksFor(importer);
  const npm: Record<string, PackageFacts> = {};
  const locked: Record<string, unknown> = {};
  const seen = new Set<string>();
  const visit = (id: string, given?: Installed): void => {
    const found = id.startsWith("npm:") ? given ?? installed.get(id) ?? packageOf(id) : undefined;
    if (seen.has(found?.folder ?? id)) return;
    seen.add(found?.folder ?? id);
    if (id.startsWith("jsr:")) {
      for (const [range, version] of importsOfJsr(id, locks)) {
        locked[range] = version;
        visit(packageId(range, version));
      }
      return;
    }
    const { facts, imported } = nodeOf(id, found, locks);
    for (const other of imported) visit(...other);
    if (Object.values(facts).some(Boolean)) npm[id] = merged(npm[id] ?? facts, facts);
  };
  for (const specifier of specifiers) if (/^(?:npm|jsr):/.test(specifier)) visit(packageId(specifier));
  return Object.keys({ ...npm, ...locked }).length === 0 ? undefined : { npm, specifiers: locked };
}

/** Keeps the dependencies on which two copies of one version agree. They can have different peers. */
function merged(first: PackageFacts, { dependencies = {} }: PackageFacts): PackageFacts {
  const common = Object.entries(first.dependencies ?? {}).filter(([name, id]) => dependencies[name] === id);
  return { ...first, dependencies: Object.fromEntries(common) };
}

function nodeOf(id: string, found: Installed | undefined, locks: readonly Lock[]): Node {
  if (found?.id === id) {
    let node = known.get(found.folder);
    if (node === undefined) known.set(found.folder, node = installedNode(found, locks));
    return node;
  }
  const lock = locks.find((one) => lockedEntry(id, one) !== undefined);
  return lock
    ? lockedNode(id, lock)
    : { facts: { registry: registryOf(packageParts(id).name) }, imported: [] };
}

function installedNode(found: Installed, locks: readonly Lock[]): Node {
  const { name, optionalDependencies = {} } = found.manifest;
  const all = dependencyNames(found).flatMap((alias) => {
    const other = dependencyOf(alias, found.folder);
    return other ? [{ alias, other }] : [];
  });
  const pinned = all.filter(({ alias, other }) =>
    !(alias in optionalDependencies && isForPlatform(other.manifest))
  );
  const dependencies = Object.fromEntries(pinned.map(({ alias, other }) => [alias, other.id]));
  const [digest, { integrity }] = [digestOf(found), archiveOf(found, locks)];
  const registry = (digest ?? integrity) === undefined ? registryOf(name) : undefined;
  return {
    facts: { dependencies, digest, integrity, registry },
    imported: all.map(({ other }) => [other.id, other]),
  };
}

/** Each worker chooses an optional package for a platform itself, since it may be on another. */
function isForPlatform({ os, cpu }: { readonly os?: unknown; readonly cpu?: unknown }): boolean {
  return os !== undefined || cpu !== undefined;
}

/** A dependency in a lock file: `NAME`, `NAME@VERSION` or `ALIAS@npm:NAME@VERSION`, and maybe `_PEERS`. */
const LOCKED = /^(?:(.[^@]*)@npm:)?(.[^@]*)(?:@([^_]*))?/;

function lockedNode(id: string, lock: Lock): Node {
  const { integrity, dependencies = [], optionalDependencies = [] } = lockedEntry(id, lock) ?? {};
  const all = [...dependencies, ...optionalDependencies].map((text) => {
    const [, alias, name = "", given] = LOCKED.exec(text) ?? [];
    const key = Object.keys(lock.npm).find((other) => other.startsWith(`${name}@`)) ?? "";
    const other = `npm:${name}@${given ?? LOCKED.exec(key)?.[3]}`;
    const isChosen = optionalDependencies.includes(text) && isForPlatform(lockedEntry(other, lock) ?? {});
    return { alias: alias ?? name, other, isChosen };
  });
  const pinned = all.flatMap(({ alias, other, isChosen }) => isChosen ? [] : [[alias, other]]);
  return {
    facts: { dependencies: Object.fromEntries(pinned), integrity },
    imported: all.map(({ other }) => [other]),
  };
}

/** Returns the ranges that a JSR package imports, with their locked versions. */
function importsOfJsr(id: string, locks: readonly Lock[]): [range: string, version: string][] {
  const key = id.slice("jsr:".length);
  const lock = locks.find(({ jsr }) => Object.hasOwn(jsr, key));
  const names = lock?.jsr[key]?.dependencies ?? []; // without the range, if the lock file has only one
  return Object.entries(lock?.specifiers ?? {})
    .filter(([range]) => names.some((name) => range === name || range.startsWith(`${name}@`)))
    .map(([range, version]) => [range, String(version)]);
}

/** The public registry, and JSR's for npm. */
const PUBLIC: ReadonlySet<string> = new Set(["https://registry.npmjs.org/", "https://npm.jsr.io/"]);
/** Matches a line such as `@corp:registry=https://npm.corp.example/`, with or without the scope. */
const REGISTRY = /^[ \t]*((?:@[^\s:]+:)?registry)[ \t]*=[ \t]*["']?([^\s"']+)/gm;

/** Returns the URL of a package's registry, without credentials; undefined for a public one. */
function registryOf(name: string): string | undefined {
  const home = homeFolder();
  const folders = [...foldersAbove(programUrl()), ...home ? [pathToFileURL(`${home}/`).href] : []];
  const lines = folders.flatMap((folder) => [...(readText(`${folder}.npmrc`) ?? "").matchAll(REGISTRY)]);
  const setting = (wanted: string) => lines.find(([, key]) => key === wanted)?.[2];
  const given = setting(`${name.split("/", 1)[0]}:registry`) ?? variable("NPM_CONFIG_REGISTRY") ??
    setting("registry");
  const url = URL.parse(given?.replace(/\$\{(\w+)\}/g, (text, key) => variable(key) ?? text) ?? "");
  const registry = url ? `${url.origin}${url.pathname.replace(/\/?$/, "/")}` : given;
  return registry === undefined || PUBLIC.has(registry) ? undefined : registry;
}

function variable(name: string): string | undefined {
  return runtime.may({ name: "env", variable: name }) ? runtime.variable(name) || undefined : undefined;
}

/** Returns the user's home folder, if permissions allow. */
function homeFolder(): string | undefined {
  try {
    return variable(HOME) ?? (runtime.may({ name: "sys", kind: "homedir" }) ? homedir() : undefined);
  } catch { // the user has no home folder, as in a container
    return undefined;
  }
}
