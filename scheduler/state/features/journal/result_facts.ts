/** Converts what the scheduler knows about a task's result to the flags of a `ProgressFact`, and back. */

import { type ProgressFact, RESULT_FLAGS } from "../../model/journal_facts.ts";
import type { SchedulerMachine } from "../../model/scheduler_machine.ts";
import { Exposure, State, type TaskState } from "../../model/records/task_state.ts";
import { noteSeen } from "../../transitions/lost_results.ts";

const { computed, seen, deferred, changed, scattered, started } = RESULT_FLAGS;

/** Returns the stored flags of a task. */
export function flagsOf(ts: TaskState): number { // hot: per task
  const { exposure, whoWants, isDeferred, hasChanged, needsScattered, mayHaveStarted } = ts;
  const flags = (isDeferred ? deferred : 0) | (hasChanged ? changed : 0) | (needsScattered ? scattered : 0) |
    (mayHaveStarted ? started : 0);
  if (exposure === Exposure.NONE) return flags;
  // A client whose session ends with the scheduler can't be asked afterwards what it has read.
  const isSeen = exposure === Exposure.SEEN ||
    whoWants.list.some((cs) => !cs.isInternal && cs.session?.isJournaled !== true);
  return flags | computed | (isSeen ? seen : 0);
}

/** Restores what is known of the result of the task at `index` in a page. All must have their inputs. */
export function restoreFlags(
  m: SchedulerMachine,
  ts: TaskState,
  progress: ProgressFact,
  index: number,
): void {
  const flags = progress.flags?.[index] ?? (ts.nbytes >= 0 ? computed | seen : 0);
  ts.checksum = progress.checksums?.[index] ?? null;
  ts.parts = progress.parts?.[index] ?? null;
  ts.hasChanged = (flags & changed) !== 0;
  ts.mayHaveStarted = (flags & started) !== 0;
  ts.needsScattered = (flags & scattered) !== 0;
  const isLost = ts.checksum !== null && progress.heldBy[index] !== -1 && !ts.hasLostDependencies &&
    !ts.needsScattered;
  ts.isDeferred = ts.state < State.MEMORY && ((flags & deferred) !== 0 || isLost);
  if ((flags & computed) !== 0 && ts.exposure === Exposure.NONE) ts.exposure = Exposure.COMPUTED;
  if ((flags & seen) !== 0) noteSeen(m, ts);
}
