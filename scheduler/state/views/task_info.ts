/** Describes one task, for people who inspect it. */

import type { Address, ClientId, Key } from "../../../protocol/messages/types/field_validators.ts";
import type { SchedulerMachine } from "../model/scheduler_machine.ts";
import type { TaskFailure } from "../model/records/task_details.ts";
import type { Members } from "../../../internal/collections/compact_sets.ts";
import type { StateName, TaskState } from "../model/records/task_state.ts";
import { type Caller, failureFor } from "../model/ownership.ts";

/** Maximum number of tasks or clients in each list. */
const LISTED = 100;

/** Another task, and its state. */
export type TaskRef = readonly [key: Key, state: StateName];

/** Information about a task. Lists are cut off after 100 items. */
export interface TaskDescription {
  /** Key of the task. */
  readonly key: Key;
  /** State of the task. */
  readonly state: StateName;
  /** Bytes of its result; null if not known. */
  readonly nbytes: number | null;
  /** Priority of the task; a smaller value runs first. */
  readonly priority: readonly number[];
  /** The worker to which the task is assigned. */
  readonly processingOn: Address | null;
  /** Workers that hold its result. */
  readonly whoHas: readonly Address[];
  /** Clients that want the result. */
  readonly whoWants: readonly ClientId[];
  /** Tasks whose results this task needs. */
  readonly dependencies: readonly TaskRef[];
  /** Tasks that need this task's result. */
  readonly dependents: readonly TaskRef[];
  /** Addresses, names or hosts of the workers that may run the task; null for all. */
  readonly restrictions: readonly string[] | null;
  /** Amounts of abstract resources that the task needs; null for none. */
  readonly resources: Readonly<Record<string, number>> | null;
  /** Number of retries left. */
  readonly retries: number;
  /** Number of workers that died while running the task. */
  readonly suspicious: number;
  /** Why the task failed; null if it did not. */
  readonly failure: TaskFailure | null;
}

/** Describes a task; undefined if there is none with this key. */
export function describeTask(m: SchedulerMachine, key: Key, caller: Caller): TaskDescription | undefined {
  const ts = m.tasks.get(key);
  return ts && descriptionOf(ts, failureFor(m, ts, caller));
}

function descriptionOf(ts: TaskState, failure: TaskFailure | null): TaskDescription {
  return {
    key: ts.key,
    state: ts.stateName,
    nbytes: ts.nbytes < 0 ? null : ts.nbytes,
    priority: [...ts.priority],
    processingOn: ts.processingOn?.address ?? null,
    whoHas: Array.from(ts.whoHas, ({ address }) => address),
    whoWants: Array.from(ts.whoWants.values().take(LISTED), ({ id }) => id),
    dependencies: refs(ts.dependencies),
    dependents: refs(ts.dependents),
    restrictions: ts.restrictions,
    resources: ts.resources,
    retries: ts.retries,
    suspicious: ts.suspicious,
    failure,
  };
}

function refs(tasks: Members<TaskState>): TaskRef[] {
  return Array.from(tasks.values().take(LISTED), ({ key, stateName }) => [key, stateName]);
}
