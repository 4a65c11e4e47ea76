/**
 * Detects settings that are unknown or have no effect. They get a warning, or an error where a typo would
 * weaken security.
 */

import { nearest } from "../../internal/options/nearest_name.ts";
import type { ConfigLayer } from "./config.ts";
import { DEFAULTS, FREE_SECTIONS, OUTER_SECTIONS, UNUSED } from "./defaults.ts";
import { ConfigError } from "./errors.ts";
import { isSection, leaves, plainPath } from "./settings_tree.ts";

const KNOWN: readonly string[] = leaves(DEFAULTS).map(([path]) => plainPath(path));
/** The setting `authorization` is either a list of rules, or a section that has the list at this path. */
const RULES = "distributed.comm.tls.authorization.rules";
/** Sections where unknown keys are errors: a typo there could disable authentication or a limit. */
const STRICT: readonly (readonly [section: string, known: readonly string[]])[] = [
  "distributed.comm.tls",
  "distributed.comm.limits",
].map((section) => [section, [...KNOWN, RULES].filter((path) => isBelow(path, section))]);

/** Throws if a security-relevant section has an unknown or misplaced key. */
export function checkStrictKeys({ source, settings }: ConfigLayer): void {
  for (const [section, known] of STRICT) {
    for (const [given, value] of leaves(settings)) checkStrictKey(section, known, source, given, value);
  }
  for (const [given] of leaves(settings)) checkMisplaced(source, given);
}

/** Key segments that indicate a TLS setting, and the top-level sections where one may be misplaced. */
const TLS_PARTS: readonly string[] = ["tls", "ca-file", "require-encryption"];
const MISPLACED = /^(?:distributed|comm|tls|security)(?:\.|$)/;

/** Refuses TLS settings in the wrong section. If they were ignored, connections would not be encrypted. */
function checkMisplaced(source: string, given: string): void {
  const path = plainPath(given);
  if (!MISPLACED.test(path) || isUsed(path) || UNUSED.some((known) => isBelow(path, known))) return;
  const parts = path.split(".");
  if (!TLS_PARTS.some((part) => parts.includes(part))) return;
  const wanted = parts.at(-1) === "require-encryption"
    ? "distributed.comm.require-encryption"
    : "distributed.comm.tls";
  throw new ConfigError(
    `Unknown setting "${given}" in ${source}: it would have no effect, because this TLS setting belongs under "${wanted}"`,
  );
}

function checkStrictKey(
  section: string,
  known: readonly string[],
  source: string,
  given: string,
  value: unknown,
): void {
  const path = plainPath(given);
  if (!isBelow(path, section) || known.includes(path)) return;
  if (value === null || (isSection(value) && Object.keys(value).length === 0)) {
    // An empty section is not a typo.
    if (path === section || known.some((one) => one.startsWith(`${path}.`))) return;
  }
  const guess = nearestPath(path, known);
  throw new ConfigError(
    `Unknown setting "${given}" in ${source}: ${
      guess === undefined ? `the known settings are ${known.join(", ")}` : `did you mean "${guess}"?`
    }`,
  );
}

/** Returns a warning about settings without effect; undefined if there are none. */
export function ineffectiveSettings(layers: readonly ConfigLayer[]): string | undefined {
  const unused: string[] = [];
  const unknown: string[] = [];
  for (const { source, settings } of layers) {
    for (const [given] of leaves(settings)) {
      const path = plainPath(given);
      if (isUsed(path)) continue;
      if (UNUSED.some((known) => isBelow(path, known))) unused.push(`${given} (${source})`);
      else {
        const guess = nearestPath(path, [...KNOWN, ...UNUSED, ...OUTER_SECTIONS]);
        // Don't report unknown settings outside `distributed`: they may belong to Dask's collections.
        if (guess === undefined && !path.startsWith("distributed.")) continue;
        unknown.push(`${given} (${source}${guess === undefined ? "" : `; did you mean ${guess}?`})`);
      }
    }
  }
  const texts = [
    ...unused.length === 0 ? [] : [`Settings of Dask that have no effect here: ${unused.join(", ")}`],
    ...unknown.length === 0 ? [] : [`Unknown settings: ${unknown.join(", ")}`],
  ];
  return texts.length === 0 ? undefined : texts.join(". ");
}

/** Suggests a correction for `path` from `known`: the path up to and including its first misspelt segment. */
function nearestPath(path: string, known: readonly string[]): string | undefined {
  const parts = path.split(".");
  let prefix = "";
  for (const part of parts) {
    const inner = known.filter((one) => one.startsWith(prefix)).map((one) => one.slice(prefix.length));
    const names = new Set(inner.map((one) => one.split(".", 1)[0] ?? ""));
    if (!names.has(part)) {
      const guess = nearest(part, [...names]);
      return guess === undefined ? undefined : `${prefix}${guess}`;
    }
    prefix += `${part}.`;
  }
  return undefined;
}

function isUsed(path: string): boolean {
  if (isBelow(path, "logging")) return true;
  return FREE_SECTIONS.some((section) => isBelow(path, section)) || KNOWN.includes(path) ||
    path === RULES || KNOWN.some((known) => known.startsWith(`${path}.`));
}

function isBelow(path: string, section: string): boolean {
  return path === section || path.startsWith(`${section}.`);
}
