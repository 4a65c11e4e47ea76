/**
 * Checks that modules from the Web have the texts that the client's `deno.lock` has of them. The cache of a
 * worker may be older or newer.
 *
 * @module
 */

import { createHash } from "node:crypto";
import { importModule } from "../../../../internal/modules/import_module.ts";
import { lockedPackage } from "../../../../internal/modules/package_versions.ts";
import { isRecord } from "../../../../protocol/messages/types/common.ts";
import { fetchModule } from "./fetch_module.ts";
import { checkPackage, pinPackage } from "./web_packages.ts";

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
    isRecord(value["specifiers"]) && Array.isArray(value["roots"]) &&
    value["roots"].every((root) => typeof root === "string");
}

/** What looks like an import of a URL or a package. */
const IMPORT = /\b(?:from|import)\s*\(?\s*["'`]((?:\.{0,2}\/|https?:|npm:|jsr:)[^"'`$\n]*)["'`]/g;
/** Lines whose imports never happen: examples in comments, and types. */
const NO_CODE = /^[ \t]*(?:\/\/.*|\* (?!as\b|\/).*|(?:im|ex)port type \{[^}]*\}\s*from)/gm;

/** What is kept of the text of a module. */
interface Text {
  /** Its SHA-256. */
  readonly content: string;
  /** Whether it begins as WebAssembly does. */
  readonly isBinary: boolean;
  /** URLs and packages that it may import. */
  readonly targets: readonly string[];
}

/** By the URL of a module: the URLs that it imports, and where each led. */
const imported = new Map<string, Map<string, string>>();
/** URLs of the modules that this thread has loaded. Their texts are final. */
const loaded = new Set<string>();
/** Number of changes of {@linkcode imported} and {@linkcode loaded}. */
let changes = 0;
/** By the URL of a module: its text in Deno's cache. `text` is set when it has been read. */
const texts = new Map<string, { readonly reading: Promise<Text>; text?: Text }>();
/** Makes each reading another module, as Deno remembers the text that it gave. */
let readings = 0;
/** By the URL of a module: the pins of the last job that can reach it. Hooks know of no jobs. */
const lastPins = new Map<string, WebPins>();

/** Notes that the module at `importer` imports `name`, which led to `found`. */
export function noteImport(importer: string, name: string, found: string): void {
  if (!URL.canParse(name, importer)) return;
  const targets = imported.get(importer) ?? new Map<string, string>();
  const named = targetOf(name, importer);
  if (targets.get(named) !== found) changes++;
  imported.set(importer, targets.set(named, found));
}

/**
 * Notes that Deno has loaded the module at `url`. What was read of it before no longer counts: with
 * `--reload`, Deno fetches a module anew when it loads it, but gives a text from its cache.
 */
export function noteLoad(url: string): void {
  if (loaded.has(url)) return;
  loaded.add(url);
  texts.delete(url);
  changes++;
}

/** Packages stay as they are written: a URL could have escapes in their ranges. */
function targetOf(name: string, importer: string): string {
  return /^(?:npm|jsr):/.test(name) ? name : URL.parse(name, importer)?.href ?? name;
}

/**
 * Loads all modules that can be reached by the names in their texts, and their packages, before any runs.
 * Hooks can't, as they can't wait. Nothing is refused yet: a name in a text may never be imported.
 */
export async function prepareWebModules(pins: WebPins): Promise<void> {
  const tried = new Set<string>();
  for (;;) {
    const fresh = (await followNames(pins)).filter((url) => !loaded.has(url) && !tried.has(url));
    if (fresh.length === 0) return;
    // Loading may bring other texts, so they are read again. The old ones must not refuse an import.
    for (const url of fresh) {
      tried.add(url);
      texts.delete(url);
    }
    // One after the other: the first loads most of them.
    for (const url of fresh) if (!loaded.has(url)) await fetchModule(url).catch(() => {});
  }
}

/** Reads the texts that can be reached, and pins their packages. Returns their URLs. */
async function followNames(pins: WebPins): Promise<string[]> {
  const { remote, redirects, specifiers, roots } = pins;
  const reached = new Set<string>();
  const visit = async (named: string): Promise<void> => {
    const at = redirects[named] ?? named;
    if (reached.has(at) || !Object.hasOwn(remote, at)) return;
    reached.add(at);
    // What can't be fetched may never be imported; if it is, that fails with the reason.
    const text = await textOf(at).catch(() => undefined);
    if (text === undefined) return;
    if (isAsLocked(at, text, remote)) lastPins.set(at, pins);
    await Promise.all(text.targets.map((target) => {
      const exact = lockedPackage(target, specifiers);
      return exact === undefined ? visit(target) : pinPackage(at, target, exact);
    }));
  };
  await Promise.all(roots.map(visit));
  return [...reached];
}

/**
 * Refuses an import of `url`, before that runs, if {@linkcode prepareWebModules} found another text there, or
 * in what it imports. Hooks are not asked again about the imports of a module that is loaded.
 *
 * @param pins Those of the importer's job. Default: of the last job that can reach the importer.
 */
export function checkImport(
  importer: string,
  url: string,
  pins: WebPins | undefined = lastPins.get(importer),
): void {
  if (pins === undefined) return;
  const reached = new Set([pins.redirects[url] ?? url]);
  for (const at of reached) {
    const text = texts.get(at)?.text;
    if (text !== undefined && Object.hasOwn(pins.remote, at)) checkText(at, text, pins.remote);
    for (const found of imported.get(at)?.values() ?? []) reached.add(found);
  }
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
    const isPinned = Object.hasOwn(remote, at);
    if (isPinned) checkText(at, await textOf(at), remote);
    for (const [named, found] of imported.get(at) ?? []) {
      const exact = isPinned ? lockedPackage(named, specifiers) : undefined;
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

/**
 * Deno gives only texts, and the hash of a binary can't be found from one. Both name and text must say that
 * it is WebAssembly: Deno goes by the content type, so a server can put either kind in the other's place.
 */
function isAsLocked(url: string, { content, isBinary }: Text, remote: WebPins["remote"]): boolean {
  return content === remote[url] || (isBinary && new URL(url).pathname.endsWith(".wasm"));
}

function checkText(url: string, text: Text, remote: WebPins["remote"]): void {
  if (isAsLocked(url, text, remote)) return;
  throw new Error(
    `"${url}" has another text here than the deno.lock of the client's program says: start the worker with ` +
      `"deno run --reload=${url}", or run "deno cache --reload" for the program; a version in the URL avoids this`,
  );
}

async function textOf(url: string): Promise<Text> {
  const known = texts.get(url) ?? { reading: readText(url) };
  texts.set(url, known);
  try {
    return known.text = await known.reading;
  } catch (failure) {
    if (texts.get(url) === known) texts.delete(url);
    throw failure;
  }
}

async function readText(url: string): Promise<Text> {
  const text = String((await importModule(`${url}#${readings++}`, "text"))["default"]);
  const targets = Array.from(
    text.replace(NO_CODE, "").matchAll(IMPORT),
    ([, name = ""]) => targetOf(name, url),
  );
  const content = createHash("sha256").update(text).digest("hex");
  return { content, isBinary: text.startsWith("\0asm"), targets };
}
