/**
 * How a task asks to run somewhere else.
 *
 * @module
 */

import { DistributedError, keepErrorClasses } from "../../internal/errors.ts";

const CODE = "RESCHEDULE";

/**
 * A task throws this to be assigned anew, perhaps to another worker (`distributed.Reschedule`): it is in the
 * wrong place, and another one may have what it needs. That is no failure, and costs no retry. The scheduler
 * decides as it does for all tasks, so it may choose the same worker; nothing keeps a task from asking again.
 *
 * Functions that are sent to workers can use it like a global, as if they took it from the scope around them.
 *
 * ```ts
 * import { Client, Reschedule } from "jsr:@dask/distributed";
 *
 * await using client = await Client.connect();
 * const ready = client.submit((time: number) => {
 *   if (Date.now() < time) throw new Reschedule(); // what it needs is not here yet
 *   return "ready";
 * }, Date.now() + 100);
 * console.log(await ready.result()); // ready
 * ```
 */
export class Reschedule extends DistributedError {
  /** Class name. */
  override readonly name = "Reschedule";

  /** Nothing is to be said: the scheduler only learns that the task is to run again. */
  constructor() {
    super(CODE, "A task asks to be assigned anew: only a worker that runs it can do that");
  }
}

keepErrorClasses([Reschedule, CODE]);

/** Whether a task threw it, also that of another copy of this package. */
export function isReschedule(error: unknown): boolean {
  try {
    return error instanceof Error && error.name === "Reschedule" && (error as DistributedError).code === CODE;
  } catch {
    return false; // its own methods fail
  }
}
