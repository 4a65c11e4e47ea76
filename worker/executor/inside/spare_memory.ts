/**
 * A thread's part in the reuse of memory (`worker/memory/recycler.ts`).
 *
 * @module
 */

import { Serialized } from "../../../protocol/serialized.ts";
import type { Job } from "./job.ts";
import { changesNothing } from "./load_function.ts";
import { bufferAt, isShared } from "./packing.ts";

/** Whether a task that has returned `result` is known to refer to no memory of other results any more. */
export function isSelfContained(job: Job, result: Serialized): boolean {
  if (result.frames.some(({ buffer }) => isShared(buffer))) return false;
  return job.lent === undefined || hasKeptNothing(job);
}

/** Whether a task is known to have given no array to an actor, put none anywhere, and to read none later. */
export function hasKeptNothing({ fn, clientEnd }: Job): boolean {
  return clientEnd === undefined && fn?.isImmediate === true && changesNothing(fn.get());
}

/** Returns a result whose frames are copied to those of the buffers at `places` that have their sizes. */
export function intoSpares({ batch }: Job, places: readonly number[], result: Serialized): Serialized {
  const spares = places.map((place) => new Uint8Array(bufferAt(batch.bytes, place)));
  const frames = result.frames.map((frame) => {
    const index = isShared(frame.buffer) ? -1 : spares.findIndex(({ length }) => length === frame.length);
    const [spare] = index < 0 ? [] : spares.splice(index, 1);
    spare?.set(frame);
    return spare ?? frame;
  });
  return new Serialized(result.header, frames);
}
