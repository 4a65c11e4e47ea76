/** Serializes a task's result for the worker, with as few copies as possible. */

import { sum } from "../../../internal/sum.ts";
import { bytesText } from "../../../internal/units.ts";
import { sharedMemory } from "../../../internal/v8/shared_memory.ts";
import type { Serialized } from "../../../protocol/msgpack/serialized.ts";
import { serializeInSlices } from "../../../protocol/values/serialize.ts";
import { SlicedPayload } from "../../../protocol/msgpack/sliced_payload.ts";
import { isShared } from "../channel/batch_format.ts";
import type { TaskSettings } from "../task_settings.ts";
import { isLargeString, shareString } from "./inputs/large_strings.ts";
import { sparesOf } from "./inputs/spare_buffers.ts";
import { ParkedResult } from "./memory/parked_result.ts";
import type { TaskRun } from "./task/task_run.ts";
import type { ThreadGovernor } from "./memory/thread_governor.ts";

/** What a thread provides for the results of its tasks. */
export interface ResultParts {
  readonly settings: Pick<TaskSettings, "parking">;
  readonly governor: ThreadGovernor;
  /** Whether the worker keeps large results in memory that it shares with this thread. Default: false. */
  readonly sharesResults?: boolean;
}

/**
 * Serializes a result. Parks it on disk if memory has no room for the worker's copy beside it.
 *
 * @throws {SerializationError} If a part of the value can't be serialized.
 * @throws {RangeError} If the copy does not fit in memory, and the result can't be parked.
 */
// hot: per task
export function encodeResult(
  run: TaskRun,
  value: unknown,
  parts: ResultParts,
): Serialized | SlicedPayload | ParkedResult {
  const { sharesResults = false, governor, settings: { parking } } = parts;
  if (sharesResults && isLargeString(value)) {
    makeRoomForCopy(run, value.length, governor);
    return shareString(value, sparesOf(run));
  }
  const result = serializeInSlices(value, "result", run.fn?.isForPython !== true);
  if (sharesResults && !governor.mayCopy(result.nbytes)) {
    // Frames in shared memory belong to stored results, and are not copied.
    const own = result.frames.filter((frame) => !(frame instanceof Uint8Array && isShared(frame.buffer)));
    const mayPark = parking !== undefined && own.length === result.frames.length &&
      result.nbytes <= (parking.maxBytes ?? Infinity);
    const parked = mayPark ? ParkedResult.write(parking.directory, result) : undefined;
    if (parked !== undefined) return parked;
    makeRoomForCopy(run, sum(own, ({ byteLength }) => byteLength), governor);
  }
  return sharesResults && result instanceof SlicedPayload ? result.join(sharedMemory) : result;
}

function makeRoomForCopy(run: TaskRun, nbytes: number, governor: ThreadGovernor): void {
  governor.makeRoom(run, nbytes, () => ({
    text: `its result of ${bytesText(nbytes)} must be copied in memory, as it can't pass through the disk`,
    totalBytes: 2 * nbytes,
  }));
}
