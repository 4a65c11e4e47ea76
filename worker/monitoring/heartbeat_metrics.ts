/** Metrics that a worker sends with each heartbeat. */

import { cpuUsage } from "node:process";
import type { Executor, ProcessUsage } from "../executor/executor.ts";
import type { StoredBytes } from "../memory/store.ts";
import type { Clock } from "../../internal/async/clock.ts";
import type { WorkerMetrics } from "../../protocol/messages/monitoring/cluster_info.ts";

/** Placeholders for metrics that Dask's Python dashboard requires but this worker does not measure. */
const UNMEASURED = {
  transfer: { incoming_bytes: 0, outgoing_bytes: 0 },
  host_net_io: { read_bps: 0, write_bps: 0 },
  event_loop_interval: 0,
};

/** Samples the metrics for heartbeats. CPU usage is averaged since the previous sample. */
export class HeartbeatMetrics {
  readonly #clock: Clock;
  readonly #usage: () => ProcessUsage;
  #lastTime: number;
  #lastCpuSeconds: number;

  /** Starts measuring. */
  constructor(clock: Clock, usage: () => ProcessUsage = processUsage) {
    this.#clock = clock;
    this.#usage = usage;
    this.#lastTime = clock.now();
    this.#lastCpuSeconds = usage().cpuSeconds;
  }

  /**
   * Returns the current metrics.
   *
   * @param stored Bytes of results in memory and on disk.
   * @param taskCounts Number of tasks by state.
   * @param bandwidth Estimated transfer rate from other workers, in bytes per second.
   */
  sample(
    stored: StoredBytes,
    taskCounts: Readonly<Record<string, number>>,
    bandwidth: number,
  ): WorkerMetrics {
    const now = this.#clock.now();
    const { memory, cpuSeconds } = this.#usage();
    const elapsed = (now - this.#lastTime) / 1000;
    const cpu = elapsed > 0 ? 100 * (cpuSeconds - this.#lastCpuSeconds) / elapsed : 0;
    this.#lastTime = now;
    this.#lastCpuSeconds = cpuSeconds;
    return {
      bandwidth: { total: bandwidth, workers: {}, types: {} },
      digests_total_since_heartbeat: {},
      memory,
      managed_bytes: stored.memory,
      spilled_bytes: { memory: stored.disk, disk: stored.disk },
      task_counts: taskCounts,
      time: this.#clock.time(),
      cpu: Math.round(cpu * 10) / 10,
      ...UNMEASURED,
    };
  }
}

/**
 * Adds the memory and CPU usage of the executor's child processes to `own`. Default: that of this whole
 * process.
 */
export function usageWith(
  { usage }: Pick<Executor, "usage">,
  own: ProcessUsage = processUsage(),
): ProcessUsage {
  const { memory, cpuSeconds } = own;
  return { memory: memory + (usage?.memory ?? 0), cpuSeconds: cpuSeconds + (usage?.cpuSeconds ?? 0) };
}

/** Returns the memory and CPU usage of this process. */
export function processUsage(): ProcessUsage {
  const { user, system } = cpuUsage();
  return { memory: Deno.memoryUsage().rss, cpuSeconds: (user + system) / 1e6 };
}
