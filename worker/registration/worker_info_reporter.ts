/** Builds the registration and heartbeat messages, in which a worker describes itself to the scheduler. */

import type { Platform } from "../../comm/core/injected_dependencies.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import {
  type HeartbeatWorker,
  NTHREADS_MAX,
  type RegisterWorker,
} from "../../protocol/messages/requests/membership.ts";
import type { FieldsOf } from "../../protocol/messages/types/operation_table.ts";
import type { Credentials } from "../../security/live/credentials.ts";
import type { ProcessUsage } from "../executor/executor.ts";
import type { Store } from "../memory/store.ts";
import { HeartbeatMetrics } from "../monitoring/heartbeat_metrics.ts";
import type { WorkerDriver } from "../driver/worker_driver.ts";
import type { WorkerState } from "../state/worker_state.ts";
import type { SystemMonitor } from "../driver/system_monitor.ts";

/** The worker properties that are reported. */
export interface ReportingWorker {
  /** Contact address. */
  readonly address: Address;
  /** Worker name, unique in the cluster. */
  readonly name: string;
  /** Number of threads. */
  readonly nthreads: number;
  /** Memory limit in bytes, or null for no limit. */
  readonly memoryLimit: number | null;
  /** Directory for spilled results; empty if there is none. */
  readonly directory: string;
  /** Maps each cancelled task that still occupies a thread to the seconds since its cancellation. */
  heldThreads(): Record<string, number> | undefined;
}

/** The data sources of {@linkcode WorkerInfoReporter}. */
export interface WorkerInfoParts {
  /** Clock and ID generator. */
  readonly platform: Pick<Platform, "clock" | "ids">;
  /** The state machine, for task counts. */
  readonly state: Pick<WorkerState, "counts">;
  /** The state machine's driver, for execution metrics. */
  readonly driver: Pick<WorkerDriver, "started" | "failedRuns" | "fine" | "bandwidth">;
  /** The result store, for its size. */
  readonly store: Pick<Store, "nbytes">;
  /** The worker's certificates, for their metrics. */
  readonly credentials: Pick<Credentials, "metrics">;
  /** Returns the worker's memory and CPU usage. */
  readonly usage: () => ProcessUsage;
  /** Maximum number of concurrent async tasks per thread. */
  readonly tasksPerThread: number;
  /** Abstract resources that the worker offers, such as `{ GPU: 2 }`. */
  readonly resources: Readonly<Record<string, number>>;
  /** Ports of HTTP services. */
  readonly services: Readonly<Record<string, number>>;
  /** Provides host metrics; undefined in simulations. */
  readonly monitor: Pick<SystemMonitor, "hostMetrics"> | undefined;
  /** Address of the worker's nanny; null if it has none. */
  readonly nanny: Address | null;
}

/** Builds the messages for one registration of a worker. */
export class WorkerInfoReporter {
  readonly #worker: ReportingWorker;
  readonly #parts: WorkerInfoParts;
  readonly #metrics: HeartbeatMetrics;
  /** Created by the first registration. A restarted scheduler recognizes the worker by it. */
  #serverId: string | undefined;

  constructor(worker: ReportingWorker, parts: WorkerInfoParts) {
    this.#worker = worker;
    this.#parts = parts;
    this.#metrics = new HeartbeatMetrics(parts.platform.clock, parts.usage);
  }

  /** Returns the registration message. Its `nthreads` is the number of tasks that can run concurrently. */
  registration(): FieldsOf<RegisterWorker> {
    const { address, name, nthreads, memoryLimit, directory } = this.#worker;
    const { platform: { clock, ids }, store, credentials, services } = this.#parts;
    const { tasksPerThread, resources, nanny, driver } = this.#parts;
    return {
      address,
      status: "init",
      nthreads: Math.min(nthreads * tasksPerThread, NTHREADS_MAX),
      name,
      now: clock.time(),
      resources,
      memory_limit: memoryLimit,
      local_directory: directory,
      services,
      nanny,
      pid: Deno.pid,
      versions: { host: {}, packages: {} },
      metrics: { ...this.#metrics.sample(store.nbytes, {}, driver.bandwidth), ...credentials.metrics() },
      extra: { runtime: "deno" },
      stimulus_id: `worker-connect-${name}`,
      server_id: this.#serverId ??= `Worker-${ids.uuid()}`,
    };
  }

  /** Returns the next heartbeat message. */
  heartbeat(): FieldsOf<HeartbeatWorker> {
    const { platform: { clock }, state, driver, store, credentials } = this.#parts;
    const held_threads = this.#worker.heldThreads();
    return {
      address: this.#worker.address,
      now: clock.time(),
      metrics: {
        ...this.#metrics.sample(store.nbytes, state.counts(), driver.bandwidth),
        ...held_threads !== undefined && { held_threads },
        digests_total_since_heartbeat: new Map(driver.fine.take()),
        failed_runs: driver.failedRuns,
        ...this.#parts.monitor?.hostMetrics(),
        ...credentials.metrics(),
      },
      executing: driver.started(),
      extensions: {},
    };
  }
}
