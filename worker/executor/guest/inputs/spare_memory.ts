/**
 * A thread's part in the reuse of memory (`worker/memory/recycler.ts`).
 *
 * @module
 */

import { bestFit, newSize } from "../../../../internal/v8/buffer_sizes.ts";
import { noteDropped, RECYCLED_BYTES_MIN, sharedMemory } from "../../../../internal/v8/shared_memory.ts";
import { Serialized } from "../../../../protocol/msgpack/serialized.ts";
import { isStoredView } from "../../../../protocol/values/stored_views.ts";
import type { Job } from "../loading/job.ts";
import { bufferAt, isShared, type PackedBytes } from "../../channel/packing.ts";

/**
 * Returns the buffers that a task has got for its result; undefined if nobody reuses memory for it. Each call
 * returns all of them, so only one caller may write: `shareText` for a large text, else `intoSpares`.
 */
export function sparesOf({ task, batch }: Job): Uint8Array[] | undefined { // hot: per task
  const places = task.length > 7 ? task[7]?.spares : undefined;
  return places === undefined ? undefined : buffersAt(batch.bytes, places);
}

function buffersAt(bytes: PackedBytes, places: readonly number[]): Uint8Array[] {
  return places.map((place) => new Uint8Array(bufferAt(bytes, place)));
}

/** Returns shared memory for a frame: in one of the spares, which is removed, or else new. */
export function memoryFor(nbytes: number, spares: Uint8Array[]): Uint8Array {
  const index = bestFit(spares, nbytes);
  if (index < 0) noteDropped(nbytes); // a spare was counted when it came
  const memory = index < 0 ? sharedMemory(newSize(spares, nbytes)) : spares.splice(index, 1)[0] as Uint8Array;
  return memory.subarray(0, nbytes);
}

/**
 * Returns a result whose large frames are copied to shared memory, to the spares as far as they fit. It
 * shares no memory with an input, so the memory of both can be reused.
 */
export function intoSpares(spares: Uint8Array[], result: Serialized): Serialized {
  const frames = result.frames.map((frame) => {
    const isOwn = !isStoredView(frame);
    if (frame.length < RECYCLED_BYTES_MIN) return isOwn ? frame : frame.slice();
    if (isOwn && isShared(frame.buffer)) return frame; // a large string, which `shareText` has put there
    const memory = memoryFor(frame.length, spares);
    memory.set(frame);
    return memory;
  });
  return new Serialized(result.header, frames);
}
