/**
 * Reads the settings that a Python process passes to the roles that it launches (`dask.config.serialize`).
 */

import { builtIn, UNUSED } from "./defaults.ts";
import { withNestedKeys } from "./dotted_keys.ts";
import { ConfigError } from "./errors.ts";
import { type ConfigSection, isSection, plainPath } from "./settings_tree.ts";

/** Environment variable in which Dask passes a parent's settings to a child process. */
export const INHERITED = "DASK_INTERNAL_INHERIT_CONFIG";

/** A JSON string, or one of the words that Python's `json` writes for numbers that JSON lacks. */
const STRING_OR_WORD = /"(?:[^"\\]|\\.)*"|Infinity|NaN/g;
const AS_JSON: Readonly<Record<string, string>> = { Infinity: "1e999", NaN: "null" };

/**
 * Returns the settings that the parent's user chose. Dask sends all of its defaults too. Those are dropped,
 * because some settings count as consent when they are given: `default-scheme: tcp` allows plain text, and
 * `allow_websocket_origin: ["*"]` allows any host name.
 *
 * @param text Value of {@linkcode INHERITED}.
 * @throws {ConfigError} If it is not a JSON object in base64.
 */
export function inheritedSettings(text: string): ConfigSection {
  const value = decode(text);
  if (isSection(value)) return withoutDefaults(withNestedKeys(value), "");
  throw new ConfigError(`The environment variable ${INHERITED} must be a JSON object in base64`);
}

function decode(text: string): unknown {
  try {
    const binary = atob(text.replaceAll("-", "+").replaceAll("_", "/"));
    const json = new TextDecoder().decode(Uint8Array.from(binary, (char) => char.charCodeAt(0)));
    return JSON.parse(json.replace(STRING_OR_WORD, (found) => AS_JSON[found] ?? found));
  } catch {
    return undefined; // the parser's message could quote a private key
  }
}

function withoutDefaults(section: ConfigSection, prefix: string): ConfigSection {
  return Object.fromEntries(
    Object.entries(section).flatMap(([key, value]): [string, ConfigSection[string]][] => {
      const path = `${prefix}${key}`;
      if (UNUSED.some((unused) => plainPath(unused) === plainPath(path))) return [];
      if (!isSection(value)) {
        return JSON.stringify(value) === JSON.stringify(builtIn(path)) ? [] : [[key, value]];
      }
      const inner = withoutDefaults(value, `${path}.`);
      return Object.keys(inner).length === 0 ? [] : [[key, inner]];
    }),
  );
}
