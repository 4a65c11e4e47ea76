/**
 * A thread's part in the reuse of memory (`worker/memory/recycler.ts`).
 *
 * @module
 */

import { bestFit, newSize } from "../../../internal/buffer_sizes.ts";
import { noteDropped, RECYCLED_BYTES_MIN, sharedMemory } from "../../../internal/shared_memory.ts";
import { takeBackEncoded } from "../../../protocol/encoder_memory.ts";
import { kindOf, PayloadKind } from "../../../protocol/payload_kinds.ts";
import { Serialized } from "../../../protocol/serialized.ts";
import { isTypedArray } from "../../../protocol/values.ts";
import type { Job } from "./job.ts";
import { changesNothing } from "./load_function.ts";
import { bufferAt, isShared, type PackedBytes } from "./packing.ts";

/** Whether a task that has returned `result` is known to refer to no memory of other results any more. */
export function isSelfContained(job: Job, result: Serialized): boolean {
  const isCopy = kindOf(result) === PayloadKind.plain; // a large text is shared, but is no part of an operand
  if (!isCopy && result.frames.some(({ buffer }) => isShared(buffer))) return false;
  return job.lent === undefined || hasKeptNothing(job);
}

/** Whether a task is known to have given no array to an actor, put none anywhere, and to read none later. */
export function hasKeptNothing({ fn, clientEnd }: Job): boolean {
  return clientEnd === undefined && fn?.isImmediate === true && changesNothing(fn.get());
}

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
 * Returns a result whose large frames are copied to shared memory, to the spares as far as they fit. Do not
 * read `result` afterwards: the encoder may reuse its first frame.
 */
export function intoSpares(spares: Uint8Array[], result: Serialized): Serialized {
  const encoded = isTypedArray(result.header) ? undefined : result.frames[0]; // others are arrays of the task
  const frames = result.frames.map((frame) => {
    if (frame.length < RECYCLED_BYTES_MIN || isShared(frame.buffer)) return frame;
    const memory = memoryFor(frame.length, spares);
    memory.set(frame);
    if (frame === encoded) takeBackEncoded(frame);
    return memory;
  });
  return new Serialized(result.header, frames);
}
