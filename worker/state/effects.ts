/**
 * The output of the worker's state machine.
 *
 * @module
 */

import type { Instruction } from "./instruction.ts";

/** The return value of `WorkerState.handle`. */
export interface WorkerEffects {
  /** The driver must carry out all of these, in order, before it passes in the next stimulus. */
  readonly instructions: readonly Instruction[];
  /** Time at which a `tick` is due, in the unit of `now`; `Infinity` if never. */
  readonly nextDeadline: number;
}
