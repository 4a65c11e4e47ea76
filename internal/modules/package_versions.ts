/**
 * Finds the exact version of a package in what a `deno.lock` has. Clients do so for local modules, workers
 * for modules from the Web.
 *
 * @module
 */

const PACKAGE = /^(npm|jsr):\/?((?:@[^/@]+\/)?[^/@]+)(?:@([^/]*))?(\/.*)?$/;
const EXACT = /^=?v?\d+\.\d+\.\d+(?:[-+].*)?$/;
const RANGE = /^([\^~]?)(\d+)(?:\.(\d+))?(?:\.(\d+)(-[^+]*)?)?$/;
/** Workers have this package; its modules for tasks are the same in all versions. */
const OWN = "@dask/distributed";

/** Returns the specifier of a package without version and path, such as `npm:acorn`. */
export function packageName(specifier: string): string {
  const [, scheme, name] = PACKAGE.exec(specifier) ?? [];
  return `${scheme}:${name}`;
}

/** Whether a specifier is that of a package, and leaves its version open. */
export function isRange(specifier: string): boolean {
  const [, scheme, name, wanted = ""] = PACKAGE.exec(specifier) ?? [];
  return scheme !== undefined && name !== OWN && !EXACT.test(wanted);
}

/**
 * Returns the specifier of a range with the exact version; undefined if there is none, or it is no range.
 *
 * @param specifiers Exact versions by specifier, as in a lock file.
 */
export function lockedPackage(
  specifier: string,
  specifiers: Readonly<Record<string, unknown>>,
): string | undefined {
  if (!isRange(specifier)) return undefined;
  const [, scheme, name, wanted = "", path = ""] = PACKAGE.exec(specifier) ?? [];
  const range = rangeOf(wanted);
  const prefix = `${scheme}:${name}@`;
  for (const [locked, version] of Object.entries(specifiers)) {
    if (!locked.startsWith(prefix) || typeof version !== "string") continue;
    // After "_" are the versions of its peers.
    if (rangeOf(locked.slice(prefix.length)) === range) return `${prefix}${version.split("_", 1)[0]}${path}`;
  }
  return undefined;
}

/**
 * Returns the specifier with a range for which a lock file has this exact version; undefined if it has none,
 * or has the exact one, too.
 */
export function rangeFor(exact: string, specifiers: Readonly<Record<string, unknown>>): string | undefined {
  const [, scheme, name, wanted = "", path = ""] = PACKAGE.exec(exact) ?? [];
  const prefix = `${scheme}:${name}@`;
  if (Object.hasOwn(specifiers, `${prefix}${wanted}`)) return undefined;
  const [range] = Object.entries(specifiers)
    .find(([locked, version]) => locked.startsWith(prefix) && String(version).split("_", 1)[0] === wanted) ??
    [];
  return range && `${range}${path}`;
}

/** Whether a URL is in a package of this exact version: on JSR, in Deno's cache, or in `node_modules`. */
export function isAt(exact: string, url: string): boolean {
  const [, , name = "", wanted] = PACKAGE.exec(exact) ?? [];
  return [`/${name}/${wanted}`, `/.deno/${name.replace("/", "+")}@${wanted}`]
    .some((folder) => url.includes(`${folder}/`) || url.includes(`${folder}_`));
}

/** Deno writes ranges into the lock file in other words, `8` for `^8`: equal ranges get equal texts here. */
function rangeOf(wanted: string): string {
  const text = wanted.replace(/(?:\.[x*])+$/, "");
  if (text === "") return "*";
  const [, sign, first, second, third, label = ""] = RANGE.exec(text) ?? [];
  if (first === undefined) return text;
  const [major, minor, patch] = [Number(first), Number(second ?? 0), Number(third ?? 0)];
  const from = `${major}.${minor}.${patch}${label}`;
  if (second === undefined || (sign === "^" && major > 0)) return `${from} <${major + 1}`;
  if (third === undefined || sign === "~" || (sign === "^" && minor > 0)) {
    return `${from} <${major}.${minor + 1}`;
  }
  return sign === "^" ? `${from} <0.0.${patch + 1}` : from;
}
