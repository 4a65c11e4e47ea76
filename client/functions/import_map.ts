/**
 * The parts of a program's import map that depend on who imports: its scopes, and the names of the members of
 * its workspace. Deno resolves a name only for the module that asks, so they are read from `deno.json`.
 *
 * @module
 */

import { tryResolveHere } from "../../internal/modules/import_module.ts";
import { foldersAbove, programUrl, readText } from "../../internal/modules/local_text.ts";
import { runtime } from "../../internal/runtime.ts";
import { isRecord } from "../../protocol/messages/types/common.ts";
import { exactPackage } from "./exact_packages.ts";

/** Returns what `name` means in the module at `importer`; undefined if it means the same as everywhere. */
export type ScopedNames = (name: string, importer: string) => string | undefined;

/** A `deno.json`, or an import map that it names. */
interface Config {
  readonly url: string;
  readonly fields: Readonly<Record<string, unknown>>;
}

/** Names for the modules whose URLs begin with `prefix`. Relative ones count from `base`. */
interface Scope {
  readonly prefix: string;
  readonly names: unknown;
  readonly base: string;
}

/** What JSON lacks. Both match texts first, so that these stay as they are. */
const COMMENT = /("(?:[^"\\]|\\.)*")|\/\/.*|\/\*[^]*?\*\//g;
const LAST_COMMA = /("(?:[^"\\]|\\.)*")|,(?=\s*[\]}])/g;

/** Reads the scopes of this program. */
export function readScopes(): ScopedNames {
  const root = runtime.name === "Deno" ? rootOf(programUrl()) : undefined;
  if (root === undefined || !isInUse(root)) return () => undefined;
  const shared = scopesOf(root);
  const general = scopeOfImports(root);
  const byFolder = new Map<string, readonly Scope[]>();
  return (name, importer) => {
    const folder = new URL(".", importer).href;
    let scopes = byFolder.get(folder);
    if (scopes === undefined) {
      const members = configsAbove(folder).filter((config) => isPartOf(root, config));
      scopes = [...members.map(scopeOfImports), ...shared].sort((a, b) => b.prefix.length - a.prefix.length);
      byFolder.set(folder, scopes);
    }
    const target = scopes
      .filter(({ prefix }) => prefix.endsWith("/") ? importer.startsWith(prefix) : importer === prefix)
      .map((scope) => lookUp(absolute(name, importer), scope))
      .find((found) => found !== undefined);
    if (target === undefined) return cachedPackage(name, root, general, importer);
    // A package of JSR may be a member of the workspace.
    const member = target.startsWith("jsr:") ? tryResolveHere(target) : undefined;
    return member?.startsWith("file:") === true ? member : target;
  };
}

/**
 * Returns the package of npm that `name` means, if Deno says a file of it. Other machines lack its cache, and
 * to a Deno without this configuration, `node_modules` has no packages: CommonJS would not load. A file there
 * is left as it is if no version is known, or if it may be of a linked package, which no registry has.
 */
function cachedPackage(name: string, root: Config, scope: Scope, importer: string): string | undefined {
  const target = lookUp(name, scope);
  if (target?.startsWith("npm:") !== true) return undefined;
  const found = tryResolveHere(name) ?? "";
  if (!found.startsWith("file:")) return undefined;
  if (!found.includes("/node_modules/")) return target;
  return root.fields["links"] === undefined ? exactPackage(target, importer) : undefined;
}

/** Returns what the import map of this program puts in the place of a URL, if anything. */
export function remapped(url: string): string | undefined {
  const target = runtime.name === "Deno" && /^(?:file|https?):/.test(url) ? tryResolveHere(url) : undefined;
  return target === URL.parse(url)?.href ? undefined : target;
}

/** Whether the program has the local names of this configuration. A flag may have named another one. */
function isInUse(config: Config): boolean {
  const { url, fields: { imports } } = mapOf(config);
  return Object.entries(isRecord(imports) ? imports : {}).every(([name, written]) => {
    const target = absolute(String(written), url);
    return name.endsWith("/") || !target.startsWith("file:") ||
      tryResolveHere(absolute(name, url)) === target;
  });
}

/** Returns the configuration of a module; of a member of a workspace, that of the workspace. */
function rootOf(url: string): Config | undefined {
  const [own, ...others] = configsAbove(url);
  return own && (others.find((other) => isNamed(membersOf(other), other, own)) ?? own);
}

/** Returns the configurations in the folder of `url` and above it, the nearest first. */
function configsAbove(url: string): Config[] {
  return [...foldersAbove(url)]
    .flatMap((folder) => readConfig(`${folder}deno.json`) ?? readConfig(`${folder}deno.jsonc`) ?? []);
}

function readConfig(url: string): Config | undefined {
  try {
    const fields: unknown = JSON.parse(
      readText(url)?.replace(COMMENT, "$1").replace(LAST_COMMA, "$1") ?? "0",
    );
    return isRecord(fields) ? { url, fields } : undefined;
  } catch {
    return undefined; // Deno reports it
  }
}

function membersOf({ url, fields: { workspace } }: Config): unknown {
  const ofNpm = readConfig(new URL("package.json", url).href)?.fields["workspaces"];
  return [isRecord(workspace) ? workspace["members"] : workspace, ofNpm].filter(Array.isArray).flat();
}

/** Whether `config` is of a member of the workspace, or of a linked package. Deno ignores all others. */
function isPartOf(root: Config, config: Config): boolean {
  return config.url !== root.url &&
    (isNamed(membersOf(root), root, config) || isNamed(root.fields["links"], root, config));
}

/** Whether a list of folders in `root` names that of `config`. They may have `*`, `**` and a leading `!`. */
function isNamed(folders: unknown, root: Config, config: Config): boolean {
  const folder = new URL(".", config.url).href;
  const last = (Array.isArray(folders) ? folders.map(String) : []).findLast((pattern) => {
    const url = new URL(pattern.replace(/^!/, "").replace(/\/?$/, "/"), root.url).href;
    const escaped = url.replace(/[^\w/*]/g, "\\$&");
    return new RegExp(`^${escaped.replace(/\*\*\/|\*/g, (glob) => glob === "*" ? "[^/]*" : "(?:.*/)?")}$`)
      .test(folder);
  });
  return last !== undefined && !last.startsWith("!");
}

function mapOf(config: Config): Config {
  const { importMap, imports, scopes } = config.fields;
  const isApart = typeof importMap === "string" && imports === undefined && scopes === undefined;
  return (isApart ? readConfig(new URL(importMap, config.url).href) : undefined) ?? config;
}

function scopesOf(config: Config): Scope[] {
  const { url: base, fields: { scopes } } = mapOf(config);
  return Object.entries(isRecord(scopes) ? scopes : {})
    .map(([prefix, names]) => ({ prefix: URL.parse(prefix, base)?.href ?? prefix, names, base }));
}

function scopeOfImports(config: Config): Scope {
  const { url: base, fields } = mapOf(config);
  return { prefix: new URL(".", config.url).href, names: fields["imports"], base };
}

/** Returns the target of the longest entry that fits. A package's entry stands for its paths, too. */
function lookUp(name: string, { names, base }: Scope): string | undefined {
  let best: readonly [key: string, target: string] | undefined;
  for (const [written, target] of Object.entries(isRecord(names) ? names : {})) {
    if (typeof target !== "string") continue;
    const key = absolute(written, base);
    const isPrefix = key.endsWith("/") || (/^(?:npm|jsr):/.test(target) && name[key.length] === "/");
    const fits = name === key || (isPrefix && name.startsWith(key));
    if (fits && key.length > (best?.[0].length ?? 0)) best = [key, target];
  }
  return best && absolute(best[1], base) + name.slice(best[0].length);
}

/** Returns a path as a URL; other names as they are. */
export function absolute(name: string, base: string): string {
  return /^\.{0,2}\//.test(name) ? new URL(name, base).href : name;
}
