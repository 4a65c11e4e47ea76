/**
 * Checks that modules from the Web have the texts that the client's `deno.lock` has of them, and gives them
 * the packages that it has. The cache of a worker may be older or newer.
 *
 * @module
 */

import { createHash } from "node:crypto";
import { importModule } from "../../../internal/import_module.ts";
import { lockedPackage } from "../../../internal/package_versions.ts";
import { isRecord } from "../../../messages/common.ts";

/** What the client's lock file has; see `client/functions/web_modules.ts`. */
export interface WebPins {
  /** SHA-256 of texts, by URL. */
  readonly remote: Readonly<Record<string, string>>;
  /** Where URLs lead. */
  readonly redirects: Readonly<Record<string, string>>;
  /** Exact versions of packages, by specifier. */
  readonly specifiers: Readonly<Record<string, unknown>>;
  /** URLs of the modules that are imported first. */
  readonly roots: readonly string[];
}

/** Whether a field of a function's body is what it should be. */
export function isWebPins(value: unknown): value is WebPins {
  return isRecord(value) && isRecord(value["remote"]) && isRecord(value["redirects"]) &&
    isRecord(value["specifiers"]) && Array.isArray(value["roots"]);
}

/** What looks like an import of a URL or a package. */
const IMPORT = /\b(?:from|import)\s*\(?\s*["'`]((?:\.{0,2}\/|https?:|npm:|jsr:)[^"'`$\n]*)["'`]/g;
/** Lines whose imports never happen: examples in comments, and types. */
const NO_CODE = /^[ \t]*(?:\/\/.*|\* (?!as\b|\/).*|(?:im|ex)port type \{[^}]*\}\s*from)/gm;

/** JSR looks for calls of `import.meta.resolve` with a name that it knows, and warns of others. */
const here = import.meta;

/** What is kept of the text of a module. */
interface Text {
  /** Its SHA-256. */
  readonly content: string;
  /** URLs and packages that it may import. */
  readonly targets: readonly string[];
}

/** By the URL of a module: the URLs that it imports, and where each led. */
const imported = new Map<string, Map<string, string>>();
/** Number of changes of {@linkcode imported}. */
let changes = 0;
const texts = new Map<string, Text>();
/** Packages with exact versions, by the URL of a module and the range that it names. */
const packages = new Map<string, string>();

/** Notes that the module at `importer` imports `name`, which led to `found`. */
export function noteImport(importer: string, name: string, found: string): void {
  if (!URL.canParse(name, importer)) return;
  const targets = imported.get(importer) ?? new Map<string, string>();
  const named = targetOf(name, importer);
  if (targets.get(named) !== found) changes++;
  imported.set(importer, targets.set(named, found));
}

/** Packages stay as they are written: a URL could have escapes in their ranges. */
function targetOf(name: string, importer: string): string {
  return /^(?:npm|jsr):/.test(name) ? name : URL.parse(name, importer)?.href ?? name;
}

/** Returns what the module at `importer` gets for `name`: for a range, the version of the lock file. */
export function pinnedName(importer: string, name: string): string {
  return packages.get(`${importer} ${name}`) ?? name;
}

/**
 * Checks the texts of all modules that can be reached by the names in them, before any runs, and fetches
 * their packages. Hooks can do neither, as they can't wait, and learn of an `import()` only when it runs.
 *
 * @throws {Error} If one has another text here than the client's lock file says.
 */
export async function prepareWebModules({ remote, redirects, specifiers, roots }: WebPins): Promise<void> {
  const reached = new Set<string>();
  const visit = async (named: string): Promise<void> => {
    const at = redirects[named] ?? named;
    if (reached.has(at) || !isPinned(at, remote)) return;
    reached.add(at);
    // What can't be fetched may never be imported; if it is, that fails with the reason.
    const text = await textOf(at).catch(() => undefined);
    if (text === undefined) return;
    checkText(at, text, remote);
    await Promise.all(text.targets.map(async (target) => {
      const exact = lockedPackage(target, specifiers);
      if (exact === undefined) return await visit(target);
      await importModule(exact).then(() => packages.set(`${at} ${target}`, exact), () => {});
    }));
  };
  await Promise.all(roots.map(visit));
}

/**
 * Returns a check of what the module at `url` has imported so far, directly or not. It finds what no text
 * shows: names that are computed, and what was imported for an earlier job. It does nothing while nothing new
 * is imported, and rejects if something is not as the client's lock file says.
 */
export function importsCheck(url: string, pins: WebPins): () => Promise<void> | undefined {
  let checked: number | undefined;
  return () => {
    const now = changes;
    return checked === now ? undefined : checkImports(url, pins).then(() => void (checked = now));
  };
}

async function checkImports(url: string, { remote, redirects, specifiers }: WebPins): Promise<void> {
  const reached = new Set([url]);
  for (const at of reached) {
    if (isPinned(at, remote)) checkText(at, await textOf(at), remote);
    for (const [named, found] of imported.get(at) ?? []) {
      const exact = isPinned(at, remote) ? lockedPackage(named, specifiers) : undefined;
      if (exact !== undefined) await checkPackage(at, named, found, exact);
      const wanted = redirects[named] ?? (Object.hasOwn(remote, named) ? named : found);
      if (wanted !== found) {
        throw new Error(
          `"${named}" leads to "${found}" here, and to "${wanted}" in the deno.lock of the client's program: start ` +
            `the worker with "deno run --reload=${named}", or run "deno cache --reload" for the program`,
        );
      }
      reached.add(found);
    }
  }
}

/** Deno gives only texts, and the hash of a binary can't be found from one. */
function isPinned(url: string, remote: WebPins["remote"]): boolean {
  return Object.hasOwn(remote, url) && !url.endsWith(".wasm");
}

function checkText(url: string, { content }: Text, remote: WebPins["remote"]): void {
  if (content === remote[url]) return;
  throw new Error(
    `"${url}" has another text here than the deno.lock of the client's program says: start the worker with ` +
      `"deno run --reload=${url}", or run "deno cache --reload" for the program; a version in the URL avoids this`,
  );
}

/** A module from the Web is loaded once per thread, and keeps the packages that it got then. */
async function checkPackage(importer: string, range: string, found: string, exact: string): Promise<void> {
  await importModule(exact); // only then Deno knows its URL
  if (here.resolve(exact) === found) return;
  throw new Error(
    `"${importer}" imports "${range}", which is "${found}" here, and "${exact}" in the deno.lock of the client's ` +
      "program: restart the worker if an earlier job had another version, or write the exact one in that module",
  );
}

async function textOf(url: string): Promise<Text> {
  let known = texts.get(url);
  if (known === undefined) {
    const text = String((await importModule(url, "text"))["default"]);
    const targets = Array.from(
      text.replace(NO_CODE, "").matchAll(IMPORT),
      ([, name = ""]) => targetOf(name, url),
    );
    texts.set(url, known = { content: createHash("sha256").update(text).digest("hex"), targets });
  }
  return known;
}
