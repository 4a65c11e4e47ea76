/** Reads the inputs that the worker has parked in a file (`worker/memory/input_parking.ts`). */

import { sum } from "../../../../internal/sum.ts";
import { bytesText } from "../../../../internal/units.ts";
import type { PackedValue } from "../../channel/batch_format.ts";
import type { ParkedInputs } from "../../executor.ts";
import { readExactly } from "./parked_result.ts";
import type { TaskRun } from "../task/task_run.ts";
import type { ThreadGovernor } from "./thread_governor.ts";

/** Captured at load time, because tasks can replace it. */
const { openSync } = Deno;

/**
 * Gives a task a batch of its own, in which each parked frame has a buffer that the task may take.
 *
 * @throws {RangeError} If the inputs do not fit in memory.
 * @throws {Error} If the file can't be read.
 */
export function readParked(run: TaskRun, { path, lengths }: ParkedInputs, governor: ThreadGovernor): void {
  const { batch } = run;
  const buffers = [...batch.bytes.buffers];
  const describe = () => {
    const totalBytes = sum(lengths.flat(), (length) => length);
    return { text: `it needs its own copy of ${bytesText(totalBytes)} of small inputs`, totalBytes };
  };
  using file = openSync(path);
  lengths.forEach((frames, position) => {
    const row = batch.values[run.task[6][position] as number] as PackedValue; // no other task has this row
    frames.forEach((length, i) => {
      governor.makeRoom(run, length, describe);
      row[2 + 2 * i] = -buffers.push(readExactly(file, new Uint8Array(length)).buffer);
      row[3 + 2 * i] = length;
    });
  });
  run.batch = { ...batch, bytes: { ...batch.bytes, buffers } };
}
