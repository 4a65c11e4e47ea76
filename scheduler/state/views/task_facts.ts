/**
 * What there is to know about a task, for people who look at it.
 *
 * @module
 */

import type { Address, ClientId, Key } from "../../../protocol/messages/types/common.ts";
import type { SchedulerMachine } from "../model/machine.ts";
import type { TaskFailure } from "../model/task_details.ts";
import type { Members } from "../../../internal/collections/members.ts";
import type { StateName, TaskState } from "../model/task_state.ts";

/** Number of tasks and clients in each list. */
const LISTED = 100;

/** Another task, and its state. */
export type TaskRef = readonly [key: Key, state: StateName];

/** Facts about a task. Lists end after 100 items. */
export interface TaskFacts {
  /** Its key. */
  readonly key: Key;
  /** Its state. */
  readonly state: StateName;
  /** Bytes of its result; null if not known. */
  readonly nbytes: number | null;
  /** Smaller runs first. */
  readonly priority: readonly number[];
  /** The worker that it was given to. */
  readonly processingOn: Address | null;
  /** Workers that hold its result. */
  readonly whoHas: readonly Address[];
  /** Clients that want it. */
  readonly whoWants: readonly ClientId[];
  /** Tasks that it needs. */
  readonly dependencies: readonly TaskRef[];
  /** Tasks that need it. */
  readonly dependents: readonly TaskRef[];
  /** Addresses, names or hosts of workers that may run it; null for all. */
  readonly restrictions: readonly string[] | null;
  /** Amounts of abstract resources that it needs; null for none. */
  readonly resources: Readonly<Record<string, number>> | null;
  /** Number of times that it may still fail and run again. */
  readonly retries: number;
  /** Number of workers that died while they ran it. */
  readonly suspicious: number;
  /** Why it failed; null if it did not. */
  readonly failure: TaskFailure | null;
}

/** Describes a task; undefined if there is none with this key. */
export function taskFacts(m: SchedulerMachine, key: Key): TaskFacts | undefined {
  const ts = m.tasks.get(key);
  return ts && factsOf(ts);
}

function factsOf(ts: TaskState): TaskFacts {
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
    failure: ts.failure,
  };
}

function refs(tasks: Members<TaskState>): TaskRef[] {
  return Array.from(tasks.values().take(LISTED), ({ key, stateName }) => [key, stateName]);
}
