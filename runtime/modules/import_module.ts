/** Finds and imports modules whose names are known only at run time. */

type Exports = Readonly<Record<string, unknown>>;

/** Imports in progress, by URL. */
const inFlight = new Map<string, Promise<Exports>>();

/**
 * Imports the module at `url` and returns its exports. If this package was itself loaded over HTTPS, Deno
 * lets it import other remote modules only through a local one, so a `data:` module re-exports them.
 *
 * @param type `"text"` to import the module's source as the default export.
 */
export async function importModule(url: string, type?: "text"): Promise<Exports> {
  const first = inFlight.get(url);
  if (first !== undefined) {
    // Wait for the import that is in progress. Until a module is loaded, each further `import()` of it would
    // make Deno walk its whole dependency graph again.
    await first.catch(() => {}); // the retry below gives each caller its own error
    return await importNow(url, type);
  }
  const importing = importNow(url, type).finally(() => inFlight.delete(url));
  inFlight.set(url, importing);
  return await importing;
}

async function importNow(url: string, type: "text" | undefined): Promise<Exports> {
  const isRemote = /^https?:/.test(import.meta.url) && /^https?:/.test(url);
  if (!isRemote) return await (type === undefined ? import(url) : import(url, { with: { type } }));
  const attributes = type === undefined ? "" : ` with { type: "${type}" }`;
  const text = `export * as exports from ${JSON.stringify(url)}${attributes};`;
  const relay = await import(moduleUrl(text));
  return relay.exports;
}

/** An alias, because JSR warns about `import.meta.resolve` calls whose argument it can't analyse. */
const here = import.meta;

/** Resolves a specifier with this process's import map. Throws if it can't be resolved. */
export function resolveHere(name: string): string {
  return here.resolve(name);
}

/** Like {@linkcode resolveHere}, but returns undefined on failure. */
export function tryResolveHere(name: string): string | undefined {
  try {
    return resolveHere(name);
  } catch {
    return undefined;
  }
}

/** Returns a `data:` URL for a module with this source. */
export function moduleUrl(source: string): string {
  return `data:text/javascript,${encodeURIComponent(source)}`;
}

/** Wraps an entry module in a `data:` URL, because `node:worker_threads` refuses remote URLs. */
export function threadUrl(entry: string | URL): URL {
  return new URL(moduleUrl(`import ${JSON.stringify(entry)};`));
}
