/**
 * Not in Dask: the messages with which the stream of a worker begins when it rejoins a restarted scheduler.
 * They list what the scheduler's journal says about the worker.
 */

import {
  checkArray,
  checkKeys,
  checkNumber,
  isNameList,
  isNumber,
  type Key,
  type RawMessage,
  refuse,
} from "../types/field_validators.ts";
import { keyFromWire } from "../types/keys.ts";
import { THE_SCHEDULER } from "../types/operation_table.ts";
import type { ProgramId } from "../types/programs.ts";

/** Scheduler → worker: keep these results, and report each missing one with `release-worker-data`. */
export interface StillHeld {
  /** Operation name. */
  readonly op: "still-held";
  /** Keys of the results. */
  readonly keys: readonly Key[];
}

/** Scheduler → worker: continue these runs. Report each finished one, and `reschedule` each unknown one. */
export interface StillAssigned {
  /** Operation name. */
  readonly op: "still-assigned";
  /** The tasks, each with the id of its assignment. */
  readonly runs: readonly (readonly [key: Key, runId: number])[];
}

/** Scheduler → worker: the lists are complete. Drop all other results, tasks and functions. */
export interface Rejoined {
  /** Operation name. */
  readonly op: "rejoined";
  /** The worker's new count of the keys that it was told to free. */
  readonly frees: number;
  /** The programs that may reconnect. All others have left. */
  readonly programs: readonly ProgramId[];
}

function parseStillHeld(message: RawMessage): StillHeld {
  return { op: "still-held", keys: checkKeys(message, "keys") };
}

function parseStillAssigned(message: RawMessage): StillAssigned {
  const runs = checkArray(message, "runs").map((run) => {
    const key = Array.isArray(run) && isNumber(run[1]) ? keyFromWire(run[0]) : undefined;
    if (key === undefined) refuse(message, "runs", "an array of [key, run id]");
    return [key, (run as readonly unknown[])[1] as number] as const;
  });
  return { op: "still-assigned", runs };
}

function parseRejoined(message: RawMessage): Rejoined {
  const programs = checkArray(message, "programs");
  if (!isNameList(programs)) refuse(message, "programs", "a list of names");
  return { op: "rejoined", frees: checkNumber(message, "frees"), programs: programs as ProgramId[] };
}

/** The rows of these messages in the table of a worker's commands. */
export const REJOIN_COMMANDS = {
  "still-held": { access: THE_SCHEDULER, parse: parseStillHeld },
  "still-assigned": { access: THE_SCHEDULER, parse: parseStillAssigned },
  "rejoined": { access: THE_SCHEDULER, parse: parseRejoined },
} as const;
