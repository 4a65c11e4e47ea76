/**
 * Reads settings from the same sources as `dask.config`: files in standard locations, and environment
 * variables. Standard sources that permissions don't cover are skipped and reported; there is never a prompt.
 */

import { files } from "../../internal/files.ts";
import { HOME, runtime } from "../../internal/js_runtime_compat.ts";
import { systemFaultOf } from "../../internal/system_errors.ts";
import { isKnownPipe } from "../../internal/user_files.ts";
import type { ConfigLayer, UnreadPlace } from "./config.ts";
import { builtIn, DEFAULTS, UNUSED } from "./defaults.ts";
import { withNestedKeys } from "./dotted_keys.ts";
import { ConfigError } from "./errors.ts";
import { type ConfigValue, interpretValue } from "./python_literal.ts";
import { readSettingsFile } from "./settings_file.ts";
import { type ConfigSection, emptySection, isSection, plainPath } from "./settings_tree.ts";

/**
 * Environment variables by name.
 *
 * @internal
 */
export type ConfigEnvironment = Readonly<Record<string, string>>;

/** Settings that were found, and sources that could not be read. */
export interface Found {
  /** Layers of settings, the highest precedence last. */
  readonly layers: readonly ConfigLayer[];
  /** Sources that permissions do not cover. */
  readonly unread: readonly UnreadPlace[];
}

/** Stands for Dask's environment variables, if they may not be read. */
export const UNREAD_VARIABLES: UnreadPlace = { what: "DASK_… variables", flag: "--allow-env=DASK_*" };

const PREFIXES = ["VIRTUAL_ENV", "CONDA_PREFIX"];
/** Dask's environment variables that hold paths of configuration files, not settings. */
const PLACES = ["DASK_CONFIG", "DASK_ROOT_CONFIG"];

/**
 * Path of a valid setting that is missing from `DEFAULTS`, because its parent `authorization` defaults to
 * null.
 */
const NESTED = "distributed.comm.tls.authorization.rules";

/**
 * Returns the environment variables that may be read. Deno can't list variables with a partial permission; in
 * that case, the variables of all known settings and sections are read one by one.
 */
export function readEnvironment(): {
  readonly env: ConfigEnvironment;
  readonly unread: readonly UnreadPlace[];
} {
  if (runtime.may({ name: "env" })) return { env: runtime.environment(), unread: [] };
  const env: Record<string, string> = {};
  const missing = new Set<string>();
  for (
    const name of [HOME, ...PREFIXES, ...PLACES, INHERITED, ...[...pathsIn(DEFAULTS), NESTED].map(variableOf)]
  ) {
    if (runtime.may({ name: "env", variable: name })) {
      const value = runtime.variable(name);
      if (value !== undefined) env[name] = value;
    } else if (!PREFIXES.includes(name)) {
      missing.add(name.startsWith("DASK_") ? "DASK_*" : name);
    }
  }
  return {
    env,
    unread: [
      ...missing.has("DASK_*") ? [UNREAD_VARIABLES] : [],
      ...missing.has(HOME) ? [{ what: "~/.config/dask", flag: `--allow-env=${HOME}` }] : [],
    ],
  };
}

/** Paths of all settings, and of the sections that they are in. */
function pathsIn(section: ConfigSection, prefix = ""): string[] {
  return Object.entries(section).flatMap(([key, value]) => [
    `${prefix}${key}`,
    ...isSection(value) ? pathsIn(value, `${prefix}${key}.`) : [],
  ]);
}

function variableOf(path: string): string {
  return `DASK_${path.replaceAll(".", "__").replaceAll("-", "_").toUpperCase()}`;
}

/** Returns the standard configuration locations (`dask.config._get_paths`), the highest precedence last. */
export function places(env: ConfigEnvironment): string[] {
  const home = env[HOME];
  const all = [
    env["DASK_ROOT_CONFIG"] ?? "/etc/dask",
    ...PREFIXES.flatMap((name) => env[name] === undefined ? [] : [`${env[name]}/etc/dask`]),
    ...home === undefined ? [] : [`${home}/.config/dask`],
    ...env["DASK_CONFIG"] ? [env["DASK_CONFIG"]] : [],
  ];
  return all.filter((place, at) => all.lastIndexOf(place) === at);
}

/** What named a path of configuration files: the environment variable, or `--config` and its equivalents. */
export type NamedBy = "DASK_CONFIG" | "option";

/**
 * Reads the settings in a file, or in all `*.yaml`, `*.yml` and `*.json` files of a folder, sorted by name.
 *
 * @param namedBy Set if the user gave the path, in which case it must exist and be readable. A standard
 * location that is missing has no settings.
 * @param before For a reload: the previous result.
 * @throws {ConfigError} If a file is malformed, reading it gives an I/O error, or it was read before and is
 * now unreadable.
 */
export function readPlace(place: string, namedBy?: NamedBy, before?: Found): Found {
  const isNamed = namedBy !== undefined;
  const cannotRead = (path: string) =>
    `Cannot read configuration "${path}"${namedBy === "DASK_CONFIG" ? ", which DASK_CONFIG names" : ""}`;
  // The errors below quote the path, but the contents of a file may include a private key.
  if (isNamed && place.includes("\n")) {
    throw new ConfigError("Cannot read configuration: give the path of a file, not its contents");
  }
  if (!mayRead(place)) {
    const flag = `${runtime.readFlag}=${place}`;
    if (isNamed) throw new ConfigError(`${cannotRead(place)}: add ${flag}`);
    return { layers: [], unread: [{ what: place, flag }] };
  }
  const unread: UnreadPlace[] = [];
  // Handle errors per file, so that one bad file, such as an editor's lock file, does not hide the others.
  const attempt = <T>(path: string, read: (path: string) => T[]): T[] => {
    try {
      return read(path);
    } catch (cause) {
      if (cause instanceof ConfigError) throw cause;
      if (!isNamed && systemFaultOf(cause) === "absent") return [];
      const why = cause instanceof Error ? cause.message : String(cause);
      if (isNamed || isRequired(path, cause, before)) {
        throw new ConfigError(`${cannotRead(path)}: ${why}`, { cause });
      }
      unread.push({ what: `${path} (${why})`, flag: "the right to read it" });
      return [];
    }
  };
  return { layers: attempt(place, filesAt).flatMap((path) => attempt(path, readSettingsFile)), unread };
}

/**
 * Whether failing to read `path` is fatal. By default it is, because skipping a file could drop certificate
 * revocations. The exception is a path that is not a file, or to which access is denied: it is skipped,
 * unless an earlier load has read it.
 */
function isRequired(path: string, cause: unknown, before: Found | undefined): boolean {
  const fault = systemFaultOf(cause);
  if (fault !== "denied" && fault !== "unpermitted" && fault !== "no file") return true;
  return before?.layers.some(({ source }) => source.startsWith(path)) ?? false;
}

function filesAt(place: string): string[] {
  if (isKnownPipe(place) || !files.statSync(place).isDirectory()) return [place];
  const folder = place.replace(/[/\\]$/, "");
  return files.readDirSync(place)
    .filter((name) => /\.(json|ya?ml)$/i.test(name))
    .sort()
    .map((name) => `${folder}/${name}`);
}

/**
 * Reads settings from variables such as `DASK_DISTRIBUTED__COMM__TLS__CA_FILE` (`dask.config.collect_env`).
 */
export function readVariables(env: ConfigEnvironment): ConfigLayer[] {
  const layers: ConfigLayer[] = [];
  const inherited = env[INHERITED];
  if (inherited !== undefined) layers.push({ source: INHERITED, settings: inheritedSettings(inherited) });
  for (const [name, text] of Object.entries(env)) {
    if (!name.startsWith("DASK_") || name === INHERITED || PLACES.includes(name)) continue;
    const path = name.slice("DASK_".length).toLowerCase().split("__");
    const settings = path.reduceRight<ConfigValue>((inner, key) => {
      const section = emptySection();
      section[key] = inner;
      return section;
    }, interpretValue(text));
    layers.push({
      source: `environment variable ${name}`,
      settings: withNestedKeys(settings as ConfigSection),
    });
  }
  return layers;
}

/** Whether `path` may be read without a prompt. */
export function mayRead(path: string): boolean {
  return runtime.may({ name: "read", path });
}

/** Environment variable in which Dask passes a parent's settings to a child (`dask.config.serialize`). */
const INHERITED = "DASK_INTERNAL_INHERIT_CONFIG";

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
function inheritedSettings(text: string): ConfigSection {
  const value = decodeInherited(text);
  if (isSection(value)) return withoutDefaults(withNestedKeys(value), "");
  throw new ConfigError(`The environment variable ${INHERITED} must be a JSON object in base64`);
}

function decodeInherited(text: string): unknown {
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
