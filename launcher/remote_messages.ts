/**
 * The messages between a cluster and a remote scheduler or worker process: start-up instructions and replies.
 */

import { withConfigured } from "../comm/core/options_from_config.ts";
import { Config, type ConfigLayer } from "../runtime/config/config.ts";
import type { LogLevel } from "../runtime/config/logging.ts";
import type { Validators } from "../runtime/options/options.ts";
import type { Address } from "../protocol/messages/types/field_validators.ts";
import { SCHEDULER_OPTIONS, type SchedulerOptions } from "../scheduler/driver/options.ts";
import { portable } from "../security/inline_files.ts";
import type { Security } from "../security/security.ts";
import { WORKER_OPTIONS, type WorkerOptions } from "../worker/driver/options.ts";

/** Options of a remote scheduler: those that are plain data and not set by the cluster. */
export type RemoteSchedulerOptions = Omit<SchedulerOptions, "config" | "plugins" | "security" | "signal">;
/** Options of a remote worker: those that are plain data and not set by the cluster. */
export type RemoteWorkerOptions = Omit<
  WorkerOptions,
  "config" | "plugins" | "security" | "signal" | "join" | "identityDirectory"
>;

const { config: _c1, plugins: _p1, security: _s1, signal: _a1, ...FOR_SCHEDULERS } = SCHEDULER_OPTIONS;
const {
  config: _c2,
  plugins: _p2,
  security: _s2,
  signal: _a2,
  join: _j,
  identityDirectory: _i,
  ...FOR_WORKERS
} = WORKER_OPTIONS;

/** Validators for {@linkcode RemoteSchedulerOptions}. */
export const REMOTE_SCHEDULER_OPTIONS: Validators<RemoteSchedulerOptions> = FOR_SCHEDULERS;
/** Validators for {@linkcode RemoteWorkerOptions}. */
export const REMOTE_WORKER_OPTIONS: Validators<RemoteWorkerOptions> = FOR_WORKERS;

/** The role that the remote process runs, scheduler or worker, with its options. */
export type RemoteRoleSpec =
  | { readonly role: "scheduler"; readonly options: RemoteSchedulerOptions }
  | { readonly role: "worker"; readonly scheduler: Address; readonly options: RemoteWorkerOptions };

/** Start-up instructions for a remote scheduler or worker, as plain data. They include its private key. */
export interface RemoteTask {
  /** The scheduler or worker to run, with its options. */
  readonly role: RemoteRoleSpec;
  /** Certificates and policy, with file contents in place of paths. */
  readonly security: Security;
  /** Configuration, layer by layer. */
  readonly config: readonly ConfigLayer[];
  /** Lowest level of printed log lines; false for no change. */
  readonly silenceLogs: LogLevel | false;
}

/**
 * The remote process's reply when the role has started or failed to start. Also sent whenever a nanny
 * restarts its worker.
 */
export type RemoteAnswer =
  | { readonly op: "started"; readonly address: string }
  | { readonly op: "failed"; readonly code: string; readonly message: string };

/** Inputs for building a {@linkcode RemoteTask}. */
export interface RemoteTaskOptions {
  /** The scheduler or worker to run, with its options. */
  readonly role: RemoteRoleSpec;
  /** Certificates of the cluster. */
  readonly security: Security | undefined;
  /** Configuration of the cluster. */
  readonly config: Config;
  /** Lowest level of printed log lines; false for no change. */
  readonly silenceLogs: LogLevel | false;
}

const TLS = "distributed.comm.tls";

/**
 * Builds the start-up instructions for a role's process.
 *
 * @throws {SecurityError} If a certificate, key or list can't be read.
 */
export async function remoteTask(
  { role, security, config, silenceLogs }: RemoteTaskOptions,
): Promise<RemoteTask> {
  return {
    role,
    security: await portable(withConfigured(security, config), role.role),
    config: config.without(TLS).layers, // `security` already has the TLS settings
    silenceLogs,
  };
}

/** Rebuilds the configuration from start-up instructions. */
export function configOf({ config }: RemoteTask): Config {
  return new Config(config);
}
