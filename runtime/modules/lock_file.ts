/**
 * Reads `deno.lock`, so that workers can import the same versions of packages and remote modules as the
 * client program.
 */

import { foldersAbove, programUrl, projectFileOf, readText } from "./local_files.ts";

/** The sections of a lock file that pin versions. */
export interface Lock {
  /** Exact versions of packages, by specifier. */
  readonly specifiers: Readonly<Record<string, unknown>>;
  /** SHA-256 of each remote module's source, by URL. */
  readonly remote: Readonly<Record<string, string>>;
  /** Redirect targets, by URL. */
  readonly redirects: Readonly<Record<string, string>>;
  /** The npm packages, by `NAME@VERSION`. */
  readonly npm: Readonly<Record<string, LockedPackage>>;
  /** The JSR packages, likewise. */
  readonly jsr: Readonly<Record<string, LockedPackage>>;
}

/** A package in a lock file. */
export interface LockedPackage {
  /** The hash of its archive. */
  readonly integrity?: string;
  readonly dependencies?: readonly string[];
  readonly optionalDependencies?: readonly string[];
  /** The platforms that it is for. */
  readonly os?: readonly string[];
  readonly cpu?: readonly string[];
}

/**
 * Returns the nearest lock file above the program's entry file, then the nearest one above `importer`.
 *
 * @param importer URL of an importing module. Default: only the program's lock file is returned.
 */
export function locksFor(importer?: string): Lock[] {
  const urls = [programUrl(), ...importer === undefined ? [] : [importer]];
  return urls.map(lockAbove).filter((lock) => lock !== undefined);
}

/** Returns the lock file that Deno finds for a main module. */
export function ownLock(mainModule: string): Lock | undefined {
  return lockAbove(projectFileOf(mainModule));
}

function lockAbove(url: string): Lock | undefined {
  if (!url.startsWith("file:")) return undefined;
  for (const folder of foldersAbove(url)) {
    const text = readText(`${folder}deno.lock`);
    if (text !== undefined) return lockOf(text);
  }
  return undefined;
}

/** Cache of the last parsed lock file. A program has one lock file, which is read for many modules. */
let last: { readonly text: string; readonly lock: Lock } | undefined;

function lockOf(text: string): Lock {
  if (last?.text !== text) {
    const { specifiers = {}, remote = {}, redirects = {}, npm = {}, jsr = {} } = parsed(text) ?? {};
    last = { text, lock: { specifiers, remote, redirects, npm, jsr } };
  }
  return last.lock;
}

function parsed(text: string): Partial<Lock> | null {
  try {
    return JSON.parse(text);
  } catch {
    return null; // Deno itself reports a malformed lock file
  }
}
