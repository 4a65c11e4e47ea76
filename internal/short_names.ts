/** Shortens and sanitizes the names of user functions and classes, for use in keys, errors and messages. */

/** Maximum length of a name. Dask truncates function names too (`dask.utils.funcname`). */
const LENGTH_MAX = 50;

/**
 * Truncates a name, replaces lone surrogates and strips leading control characters, which keys can't have.
 * Returns `otherwise` if nothing is left.
 */
export function shortName(name: unknown, otherwise: string): string {
  if (typeof name !== "string") return otherwise;
  return name.slice(0, LENGTH_MAX).toWellFormed().replace(/^\p{Cc}+/u, "") || otherwise;
}

/**
 * Returns the name of an object's class; `"Object"` if it has none. Ignores an own property named
 * `constructor`, which data can have.
 */
export function classNameOf(value: object): string {
  const prototype = Object.getPrototypeOf(value) as { readonly constructor?: unknown } | null;
  const constructor = prototype?.constructor;
  return shortName(typeof constructor === "function" ? constructor.name : undefined, "Object");
}
