/**
 * What a cluster is made of: a scheduler and workers, and how each is started. Source:
 * `distributed/deploy/spec.py`.
 *
 * @module
 */

import type { Platform } from "../comm/core/platform.ts";
import type { Config } from "../runtime/config/config.ts";
import type { Address } from "../protocol/messages/types/common.ts";
import type { Security } from "../security/security.ts";

/**
 * A scheduler or a worker that a cluster has started, wherever it runs. {@linkcode Scheduler} and
 * {@linkcode Worker} are such roles; one that runs elsewhere can be a handle on a process, a job or a
 * container.
 */
export interface ClusterRole {
  /**
   * Address at which it is reached, such as `tls://10.0.0.5:8786`; empty while a worker is being replaced.
   */
  readonly address: string;
  /** URL of a scheduler's dashboard; undefined if it has none, or that is not known. */
  readonly dashboardLink?: string | undefined;
  /** Resolves when the role has ended; rejects if it failed. */
  readonly finished: Promise<void>;
  /** Ends the role. Called once at most; a worker's results were copied to other workers before. */
  close(): Promise<void>;
}

/** What a scheduler is started with. */
export interface SchedulerStart {
  /** When it is aborted, the start is to be given up. A role that was started all the same is closed. */
  readonly signal: AbortSignal;
}

/** What a worker is started with. */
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
export type StartWorker = (schedulerAddress: Address, start: WorkerStart) => Promise<ClusterRole>;

/** All that a cluster needs to know. */
export interface ClusterPlan {
  /** Name of its class, for messages. */
  readonly name: string;
  /** Starts the scheduler. */
  readonly scheduler: StartScheduler;
  /** Starts one more worker; without it, the cluster does not grow. */
  readonly worker: StartWorker | undefined;
  /** Workers at the start by name, each with its own way to start. */
  readonly workers: Readonly<Record<string, StartWorker>>;
  /** Number of workers at the start. */
  readonly nWorkers: number;
  /** Most workers that it starts by itself when it is adaptive, if the configuration sets no limit. */
  readonly maximum: number;
  /** Certificates of the cluster itself and of its clients; undefined without TLS. */
  readonly security: Security | undefined;
  /** Configuration of the cluster itself and of its clients. */
  readonly config: Config;
  /** Disposed of when the cluster has ended. */
  readonly owned?: Disposable | undefined;
  /**
   * Whether the scheduler is asked if a worker has registered under its name. Functions of users may return
   * before it has, or give it another name. Default: false.
   */
  readonly isNameAsked?: boolean;
  /** Time, ids and links. Default: the real ones. */
  readonly platform?: Platform;
}
