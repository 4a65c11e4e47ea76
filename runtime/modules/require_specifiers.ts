/**
 * Distinguishes file paths from package names in `require` calls. A client records a version for each
 * required file, and a worker looks that version up, so both must agree on what is a file path.
 */

const PATH = /^(?:\.{1,2}(?:[/\\]|$)|[/\\]|[a-z]:[/\\])/i;

/** Whether the argument of `require` is a POSIX or Windows path rather than a package name. */
export function isRequiredPath(name: string): boolean {
  return PATH.test(name);
}
