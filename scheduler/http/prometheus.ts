/**
 * A scheduler's metrics for Prometheus. Names, labels and meanings are Dask's where it has them
 * (`distributed/http/scheduler/prometheus/core.py`); `deno task docs metrics` compares them with a running
 * Dask.
 */

import { type Metric, metricsWith, samplesBy } from "../../comm/http/prometheus_format.ts";
import { processMetrics, securityMetrics, type Ticks } from "../../comm/http/process_metrics.ts";
import type { SchedulerIdentity } from "../../protocol/messages/monitoring/cluster_info.ts";
import type { SemaphoreStats } from "../extensions/coordination/semaphores.ts";
import type { PrefixTotals } from "../state/model/records/task_group.ts";
import type { SchedulerEvent } from "../state/model/effects.ts";
import type { ExtensionRequest } from "../state/model/extension_requests.ts";
import type { SchedulerView } from "../state/views/scheduler_view.ts";
import { COST_MULTIPLIERS, type MoveTotals } from "../state/features/stealing/stealing_costs.ts";
import type { MonitoringCounts } from "../state/views/monitoring_counts.ts";

/** What collecting metrics needs from the scheduler. */
export interface MetricsHost {
  /** The state machine, for reading only. */
  readonly state: SchedulerView;
  /** Counts of clients and workers that connected and left. */
  readonly connectionCounters: ConnectionCounters;
  /** Measures the event-loop delay. */
  readonly ticks: Ticks;
  /** Answer to `identity`, with at most `nWorkers` workers; -1 for all. */
  identity(nWorkers?: number): SchedulerIdentity;
  /** Sends a request to an extension of the state machine. */
  request(request: ExtensionRequest, signal: AbortSignal): Promise<unknown>;
}

/** Counts the clients and workers that connect and leave. */
export class ConnectionCounters {
  #clientsAdded = 0;
  #clientsRemoved = 0;
  #workersAdded = 0;
  #workersRemoved = 0;

  /** Updates the counters for a scheduler event. */
  onEvent({ event }: SchedulerEvent): void {
    if (event === "client-added") this.#clientsAdded++;
    else if (event === "client-removed") this.#clientsRemoved++;
    else if (event === "worker-added") this.#workersAdded++;
    else if (event === "worker-removed") this.#workersRemoved++;
  }

  /** Returns the metrics. */
  metrics(): Metric[] {
    const { counter } = metricsWith("dask_scheduler");
    return [
      counter("client_connections_added", "Total number of client connections added", this.#clientsAdded),
      counter(
        "client_connections_removed",
        "Total number of client connections removed",
        this.#clientsRemoved,
      ),
      counter("workers_added", "Total number of workers added", this.#workersAdded),
      counter("workers_removed", "Total number of workers removed", this.#workersRemoved),
    ];
  }
}

/** The raw values from which the metrics are built. */
export interface Measured {
  /** Answer to `identity`, with all workers. */
  readonly identity: SchedulerIdentity;
  /** Counts of tasks and workers. */
  readonly tally: MonitoringCounts;
  /** Number of tasks in each state, by task prefix. */
  readonly prefixStates: Readonly<Record<string, Readonly<Record<string, number>>>>;
  /** Statistics of all locks and semaphores. */
  readonly semaphores: readonly SemaphoreStats[];
  /** Number of clients. */
  readonly clientCount: number;
  /** Number of workers that the current workload could keep busy. */
  readonly wantedWorkers: number;
  /** Whether the journal's last commit succeeded; undefined without a journal. */
  readonly isJournalWritable: boolean | undefined;
  /** Counts of clients and workers that connected and left. */
  readonly connectionCounters: ConnectionCounters;
  /** Measures the event-loop delay. */
  readonly ticks: Ticks;
}

/** Returns all metrics of a scheduler. */
function schedulerMetrics(measured: Measured): Metric[] {
  const { identity, tally, prefixStates, clientCount, wantedWorkers, isJournalWritable } = measured;
  const maker = metricsWith("dask_scheduler");
  const { gauge, counter } = maker;
  const byName = (values: Readonly<Record<string, number>>) => samplesBy("task_prefix_name", values);
  const none = Object.fromEntries(Object.keys(prefixStates).map((name) => [name, 0]));
  const totals = (of: keyof PrefixTotals) =>
    Object.fromEntries(Array.from(tally.totals, ([name, total]) => [name, total[of]]));
  const runs = (of: keyof PrefixTotals) => byName(totals(of));
  return [
    gauge("clients", "Number of clients connected", clientCount),
    gauge("desired_workers", "Number of workers scheduler needs for task graph", wantedWorkers),
    gauge("workers", "Number of workers known by scheduler", samplesBy("state", { ...tally.workers })),
    ...measured.connectionCounters.metrics(),
    gauge("tasks", "Number of tasks known by scheduler", samplesBy("state", stateTotals(prefixStates))),
    gauge("task_groups", "Number of task groups known by scheduler", tally.taskGroups),
    counter("tasks_forgotten", "Number of tasks that were forgotten", tally.forgotten),
    counter(
      "tasks_suspicious",
      "Number of times that a worker died while it ran a task",
      byName({ ...none, ...totals("deaths") }),
    ),
    counter("tasks_compute_seconds", "Time spent running task functions, by task prefix", runs("compute")),
    counter("tasks_transfer_seconds", "Time spent fetching inputs from other workers", runs("transfer")),
    counter("tasks_finished", "Number of tasks that succeeded", runs("finished")),
    counter("tasks_erred", "Number of tasks that failed with no retries left", runs("erred")),
    gauge(
      "tasks_output_bytes",
      "Bytes of results that workers hold, without copies",
      byName(tally.outputBytes),
    ),
    gauge("threads", "Number of tasks that can run at once", identity.total_threads),
    gauge("memory_limit_bytes", "Sum of the workers' memory limits", identity.total_memory),
    gauge("memory_bytes", "Memory of the workers", samplesBy("type", memoryOf(identity))),
    ...isJournalWritable === undefined ? [] : [
      gauge(
        "journal_writable",
        "1 if the journal's last commit succeeded, else 0",
        Number(isJournalWritable),
      ),
    ],
    ...semaphoreMetrics(measured.semaphores),
    ...stealingMetrics(tally.moves),
    ...measured.ticks.metrics(maker),
    ...securityMetrics(maker, identity.security),
    ...processMetrics(),
  ];
}

function stealingMetrics({ counts, seconds }: MoveTotals): Metric[] {
  const { counter } = metricsWith("dask_stealing");
  const asPython = (value: number) => Number.isInteger(value) ? value.toFixed(1) : String(value);
  const by = (values: readonly number[]) =>
    COST_MULTIPLIERS.map((one, i) => ({ labels: { cost_multiplier: asPython(one) }, value: values[i] ?? 0 }));
  return [
    counter("request_count", "Total number of stealing requests per cost multiplier.", by(counts)),
    counter("request_cost", "Total cost of stealing requests per cost multiplier, in seconds", by(seconds)),
  ];
}

function semaphoreMetrics(semaphores: readonly SemaphoreStats[]): Metric[] {
  const { gauge, counter } = metricsWith("dask_semaphore");
  const by = (of: "most" | "active" | "pending" | "acquired" | "released" | "averageWait") =>
    semaphores.map((one) => ({ labels: { name: one.name }, value: one[of] }));
  return [
    gauge("max_leases", "Maximum leases allowed per semaphore", by("most")),
    gauge("active_leases", "Amount of currently active leases per semaphore", by("active")),
    gauge("pending_leases", "Amount of currently pending leases per semaphore", by("pending")),
    counter("acquire", "Total number of leases acquired per semaphore", by("acquired")),
    counter("release", "Total number of leases released per semaphore", by("released")),
    gauge(
      "average_pending_lease_time_seconds",
      "Moving average of the time it took to acquire a lease per semaphore",
      by("averageWait"),
    ),
  ];
}

function memoryOf({ workers }: SchedulerIdentity): Record<string, number> {
  let [managed, unmanaged, spilled] = [0, 0, 0];
  for (const { metrics } of Object.values(workers)) {
    if (metrics === undefined) continue;
    const own = Math.min(metrics.managed_bytes, metrics.memory);
    managed += own;
    unmanaged += metrics.memory - own;
    spilled += metrics.spilled_bytes.disk;
  }
  return { managed, unmanaged, spilled };
}

/** Sums the numbers of tasks by state. */
function stateTotals(
  byName: Readonly<Record<string, Readonly<Record<string, number>>>>,
): Record<string, number> {
  const sums: Record<string, number> = {};
  for (const state of ["released", "waiting", "no-worker", "queued", "processing", "memory", "erred"]) {
    sums[state] = 0; // a state without tasks must report 0 to appear in charts
  }
  for (const states of Object.values(byName)) {
    for (const [state, count] of Object.entries(states)) sums[state] = (sums[state] ?? 0) + count;
  }
  return sums;
}

/** Collects the current values of all metrics. */
export async function metricsOf(
  scheduler: MetricsHost,
  signal: AbortSignal,
): Promise<Metric[]> {
  const { state, connectionCounters, ticks } = scheduler;
  return schedulerMetrics({
    connectionCounters,
    ticks,
    semaphores: await scheduler.request({ op: "semaphore_stats" }, signal) as readonly SemaphoreStats[],
    identity: scheduler.identity(),
    tally: state.monitoringCounts(),
    prefixStates: state.tasks.prefixStates(),
    clientCount: state.clients.count,
    isJournalWritable: state.isJournalWritable,
    wantedWorkers: await wantedWorkers(scheduler, signal),
  });
}

/** Returns how many workers the scheduler could use. */
export async function wantedWorkers(
  scheduler: Pick<MetricsHost, "request">,
  signal: AbortSignal,
): Promise<number> {
  return Number(await scheduler.request({ op: "adaptive_target", target_duration: null }, signal));
}
