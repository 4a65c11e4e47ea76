/**
 * A worker's TLS credentials. They outlive each registration, so that certificates are also refreshed while
 * the worker reconnects.
 */

import type { CommOptions } from "../../comm/core/connection_options.ts";
import { SchedulerRoute } from "../../comm/core/scheduler_route.ts";
import { loadCommOptions } from "../../comm/core/options_from_config.ts";
import { configOf } from "../../runtime/config/load.ts";
import { Credentials } from "../../security/live/credentials.ts";
import type { Security } from "../../security/security.ts";
import type { WorkerOptions } from "./options.ts";
import { TaskCredentials } from "../actors/task_credentials.ts";

/** The credentials for a worker's own connections, and for connections that its tasks open. */
export class WorkerCredentials implements AsyncDisposable {
  /** Options for the worker's own connections. */
  readonly commOptions: CommOptions;
  /** Keeps the worker's own certificates up to date. */
  readonly own: Credentials;
  /** Options for connections that tasks open. */
  readonly ofTasks: TaskCredentials;

  private constructor(commOptions: CommOptions, ofTasks: TaskCredentials) {
    this.commOptions = commOptions;
    this.own = new Credentials(commOptions.context);
    this.ofTasks = ofTasks;
  }

  /**
   * Loads the credentials that `options` name.
   *
   * @throws {SecurityError | ConfigError} If `security`, a setting or a file is invalid.
   */
  static async load(options: WorkerOptions): Promise<WorkerCredentials> {
    const { security, schedulerSni } = options;
    const config = configOf(options.config);
    const commOptions = {
      ...await loadCommOptions(security, "worker", config),
      schedulerSni,
      route: new SchedulerRoute(),
    };
    return new WorkerCredentials(commOptions, new TaskCredentials(security, config, commOptions));
  }

  /** As {@linkcode Credentials.reload}. */
  async reload(security: Security | undefined): Promise<void> {
    await this.own.reload(security);
    await this.ofTasks.reload(security);
  }

  /** Stops watching the certificate files. */
  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.own.close(), this.ofTasks[Symbol.asyncDispose]()]);
  }
}
