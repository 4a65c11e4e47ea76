/**
 * Adds advice to the error of a task that imports a bare specifier which the worker can't resolve. The client
 * program may have an import map that the worker lacks.
 */

import { packageIn } from "../../../../runtime/modules/installed_packages.ts";
import { rewriteError } from "../guards/missing_permission.ts";
import { explainImportSource } from "./wasm_module.ts";

/** Matches Deno's error for an unmapped specifier. With hooks, Deno looks for a file of that name instead. */
const UNKNOWN =
  /(?:Import|Relative import path) "([^"\n]+)" not (?:a dependency|prefixed with \/ or \.\/ or \.\.\/)(?: and not in import map from "[^"\n]*")?/g;
const NO_FILE = /Module not found "([^"\n]+)"/g;

/** Bare specifiers that Deno resolved as relative files, by the resulting URL. */
const taken = new Map<string, string>();

/** Records how a specifier was resolved, in case a bare specifier was mistaken for a file. */
export function noteResolved(name: string, parent: string, url: string): void {
  if (/^\.{0,2}\//.test(name) || URL.canParse(name)) return;
  if (URL.canParse(name, parent) && new URL(name, parent).href === url) taken.set(url, name);
}

/**
 * Matches Deno's errors for a module that it could not download. While hooks are registered, it reports only
 * that an npm package is not in its list, or that a file of it is missing.
 */
const NO_DOWNLOAD =
  /Failed loading \S+ for package|Could not find constraint|Import 'https?:[^']*' failed|JSR package (?:version )?manifest for '[^']*' failed/;
const NO_ARCHIVE = /Failed caching npm package|Cannot find module '(file:[^']*\/\d+\.\d+\.\d+[^/']*\/)/;

/** Starts the message of a failed download. */
export const NOT_DOWNLOADED = "This worker could not download";
/** The cures of a failed download. */
export const CHECK_REGISTRY =
  "Check the name and the version, and that the worker can reach the registry. For a version that is less " +
  "than a day old, Deno needs min-release-age=0 in ~/.npmrc";
/** Starts the message for a package that a new thread could load. */
export const IN_USE = "This thread has loaded";
/** Deno remembers this failure for the whole process. */
export const AFTER_ARCHIVE =
  "If an archive has failed to download, restart workers that run tasks in threads";

/** Whether an explained error or its cause is a failed download. The thread would repeat that error. */
export function isFailedDownload(error: unknown): boolean {
  return mentions(error, NOT_DOWNLOADED);
}

/** Whether a function did not load, because of the packages that earlier tasks have loaded in this thread. */
export function needsNewThread(error: unknown): boolean {
  return mentions(error, IN_USE) && (error as Error).name === "FunctionLoadError";
}

function mentions(error: unknown, words: string): boolean {
  let isFound = false;
  rewriteError(error, (text) => {
    isFound ||= text.includes(words);
    return text;
  });
  return isFound;
}

/** Adds advice to import errors in an error and its causes. */
export function explainImportError(error: unknown): void {
  rewriteError(
    error,
    (text) =>
      explainDownload(explainImportSource(text)).replace(UNKNOWN, (_, name: string) => adviceFor(name))
        .replace(
          NO_FILE,
          (match, url: string) => {
            const name = taken.get(url);
            return name === undefined ? match : adviceFor(name);
          },
        ),
  );
}

function explainDownload(text: string): string {
  if (text.includes(NOT_DOWNLOADED)) return text;
  const start = `${NOT_DOWNLOADED} a module. ${CHECK_REGISTRY}.`;
  return text.replace(NO_DOWNLOAD, (match) => `${start} ${match}`).replace(
    NO_ARCHIVE,
    (match, folder?: string) => folder && packageIn(folder) ? match : `${start} ${AFTER_ARCHIVE}. ${match}`,
  );
}

function adviceFor(name: string): string {
  return `Module "${name}" not found: this worker has no import map with that name. Import "npm:${name}" or a URL`;
}
