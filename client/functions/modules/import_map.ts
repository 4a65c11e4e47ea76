/**
 * Resolves the parts of an import map that depend on the importing module: scopes, and the imports of
 * workspace members. Deno resolves a specifier only for the calling module, so these are read from
 * `deno.json`.
 */

import { findDetachedProgram } from "../../../runtime/detached_program.ts";
import { tryResolveHere } from "../../../runtime/modules/import_module.ts";
import { foldersAbove, programUrl, readText } from "../../../runtime/modules/local_files.ts";
import { runtime } from "../../../internal/js_runtime_compat.ts";
import { isRecord } from "../../../protocol/messages/types/field_validators.ts";
import { exactPackage } from "./package_versions.ts";

/** Resolves `name` for the module at `importer`; undefined if the top-level import map applies. */
export type ScopedNames = (name: string, importer: string) => string | undefined;

/** A `deno.json`, or an import map file that it refers to. */
interface Config {
  readonly url: string;
  readonly fields: Readonly<Record<string, unknown>>;
}

/** The mappings for modules whose URLs start with `prefix`. Relative targets are resolved against `base`. */
interface Scope {
  readonly prefix: string;
  readonly names: unknown;
  readonly base: string;
}

/**
 * Patterns for what JSONC adds to JSON: comments and trailing commas. Each pattern also matches string
 * literals, so that their contents can be left unchanged.
 */
const COMMENT = /("(?:[^"\\]|\\.)*")|\/\/.*|\/\*[^]*?\*\//g;
const LAST_COMMA = /("(?:[^"\\]|\\.)*")|,(?=\s*[\]}])/g;

/** Reads the import map scopes of the running program. */
export function readScopes(): ScopedNames {
  const detached = findDetachedProgram();
  if (detached !== undefined) return detached.resolve;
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
    // If the JSR package is a member of the workspace, return its local file instead.
    const member = target.startsWith("jsr:") ? tryResolveHere(target) : undefined;
    return member?.startsWith("file:") === true ? member : target;
  };
}

/**
 * Returns the `npm:` or `jsr:` specifier for `name`, if Deno resolves `name` to a file of such a package.
 *
 * Workers can't use the URL of such a file. They may use a mirror of JSR, and other machines don't have this
 * machine's cache. Also, without this program's configuration, Deno does not treat `node_modules` as
 * packages, so CommonJS modules would not load.
 *
 * Returns undefined for a file in `node_modules` if its version is unknown, or if it may belong to a linked
 * package, which no registry has.
 */
function cachedPackage(name: string, root: Config, scope: Scope, importer: string): string | undefined {
  const target = lookUp(name, scope);
  if (target === undefined || !/^(?:npm|jsr):/.test(target)) return undefined;
  const found = tryResolveHere(name) ?? "";
  if (target.startsWith("jsr:")) return /^https?:/.test(found) ? target : undefined;
  if (!found.startsWith("file:")) return undefined;
  if (!found.includes("/node_modules/")) return target;
  return root.fields["links"] === undefined ? exactPackage(target, importer) : undefined;
}

/** Returns the URL that the program's import map substitutes for `url`, if any. */
export function remapped(url: string): string | undefined {
  const target = runtime.name === "Deno" && /^(?:file|https?):/.test(url) ? tryResolveHere(url) : undefined;
  return target === URL.parse(url)?.href ? undefined : target;
}

/**
 * Whether `config` appears to be the configuration that the program runs with, judging by how local imports
 * resolve. A command-line flag may have selected a different configuration.
 */
function isInUse(config: Config): boolean {
  const { url, fields: { imports } } = mapOf(config);
  return Object.entries(isRecord(imports) ? imports : {}).every(([name, written]) => {
    const target = absolute(String(written), url);
    return name.endsWith("/") || !target.startsWith("file:") ||
      tryResolveHere(absolute(name, url)) === target;
  });
}

/** Returns the configuration that applies to a module; for a workspace member, that of the workspace root. */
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
    return undefined; // Ignore an invalid file, because Deno reports it itself.
  }
}

function membersOf({ url, fields: { workspace } }: Config): unknown {
  const ofNpm = readConfig(new URL("package.json", url).href)?.fields["workspaces"];
  return [isRecord(workspace) ? workspace["members"] : workspace, ofNpm].filter(Array.isArray).flat();
}

/** Whether `config` belongs to a workspace member or a linked package. Deno ignores all other ones. */
function isPartOf(root: Config, config: Config): boolean {
  return config.url !== root.url &&
    (isNamed(membersOf(root), root, config) || isNamed(root.fields["links"], root, config));
}

/**
 * Whether a folder list in `root` matches the folder of `config`. Patterns may have `*`, `**` and a leading
 * `!`.
 */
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

/** Returns the target of the longest matching entry. A package's entry also matches its subpaths. */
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

/** Converts a path to a URL, and returns other specifiers unchanged. */
export function absolute(name: string, base: string): string {
  return /^\.{0,2}\//.test(name) ? new URL(name, base).href : name;
}
