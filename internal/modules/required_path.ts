/**
 * What `require` takes for a path. Clients give such files a version, and workers look for it, so both must
 * agree.
 *
 * @module
 */

const PATH = /^(?:\.{1,2}(?:[/\\]|$)|[/\\]|[a-z]:[/\\])/i;

/** Whether a name in `require` is that of a local file or folder, on any system; others are packages. */
export function isRequiredPath(name: string): boolean {
  return PATH.test(name);
}
