/**
 * A worker's metrics for Prometheus. Names, labels and meanings are Dask's where it has them
 * (`distributed/http/worker/prometheus/core.py`); `deno task docs metrics` compares them with a running Dask.
 */

import { type Metric, metricsWith, samplesBy } from "../../comm/http/prometheus_format.ts";
import { processMetrics, securityMetrics, type Ticks } from "../../comm/http/process_metrics.ts";
import type { SecurityFacts } from "../../protocol/messages/monitoring/cluster_info.ts";
import type { ProcessUsage } from "../executor/executor.ts";
import type { Store } from "../memory/store.ts";
import type { WorkerDriver } from "../driver/worker_driver.ts";
import type { WorkerState } from "../state/worker_state.ts";
import type { OutgoingTransfers } from "../driver/outgoing_transfers.ts";

/** The read-only data sources of the metrics. */
export interface WorkerMetricSources {
  /** The state machine. */
  readonly state: Pick<
    WorkerState,
    "counts" | "transferIncomingBytes" | "transferIncomingCount" | "transferIncomingCountTotal"
  >;
  /** The result store. */
  readonly store: Pick<Store, "nbytes" | "traffic">;
  /** Transfers to peers. */
  readonly transfers: OutgoingTransfers;
  /** The state machine's driver, for the count of failed runs. */
  readonly driver: Pick<WorkerDriver, "failedRuns">;
  /** The worker's memory and CPU usage. */
  readonly usage: ProcessUsage;
  /** Round-trip time of the last heartbeat, in seconds; 0 before the first one. */
  readonly latency: number;
  /** Number of threads that cannot be terminated. */
  readonly lostThreads: number;
}

/** The view of a worker that the metrics read. */
export interface MeasuredWorker {
  /** Number of threads. */
  readonly nthreads: number;
  /** Memory limit in bytes, or null for no limit. */
  readonly memoryLimit: number | null;
  /** Maps each cancelled task that still occupies a thread to the seconds since its cancellation. */
  heldThreads(): Record<string, number> | undefined;
  /** The worker's state machine, store and other sources of metrics. */
  readonly numbers: WorkerMetricSources;
}

/**
 * Returns all of a worker's metrics.
 *
 * @param worker Undefined until the worker has first registered.
 * @param security Certificate details and counts of rejected peers; undefined without TLS.
 */
export function workerMetrics(
  worker: MeasuredWorker | undefined,
  ticks: Ticks,
  security: SecurityFacts | undefined,
): Metric[] {
  const maker = metricsWith("dask_worker");
  return [
    maker.gauge("connected", "Whether the worker has a scheduler", worker === undefined ? 0 : 1),
    ...worker === undefined ? [] : ofWorker(worker),
    ...ticks.metrics(maker),
    ...securityMetrics(maker, security),
    ...processMetrics(),
  ];
}

function ofWorker(worker: MeasuredWorker): Metric[] {
  const { gauge, counter } = metricsWith("dask_worker");
  const { nthreads, memoryLimit, numbers: { state, store, transfers, driver, usage, ...numbers } } = worker;
  const tasks: Readonly<Record<string, number>> = state.counts();
  const held = Math.min(Object.keys(worker.heldThreads() ?? {}).length, nthreads);
  const busy = Math.min(tasks["executing"] ?? 0, nthreads - held);
  const managed = Math.min(store.nbytes.memory, usage.memory);
  const { traffic } = store;
  const byActivity = (of: "bytes" | "count" | "seconds") =>
    samplesBy("activity", { disk_write: traffic?.written[of] ?? 0, disk_read: traffic?.read[of] ?? 0 });
  return [
    gauge("tasks", "Number of tasks at worker", samplesBy("state", tasks)),
    counter(
      "failed_runs",
      "Failed task runs, including those that were retried",
      driver.failedRuns,
    ),
    gauge("threads", "Number of worker threads", nthreads),
    gauge(
      "executor_threads",
      "Threads by state; held ones are occupied by cancelled tasks, and lost ones cannot be terminated",
      samplesBy("state", { busy, free: nthreads - held - busy, held, lost: numbers.lostThreads }),
    ),
    gauge("latency_seconds", "Round-trip time of the last heartbeat", numbers.latency),
    gauge(
      "memory_bytes",
      "Memory breakdown",
      samplesBy("type", { managed, unmanaged: usage.memory - managed, spilled: store.nbytes.disk }),
    ),
    ...memoryLimit === null
      ? []
      : [gauge("memory_limit_bytes", "Memory that the worker may use", memoryLimit)],
    gauge(
      "transfer_incoming_bytes",
      "Total size of open data transfers from other workers",
      state.transferIncomingBytes,
    ),
    gauge(
      "transfers_incoming",
      "Number of open data transfers from other workers",
      state.transferIncomingCount,
    ),
    counter(
      "transfer_incoming_count",
      "Total number of data transfers from other workers since the worker was started",
      state.transferIncomingCountTotal,
    ),
    gauge(
      "transfer_outgoing_bytes",
      "Total size of open data transfers to other workers",
      transfers.openBytes,
    ),
    gauge("transfers_outgoing", "Number of open data transfers to other workers", transfers.count),
    counter(
      "transfer_outgoing_bytes",
      "Total size of data transfers to other workers since the worker was started",
      transfers.totalBytes,
    ),
    counter(
      "transfer_outgoing_count",
      "Total number of data transfers to other workers since the worker was started",
      transfers.totalCount,
    ),
    counter("spill_bytes", "Bytes of results that were written to disk, and read again", byActivity("bytes")),
    counter(
      "spill_count",
      "Number of results that were written to disk, and read again",
      byActivity("count"),
    ),
    counter(
      "spill_time_seconds",
      "Time spent writing results to disk, and reading them again",
      byActivity("seconds"),
    ),
  ];
}
