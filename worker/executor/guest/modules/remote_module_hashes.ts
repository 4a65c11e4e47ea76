/**
 * Verifies remote modules against the hashes in the client's `deno.lock`. A worker's module cache may hold
 * older or newer source.
 */

import type { Packages } from "../../../../runtime/modules/installed_packages.ts";
import { lockedPackage } from "../../../../runtime/modules/package_versions.ts";
import { isRecord } from "../../../../protocol/messages/types/field_validators.ts";
import { fetchModule } from "./fetch_module.ts";
import { checkPin, pinPackage } from "./package_pins.ts";
import { forgetText, knownText, targetOf, type Text, textOf } from "./remote_sources.ts";

/** The entries of the client's lock file; see `client/functions/modules/http_modules.ts`. */
export interface WebPins {
  /** SHA-256 of each module's source, by URL. */
  readonly remote: Readonly<Record<string, string>>;
  /** Redirect targets, by URL. */
  readonly redirects: Readonly<Record<string, string>>;
  /** Exact versions of packages, by specifier. */
  readonly specifiers: Readonly<Record<string, unknown>>;
  /** URLs of the remote modules at which verification starts. */
  readonly roots: readonly string[];
}

/** Whether the `web` field of a function body has the shape of {@linkcode WebPins}. */
export function isWebPins(value: unknown): value is WebPins {
  return isRecord(value) && isRecord(value["remote"]) && isRecord(value["redirects"]) &&
    isRecord(value["specifiers"]) && Array.isArray(value["roots"]) &&
    value["roots"].every((root) => typeof root === "string");
}

/** For each module URL: the URLs that the module imports, and what each resolved to. */
const imported = new Map<string, Map<string, string>>();
/** URLs of the modules that this thread has loaded. Their source can no longer change. */
const loaded = new Set<string>();
/** Number of changes of {@linkcode imported} and {@linkcode loaded}. */
let changes = 0;
/**
 * For each module URL, the lock file entries of the latest function that may import the module. Import hooks
 * use these, because they don't know which task is importing.
 */
const lastPins = new Map<string, WebPins>();

/** Records that the module at `importer` imports `name`, which resolved to `found`. */
export function noteImport(importer: string, name: string, found: string): void {
  if (!URL.canParse(name, importer)) return;
  const targets = imported.get(importer) ?? new Map<string, string>();
  const named = targetOf(name, importer);
  if (targets.get(named) !== found) changes++;
  imported.set(importer, targets.set(named, found));
}

/**
 * Records that Deno has loaded the module at `url`, and discards any source read earlier. With `--reload`,
 * Deno refetches a module when it loads it, but serves text imports from its cache.
 */
export function noteLoad(url: string): void {
  if (loaded.has(url)) return;
  loaded.add(url);
  forgetText(url);
  changes++;
}

/**
 * Loads all remote modules and packages that a scan of the sources can reach, before any of them runs. Hooks
 * can't do that, as they are synchronous. Mismatches are not errors yet, because a scanned specifier may
 * never be imported.
 */
export async function prepareWebModules(pins: WebPins, { npm }: Packages): Promise<void> {
  const tried = new Set<string>();
  for (;;) {
    const fresh = (await followNames(pins, npm)).filter((url) => !loaded.has(url) && !tried.has(url));
    if (fresh.length === 0) return;
    // Loading may fetch newer source, so discard what was read: stale source must not fail an import.
    for (const url of fresh) {
      tried.add(url);
      forgetText(url);
    }
    // Sequentially, because the first fetch usually loads most of the others.
    for (const url of fresh) if (!loaded.has(url)) await fetchModule(url).catch(() => {});
  }
}

/** Reads the source of all reachable modules, and pins their packages. Returns the modules' URLs. */
async function followNames(pins: WebPins, npm: Packages["npm"]): Promise<string[]> {
  const { remote, redirects, specifiers, roots } = pins;
  const reached = new Set<string>();
  const visit = async (named: string): Promise<void> => {
    const at = redirects[named] ?? named;
    if (reached.has(at) || !Object.hasOwn(remote, at)) return;
    reached.add(at);
    // Ignore a failed fetch, as the module may never be imported. If it is, the import reports the error.
    const text = await textOf(at).catch(() => undefined);
    if (text === undefined) return;
    if (isAsLocked(at, text, remote)) lastPins.set(at, pins);
    await Promise.all(
      text.targets.flatMap((target) => [visit(target), pinPackage(at, target, { npm, specifiers })]),
    );
  };
  await Promise.all(roots.map(visit));
  return [...reached];
}

/**
 * Throws, before `url` runs, if {@linkcode prepareWebModules} found that it or one of its dependencies
 * differs from the lock file. Dependencies are checked here because hooks are not called again for the
 * imports of a loaded module.
 *
 * @param pins The importer's pins. Default: those of the latest function that can reach the importer.
 */
export function checkImport(
  importer: string,
  url: string,
  pins: WebPins | undefined = lastPins.get(importer),
): void {
  if (pins === undefined) return;
  const reached = new Set([pins.redirects[url] ?? url]);
  for (const at of reached) {
    const text = knownText(at);
    if (text !== undefined && Object.hasOwn(pins.remote, at)) checkText(at, text, pins.remote);
    for (const found of imported.get(at)?.values() ?? []) reached.add(found);
  }
}

/**
 * Returns a function that verifies everything that the module at `url` has imported so far, transitively.
 * That covers what a source scan misses: computed specifiers, and imports made for an earlier function. The
 * function does nothing if there are no new imports, and rejects on a mismatch with the client's lock file.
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
      if (exact !== undefined) await checkPin(at, named, found, exact);
      const wanted = redirects[named] ?? (Object.hasOwn(remote, named) ? named : found);
      if (wanted !== found) {
        throw new Error(
          `"${named}" resolves to "${found}" on this worker, but to "${wanted}" in the client's deno.lock: start ` +
            `the worker with "deno run --reload=${named}", or run "deno cache --reload" for the program`,
        );
      }
      reached.add(found);
    }
  }
}

/**
 * Whether a module matches its hash in the lock file. WebAssembly is exempt: Deno provides it only as text,
 * from which its hash can't be computed. To be exempt, a module needs both a `.wasm` URL and WebAssembly
 * content. Deno decides by the content type, so otherwise a server could swap JavaScript and WebAssembly
 * unnoticed.
 */
function isAsLocked(url: string, { content, isBinary }: Text, remote: WebPins["remote"]): boolean {
  return content === remote[url] || (isBinary && new URL(url).pathname.endsWith(".wasm"));
}

function checkText(url: string, text: Text, remote: WebPins["remote"]): void {
  if (isAsLocked(url, text, remote)) return;
  throw new Error(
    `"${url}" differs on this worker from the hash in the client's deno.lock: start the worker with ` +
      `"deno run --reload=${url}", or run "deno cache --reload" for the program; a version in the URL avoids this`,
  );
}
