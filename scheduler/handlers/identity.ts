/** Builds the scheduler's reply to `identity`, with Dask's field names. */

import type { Address } from "../../protocol/messages/types/field_validators.ts";
import type {
  SchedulerIdentity,
  SecurityFacts,
  WorkerIdentity,
} from "../../protocol/messages/monitoring/cluster_info.ts";
import type { SchedulerView } from "../state/views/scheduler_view.ts";
import type { WorkerDescription } from "../state/model/records/worker_state.ts";

/** The parts of a scheduler's identity that its state machine does not hold. */
export interface SchedulerInfo {
  /** Id of the scheduler: `Scheduler-<uuid>`. */
  readonly id: string;
  /** Contact address. */
  readonly address: Address;
  /** Start time, in seconds since the epoch. */
  readonly started: number;
  /** Ports of the scheduler's HTTP services, by service name. */
  readonly services: Readonly<Record<string, number>>;
  /** URL of the dashboard; undefined if there is none. */
  readonly dashboardLink: string | undefined;
  /** Certificate info and counts of refused peers; undefined without TLS. */
  readonly security: SecurityFacts | undefined;
}

/** Returns the answer to `identity`. `nWorkers`: maximum number of workers in it; -1 for all. */
export function schedulerIdentity(
  state: SchedulerView,
  facts: SchedulerInfo,
  nWorkers: number,
): SchedulerIdentity {
  const workers: Record<string, WorkerIdentity> = {};
  for (const worker of state.workers.describe(nWorkers < 0 ? Infinity : nWorkers)) {
    workers[worker.address] = workerIdentity(worker);
  }
  const waiting = state.tasks.unrunnable;
  return {
    type: "Scheduler",
    id: facts.id,
    address: facts.address,
    services: facts.services,
    started: facts.started,
    n_workers: state.workers.count,
    total_threads: state.workers.totalNthreads,
    total_memory: state.workers.totalMemory,
    workers,
    ...facts.dashboardLink !== undefined && { dashboard_link: facts.dashboardLink },
    ...waiting.length > 0 && { waiting },
    ...facts.security !== undefined && { security: facts.security },
  };
}

/** Returns a worker's entry in the reply to `identity`. */
export function workerIdentity(worker: WorkerDescription): WorkerIdentity {
  const { metrics } = worker;
  return {
    type: "Worker",
    id: worker.name,
    host: worker.host,
    name: worker.name,
    nthreads: worker.nthreads,
    memory_limit: worker.memoryLimit,
    last_seen: worker.lastSeen,
    status: worker.status,
    resources: worker.resources,
    local_directory: worker.localDirectory,
    services: worker.services,
    nanny: worker.nanny,
    ...worker.certificateExpiry !== undefined && { certificate_expiry: worker.certificateExpiry },
    ...worker.hasActors && { has_actors: true },
    ...worker.hasJobs && { has_jobs: true },
    ...metrics !== null && { metrics },
  } as WorkerIdentity;
}

/** Returns the workers as `identity` lists them. */
export function identities(
  workers: Readonly<Record<Address, WorkerDescription>>,
): Record<Address, WorkerIdentity> {
  return Object.fromEntries(
    Object.values(workers).map((worker) => [worker.address, workerIdentity(worker)]),
  );
}
