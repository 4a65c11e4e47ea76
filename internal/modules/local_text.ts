/**
 * Reads local modules.
 *
 * @module
 */

import { dirname } from "node:path";
import process from "node:process";
import { fileURLToPath, pathToFileURL } from "node:url";
import { messageOf } from "../errors.ts";
import { runtime } from "../runtime.ts";

const decoder = new TextDecoder();

/** A file that could not be read. */
export interface Unread {
  /** Whether it is known not to be there. */
  readonly isAbsent: boolean;
  /** The reason, with what helps. */
  readonly why: string;
}

/** Returns the file at a `file:` URL, or why it can't be read. Never asks for a permission. */
export function readBytes(url: string): Uint8Array | Unread {
  const path = new URL(url);
  try {
    if (runtime.may({ name: "read", path })) return runtime.readFileSync(path);
    const flag = `${runtime.readFlag}=${dirname(fileURLToPath(path))}`;
    return { isAbsent: false, why: `this program may not read it; run it with ${flag}` };
  } catch (error) {
    const isAbsent = runtime.faultOf(error) === "absent";
    return {
      isAbsent,
      why: isAbsent ? "there is no such file here; put a copy of it there" : messageOf(error),
    };
  }
}

/** Returns the text of a local file; undefined if it can't be read. */
export function readText(url: string): string | undefined {
  const bytes = url.startsWith("file:") ? readBytes(url) : undefined;
  return bytes instanceof Uint8Array ? textFrom(bytes) : undefined;
}

/** Returns the text that bytes are in UTF-8. */
export function textFrom(bytes: Uint8Array): string {
  return decoder.decode(bytes);
}

/** Returns the URL of the file with which the program began. */
export function programUrl(): string {
  return pathToFileURL(process.argv[1] ?? "program").href;
}

/** Returns the file above which Deno looks for a project: the main module, or one in the current folder. */
export function projectFileOf(mainModule: string): string {
  return /^(?:npm|jsr):/.test(mainModule) ? pathToFileURL("program").href : mainModule;
}

/** Yields the URLs of the folder of a file and of those above it, the nearest first. */
export function* foldersAbove(url: string): Generator<string, void, undefined> {
  for (let folder = new URL(".", url).href, last; folder !== last; folder = new URL("..", folder).href) {
    yield last = folder;
  }
}
