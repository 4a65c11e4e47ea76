/**
 * What a worker tells its scheduler about itself: when it registers, and with each heartbeat.
 *
 * @module
 */

import type { Platform } from "../../comm/core/platform.ts";
import type { Address } from "../../protocol/messages/types/common.ts";
import {
  type HeartbeatWorker,
  NTHREADS_MAX,
  type RegisterWorker,
} from "../../protocol/messages/requests/membership.ts";
import type { FieldsOf } from "../../protocol/messages/types/operations.ts";
import type { Credentials } from "../../security/live/credentials.ts";
import type { ProcessUsage } from "../executor/executor.ts";
import type { Store } from "../memory/store.ts";
import { Metrics } from "../monitoring/metrics.ts";
import type { Performer } from "../driver/performer.ts";
import type { WorkerState } from "../state/worker_state.ts";
import type { SystemMonitor } from "../driver/system_monitor.ts";

/** The worker that reports. */
export interface ReportingWorker {
  /** Contact address. */
  readonly address: Address;
  /** Unique in the cluster. */
  readonly name: string;
  /** Number of threads. */
  readonly nthreads: number;
  /** Bytes of memory that it may use, or null for no limit. */
  readonly memoryLimit: number | null;
  /** Folder for results that memory has no room for; empty if there is none. */
  readonly directory: string;
  /** Seconds since their cancellation by key, for cancelled tasks that still hold a thread. */
  heldThreads(): Record<string, number> | undefined;
}

/** What {@linkcode SelfReport} looks at. */
export interface SelfReportParts {
  /** Time and ids. */
  readonly platform: Pick<Platform, "clock" | "ids">;
  /** The state machine, which is only read. */
  readonly state: Pick<WorkerState, "counts">;
  /** Runs it. */
  readonly performer: Pick<Performer, "executing" | "failedRuns" | "fine" | "bandwidth">;
  /** Its results. */
  readonly store: Pick<Store, "nbytes">;
  /** Its certificates. */
  readonly credentials: Pick<Credentials, "metrics">;
  /** Returns the resources that it uses. */
  readonly usage: () => ProcessUsage;
  /** Asynchronous tasks that overlap in a thread. */
  readonly tasksPerThread: number;
  /** Abstract resources. */
  readonly resources: Readonly<Record<string, number>>;
  /** Ports of HTTP services. */
  readonly services: Readonly<Record<string, number>>;
  /** Looks at its machine, if anything does. */
  readonly monitor: Pick<SystemMonitor, "hostMetrics"> | undefined;
  /** Address of its nanny; null if it has none. */
  readonly nanny: Address | null;
}

/** Reports of one registration of a worker. */
export class SelfReport {
  readonly #worker: ReportingWorker;
  readonly #parts: SelfReportParts;
  readonly #metrics: Metrics;

  constructor(worker: ReportingWorker, parts: SelfReportParts) {
    this.#worker = worker;
    this.#parts = parts;
    this.#metrics = new Metrics(parts.platform.clock, parts.usage);
  }

  /** For the scheduler, `nthreads` is the number of tasks that can run at a time. */
  registration(): FieldsOf<RegisterWorker> {
    const { address, name, nthreads, memoryLimit, directory } = this.#worker;
    const { platform: { clock, ids }, store, credentials, services } = this.#parts;
    const { tasksPerThread, resources, nanny, performer } = this.#parts;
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
      metrics: { ...this.#metrics.sample(store.nbytes, {}, performer.bandwidth), ...credentials.metrics() },
      extra: { runtime: "deno" },
      stimulus_id: `worker-connect-${name}`,
      server_id: `Worker-${ids.uuid()}`,
    };
  }

  /** What a heartbeat says. */
  heartbeat(): FieldsOf<HeartbeatWorker> {
    const { platform: { clock }, state, performer, store, credentials } = this.#parts;
    const held_threads = this.#worker.heldThreads();
    return {
      address: this.#worker.address,
      now: clock.time(),
      metrics: {
        ...this.#metrics.sample(store.nbytes, state.counts(), performer.bandwidth),
        ...held_threads !== undefined && { held_threads },
        digests_total_since_heartbeat: new Map(performer.fine.take()),
        failed_runs: performer.failedRuns,
        ...this.#parts.monitor?.hostMetrics(),
        ...credentials.metrics(),
      },
      executing: performer.executing(),
      extensions: {},
    };
  }
}
