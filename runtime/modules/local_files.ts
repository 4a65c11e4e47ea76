/** Reads local source files without permission prompts, and locates the project of the running program. */

import { dirname } from "node:path";
import process from "node:process";
import { fileURLToPath, pathToFileURL } from "node:url";
import { messageOf } from "../../internal/errors.ts";
import { files } from "../../internal/files.ts";
import { runtime } from "../../internal/js_runtime_compat.ts";
import { systemFaultOf } from "../../internal/system_errors.ts";
import { findDetachedProgram } from "../detached_program.ts";

const decoder = new TextDecoder();

/** Why a file could not be read. */
export interface Unread {
  /** Whether the file is known not to exist. */
  readonly isAbsent: boolean;
  /** The reason, with advice on how to fix it. */
  readonly why: string;
}

/**
 * Returns the content of a `file:` URL, or why it can't be read. Never prompts for a permission. In a
 * detached job, the uploaded files hide those of the worker.
 */
export function readBytes(url: string): Uint8Array | Unread {
  const uploaded = findDetachedProgram()?.source(url);
  if (uploaded !== undefined) return new TextEncoder().encode(uploaded);
  const path = new URL(url);
  try {
    if (runtime.may({ name: "read", path })) return files.readSync(path);
    const flag = `${runtime.readFlag}=${dirname(fileURLToPath(path))}`;
    return { isAbsent: false, why: `this program may not read it; run it with ${flag}` };
  } catch (error) {
    const isAbsent = systemFaultOf(error) === "absent";
    return {
      isAbsent,
      why: isAbsent ? "there is no such file on this machine; copy it to that path" : messageOf(error),
    };
  }
}

/** Whether this is the program of a detached job, and the file at `url` was uploaded with it. */
export function isUploaded(url: string): boolean {
  return findDetachedProgram()?.source(url) !== undefined;
}

/** Returns the text of a local file; undefined if it can't be read. */
export function readText(url: string): string | undefined {
  const bytes = url.startsWith("file:") ? readBytes(url) : undefined;
  return bytes instanceof Uint8Array ? stringFromUtf8(bytes) : undefined;
}

/** Decodes UTF-8. */
export function stringFromUtf8(bytes: Uint8Array): string {
  return decoder.decode(bytes);
}

/** Returns the URL of the program's entry file. */
export function programUrl(): string {
  return pathToFileURL(process.argv[1] ?? "program").href;
}

/**
 * Returns the file from which Deno searches upwards for a project: the main module or, if that is a package,
 * a file in the current directory.
 */
export function projectFileOf(mainModule: string): string {
  return /^(?:npm|jsr):/.test(mainModule) ? pathToFileURL("program").href : mainModule;
}

/** Yields the URLs of a file's ancestor directories, nearest first. */
export function* foldersAbove(url: string): Generator<string, void, undefined> {
  for (let folder = new URL(".", url).href, last; folder !== last; folder = new URL("..", folder).href) {
    yield last = folder;
  }
}
