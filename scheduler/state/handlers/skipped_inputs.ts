/**
 * Recovers a task of a cached graph whose inputs were skipped for an entry that its worker can't load: the
 * entry is damaged, deleted, or on another worker's disk (`worker/executor/guest/cache/cached_tasks.ts`).
 *
 * Those inputs are dropped like lost results, and run again with a {@linkcode SkipRule} that forbids
 * skipping. The tasks before them look at the cache anew, so that they are skipped only if that is still
 * right. If such an input reports skipped inputs itself, the workers may disagree about the cache. Then no
 * task before it may be skipped, because a round for each step of a chain would take quadratic time.
 *
 * The journal does not store the rules. After a restart, a task that is skipped again is reported again.
 */

import { CACHED_GRAPH, type SkipRule } from "../../../protocol/messages/functions/cached_tasks.ts";
import { functionName } from "../../../protocol/messages/functions/function_name.ts";
import type { SchedulerMachine } from "../model/scheduler_machine.ts";
import { State, type TaskState } from "../model/records/task_state.ts";
import { discardResult } from "../transitions/lost_results.ts";

/**
 * Drops the skipped inputs of a task, so that they run again.
 *
 * @param skipped Indexes into the task's references. Those that name no result of the graph are ignored.
 */
export function computeSkippedInputs(m: SchedulerMachine, ts: TaskState, skipped: readonly number[]): void {
  const inputs = new Set<TaskState>();
  for (const index of skipped) {
    const key = ts.references[index]?.[0];
    const input = key === undefined ? undefined : m.tasks.get(key);
    if (input?.state === State.MEMORY && ts.dependencies.has(input) && isInGraph(m, input)) inputs.add(input);
  }
  const earlierRule: SkipRule = ts.skipRule === "never" ? "never" : m.runId;
  const again = new Set(inputs);
  for (const one of again) { // also visits tasks added during the loop
    if (one.skipRule !== "never") one.skipRule = inputs.has(one) ? "never" : earlierRule;
    // A journal of 0.2 does not say that these tasks are pure, and their markers then have a checksum.
    discardResult(m, one);
    for (const dts of one.dependencies) {
      if (dts.state === State.RELEASED && isInGraph(m, dts)) again.add(dts);
    }
  }
  for (const input of inputs) m.recommendations.add(input, State.RELEASED);
}

/**
 * Whether a task is part of a cached graph. No report may run any other again: it could have side effects.
 */
function isInGraph(m: SchedulerMachine, { group: { function: hash } }: TaskState): boolean {
  return hash !== null && functionName(m.extensions.functionBody(hash)) === CACHED_GRAPH;
}
