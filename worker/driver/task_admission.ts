/**
 * Refuses a task whose inputs would get the worker killed, before any of them is fetched or read from disk.
 * Whether the task's own copy of them fits too is decided in its thread, which knows if it needs one.
 */

import { doesNotFit } from "../../runtime/memory/does_not_fit.ts";
import { bytesText } from "../../internal/units.ts";
import { withoutFrames } from "../../runtime/modules/stack_filter.ts";
import { type ComputeTask, inputsOf } from "../../protocol/messages/streams/scheduler_to_worker.ts";
import type { TaskErred } from "../../protocol/messages/streams/worker_to_scheduler.ts";
import { keyText } from "../../protocol/msgpack/canonical_keys.ts";
import { encodeError, exceptionText } from "../../protocol/values/errors/remote_error.ts";
import { copiedBytes } from "../memory/spilling_store.ts";

/**
 * Returns the failure to report for a task that can't fit; undefined if it may.
 *
 * @param capacity See `MemoryGovernor.capacity`.
 * @param limit The worker's memory limit in bytes.
 * @param isCopied Whether the worker copies small inputs in memory.
 */
export function refusalOf(
  task: ComputeTask,
  capacity: number,
  limit: number,
  isCopied: boolean,
): TaskErred | undefined {
  if (capacity === Infinity) return undefined; // hot: per task
  const inputs = inputsOf(task);
  let [stored, copied] = [0, 0];
  for (const [, nbytes] of inputs) {
    stored += Math.max(nbytes, 0);
    if (isCopied) copied += copiedBytes(Math.max(nbytes, 0));
  }
  if (stored === 0 || stored + copied <= capacity) return undefined;
  const copies = copied === 0 ? "" : ` (${bytesText(stored + copied)} with the copies of the small ones)`;
  const need =
    `its ${inputs.length} inputs have ${bytesText(stored)}${copies}, and the worker has room for ` +
    bytesText(Math.max(Math.floor(capacity), 0));
  const error = doesNotFit(`Task "${keyText(task.key)}"`, need, limit);
  return {
    op: "task-erred",
    status: "error",
    key: task.key,
    run_id: task.run_id,
    exception: encodeError(error, withoutFrames),
    traceback: null,
    exception_text: exceptionText(error),
    traceback_text: "",
    thread: null,
    startstops: [],
    stimulus_id: task.stimulus_id,
  };
}
