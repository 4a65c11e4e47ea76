/**
 * What the process of a scheduler or worker is told, by the program whose cluster it belongs to, and what it
 * answers.
 *
 * @module
 */

import { withConfigured } from "../comm/core/secure.ts";
import { Config, type ConfigLayer } from "../runtime/config/config.ts";
import type { LogLevel } from "../runtime/config/logging.ts";
import type { Validators } from "../internal/options/options.ts";
import type { Address } from "../protocol/messages/types/common.ts";
import { SCHEDULER_OPTIONS, type SchedulerOptions } from "../scheduler/driver/options.ts";
import { portable } from "../security/portable.ts";
import type { Security } from "../security/security.ts";
import { WORKER_OPTIONS, type WorkerOptions } from "../worker/driver/options.ts";

/** Options of a scheduler that runs elsewhere: all that are plain data, and that the cluster does not set. */
export type RemoteSchedulerOptions = Omit<SchedulerOptions, "config" | "plugins" | "security" | "signal">;
/** Options of a worker that runs elsewhere: all that are plain data, and that the cluster does not set. */
export type RemoteWorkerOptions = Omit<WorkerOptions, "config" | "plugins" | "security" | "signal">;

const { config: _c1, plugins: _p1, security: _s1, signal: _a1, ...FOR_SCHEDULERS } = SCHEDULER_OPTIONS;
const { config: _c2, plugins: _p2, security: _s2, signal: _a2, ...FOR_WORKERS } = WORKER_OPTIONS;

/** What {@linkcode RemoteSchedulerOptions} must be. */
export const REMOTE_SCHEDULER_OPTIONS: Validators<RemoteSchedulerOptions> = FOR_SCHEDULERS;
/** What {@linkcode RemoteWorkerOptions} must be. */
export const REMOTE_WORKER_OPTIONS: Validators<RemoteWorkerOptions> = FOR_WORKERS;

/** Which role is to run. */
export type RemoteRoleSpec =
  | { readonly role: "scheduler"; readonly options: RemoteSchedulerOptions }
  | { readonly role: "worker"; readonly scheduler: Address; readonly options: RemoteWorkerOptions };

/** All that a role's process needs, as plain data. It holds the private key of the role. */
export interface RemoteTask {
  /** Which role is to run. */
  readonly role: RemoteRoleSpec;
  /** Certificates and policy, with the contents of files. */
  readonly security: Security;
  /** Configuration, layer by layer. */
  readonly config: readonly ConfigLayer[];
  /** Lowest level of printed log lines; false for no change. */
  readonly silenceLogs: LogLevel | false;
}

/**
 * What the process answers when the role runs or could not be started, and each time that a nanny has started
 * another worker.
 */
export type RemoteAnswer =
  | { readonly op: "started"; readonly address: string }
  | { readonly op: "failed"; readonly code: string; readonly message: string };

/** What a role's process is made from. */
export interface RemoteTaskOptions {
  /** Which role is to run. */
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
 * Returns the task for a role's process.
 *
 * @throws {SecurityError} If a certificate, key or list can't be read.
 */
export async function remoteTask(
  { role, security, config, silenceLogs }: RemoteTaskOptions,
): Promise<RemoteTask> {
  return {
    role,
    security: await portable(withConfigured(security, config), role.role),
    config: config.without(TLS).layers, // the record has these settings
    silenceLogs,
  };
}

/** Returns the configuration of a task. */
export function configOf({ config }: RemoteTask): Config {
  return new Config(config);
}
