/**
 * Statistics of the task runs in each group: mean duration, retried attempts and slowest runs. They also give
 * the estimate of the time left.
 */

import { Throughput } from "../../../internal/throughput.ts";
import type { TimeLeft } from "../../../protocol/messages/monitoring/dashboard_data.ts";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import type { SchedulerMachine } from "../../state/model/scheduler_machine.ts";
import type { TaskGroup } from "../../state/model/task_group.ts";
import { State, type TaskState } from "../../state/model/task_state.ts";
import type { WorkerState } from "../../state/model/worker_state.ts";
import { startedTasks } from "./running_tasks.ts";

/** Number of slowest runs that are kept per group, and that are shown. */
export const SLOWEST_MAX = 10;

/** Seconds of work before the first estimate. A job's first moments say little about its pace. */
const WARM_UP_SECONDS = 4;

/** States of the tasks that still have to finish. */
const UNFINISHED = [State.WAITING, State.NO_WORKER, State.QUEUED, State.PROCESSING] as const;

/** A finished run. It does not refer to its task or worker, which would keep them in memory. */
export interface FinishedRun {
  /** Key of the task. */
  readonly key: Key;
  /** Name of the worker. */
  readonly worker: string;
  /** Duration in seconds. */
  readonly seconds: number;
}

interface GroupRuns {
  /** Number and total seconds of the runs that succeeded. */
  count: number;
  seconds: number;
  /** Number of failed runs that were retried. */
  retried: number;
  /** The slowest runs, slowest first. */
  readonly slowest: FinishedRun[];
}

/** Statistics of the groups that have tasks. */
export class RunStatistics {
  readonly #groups = new Map<TaskGroup, GroupRuns>();
  /** Total seconds of all runs that succeeded. */
  #finishedSeconds = 0;
  /** Seconds of work done at the last estimate, including that of tasks that were still running. */
  #workDone = 0;
  /** Seconds of work done per second, since the cluster was last idle. */
  #rate = new Throughput();
  /** Seconds since the cluster was last idle. */
  #busySeconds = 0;

  /** Records a run that succeeded after `seconds`. */
  addFinished(ts: TaskState, ws: WorkerState, seconds: number): void { // hot: per task
    this.#finishedSeconds += seconds;
    const runs = this.#runsOf(ts.group);
    if (runs === undefined) return;
    runs.count++;
    runs.seconds += seconds;
    const { slowest } = runs;
    if (seconds <= (slowest[SLOWEST_MAX - 1]?.seconds ?? -1)) return;
    slowest.push({ key: ts.key, worker: ws.name, seconds });
    slowest.sort((a, b) => b.seconds - a.seconds).splice(SLOWEST_MAX);
  }

  /** Records a failed run that will be retried. */
  addRetried(ts: TaskState): void {
    const runs = this.#runsOf(ts.group);
    if (runs !== undefined) runs.retried++;
  }

  /** Returns undefined if the group has ended, as it does when its last task is forgotten on finishing. */
  #runsOf(group: TaskGroup): GroupRuns | undefined { // hot: per task
    let runs = this.#groups.get(group);
    if (runs === undefined && group.taskCount > 0) {
      this.#groups.set(group, runs = { count: 0, seconds: 0, retried: 0, slowest: [] });
    }
    return runs;
  }

  /** Forgets a group whose last task was forgotten. */
  remove(group: TaskGroup): void {
    this.#groups.delete(group);
  }

  /** Returns the mean seconds of a group's tasks; -1 if unknown. */
  meanSeconds(group: TaskGroup): number {
    const { count = 0, seconds = 0 } = this.#groups.get(group) ?? {};
    return count > 0 ? seconds / count : group.prefix.durationAverage;
  }

  /** Returns the number of a group's failed runs that were retried. */
  retried(group: TaskGroup): number {
    return this.#groups.get(group)?.retried ?? 0;
  }

  /** Returns the slowest runs of every group, in no order. */
  slowest(): FinishedRun[] {
    return [...this.#groups.values()].flatMap(({ slowest }) => slowest);
  }

  /**
   * Estimates the time until all tasks have finished: the remaining work, divided by the rate at which work
   * was done lately. Work is measured in seconds of run time, because the tasks of different functions differ
   * in length. The rate is measured, so it reflects rate limits, transfers and overhead.
   *
   * @param elapsed Seconds since the last call; this must be called regularly.
   */
  timeLeft(m: SchedulerMachine, elapsed: number): TimeLeft {
    let [tasks, work, isLowerBound] = [0, 0, false];
    for (const group of m.groups.values()) {
      const count = UNFINISHED.reduce((sum: number, state) => sum + (group.counts[state] ?? 0), 0);
      const mean = this.meanSeconds(group);
      tasks += count;
      if (mean >= 0) work += count * mean;
      else if (count > 0) isLowerBound = true;
    }
    let done = this.#finishedSeconds;
    for (const ws of m.workers.values()) {
      for (const { ts, seconds } of startedTasks(m, ws)) {
        done += seconds;
        work -= Math.min(seconds, Math.max(this.meanSeconds(ts.group), 0));
      }
    }
    // The work of a running task is lost if the task fails. Count it as done anyway, so that the count grows.
    this.#finishedSeconds += Math.max(this.#workDone - done, 0);
    this.#workDone = Math.max(this.#workDone, done);
    if (tasks === 0) this.#rate = new Throughput();
    this.#rate.add(m.now, this.#workDone);
    this.#busySeconds = tasks === 0 ? 0 : this.#busySeconds + elapsed;
    const seconds = work > 1e-9 && this.#busySeconds >= WARM_UP_SECONDS
      ? this.#rate.secondsFor(work)
      : undefined;
    return { tasks, seconds: seconds === undefined ? null : Math.ceil(seconds), isLowerBound };
  }
}
