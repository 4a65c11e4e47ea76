/** Pins remote (HTTP) modules: workers may only run the contents that the program's `deno.lock` records. */

import { getLogger } from "../../../runtime/config/logging.ts";
import { type Lock, locksFor } from "../../../runtime/modules/lock_file.ts";

const logger = getLogger("distributed.client");

/** Matches a release number or a commit hash. The content behind such a URL does not change. */
const VERSION = /(?<![\d.])\d+\.\d+\.\d+(?!\.?\d)|\b[0-9a-f]{40}\b/;

/** The lock entries for remote modules that are sent to workers (`docs/internals/wire.md`). */
export interface WebPins extends Pick<Lock, "specifiers" | "remote" | "redirects"> {
  /** URLs of the remote modules that the program or a local module imports directly. */
  readonly roots: readonly string[];
}

/** Whether a specifier is an `http:` or `https:` URL. */
export function isFromWeb(specifier: string): boolean {
  return /^https?:/.test(specifier);
}

/** Whether the URL of a remote module names a version. */
export function hasVersion(url: string): boolean {
  const { pathname, search } = new URL(url);
  return VERSION.test(pathname + search);
}

/** Returns a module among the roots of `pins` that has neither a hash there nor a version in its URL. */
export function unpinnedRoot({ roots, remote, redirects }: WebPins): string | undefined {
  return roots.find((url) => !Object.hasOwn(remote, redirects[url] ?? url) && !hasVersion(url));
}

/**
 * Returns the lock file that records the remote module at `url`, with all its other modules and packages,
 * because that module may import them. Warns if no lock file records it and `url` has no version.
 *
 * @param importer URL of the importing module. Default: the main module.
 */
export function webPins(url: string, importer?: string): WebPins {
  const lock = locksFor(importer).find(({ remote, redirects }) =>
    Object.hasOwn(remote, redirects[url] ?? url)
  );
  if (lock !== undefined) {
    return { specifiers: lock.specifiers, remote: lock.remote, redirects: lock.redirects, roots: [url] };
  }
  if (!hasVersion(url)) {
    logger.warning(
      `Workers could load different contents of "${url}": put a version in the URL, or record its hash in ` +
        `deno.lock with "deno cache ${importer ?? url}"`,
    );
  }
  return { specifiers: {}, remote: {}, redirects: {}, roots: [url] };
}
