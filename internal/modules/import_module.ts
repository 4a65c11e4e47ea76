/**
 * Finds and imports modules whose names are known only at run time.
 *
 * @module
 */

type Exports = Readonly<Record<string, unknown>>;

/** Imports that are under way, by URL. */
const underWay = new Map<string, Promise<Exports>>();

/**
 * Returns what the module at `url` exports. Where this package was loaded from https itself, Deno imports
 * other https modules only by way of a local one.
 *
 * @param type `"text"` if its text is wanted, as the default export.
 */
export async function importModule(url: string, type?: "text"): Promise<Exports> {
  const first = underWay.get(url);
  if (first !== undefined) {
    // Until a module is loaded, Deno goes through all that it imports for each call.
    await first.catch(() => {}); // each call gets an error of its own
    return await importNow(url, type);
  }
  const importing = importNow(url, type).finally(() => underWay.delete(url));
  underWay.set(url, importing);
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

/** JSR looks for calls of `import.meta.resolve` with a name that it knows, and warns of others. */
const here = import.meta;

/** Resolves a name by the import map of this program; throws if it is not there. */
export function resolveHere(name: string): string {
  return here.resolve(name);
}

/** As {@linkcode resolveHere}, but undefined if the name is not there. */
export function tryResolveHere(name: string): string | undefined {
  try {
    return resolveHere(name);
  } catch {
    return undefined;
  }
}

/** Returns a URL of the module with this source. */
export function moduleUrl(source: string): string {
  return `data:text/javascript,${encodeURIComponent(source)}`;
}

/** Returns the URL that starts a thread of `node:worker_threads` with a module: these take no remote one. */
export function threadUrl(entry: string | URL): URL {
  return new URL(moduleUrl(`import ${JSON.stringify(entry)};`));
}
