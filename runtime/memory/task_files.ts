/**
 * Lets this package's own tasks, those of Bags and Tables, keep files on their worker's disk. The files are
 * deleted when the task or its thread ends, except those that have become the task's result.
 */

import type { FileFrame } from "./file_frames.ts";

/** What a thread offers to the running task. */
export interface TaskFiles {
  /**
   * Returns the task's own folder; undefined if the worker has no directory that the task may write.
   *
   * @throws {Error} If the folder can't be made.
   */
  folder(): string | undefined;
  /**
   * Takes a file over as a frame for the task's result: it is no longer at `path`. Returns undefined, and
   * leaves the file, if the worker can't adopt it.
   */
  keep(path: string): FileFrame | undefined;
}

/** The files of the task that runs in this thread. */
export let taskFiles: TaskFiles = { folder: () => undefined, keep: () => undefined };

/** Sets {@linkcode taskFiles}. */
export function announceFiles(files: TaskFiles): void {
  taskFiles = files;
}
