/** Estimates when the running jobs will have finished, from their records. */

import { Throughput } from "../../../internal/throughput.ts";
import type { TimeLeft } from "../../../protocol/messages/monitoring/dashboard_data.ts";
import { stalledCount } from "../../state/features/stalls/stall_causes.ts";
import type { Tally } from "../../state/model/jobs/job.ts";
import type { SchedulerMachine } from "../../state/model/scheduler_machine.ts";
import { startedTasks } from "./running_tasks.ts";

/** Seconds of work before the first estimate. A job's first moments say little about its pace. */
const WARM_UP_SECONDS = 4;

/**
 * The estimate: the remaining work, divided by the rate at which work was done lately. Work is measured in
 * seconds of run time, because the tasks of different functions differ in length. The rate is measured, so it
 * reflects rate limits, transfers and overhead.
 */
export class TimeLeftEstimate {
  /** Total seconds of the runs that have ended. */
  #endedSeconds = 0;
  /** Seconds of work done at the last estimate, including that of tasks that were still running. */
  #workDone = 0;
  /** When the cluster was first seen at work after being idle or stuck, and its work per second since. */
  #busy: { readonly since: number; readonly rate: Throughput } | undefined = undefined;

  /** Notes that a run has ended after `seconds`. */
  addRun(seconds: number): void { // hot: per task
    this.#endedSeconds += seconds;
  }

  /** Returns the estimate. It must be called regularly. */
  update(m: SchedulerMachine): TimeLeft {
    let [tasks, work, isLowerBound] = [0, 0, false];
    for (const job of m.features.jobs.running()) {
      tasks += job.pending;
      for (const tally of job.tallies.values()) {
        work += tally.pending.size * meanSeconds(tally);
        isLowerBound ||= tally.pending.size > 0 && tally.runs === 0;
      }
    }
    let done = this.#endedSeconds;
    let overdue = 0;
    for (const ws of m.workers.values()) {
      for (const { ts, seconds } of startedTasks(m, ws)) {
        done += seconds;
        for (const { tally, outcome } of ts.counters) {
          if (outcome !== "pending" || tally.runs === 0) continue;
          work -= Math.min(seconds, meanSeconds(tally));
          overdue = Math.max(overdue, seconds - meanSeconds(tally));
        }
      }
    }
    // A running task may be cancelled, or lose its worker. Count its work anyway, so that the count grows.
    this.#endedSeconds += Math.max(this.#workDone - done, 0);
    this.#workDone = Math.max(this.#workDone, done);
    const isBusy = tasks > 0 && !isStuck(m);
    const busy = this.#busy = isBusy ? this.#busy ?? { since: m.now, rate: new Throughput() } : undefined;
    busy?.rate.add(m.now, this.#workDone);
    const isKnown = busy !== undefined && work > 1e-9 && m.now - busy.since >= WARM_UP_SECONDS;
    const seconds = isKnown ? busy.rate.secondsFor(work) : undefined;
    // A task that is overdue by more than the estimate may hang, and then decides when the jobs end.
    const left = seconds === undefined || overdue > Math.ceil(seconds) ? null : Math.ceil(seconds);
    return { tasks, seconds: left, isLowerBound };
  }
}

function meanSeconds({ runs, seconds }: Tally): number {
  return runs === 0 ? 0 : seconds / runs;
}

/** Whether some tasks can't run until a worker joins or resumes, or until their client reconnects. */
function isStuck(m: SchedulerMachine): boolean {
  return stalledCount(m) > 0 ||
    m.clients.values().some((cs) =>
      cs.reconnectDeadline !== null && (m.features.jobs.of(cs)?.pending ?? 0) > 0
    );
}
