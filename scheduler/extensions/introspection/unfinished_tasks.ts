/** Tells a closing client or cluster whether the tasks that it waits for can end, and why they have not. */

import type { UnfinishedTasks } from "../../../protocol/messages/requests/closing.ts";
import { FIRE_AND_FORGET } from "../../../protocol/messages/streams/client_to_scheduler.ts";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import type { SchedulerMachine } from "../../state/model/scheduler_machine.ts";
import { poolOf } from "../../state/model/task_classification.ts";
import { State, type TaskState } from "../../state/model/task_state.ts";
import { unrunnableTasks } from "../../state/features/stalls/unrunnable_tasks.ts";
import { haveSameConstraints, isPossibleWorker } from "../../state/placement/constraints.ts";
import { rootCauseOf } from "./explain.ts";

/** Maximum number of tasks that a reply explains. */
const EXAMPLES_MAX = 3;

/** Describes the unfinished tasks among `keys`; among the fire-and-forget tasks if it is null. */
export function unfinishedTasks(m: SchedulerMachine, keys: readonly Key[] | null): UnfinishedTasks {
  const all = keys?.flatMap((key) => m.tasks.get(key) ?? []) ?? m.clients.get(FIRE_AND_FORGET)?.wantsWhat;
  const tasks = [...all ?? []].filter(({ state }) => state !== State.RELEASED && state < State.MEMORY);
  const stuck = tasks.length === 0 ? new Set<TaskState>() : withoutWorker(m);
  const unrunnable = tasks.filter((ts) => stuck.has(ts)).length;
  return {
    count: tasks.length,
    unrunnable,
    examples: tasks.slice(0, EXAMPLES_MAX).map((ts) => rootCauseOf(m, ts)),
    workers: unrunnable === 0 ? [] : Array.from(m.workers.values(), ({ name }) => name),
  };
}

/** Returns the tasks that no connected worker may run, whatever its status, and those that wait for them. */
function withoutWorker(m: SchedulerMachine): ReadonlySet<TaskState> {
  const found = new Set<TaskState>();
  let last: TaskState | undefined; // tasks of a graph share their constraints
  for (const ts of unrunnableTasks(m)) {
    const hasWorker = last !== undefined && haveSameConstraints(ts, last)
      ? !found.has(last)
      : poolOf(ts).workers.some((ws) => isPossibleWorker(m, ts, ws));
    if (!hasWorker) found.add(ts);
    last = ts;
  }
  for (const ts of found) for (const dts of ts.dependents) if (dts.waitingOn.has(ts)) found.add(dts);
  return found;
}
