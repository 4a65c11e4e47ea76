/** Reads the source of remote modules from Deno's cache, and scans it for imports. */

import { createHash } from "node:crypto";
import { importModule } from "../../../../runtime/modules/import_module.ts";

/** Matches probable imports of URLs and packages. */
const IMPORT = /\b(?:from|import)\s*\(?\s*["'`]((?:\.{0,2}\/|https?:|npm:|jsr:)[^"'`$\n]*)["'`]/g;
/** Matches lines whose imports never run: comments and type-only imports. */
const NO_CODE = /^[ \t]*(?:\/\/.*|\* (?!as\b|\/).*|(?:im|ex)port type \{[^}]*\}\s*from)/gm;

/** A summary of a module's source. */
export interface Text {
  /** SHA-256 of the source. */
  readonly content: string;
  /** Whether the source starts with WebAssembly's magic bytes. */
  readonly isBinary: boolean;
  /** URLs and packages that the module may import. */
  readonly targets: readonly string[];
}

/** Each module's source in Deno's cache, by URL. `text` is set once the read has finished. */
const texts = new Map<string, { readonly reading: Promise<Text>; text?: Text }>();
/** Makes the URL of each read unique, as Deno caches text imports. */
let readings = 0;

/**
 * Resolves a specifier to a URL. Package specifiers stay as written, as URL parsing could escape their
 * ranges.
 */
export function targetOf(name: string, importer: string): string {
  return /^(?:npm|jsr):/.test(name) ? name : URL.parse(name, importer)?.href ?? name;
}

/** Returns the source of a module if it has been read. */
export function knownText(url: string): Text | undefined {
  return texts.get(url)?.text;
}

/** Discards the source of a module, so that it is read again. */
export function forgetText(url: string): void {
  texts.delete(url);
}

/** Reads the source of a module, which Deno downloads if it must. */
export async function textOf(url: string): Promise<Text> {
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
