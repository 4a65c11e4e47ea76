/**
 * A tree of settings, merged as in Dask (`dask.config.update`, `canonical_name`), with the source of each
 * value.
 */

import type { ConfigValue } from "./python_literal.ts";

/**
 * A section: settings and further sections by name.
 *
 * @internal
 */
export type ConfigSection = { [key: string]: ConfigValue };

/** Whether a value is a section. */
export function isSection(value: unknown): value is ConfigSection {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** Returns a section without a prototype, so that `__proto__` is an ordinary key. */
export function emptySection(): ConfigSection {
  return Object.create(null) as ConfigSection;
}

/**
 * Returns how `key` is spelled in `section`: `-` and `_` are equivalent, and the first spelling used wins.
 */
export function canonicalName(key: string, section: ConfigSection): string {
  if (Object.hasOwn(section, key)) return key;
  const other = key.includes("_") ? key.replaceAll("_", "-") : key.replaceAll("-", "_");
  return Object.hasOwn(section, other) ? other : key;
}

/** The one list that a later source adds to. Replacing it would admit a revoked peer again. */
const REVOKED = "distributed.comm.tls.revoked";

/** Merged settings, and the source of each by dotted path. */
export class SettingsTree {
  /** The topmost section. */
  readonly root: ConfigSection = emptySection();
  readonly #origins = new Map<string, string>();

  /** Merges `section` over the current settings. `source` names its origin in messages, such as a path. */
  merge(section: ConfigSection, source: string): void {
    this.#merge(this.root, section, source, "");
  }

  /** Value at a path with dots; `undefined` if there is none. */
  get(path: string): ConfigValue | undefined {
    let value: ConfigValue = this.root;
    for (const part of path.split(".")) {
      if (!isSection(value)) return undefined;
      const name = canonicalName(part, value);
      if (!Object.hasOwn(value, name)) return undefined;
      value = value[name] as ConfigValue;
    }
    return value;
  }

  /**
   * Returns the source of the value at `path`. If `path` has no source of its own, returns the source of the
   * most recently set value below it, or else that of its nearest ancestor.
   */
  origin(path: string): string | undefined {
    const plain = plainPath(path);
    const own = this.#origins.get(plain);
    if (own !== undefined) return own;
    const below = Array.from(this.#origins).findLast(([other]) => other.startsWith(`${plain}.`));
    if (below !== undefined) return below[1];
    const dot = plain.lastIndexOf(".");
    return dot < 0 ? undefined : this.#above(plain.slice(0, dot));
  }

  #above(path: string): string | undefined {
    for (let prefix = path;;) {
      const found = this.#origins.get(prefix);
      const dot = prefix.lastIndexOf(".");
      if (found !== undefined || dot < 0) return found;
      prefix = prefix.slice(0, dot);
    }
  }

  #merge(into: ConfigSection, from: ConfigSection, source: string, prefix: string): void {
    for (const [key, value] of Object.entries(from)) {
      const name = canonicalName(key, into);
      const path = `${prefix}${name}`;
      const old = Object.hasOwn(into, name) ? into[name] : undefined;
      if (isSection(value)) {
        const section = isSection(old) ? old : emptySection();
        into[name] = section;
        if (!isSection(old)) this.#origins.delete(plainPath(path)); // a section replaces a plain value
        if (Object.keys(value).length === 0) this.#origins.set(plainPath(path), source);
        this.#merge(section, value, source, `${path}.`);
        continue;
      }
      // keep the old section: YAML reads an empty section as null
      if (value === null && isSection(old)) continue;
      if (path === REVOKED && old !== undefined && old !== null) {
        if (value === null || !Array.isArray(old)) continue; // an invalid value stays, to be reported
        into[name] = Array.isArray(value) ? [...new Set([...old, ...value])] : value;
      } else into[name] = value;
      this.#origins.delete(plainPath(path)); // re-insert, so that the latest comes last
      this.#origins.set(plainPath(path), source);
    }
  }
}

/** Normalizes a path for comparison: lower case, with `-` for `_`. */
export function plainPath(path: string): string {
  return path.replaceAll("_", "-").toLowerCase();
}

/** Returns the dotted path and value of every leaf below a section. */
export function leaves(section: ConfigSection, prefix = ""): [path: string, value: ConfigValue][] {
  return Object.entries(section).flatMap(([key, value]): [string, ConfigValue][] =>
    isSection(value) && Object.keys(value).length > 0
      ? leaves(value, `${prefix}${key}.`)
      : [[`${prefix}${key}`, value]]
  );
}
