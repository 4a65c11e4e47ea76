/** Counts workers and tasks for monitoring, as `distributed/http/scheduler/prometheus/core.py` does. */

import { assert } from "../../../internal/assert.ts";
import type { SchedulerMachine } from "../model/scheduler_machine.ts";
import type { MoveTotals } from "../features/stealing/stealing_costs.ts";
import type { PrefixTotals } from "../model/records/task_group.ts";
import { State } from "../model/records/task_state.ts";
import type { Features } from "../features/features.ts";

/** Counts of workers and tasks. */
export interface MonitoringCounts {
  /** Number of workers by load and status. */
  readonly workers: {
    /** Workers with too little work. */
    readonly idle: number;
    /** Workers that are neither idle nor saturated. */
    readonly partially_saturated: number;
    /** Workers with more than their share of work. */
    readonly saturated: number;
    /** Workers that start no tasks, for example for lack of memory. */
    readonly paused: number;
    /** Workers that are about to leave. */
    readonly retiring: number;
  };
  /** Number of tasks. */
  readonly tasks: {
    /** All known tasks. */
    readonly all: number;
    /** Tasks that failed, or whose dependency failed. */
    readonly erred: number;
    /** Tasks assigned to workers. */
    readonly processing: number;
    /** Tasks that are not started, or whose result is no longer needed. */
    readonly released: number;
    /** Tasks that no worker can run. */
    readonly unrunnable: number;
    /** Tasks that wait for their dependencies. */
    readonly waiting: number;
    /** Tasks whose results other tasks wait for. */
    readonly waitedFor: number;
  };
  /** Number of results that workers hold, counting each replica. */
  readonly held: number;
  /** Bytes of the results that workers hold, counting each replica. */
  readonly heldBytes: number;
  /** Totals of the tasks that work stealing recalled from workers. */
  readonly moves: MoveTotals;
  /** Number of groups of similar tasks. */
  readonly taskGroups: number;
  /** Number of tasks forgotten so far. */
  readonly forgotten: number;
  /** Run times, runs and worker deaths so far, by task prefix. */
  readonly totals: ReadonlyMap<string, Readonly<PrefixTotals>>;
  /** Bytes of the results in memory, each counted once, by task name. */
  readonly outputBytes: Readonly<Record<string, number>>;
}

/**
 * Sums the running counters of workers and groups. It does not scan the tasks, of which there can be
 * millions.
 */
export function monitoringCounts(m: SchedulerMachine<Features>): MonitoringCounts {
  let [running, idle, saturated, paused] = [0, 0, 0, 0];
  for (const pool of m.pools) {
    running += pool.running.size;
    idle += pool.idle.size;
    saturated += pool.saturated.size;
  }
  assert(idle + saturated <= running, "More workers are idle or saturated than are running");
  let [held, heldBytes, unrunnable] = [0, 0, 0];
  for (const { status, hasWhat, nbytes } of m.workers.values()) {
    if (status === "paused") paused++;
    held += hasWhat.size;
    heldBytes += nbytes;
  }
  assert(running + paused <= m.workers.size, "More workers are running or paused than are registered");
  for (const pool of m.pools) unrunnable += pool.unrunnable.size;
  let [erred, processing, released, waiting, waitedFor] = [0, 0, 0, 0, 0];
  for (const group of m.groups.values()) {
    const { counts } = group;
    erred += counts[State.ERRED] ?? 0;
    processing += counts[State.PROCESSING] ?? 0;
    released += counts[State.RELEASED] ?? 0;
    waiting += counts[State.WAITING] ?? 0;
    waitedFor += group.waitedFor;
  }
  return {
    tasks: { all: m.tasks.size, erred, processing, released, unrunnable, waiting, waitedFor },
    held,
    heldBytes,
    moves: m.features.stealing.moves,
    workers: {
      idle,
      partially_saturated: running - idle - saturated,
      saturated,
      paused,
      retiring: m.workers.size - paused - running,
    },
    taskGroups: m.groups.size,
    forgotten: m.groups.forgotten,
    totals: m.groups.totals,
    outputBytes: Object.fromEntries(m.groups.bytesByName()),
  };
}
