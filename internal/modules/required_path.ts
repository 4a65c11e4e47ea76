/**
 * Distinguishes file paths from package names in `require` calls. Clients version the files and workers look
 * the versions up, so both must use the same rule.
 *
 * @module
 */

const PATH = /^(?:\.{1,2}(?:[/\\]|$)|[/\\]|[a-z]:[/\\])/i;

/** Whether the argument of `require` is a POSIX or Windows path rather than a package name. */
export function isRequiredPath(name: string): boolean {
  return PATH.test(name);
}
