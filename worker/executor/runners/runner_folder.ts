/**
 * The executor's side of the folder in which one thread or process keeps the files of its tasks
 * (`guest/memory/runner_files.ts`). The executor chooses its name, so it finds the folder however the runner
 * ends. The runner makes it when it first needs it.
 */

import { getLogger } from "../../../runtime/config/logging.ts";
import { messageOf } from "../../../internal/errors.ts";
import type { FileFrame } from "../../../runtime/memory/file_frames.ts";
import {
  findWorkFolder,
  newFolderName,
  removeWorkFolder,
} from "../../../runtime/memory/scratch_directory.ts";
import { unpackResultFrames } from "../channel/packed_files.ts";
import type { ProxiedSandbox } from "../connection_proxy.ts";
import type { LocalDisk } from "../executor.ts";
import type { RunnerDisk } from "../task_settings.ts";

const logger = getLogger("distributed.worker.executor");

/**
 * Whether a process exchanges results with its worker as files. One with limited permissions gets and sends
 * their bytes, so that the worker opens no path on behalf of a task that could not open it itself.
 */
export function sharesFiles({ permissions, isChosen }: ProxiedSandbox): boolean {
  return !isChosen && permissions.read === true && permissions.write === true;
}

/** The folder of one runner. */
export class RunnerFolder {
  /** What the runner needs to know. */
  readonly disk: RunnerDisk;
  /** The files of the results that the runner has reported since the last `sweep`. */
  readonly #reported = new Set<string>();

  /** @param isTrusted Whether the runner may read and write whatever the worker may. */
  constructor(disk: LocalDisk, isTrusted: boolean) {
    this.disk = { ...disk, adoptsFiles: disk.adoptsFiles && isTrusted, folderName: newFolderName() };
  }

  /** Returns the frames of a result that the runner has reported. Throws if it may not report them. */
  framesOf(text: string): FileFrame[] {
    const { adoptsFiles, directory, folderName } = this.disk;
    const folder = adoptsFiles ? findWorkFolder(directory, folderName) : undefined;
    if (folder === undefined) throw new TypeError("Malformed batch: a result names files, but has no folder");
    const frames = unpackResultFrames(text, folder);
    for (const { file } of frames) this.#reported.add(file.path);
    return frames;
  }

  /** Deletes the reported files that the worker has not moved away, as those of a withdrawn task. */
  sweep(): void { // hot: per batch
    if (this.#reported.size === 0) return;
    for (const path of this.#reported) {
      try {
        Deno.removeSync(path);
      } catch {
        // Adopted; or else it goes with the folder.
      }
    }
    this.#reported.clear();
  }

  /** Deletes the folder, if the runner has made it. */
  remove(): void {
    const { directory, folderName } = this.disk;
    try {
      const folder = findWorkFolder(directory, folderName);
      if (folder !== undefined) removeWorkFolder(folder);
    } catch (error) {
      logger.warning(`Cannot remove the files of tasks from "${directory}": ${messageOf(error)}`);
    }
  }
}
