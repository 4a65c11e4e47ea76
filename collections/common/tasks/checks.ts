/** Lets the loops of a collection's tasks stop in time. */

import { currentTask } from "../../../worker/executor/current_task.ts";
import { checkMemory } from "./pieces.ts";

/**
 * Throws if the running task was cancelled, has timed out, or is about to exhaust its worker's memory. This
 * package's loops have no stop checks.
 */
export function checkTask(): void {
  currentTask().signal.throwIfAborted();
  checkMemory(0);
}

/** Passes batches on until the task is cancelled. */
export async function* checked(
  batches: AsyncIterable<unknown[]> | Iterable<unknown[]>,
): AsyncGenerator<unknown[]> {
  for await (const batch of batches) {
    checkTask();
    yield batch;
  }
}
