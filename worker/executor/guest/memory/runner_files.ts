/**
 * The files of the tasks of one thread or process. They are in one folder, which the executor deletes when
 * the runner ends (`runners/runner_folder.ts`), and from which the worker adopts results.
 */

import { setTimeout } from "node:timers";
import { crc32 } from "node:zlib";
import {
  forEachSlice,
  type SlicedFrame,
  type SlicedPayload,
} from "../../../../protocol/msgpack/sliced_payload.ts";
import type { Serialized } from "../../../../protocol/msgpack/serialized.ts";
import { FileFrame, FilePayload, SLICE_BYTES } from "../../../../runtime/memory/file_frames.ts";
import { OnDemandFolder } from "../../../../runtime/memory/scratch_directory.ts";
import { sum } from "../../../../internal/sum.ts";
import { runtime } from "../../../../internal/js_runtime_compat.ts";
import type { RunnerFile } from "../../channel/packed_files.ts";
import type { RunnerDisk } from "../../task_settings.ts";
import type { RunFiles, TaskRun } from "../task/task_run.ts";

/** Captured at load time, because tasks can replace them. */
const { mkdirSync, openSync, removeSync, renameSync } = Deno;

/** Milliseconds between attempts to delete the folder of an idle runner. */
const TIDY_MS = 50;

/** Keeps the files of one runner's tasks. */
export class RunnerFiles {
  readonly #disk: RunnerDisk | undefined;
  readonly #folder: OnDemandFolder | undefined;
  #hasTimer = false;

  constructor(disk: RunnerDisk | undefined) {
    const isAllowed = (name: "read" | "write") => runtime.may({ name, path: disk?.directory ?? "" });
    this.#disk = disk !== undefined && isAllowed("read") && isAllowed("write") ? disk : undefined;
    this.#folder = this.#disk && new OnDemandFolder(this.#disk.directory, this.#disk.folderName);
  }

  /** Whether the worker takes results as files. */
  get areAdopted(): boolean {
    return this.#disk?.adoptsFiles === true;
  }

  /** See `TaskFiles.folder`. */
  folderOf(run: TaskRun): string | undefined {
    if (this.#folder === undefined) return undefined;
    const files = run.files ??= { kept: new Set() };
    if (files.folder === undefined) {
      const { path } = this.#folder.newFile();
      mkdirSync(path);
      files.folder = path;
    }
    return files.folder;
  }

  /** See `TaskFiles.keep`. */
  keep(run: TaskRun, path: string): FileFrame | undefined {
    if (this.#folder === undefined || !this.areAdopted) return undefined;
    const { byteLength, crc } = checksumOfFile(path);
    try {
      const file = this.#folder.newFile();
      renameSync(path, file.path);
      (run.files ??= { kept: new Set() }).kept.add(file);
      return new FileFrame(file, { offset: 0, byteLength, crc });
    } catch {
      return undefined; // the disk is full, or the file is on another one
    }
  }

  /**
   * Returns a result with all its frames in files of the task. Those that are not there yet are written to
   * one new file. Returns undefined if that fails, as on a full disk.
   */
  write(run: TaskRun, result: Serialized | SlicedPayload): FilePayload<RunnerFile> | undefined {
    if (this.#folder === undefined) return undefined;
    const files = run.files ??= { kept: new Set() };
    const { kept } = files;
    const isKept = (frame: unknown): frame is FileFrame<RunnerFile> =>
      frame instanceof FileFrame && kept.has(frame.file);
    const frames: readonly (Uint8Array | SlicedFrame)[] = result.frames;
    if (frames.every(isKept)) return new FilePayload(result.header, frames);
    const unwritten = sum(frames, (frame) => isKept(frame) ? 0 : frame.byteLength);
    if (unwritten > (this.#disk?.maxBytes ?? Infinity)) return undefined;
    try {
      const file = this.#folder.newFile();
      kept.add(file);
      using handle = openSync(file.path, { createNew: true, write: true, mode: 0o600 });
      let end = 0;
      const written = frames.map((frame) => {
        if (isKept(frame)) return frame;
        const extent = { offset: end, byteLength: frame.byteLength, crc: 0 };
        forEachSlice(frame, (slice) => {
          if (slice.length > 0) extent.crc = crc32(slice, extent.crc);
          for (let done = 0; done < slice.length;) done += handle.writeSync(slice.subarray(done));
        });
        end += frame.byteLength;
        return new FileFrame(file, extent);
      });
      files.written = end;
      return new FilePayload(result.header, written);
    } catch {
      return undefined;
    }
  }

  /** Deletes the files of a task that has ended, except those of the `result` that it reports. */
  release(run: TaskRun, result?: FilePayload): void {
    const { folder, kept } = run.files as RunFiles;
    run.files = undefined;
    for (const { file } of result?.frames ?? []) kept.delete(file);
    for (const path of [...Array.from(kept, ({ path }) => path), ...folder ? [folder] : []]) {
      try {
        removeSync(path, { recursive: true });
      } catch {
        // Never written; or else it goes with the runner's folder.
      }
    }
    if (result === undefined) this.#folder?.removeIfEmpty();
  }

  /** Deletes the folder as soon as the worker has taken the results from it, if the runner stays idle. */
  whenIdle(isIdle: () => boolean): void {
    if (this.#folder?.path === undefined || this.#hasTimer || !isIdle()) return;
    this.#folder.removeIfEmpty();
    this.#hasTimer = true;
    setTimeout(() => (this.#hasTimer = false, this.whenIdle(isIdle)), TIDY_MS).unref();
  }
}

function checksumOfFile(path: string): { byteLength: number; crc: number } {
  using file = openSync(path);
  const buffer = new Uint8Array(Math.min(file.statSync().size + 1, SLICE_BYTES));
  let [byteLength, crc] = [0, 0];
  for (let count = file.readSync(buffer); count !== null; count = file.readSync(buffer)) {
    crc = crc32(buffer.subarray(0, count), crc);
    byteLength += count;
  }
  return { byteLength, crc };
}
