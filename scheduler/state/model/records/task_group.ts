/** Groups of similar tasks, for placement (`distributed/scheduler.py`, `TaskGroup`). */

import { assert } from "../../../../internal/assert.ts";
import type { FunctionHash } from "../../../../protocol/messages/types/field_validators.ts";
import type { TaskPrefix } from "../load/task_prefix.ts";
import { State, STATE_NAMES } from "./task_state.ts";
import type { WorkerState } from "./worker_state.ts";

/** Placement settings that apply to all task groups. */
export interface GroupRules {
  /** A group that depends on at least this many groups is not root-ish (`rootish-taskgroup`). */
  readonly rootishGroups: number;
  /**
   * A group whose dependency groups have at least this many tasks is not root-ish
   * (`rootish-taskgroup-dependencies`).
   */
  readonly rootishTasks: number;
  /** Assumed bytes of a result while its size is unknown (`default-data-size`). */
  readonly dataSize: number;
}

/** Dask's defaults. */
export const GROUP_RULES: GroupRules = { rootishGroups: 5, rootishTasks: 5, dataSize: 1024 };

/** The totals of all tasks with one prefix since the scheduler started, for metrics. */
export interface PrefixTotals {
  /** Seconds spent running task functions. */
  compute: number;
  /** Seconds spent fetching inputs from other workers. */
  transfer: number;
  /** Number of runs that succeeded. */
  finished: number;
  /** Number of runs that failed with no retries left. */
  erred: number;
  /** Number of times that a worker died while it ran one of the tasks. */
  deaths: number;
}

const NO_GROUPS: readonly TaskGroup[] = [];

/**
 * The tasks of one function, name and label, or the Python tasks or scattered values whose keys have the same
 * group name.
 */
export class TaskGroup {
  /** Hash of the tasks' function; `null` if they have none, such as values that clients stored on workers. */
  readonly function: FunctionHash | null;
  /** How long the tasks take. */
  readonly prefix: TaskPrefix;
  /** Number of tasks by state. */
  readonly counts: number[] = new Array<number>(STATE_NAMES.length).fill(0);
  /** Number of tasks created since the group was last empty, including forgotten ones, as in Dask. */
  size = 0;
  /**
   * Whether the group's tasks filled a whole message of a graph that is sent in several messages. If so, the
   * group counts as large even before the rest of the graph arrives.
   */
  isLarge = false;
  /** Bytes of the results in memory, each counted once. Peers report the sizes, so the sum can be inexact. */
  heldBytes = 0;
  /** Bytes of the largest result since the group was last empty. */
  largestBytes = 0;
  /** Whether a task has seceded since the group was last empty. */
  hasSeceded = false;
  /** Number of tasks whose results other tasks are waiting for. */
  waitedFor = 0;
  /** Placement settings. */
  readonly rules: GroupRules;
  /** Groups that the tasks depend on, at most {@linkcode GroupRules.rootishGroups} of them. */
  dependencies: readonly TaskGroup[] = NO_GROUPS;
  /**
   * The worker that got the group's most recently placed task, if the next tasks of the group should go
   * there, too. Written by `root_tasks.ts` if queuing is off, and by `sibling_batching.ts` otherwise.
   */
  lastWorker: WorkerState | null = null;
  /** Number of further tasks of this group that may still go to `lastWorker`. */
  lastWorkerTasksLeft = 0;
  /** Whether the group has no tasks, and is kept only for its learned durations. */
  isKept = false;
  /** The totals of the prefix; null until they are first needed. Owned by `TaskGroups`. */
  totals: PrefixTotals | null = null;

  /** Name of the group; the same as {@linkcode TaskGroup.name} if the tasks have a function. */
  readonly groupName: string;
  /**
   * The name under which users see the tasks: that of their function, the file and line of an inline
   * function, the steps of a Bag or a fused task, or the `key` option of a `map`. Several groups can have the
   * same.
   */
  label: string;
  /** The label that the tasks were submitted with, if any. */
  givenLabel: string | undefined = undefined;
  /** Tells the group apart from the others of its function. Owned by `TaskGroups`. */
  id = "";

  constructor(
    hash: FunctionHash | null,
    prefix: TaskPrefix,
    groupName = prefix.name,
    rules: GroupRules = GROUP_RULES,
  ) {
    this.function = hash;
    this.prefix = prefix;
    this.groupName = groupName;
    this.label = prefix.name;
    this.rules = rules;
  }

  /** The prefix of the tasks' keys. */
  get name(): string {
    return this.prefix.name;
  }

  /** Number of known tasks. */
  get taskCount(): number {
    const count = this.size - (this.counts[State.FORGOTTEN] ?? 0);
    assert(count >= 0, "A group forgot more tasks than it had");
    return count;
  }

  /** Counts a new, released task. */
  addTask(): void {
    this.size++;
    this.counts[State.RELEASED] = (this.counts[State.RELEASED] ?? 0) + 1;
  }

  /** Counts a change of state. */
  moveTask(from: State, to: State): void { // hot: per transition
    assert(from !== State.FORGOTTEN, "A forgotten task cannot change its state");
    const left = (this.counts[from] ?? 0) - 1;
    assert(left >= 0, "A group's task count for a state became negative");
    this.counts[from] = left;
    this.counts[to] = (this.counts[to] ?? 0) + 1;
  }

  /** Records that a task of this group depends on a task of `other`. */
  addDependency(other: TaskGroup): void { // hot: per dependency
    const { dependencies } = this;
    if (dependencies.length >= this.rules.rootishGroups || dependencies.includes(other)) return;
    this.dependencies = [...dependencies, other];
  }

  /** Resets the group after the last task was forgotten. */
  reset(): void {
    assert(this.taskCount === 0, () => `Cannot reset group ${this.name}: it has ${this.taskCount} tasks`);
    assert(this.waitedFor === 0, "An empty group still has tasks with waiters");
    this.counts[State.FORGOTTEN] = 0; // all other counts are already zero
    this.size = 0;
    this.isLarge = false;
    this.heldBytes = 0;
    this.largestBytes = 0;
    this.hasSeceded = false;
    this.dependencies = NO_GROUPS;
    this.lastWorker = null;
  }
}
