/** The copies of failed tasks that detached jobs keep (`extensions/debugging/kept_calls.ts`). */

import type { GetKeptCall, KeptTask } from "../../../../protocol/messages/requests/kept_calls.ts";
import type { Serialized } from "../../../../protocol/msgpack/serialized.ts";

/** How a detached job keeps its failed tasks. */
export interface Keeping {
  /** Seconds from the job's end until they are dropped. */
  readonly seconds: number;
  /** URL of the job's main module, from which a replay finds the user's files. */
  readonly main: string;
}

/** A copy of a failed task. */
export interface KeptCall extends Omit<KeptTask, "main"> {
  /** False if the task has the option `rerun: false`, which forbids a replay. */
  readonly mayRerun: boolean;
  /** Bytes of its function, arguments and inputs. */
  readonly bytes: number;
}

/**
 * A request about kept tasks. The shell has checked the caller of `get_kept_call`. With `inputs_copied` it
 * answers the event `copy-inputs`; `inputs` is null if one of them could not be fetched.
 */
export type KeptCallRequest =
  | GetKeptCall
  | { readonly op: "inputs_copied"; readonly number: number; readonly inputs: readonly Serialized[] | null };
