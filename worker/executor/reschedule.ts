/** `Reschedule`: the error that a task throws to be scheduled again. */

import { DistributedError, keepErrorClasses } from "../../internal/errors.ts";

const CODE = "RESCHEDULE";

/**
 * A task throws this error to be scheduled again, perhaps on another worker that has what it needs
 * (`distributed.Reschedule`). That is not a failure, and uses up no retry. The scheduler places the task as
 * usual, so it may choose the same worker. A task can reschedule itself any number of times.
 *
 * Functions that are sent to workers as source can use this class without importing it on the worker.
 *
 * ```ts
 * import { Client, Reschedule } from "jsr:@dask/distributed";
 *
 * await using client = await Client.connect();
 * const ready = client.submit((time: number) => {
 *   if (Date.now() < time) throw new Reschedule(); // not ready yet
 *   return "ready";
 * }, Date.now() + 100);
 * console.log(await ready.result()); // ready
 * ```
 */
export class Reschedule extends DistributedError {
  /** Class name. */
  override readonly name = "Reschedule";

  /** Takes no message: the scheduler learns only that the task must run again. */
  constructor() {
    super(CODE, "The task asked to be rescheduled, which works only when a worker runs it");
  }
}

keepErrorClasses([Reschedule, CODE]);

/** Thrown by the wrapper of a cached task that must be computed, but has inputs that were skipped. */
export class InputsSkipped extends Reschedule {
  /** Indexes into the task's references. */
  readonly skipped: readonly number[];

  constructor(skipped: readonly number[]) {
    super();
    this.skipped = skipped;
  }
}

/** Returns the skipped inputs for which a task asks to be rescheduled; undefined for any other reason. */
export function skippedInputsOf(error: unknown): readonly number[] | undefined {
  return error instanceof InputsSkipped ? error.skipped : undefined;
}

/** Whether an error is a {@linkcode Reschedule}, possibly from another copy of this package. */
export function isReschedule(error: unknown): boolean {
  try {
    return error instanceof Error && error.name === "Reschedule" && (error as DistributedError).code === CODE;
  } catch {
    return false; // one of the error's getters threw
  }
}
