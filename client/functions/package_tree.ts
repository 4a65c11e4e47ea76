/**
 * Describes the packages that a function needs, with all their dependencies, so that workers run the same
 * ones or refuse. The source is the program's installed copy of a package, or else its lock file.
 *
 * @module
 */

import {
  archiveOf,
  dependencyOf,
  digestOf,
  type Installed,
  lockedEntry,
  type PackageFacts,
  packageOf,
  type Packages,
} from "../../internal/modules/installed_packages.ts";
import { type Lock, locksFor } from "../../internal/modules/lock_file.ts";
import { packageId, packageParts } from "../../internal/modules/package_versions.ts";
import { registryOf } from "./npm_registries.ts";

/** The packages that the program's imports were seen to lead to, by id. */
const installed = new Map<string, Installed>();
/** The facts of installed packages by folder. Like the program, this reads a package once. */
const known = new Map<string, PackageFacts>();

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
  const visit = (id: string): void => {
    if (seen.has(id)) return;
    seen.add(id);
    if (id.startsWith("jsr:")) {
      for (const [range, version] of importsOfJsr(id, locks)) {
        locked[range] = version;
        visit(packageId(range, version));
      }
      return;
    }
    const facts = factsOf(id, locks);
    Object.values(facts.dependencies ?? {}).forEach(visit);
    if (Object.values(facts).some(Boolean)) npm[id] = facts;
  };
  for (const specifier of specifiers) if (/^(?:npm|jsr):/.test(specifier)) visit(packageId(specifier));
  return Object.keys({ ...npm, ...locked }).length === 0 ? undefined : { npm, specifiers: locked };
}

function factsOf(id: string, locks: readonly Lock[]): PackageFacts {
  const found = installed.get(id) ?? packageOf(id);
  if (found?.id === id) {
    let facts = known.get(found.folder);
    if (facts === undefined) known.set(found.folder, facts = factsOfInstalled(found, locks));
    return facts;
  }
  const lock = locks.find((one) => lockedEntry(id, one) !== undefined);
  return lock === undefined ? { registry: registryOf(packageParts(id).name) } : factsOfLocked(id, lock);
}

function factsOfInstalled(found: Installed, locks: readonly Lock[]): PackageFacts {
  const { name, dependencies, optionalDependencies = {}, peerDependencies } = found.manifest;
  const imported = Object.keys({ ...dependencies, ...optionalDependencies, ...peerDependencies }).sort()
    .flatMap((alias) => {
      const other = dependencyOf(alias, found.folder);
      const isChosen = other && !(alias in optionalDependencies && isForPlatform(other.manifest));
      return isChosen ? [[alias, noteInstalled(other)]] : [];
    });
  const [digest, { integrity }] = [digestOf(found), archiveOf(found, locks)];
  const registry = (digest ?? integrity) === undefined ? registryOf(name) : undefined;
  return { dependencies: Object.fromEntries(imported), digest, integrity, registry };
}

/** Each worker chooses an optional package for a platform itself, since it may be on another. */
function isForPlatform({ os, cpu }: { readonly os?: unknown; readonly cpu?: unknown }): boolean {
  return os !== undefined || cpu !== undefined;
}

/** A dependency in a lock file: `NAME`, `NAME@VERSION` or `ALIAS@npm:NAME@VERSION`, and maybe `_PEERS`. */
const LOCKED = /^(?:(.[^@]*)@npm:)?(.[^@]*)(?:@([^_]*))?/;

function factsOfLocked(id: string, lock: Lock): PackageFacts {
  const { integrity, dependencies = [], optionalDependencies = [] } = lockedEntry(id, lock) ?? {};
  const imported = [...dependencies, ...optionalDependencies].flatMap((text) => {
    const [, alias, name = "", given] = LOCKED.exec(text) ?? [];
    const key = Object.keys(lock.npm).find((other) => other.startsWith(`${name}@`)) ?? "";
    const other = `npm:${name}@${given ?? LOCKED.exec(key)?.[3]}`;
    const isLeftOut = optionalDependencies.includes(text) && isForPlatform(lockedEntry(other, lock) ?? {});
    return isLeftOut ? [] : [[alias ?? name, other]];
  });
  return { dependencies: Object.fromEntries(imported), integrity };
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
