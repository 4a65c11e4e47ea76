/**
 * Counts for monitors, as `distributed/http/scheduler/prometheus/core.py` takes them.
 *
 * @module
 */

import { assert } from "../../../internal/assert.ts";
import type { SchedulerMachine } from "../model/machine.ts";
import type { MoveTotals } from "../model/moving_costs.ts";
import { State } from "../model/task_state.ts";

/** Counts of workers and tasks. */
export interface SchedulerTally {
  /** Number of workers by what they have to do. */
  readonly workers: {
    /** With too little work. */
    readonly idle: number;
    /** With enough. */
    readonly partially_saturated: number;
    /** With more than their share. */
    readonly saturated: number;
    /** That begin no tasks, such as for lack of memory. */
    readonly paused: number;
    /** That are about to leave. */
    readonly retiring: number;
  };
  /** Number of tasks. */
  readonly tasks: {
    /** All that are known. */
    readonly all: number;
    /** That failed, or need one that failed. */
    readonly erred: number;
    /** That workers were told to run. */
    readonly processing: number;
    /** That are done and needed no more, or not begun. */
    readonly released: number;
    /** That no worker can run. */
    readonly unrunnable: number;
    /** That wait for others. */
    readonly waiting: number;
    /** That others wait for. */
    readonly waitedFor: number;
  };
  /** Number of results that workers hold, with copies. */
  readonly held: number;
  /** Bytes of these results. */
  readonly heldBytes: number;
  /** Tasks that workers were asked to give back, for others that could begin them earlier. */
  readonly moves: MoveTotals;
  /** Number of groups of similar tasks. */
  readonly taskGroups: number;
  /** Number of tasks so far that were done and needed no more. */
  readonly forgotten: number;
  /** Number of times that a worker died while it ran a task, by the name of the task. */
  readonly deaths: Readonly<Record<string, number>>;
  /** Bytes of the results that workers hold, without copies, by the name of the tasks. */
  readonly outputBytes: Readonly<Record<string, number>>;
}

/** Adds up what workers and groups count all the time: there can be a million tasks. */
export function tallyOf(m: SchedulerMachine): SchedulerTally {
  let [running, idle, saturated, paused] = [0, 0, 0, 0];
  for (const pool of m.pools) {
    running += pool.running.size;
    idle += pool.idle.size;
    saturated += pool.saturated.size;
  }
  assert(idle + saturated <= running, "More workers are idle or have more than their share than take tasks");
  let [held, heldBytes, unrunnable] = [0, 0, 0];
  for (const { status, hasWhat, nbytes } of m.workers.values()) {
    if (status === "paused") paused++;
    held += hasWhat.size;
    heldBytes += nbytes;
  }
  assert(running + paused <= m.workers.size, "More workers run or pause than are registered");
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
    moves: m.moves,
    workers: {
      idle,
      partially_saturated: running - idle - saturated,
      saturated,
      paused,
      retiring: m.workers.size - paused - running,
    },
    taskGroups: m.groups.size,
    forgotten: m.groups.forgotten,
    deaths: Object.fromEntries(m.groups.deaths),
    outputBytes: Object.fromEntries(m.groups.bytesByName()),
  };
}
