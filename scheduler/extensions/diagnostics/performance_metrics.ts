/**
 * Cumulative performance metrics: sums of the times and bytes that workers measure
 * (`Scheduler.cumulative_worker_metrics`), and histograms of how long tasks ran and waited.
 */

import { Histogram } from "../../../internal/collections/histogram.ts";
import { StringMap } from "../../../internal/collections/string_map.ts";
import type {
  Digests,
  DurationCounts,
  PerformanceInfo,
} from "../../../protocol/messages/monitoring/performance_metrics.ts";
import type { Extension, RequestHandlers } from "../../state/model/extension.ts";
import type { SchedulerMachine } from "../../state/model/scheduler_machine.ts";
import type { WorkerState } from "../../state/model/records/worker_state.ts";

/**
 * Maximum number of distinct worker metrics for which a total is kept. Beyond it, the oldest total is
 * dropped.
 */
const SUMS_MAX = 10_000;

/** A worker's latest heartbeat. */
interface Report {
  /** Time of the heartbeat, in seconds since the epoch. */
  readonly time: number;
  /** Total elapsed seconds of the tasks that were running at that time. */
  readonly running: number;
}

/** Sums the metrics in workers' heartbeats. It does no work per task. */
export class PerformanceMetrics implements Extension {
  readonly #sums = new Map<string, [labels: readonly string[], sum: number]>();
  readonly #reports = new Map<WorkerState, Report>();
  /** Total thread-seconds that all workers had available, up to their latest heartbeats. */
  #threadSeconds = 0;

  /** Handlers of requests, by operation. */
  readonly requests: RequestHandlers = {
    performance: (m): PerformanceInfo => ({
      digests: [...this.#sums.values(), [["execute", "N/A", "idle", "seconds"], this.#idleSeconds()]],
      spans: Array.from(m.spans.values(), ({ name, id, enqueued, results, nbytes, durations }) => {
        return { name, id, enqueued, results, nbytes, durations: { ...durations } };
      }),
      durations: durationsOf(m),
    }),
  };

  /** Adds the metrics of a worker's heartbeat. */
  workerReported(
    m: SchedulerMachine,
    ws: WorkerState,
    digests: Digests,
    executing: Readonly<Record<string, number>>,
  ): void {
    const before = this.#reports.get(ws);
    if (before !== undefined) this.#threadSeconds += Math.max(m.now - before.time, 0) * ws.nthreads;
    let running = 0;
    for (const key in executing) running += executing[key] ?? 0;
    this.#reports.set(ws, { time: m.now, running });
    for (const [labels, value] of digests) {
      const name = labels.join("\0");
      const known = this.#sums.get(name);
      if (known === undefined) this.#sums.set(name, [labels, value]);
      else known[1] += value;
    }
    for (const name of this.#sums.keys()) {
      if (this.#sums.size <= SUMS_MAX) break;
      this.#sums.delete(name);
    }
  }

  /** Forgets the worker's latest heartbeat. */
  workerLeft(_m: SchedulerMachine, ws: WorkerState): void {
    this.#reports.delete(ws);
  }

  #idleSeconds(): number {
    const busy = this.#sums.values().reduce((sum, [labels, value]) => {
      return labels[0] === "execute" && labels.at(-1) === "seconds" ? sum + value : sum;
    }, 0);
    const running = this.#reports.values().reduce((sum, report) => sum + report.running, 0);
    return Math.max(this.#threadSeconds - busy - running, 0);
  }
}

function durationsOf(m: SchedulerMachine): PerformanceInfo["durations"] {
  const byName = new StringMap<string, { readonly run: Histogram; readonly wait: Histogram }>();
  for (const { name, runs, waits } of m.groups.prefixes()) {
    let known = byName.get(name);
    if (known === undefined) byName.set(name, known = { run: new Histogram(), wait: new Histogram() });
    known.run.merge(runs);
    known.wait.merge(waits);
  }
  return Object.fromEntries(
    byName.entries().filter(([, { run }]) => run.counts.some((count) => count > 0))
      .map(([name, { run, wait }]) => [name, { run: durationCountsOf(run), wait: durationCountsOf(wait) }]),
  );
}

function durationCountsOf({ counts, sum }: Histogram): DurationCounts {
  return { counts: counts.slice(0, counts.findLastIndex((count) => count > 0) + 1), sum };
}
