/**
 * Lets a replay load a task's function in the user's own process, so that the code is where the user's
 * debugger has its breakpoints. It applies to one async context, because a worker may share the thread.
 */

import { AsyncLocalStorage } from "node:async_hooks";
import type { ModuleVersions } from "../modules/module_versions.ts";

/** A function's source, moved to the position that it has in a file. */
export interface RelocatedSource {
  /** The source, with line breaks and spaces inserted before the user's text. */
  readonly source: string;
  /** The comments that give the script the URL and the source map of the file. */
  readonly comments: string;
}

/** Finds the code of a task in this program. */
export interface LocalCode {
  /** Returns the specifier by which this program imports a module; undefined if it lacks that version. */
  specifierOf(url: string, versions: ModuleVersions | undefined): string | undefined;
  /** Relocates the source of the body with this hash; undefined if it is not found in the program's files. */
  relocate(source: string, hash: string): RelocatedSource | undefined;
}

/** Has a value during a replay. */
export const localCode: AsyncLocalStorage<LocalCode> = new AsyncLocalStorage();
