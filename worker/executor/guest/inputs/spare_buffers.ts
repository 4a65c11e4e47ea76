/**
 * Writes task results into the spare buffers that the worker recycles (`worker/memory/buffer_recycler.ts`).
 */

import { memoryFor, RECYCLED_BYTES_MIN } from "../../../../internal/v8/shared_memory.ts";
import { isBorrowed } from "../../../../protocol/framing/payload_copies.ts";
import { Serialized } from "../../../../protocol/msgpack/serialized.ts";
import { isStoredView } from "../../../../protocol/values/clone/shared_result_views.ts";
import type { TaskRun } from "../task/task_run.ts";
import { bufferAt, isShared, type PackedBytes } from "../../channel/batch_format.ts";

/**
 * Returns the spare buffers offered for a task's result; undefined if the worker recycles none for this task.
 * Each call returns the same buffers, so only one caller may write to them: `shareString` if the result is a
 * large string, and otherwise `intoSpares`.
 */
export function sparesOf({ extras, batch }: TaskRun): Uint8Array[] | undefined { // hot: per task
  const places = extras?.spares;
  return places === undefined ? undefined : buffersAt(batch.bytes, places);
}

function buffersAt(bytes: PackedBytes, places: readonly number[]): Uint8Array[] {
  return places.map((place) => new Uint8Array(bufferAt(bytes, place)));
}

/**
 * Copies a result's large frames to shared memory, using the spare buffers that fit. The returned result
 * aliases no input, so the memory of both can be recycled.
 */
export function intoSpares(spares: Uint8Array[], result: Serialized): Serialized {
  const frames = result.frames.map((frame) => {
    const isOwn = !isStoredView(frame);
    if (frame.length < RECYCLED_BYTES_MIN) return isOwn ? frame : frame.slice();
    if (isOwn && isShared(frame.buffer)) return frame; // it was serialized to shared memory
    const memory = memoryFor(frame.length, spares);
    memory.set(frame);
    return memory;
  });
  return new Serialized(result.header, frames);
}

/**
 * Frees the large typed arrays of a result that has been copied, and that nothing else refers to. The next
 * task then gets the same memory. As garbage, every few of them would cause a full collection.
 */
export function freeArrays(result: Serialized): void {
  if (!isBorrowed(result)) return;
  const arrays = result.frames.length > 1 ? result.frames.slice(1) : result.frames; // without an encoded body
  for (const { buffer, length } of arrays) {
    if (length >= RECYCLED_BYTES_MIN && !isShared(buffer)) buffer.transfer(0);
  }
}
