/**
 * The source of the program's own files, for what a function's source alone does not show. Each file is read
 * and parsed at most once, as the program has loaded it once.
 */

import process from "node:process";
import type { Program } from "acorn";
import { runtime } from "../../../internal/js_runtime_compat.ts";
import { isUploaded, readText } from "../../../runtime/modules/local_files.ts";
import { parseModule } from "../../../analysis/functions/parse_function.ts";
import { callingFiles, isOwnFile, resolveOrSkip, startsIn, wordsOf } from "./call_sites.ts";
import { localTexts } from "../modules/module_graph.ts";
import { javaScriptOf } from "../modules/module_syntax.ts";

/** Maximum number of files that are read for one calling file. */
const FILES_MAX = 1000;

/** A file of the program. */
export class ProgramFile {
  readonly url: string;
  readonly source: string;
  #code: string | undefined = undefined;
  #syntax: Program | null | undefined = undefined;

  constructor(url: string, source: string) {
    this.url = url;
    this.source = source;
  }

  /** The syntax tree of its JavaScript; undefined if it can't be parsed. */
  get syntax(): Program | undefined {
    if (this.#syntax === undefined) this.#syntax = parseModule(this.code) ?? null;
    return this.#syntax ?? undefined;
  }

  /** Returns the offsets in {@linkcode syntax} at which the file has a function with this source. */
  offsetsOf(text: string): number[] {
    const mayHave = wordsOf(text).every((word) => this.source.includes(word));
    return mayHave ? [...startsIn(this.code, text)] : [];
  }

  /** Its JavaScript; empty if it can't be compiled. */
  get code(): string {
    return this.#code ??= javaScriptOf(this.url, this.source) ?? "";
  }
}

const files = new Map<string, ProgramFile>();
/** The files that each file imports, directly or not, and the file itself. */
const reached = new Map<string, readonly ProgramFile[]>();

/** Returns a local file; undefined if it can't be read. */
export function programFile(url: string): ProgramFile | undefined {
  const source = files.has(url) ? undefined : readText(url);
  if (source !== undefined) files.set(url, new ProgramFile(url, source));
  return files.get(url);
}

/** Returns the calling files, the main module, and the local files that they import, as far as readable. */
export function programFiles(): ProgramFile[] {
  return [...new Set([...callingFiles(), runtime.mainModule].flatMap(filesFrom))];
}

function filesFrom(root: string): readonly ProgramFile[] {
  let found = reached.get(root);
  if (found === undefined) {
    const texts = localTexts([root], resolveOrSkip, (url) => !isOwnFile(url));
    found = Array.from(texts.take(FILES_MAX), ([url, source]) => {
      if (!files.has(url)) files.set(url, new ProgramFile(url, source));
      return files.get(url) as ProgramFile;
    });
    reached.set(root, found);
  }
  return found;
}

/** Whether a local file was written while this program has been running. */
export function hasChanged(url: string): boolean {
  if (!url.startsWith("file:") || isUploaded(url)) return false;
  if (!runtime.may({ name: "read", path: new URL(url) })) return false;
  const info = process.getBuiltinModule("node:fs").statSync(new URL(url), { throwIfNoEntry: false });
  // A time in the future comes from another machine's clock, and says nothing.
  return info !== undefined && info.mtimeMs > performance.timeOrigin && info.mtimeMs <= Date.now() + 1;
}

/** Says that a file {@linkcode hasChanged}. */
export function changeOf(url: string): string {
  return `"${url}" has changed since this program started, so it may differ from the code that is running`;
}
