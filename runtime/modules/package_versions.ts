/**
 * Resolves a package's version range to the exact version in a `deno.lock`. Clients do this for the imports
 * of local modules, and workers for those of remote modules.
 */

const PACKAGE = /^(npm|jsr):\/?((?:@[^/@]+\/)?[^/@]+)(?:@([^/]*))?(\/.*)?$/;
const EXACT = /^=?v?\d+\.\d+\.\d+(?:[-+].*)?$/;
const RANGE = /^([\^~]?)(\d+)(?:\.(\d+))?(?:\.(\d+)(-[^+]*)?)?$/;
/**
 * Name of this package, whose version is never pinned. Workers have their own copy of it, and its task API is
 * the same in all versions.
 */
const OWN = "@dask/distributed";

/** Returns the specifier of a package without version and path, such as `npm:acorn`. */
export function packageName(specifier: string): string {
  const [, scheme, name] = PACKAGE.exec(specifier) ?? [];
  return `${scheme}:${name}`;
}

/** Splits an `npm:` or `jsr:` specifier. `version` may be a range; it and `path` may be empty. */
export function packageParts(specifier: string): Readonly<Record<"name" | "version" | "path", string>> {
  const [, , name = "", version = "", path = ""] = PACKAGE.exec(specifier) ?? [];
  return { name, version, path };
}

/**
 * Returns the specifier of a package without a path, such as `npm:acorn@8.19.0`.
 *
 * @param version Replaces the specifier's own. It may end with the versions of peers, as in a lock file.
 */
export function packageId(specifier: string, version: string = packageParts(specifier).version): string {
  return packageName(specifier) + (version && `@${version.replace(/^=?v?(?=\d)|_.*/g, "")}`);
}

/** Splits a bare specifier into the name of a package and the path inside it. */
export function splitBareName(specifier: string): [name: string, path: string] {
  const [, name = "", path = ""] = /^((?:@[^/]+\/)?[^/]+)(.*)$/.exec(specifier) ?? [];
  return [name, path];
}

/** Whether a specifier names an npm or JSR package without an exact version. */
export function isRange(specifier: string): boolean {
  const [, scheme, name, wanted = ""] = PACKAGE.exec(specifier) ?? [];
  return scheme !== undefined && name !== OWN && !EXACT.test(wanted);
}

/**
 * Replaces the range in a specifier by the locked version. Returns undefined if the specifier has no range,
 * or the range is not locked.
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
    // The part after "_" lists the versions of peer dependencies.
    if (rangeOf(locked.slice(prefix.length)) === range) return `${prefix}${version.split("_", 1)[0]}${path}`;
  }
  return undefined;
}

/**
 * The inverse of {@linkcode lockedPackage}: returns a range specifier that is locked to this exact version.
 * Returns undefined if there is none, or if the lock file also lists the exact specifier.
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

/** Replaces the range in a specifier by the version that `url` is in; undefined if the URL has none. */
export function loadedPackage(specifier: string, url: string): string | undefined {
  const [, scheme, name, , path = ""] = PACKAGE.exec(specifier) ?? [];
  return url.matchAll(/(?<=[/@])\d+\.\d+\.\d+[^/_]*/g).map(([version]) =>
    `${scheme}:${name}@${version}${path}`
  )
    .find((exact) => isAt(exact, url));
}

/** Normalizes a range for comparison. Deno rewrites ranges in the lock file, such as `^8` to `8`. */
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
