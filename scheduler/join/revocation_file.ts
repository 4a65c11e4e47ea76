/**
 * Saves a revocation in the scheduler's configuration file, for a scheduler that has no journal.
 *
 * The file is edited as text, because a YAML writer would drop its comments. Each candidate edit is parsed
 * again, and used only if the list has gained the id and nothing else has changed.
 */

import { parse as parseYaml } from "@std/yaml/parse";
import { writeFile } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { Config } from "../../runtime/config/config.ts";
import { filesOf, reloadConfig } from "../../runtime/config/load.ts";
import type { ConfigSection } from "../../runtime/config/settings_tree.ts";
import { messageOf } from "../../internal/errors.ts";

const TLS = "distributed.comm.tls";
const REVOKED = `${TLS}.revoked`;

/**
 * Adds `id` to `distributed.comm.tls.revoked` in the file that this setting comes from, or else in the file
 * with TLS settings that has the highest precedence. Returns the file's path. Calls must not overlap.
 *
 * @throws {Error} If there is no such file, or it can't be changed. The message is a clause that says why.
 */
export async function saveRevocation(original: Config, id: string): Promise<string> {
  const path = fileFor(reloadConfig(original));
  try {
    const real = await realPathOf(path);
    const text = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(await Deno.readFile(real));
    const changed = withRevoked(text, id);
    if (changed === undefined) throw new Error("its layout is unusual");
    if (changed !== text) await replaceFile(real, changed);
  } catch (cause) {
    throw new Error(`"${path}" can't be changed: ${messageOf(cause)}`, { cause });
  }
  return path;
}

/** Returns the file in which a list of revocations takes effect: a later list replaces earlier ones. */
function fileFor(config: Config): string {
  const files = filesOf(config);
  const layers = config.layers.map((layer) => [layer.source, new Config([layer])] as const);
  const [source] = layers.findLast(([, own]) => own.isGiven(REVOKED)) ??
    layers.findLast(([source, own]) => files.includes(source) && own.isGiven(TLS)) ?? [];
  if (source === undefined) throw new Error("it has no configuration file with TLS settings");
  if (!files.includes(source)) throw new Error(`its "${REVOKED}" is not from a file, but from ${source}`);
  return source;
}

/** Follows links, so that the file is replaced and not the link. Never prompts for a permission. */
async function realPathOf(path: string): Promise<string> {
  const lacks = (descriptor: Deno.PermissionDescriptor) =>
    Deno.permissions.querySync(descriptor).state !== "granted";
  // For a relative path, Deno also asks for the permission to read the working directory.
  const real = await Deno.realPath(resolve(path));
  const folder = dirname(real);
  if (lacks({ name: "read", path: real })) throw new Error(`the scheduler lacks --allow-read=${real}`);
  if (lacks({ name: "write", path: folder })) throw new Error(`the scheduler lacks --allow-write=${folder}`);
  return real;
}

/** Replaces the content of a file atomically. Keeps its mode and owner. */
async function replaceFile(path: string, text: string): Promise<void> {
  const { mode, uid, gid } = await Deno.stat(path);
  // A rename would succeed, but somebody has protected the file on purpose.
  if (mode !== null && (mode & 0o200) === 0) throw new Error("it is read-only");
  const temporary = await Deno.makeTempFile({ dir: dirname(path), prefix: ".revoke-", suffix: ".tmp" });
  try {
    await writeFile(temporary, text, { flush: true });
    if (Deno.build.os !== "windows") {
      await Deno.chown(temporary, uid, gid);
      await Deno.chmod(temporary, (mode ?? 0o600) & 0o777);
    }
    await Deno.rename(temporary, path);
  } catch (error) {
    await Deno.remove(temporary);
    throw error;
  }
}

/**
 * Returns the text of a YAML or JSON file with `id` added to its revocations; undefined if no edit has
 * exactly that effect. Comments and layout stay as they are.
 */
export function withRevoked(text: string, id: string): string | undefined {
  const before = settingsIn(text);
  const revoked = before?.get(REVOKED) ?? [];
  if (before === undefined || !Array.isArray(revoked)) return undefined;
  if (revoked.includes(id)) return text;
  const rest = (config: Config) => config.without(REVOKED).layers;
  return edits(text, JSON.stringify(id)).find((edited) => {
    const after = settingsIn(edited);
    return after !== undefined && isDeepStrictEqual(after.get(REVOKED), [id, ...revoked]) &&
      isDeepStrictEqual(rest(after), rest(before));
  });
}

/** Yields edits that might add `item` to the list. A pattern may also match a comment or another section. */
function* edits(text: string, item: string): Generator<string> {
  const end = text.includes("\r\n") ? "\r\n" : "\n";
  /** The rest of a line, any comments, and the indentation of the next line, which is captured. */
  const next = String.raw`[ \t]*(?:#.*)?\r?\n(?=(?:[ \t]*(?:#.*)?\r?\n)*( *))`;
  const rules: readonly (readonly [pattern: string, edit: (match: string, indent: string) => string])[] = [
    [String.raw`revoked["']? *:\s*\[(?=\s*\])`, (match) => match + item],
    [String.raw`revoked["']? *:\s*\[`, (match) => `${match}${item}, `],
    [`revoked["']? *:${next}`, (match, indent) => `${match}${indent}- ${item}${end}`],
    [String.raw`(?<=revoked["']? *:)(?: *(?:null|~)|(?=\s|$))`, () => ` [${item}]`],
    [`tls["']? *:${next}`, (match, indent) => `${match}${indent}revoked:${end}${indent}  - ${item}${end}`],
    [String.raw`tls["']? *:\s*\{`, (match) => `${match} "revoked": [${item}],`],
    [String.raw`^\s*\{`, (match) => `${match} "${REVOKED}": [${item}],`],
    [String.raw`\s*$`, () => `${end}${REVOKED}: [${item}]${end}`],
  ];
  for (const [pattern, edit] of rules) {
    for (const { 0: match, 1: indent = "", index } of text.matchAll(new RegExp(pattern, "g"))) {
      yield text.slice(0, index) + edit(match, indent) + text.slice(index + match.length);
    }
  }
}

/** Parses the text of a file; undefined if it is malformed or repeats a key. */
function settingsIn(text: string): Config | undefined {
  try {
    return new Config([{ source: "", settings: parseYaml(text) as ConfigSection }]);
  } catch {
    return undefined;
  }
}
