/**
 * Types that describe a cluster: its scheduler and workers, and how each is started. Source:
 * `distributed/deploy/spec.py`.
 */

import type { Platform } from "../comm/core/injected_dependencies.ts";
import type { Config } from "../runtime/config/config.ts";
import type { Address } from "../protocol/messages/types/field_validators.ts";
import type { Security } from "../security/security.ts";

/**
 * A scheduler or a worker that a cluster has started, wherever it runs. {@linkcode Scheduler} and
 * {@linkcode Worker} implement this interface. For a role that runs elsewhere, the object can be a handle on
 * a process, a job or a container.
 */
export interface ClusterRole {
  /** The role's contact address, such as `tls://10.0.0.5:8786`; empty while a worker is restarting. */
  readonly address: string;
  /** URL of a scheduler's dashboard; undefined if it has none, or that is not known. */
  readonly dashboardLink?: string | undefined;
  /** Resolves when the role has ended; rejects if it failed. */
  readonly finished: Promise<void>;
  /** Stops the role. Called at most once; for a worker, after its results were copied to other workers. */
  close(): Promise<void>;
}

/** A worker that a cluster has started. */
export interface ClusterWorker extends Omit<ClusterRole, "address"> {
  /** The worker's contact address, if it is known. The cluster otherwise finds it by the worker's name. */
  readonly address?: string | undefined;
}

/** Argument of a function that starts a scheduler. */
export interface SchedulerStart {
  /** Aborts start-up. If the function returns a role anyway, the cluster closes it. */
  readonly signal: AbortSignal;
}

/** Argument of a function that starts a worker. */
export interface WorkerStart extends SchedulerStart {
  /** Name under which the worker has to register with the scheduler. */
  readonly name: string;
}

/** Starts a scheduler, and returns when it listens. */
export type StartScheduler = (start: SchedulerStart) => Promise<ClusterRole>;

/**
 * Starts a worker for the scheduler at this address, and returns when it has registered under its name. If it
 * returns earlier, as a function that submits a job does, the worker has 15 s to register
 * (`distributed.deploy.lost-worker-timeout`); after that it is closed, and its start has failed.
 */
export type StartWorker = (schedulerAddress: Address, start: WorkerStart) => Promise<ClusterWorker>;

/** Everything needed to start a cluster. */
export interface ClusterPlan {
  /** Name of the cluster's class, for messages. */
  readonly name: string;
  /** Starts the scheduler. */
  readonly scheduler: StartScheduler;
  /** Starts one more worker; without it, the cluster does not grow. */
  readonly worker: StartWorker | undefined;
  /** Initial workers by name, each with its own start function. */
  readonly workers: Readonly<Record<string, StartWorker>>;
  /** Number of workers at the start. */
  readonly nWorkers: number;
  /** Default maximum number of workers under adaptive scaling; undefined if the user must give one. */
  readonly maximum: number | undefined;
  /** Certificates of the cluster itself and of its clients; undefined without TLS. */
  readonly security: Security | undefined;
  /** Configuration of the cluster itself and of its clients. */
  readonly config: Config;
  /** A resource to dispose of when the cluster has closed. */
  readonly owned?: Disposable | AsyncDisposable | undefined;
  /**
   * Whether to confirm with the scheduler that each worker has registered under its name. A user's start
   * function may return too early, or use another name. Default: false.
   */
  readonly isNameAsked?: boolean;
  /**
   * Given if the workers are batch jobs, which may take any time to register, and are replaced before their
   * time limit. Called when one has registered; returns the time, on the cluster's clock, when it is killed.
   */
  readonly onJobRegistered?: (name: string) => Promise<number>;
  /** Called a few seconds after the scheduler has stopped listing a worker that should be running. */
  readonly onWorkerMissing?: () => void;
  /** Whether this program serves the dashboard to browsers that have no certificate. Default: false. */
  readonly servesDashboard?: boolean;
  /** Clock, ids and network. Default: the real ones. */
  readonly platform?: Platform;
}
