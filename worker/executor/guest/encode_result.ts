/** Serializes a task's result for the worker, with as few copies as possible. */

import { sum } from "../../../internal/sum.ts";
import { bytesText } from "../../../internal/units.ts";
import { sharedMemory } from "../../../internal/v8/shared_memory.ts";
import { BIG_FRAME_BYTES } from "../../../protocol/framing/frames.ts";
import { Serialized } from "../../../protocol/msgpack/serialized.ts";
import { Parts } from "../../../protocol/values/parts.ts";
import { serializeInSlices } from "../../../protocol/values/serialize.ts";
import { SlicedPayload } from "../../../protocol/msgpack/sliced_payload.ts";
import { FileFrame, type FilePayload } from "../../../runtime/memory/file_frames.ts";
import { isShared } from "../channel/batch_format.ts";
import { isLargeString, shareString } from "./inputs/large_strings.ts";
import { sparesOf } from "./inputs/spare_buffers.ts";
import type { RunnerFiles } from "./memory/runner_files.ts";
import type { TaskRun } from "./task/task_run.ts";
import type { ThreadGovernor } from "./memory/thread_governor.ts";

/** What a thread provides for the results of its tasks. */
export interface ResultParts {
  readonly files: RunnerFiles;
  readonly governor: ThreadGovernor;
  /** Whether the worker keeps large results in memory that it shares with this thread. Default: false. */
  readonly sharesResults?: boolean;
}

/**
 * Serializes a result. It is a `FilePayload` if the task has returned files, or parts while memory fills up;
 * or if memory has no room for the worker's copy beside it: the function's own arrays can't be moved, as the
 * function may have kept them.
 *
 * @throws {SerializationError} If a part of the value can't be serialized.
 * @throws {RangeError} If the copy does not fit in memory, and the result can't be written to disk.
 */
// hot: per task
export function encodeResult(run: TaskRun, value: unknown, parts: ResultParts): Serialized | SlicedPayload {
  const { sharesResults = false, governor, files } = parts;
  if (sharesResults && isLargeString(value)) {
    makeRoomForCopy(run, value.length, governor);
    return shareString(value, sparesOf(run));
  }
  const result = serializeInSlices(value, "result", run.fn?.isForPython !== true);
  const hasFiles = result instanceof SlicedPayload &&
    result.frames.some((frame) => frame instanceof FileFrame);
  const isTooLarge = sharesResults && !governor.mayCopy(result.nbytes);
  const isForDisk = hasFiles || (value instanceof Parts && files.areAdopted && governor.prefersDisk);
  if (isForDisk || isTooLarge) {
    // Frames in shared memory belong to stored results, and are not copied.
    const own = result.frames.filter((frame) => !(frame instanceof Uint8Array && isShared(frame.buffer)));
    const suitsDisk = isForDisk ? result.nbytes >= BIG_FRAME_BYTES : own.length === result.frames.length;
    const written = suitsDisk ? files.write(run, result) : undefined;
    if (written !== undefined) return written;
    makeRoomForCopy(run, sum(own, ({ byteLength }) => byteLength), governor);
  }
  if (!(result instanceof SlicedPayload)) return result;
  return sharesResults || hasFiles
    ? result.join(sharesResults ? newFrame : (n) => new Uint8Array(n))
    : result;
}

function newFrame(length: number): Uint8Array {
  return length >= BIG_FRAME_BYTES ? sharedMemory(length) : new Uint8Array(length);
}

function makeRoomForCopy(run: TaskRun, nbytes: number, governor: ThreadGovernor): void {
  governor.makeRoom(run, nbytes, () => ({
    text: `its result of ${bytesText(nbytes)} must be copied in memory, as it can't pass through the disk`,
    totalBytes: 2 * nbytes,
  }));
}

/**
 * Reads a result back into shared memory, for a receiver that adopts no files.
 *
 * @throws {RangeError} If it does not fit in memory.
 * @throws {Error} If its file can't be read.
 */
export function readResult(
  run: TaskRun,
  { header, frames, nbytes }: FilePayload,
  governor: ThreadGovernor,
): Serialized {
  governor.makeRoom(run, nbytes, () => ({ text: `its result has ${bytesText(nbytes)}`, totalBytes: nbytes }));
  return new Serialized(header, frames.map((frame) => frame.readInto(newFrame(frame.byteLength))));
}
