/**
 * Modules from the Web: the texts that the program's `deno.lock` has of them are those that workers may run.
 *
 * @module
 */

import { getLogger } from "../../runtime/config/logging.ts";
import { type Lock, locksFor } from "../../internal/modules/lock_file.ts";

const logger = getLogger("distributed.client");

/** A release, or a commit: the text behind such a URL does not change. */
const VERSION = /\d+\.\d+\.\d+|\b[0-9a-f]{40}\b/;

/** What workers are told of modules from the Web (`docs/wire.md`). */
export interface WebPins extends Lock {
  /** URLs of those that are imported first: by the program, or by a local module. */
  readonly roots: readonly string[];
}

/** Whether a specifier is the URL of a module from the Web. */
export function isFromWeb(specifier: string): boolean {
  return /^https?:/.test(specifier);
}

/**
 * Returns what a lock file has of the module from the Web at `url`, with all others and all packages, for it
 * may import them. Warns if that is nothing, and `url` names no version.
 *
 * @param importer URL of the module that imports it. Default: the program.
 */
export function webPins(url: string, importer?: string): WebPins {
  const lock = locksFor(importer).find(({ remote, redirects }) =>
    Object.hasOwn(remote, redirects[url] ?? url)
  );
  if (lock !== undefined) return { ...lock, roots: [url] };
  const { pathname, search } = new URL(url);
  if (!VERSION.test(pathname + search)) {
    logger.warning(
      `Workers could have different texts of "${url}": name a version in the URL, or have its text noted in ` +
        `deno.lock by "deno cache ${importer ?? url}"`,
    );
  }
  return { specifiers: {}, remote: {}, redirects: {}, roots: [url] };
}
