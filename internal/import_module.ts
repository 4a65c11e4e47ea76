/**
 * Imports modules that programs and operators name.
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
  const relay = await import(`data:text/javascript,${encodeURIComponent(text)}`);
  return relay.exports;
}
