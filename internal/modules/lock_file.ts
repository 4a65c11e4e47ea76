/**
 * What `deno.lock` says of the packages and modules that a program uses itself, so that workers import the
 * same.
 *
 * @module
 */

import { foldersAbove, programUrl, projectFileOf, readText } from "./local_text.ts";

/** The parts of a lock file that versions are in. */
export interface Lock {
  /** Exact versions of packages, by specifier. */
  readonly specifiers: Readonly<Record<string, unknown>>;
  /** SHA-256 of the texts of modules from the Web, by URL. */
  readonly remote: Readonly<Record<string, string>>;
  /** Where URLs lead. */
  readonly redirects: Readonly<Record<string, string>>;
}

/**
 * Returns the next lock file above the program, then the one above the module that imports something.
 *
 * @param importer URL of that module. Default: the program alone.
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

/** The lock file that was read last. A program has one, and many modules with packages. */
let last: { readonly text: string; readonly lock: Lock } | undefined;

function lockOf(text: string): Lock {
  if (last?.text !== text) {
    const { specifiers = {}, remote = {}, redirects = {} } = parsed(text) ?? {};
    last = { text, lock: { specifiers, remote, redirects } };
  }
  return last.lock;
}

function parsed(text: string): Partial<Lock> | null {
  try {
    return JSON.parse(text);
  } catch {
    return null; // Deno reports it
  }
}
