/** Reads one YAML or JSON file of settings, as Dask's parser PyYAML does, but refuses repeated keys. */

import { parse as parseYaml } from "@std/yaml/parse";
import { messageOf } from "../../internal/errors.ts";
import { decodeTextFile, readUserFileSync } from "../../internal/user_files.ts";
import { type ConfigLayer, shown } from "./config.ts";
import { DEFAULTS } from "./defaults.ts";
import { withNestedKeys } from "./dotted_keys.ts";
import { ConfigError } from "./errors.ts";
import { canonicalName, type ConfigSection, isSection, leaves } from "./settings_tree.ts";

/**
 * Returns the settings of a file as one layer, or no layer if the file is empty.
 *
 * @throws {ConfigError} If the file is malformed. Errors of the file system pass unchanged.
 */
export function readSettingsFile(path: string): ConfigLayer[] {
  const text = decodeTextFile(readUserFileSync(path));
  const value = parse(path, text) ?? null;
  if (value === null) return [];
  if (!isSection(value)) {
    throw malformed(path, `its top level must be sections such as "distributed:", not ${shown(value)}`);
  }
  refuseRespelledKeys(path, value);
  const settings = withNestedKeys(value);
  // Bytes of another encoding do no harm in a comment, but would change a name or a path.
  const [garbled] = leaves(settings).find((leaf) => String(leaf).includes("\ufffd")) ?? [];
  if (garbled !== undefined) throw malformed(path, `"${garbled}" is not valid UTF-8: save the file as UTF-8`);
  for (const setting of BOOLEANS) readBoolean(settings, setting.split("."), text);
  return [{ source: path, settings }];
}

const MERGE_THEM = "merge the two, because one would replace the other";

/** Parses YAML, which includes JSON. */
function parse(path: string, text: string): unknown {
  try {
    return parseYaml(text);
  } catch (error) {
    // Keep only the first line, and no cause: the parser quotes the file, which may contain a private key.
    const [why = ""] = messageOf(error).split("\n", 1);
    const repeated = /^(?=.*duplicated).*(at line \d+)/i.exec(why)?.[1];
    if (repeated !== undefined) throw malformed(path, `it repeats a key ${repeated}: ${MERGE_THEM}`);
    const at = text.split("\n").findIndex((line) => line.includes("\u00a0"));
    const hint = at < 0 ? "" : `. Line ${at + 1} has a no-break space, which YAML does not treat as a space`;
    throw malformed(path, `${why}${hint}`);
  }
}

/** Refuses a setting that is given in two spellings: with dots and nested, or with `-` and `_`. */
function refuseRespelledKeys(path: string, section: ConfigSection): void {
  const seen = new Set<string>();
  for (const [key] of leaves(section)) {
    const name = key.replaceAll("_", "-");
    if (seen.has(name)) throw malformed(path, `it repeats the key "${key}": ${MERGE_THEM}`);
    seen.add(name);
  }
}

function malformed(path: string, why: string): ConfigError {
  return new ConfigError(`Configuration "${path}" is malformed: ${why}`);
}

/** Paths of the settings that accept true or false, including those whose default is not a boolean. */
const BOOLEANS: readonly string[] = [
  ...leaves(DEFAULTS).filter(([, value]) => typeof value === "boolean").map(([path]) => path),
  "distributed.comm.require-encryption",
  ...["target", "spill", "pause", "terminate", "transfer", "max-spill", "spill-compression"].map((name) =>
    `distributed.worker.memory.${name}`
  ),
];

/**
 * The words that Dask's PyYAML reads as booleans, following YAML 1.1. The parser used here follows YAML 1.2,
 * and reads them as strings.
 */
const YES = "yes|Yes|YES|on|On|ON";
const NO = "no|No|NO|off|Off|OFF";
const WORDS = new RegExp(String.raw`(?<=[\s:,[{])(?:${YES}|${NO})(?=$|[\s,\]}])`, "g");

/**
 * Replaces a YAML 1.1 boolean word at `path` by the boolean, unless it is quoted in the file's source,
 * `text`.
 */
function readBoolean(settings: ConfigSection, path: readonly string[], text: string): void {
  const [section, key] = placeOf(settings, path) ?? [];
  if (section === undefined || key === undefined) return;
  const word = section[key];
  if (typeof word !== "string" || !`${YES}|${NO}`.split("|").includes(word)) return;
  // The parser does not report whether a string was quoted. So replace each word by a number and parse again:
  // the result is a number only if it was unquoted. The numbers differ, because keys must be unique.
  const numbered = text.replace(WORDS, (_, offset: number) => `${offset}.5`);
  const probe = withNestedKeys(parseYaml(numbered) as ConfigSection);
  if (typeof placeOf(probe, path)?.[0][key] === "number") section[key] = YES.split("|").includes(word);
}

/** Returns the section that has the setting at `path`, and how its name is spelled there. */
function placeOf(
  section: ConfigSection,
  [name = "", ...rest]: readonly string[],
): readonly [ConfigSection, string] | undefined {
  const key = canonicalName(name, section);
  if (rest.length === 0) return [section, key];
  const value = section[key];
  return isSection(value) ? placeOf(value, rest) : undefined;
}
