/**
 * The certificates of a worker. They outlive its registrations, so that they are also kept up to date while
 * it looks for a scheduler.
 *
 * @module
 */

import type { LinkOptions } from "../../comm/core/link_options.ts";
import { SchedulerRoute } from "../../comm/core/scheduler_route.ts";
import { linkOptions } from "../../comm/core/secure.ts";
import { currentConfig } from "../../runtime/config/load.ts";
import { Credentials } from "../../security/live/credentials.ts";
import type { Security } from "../../security/security.ts";
import type { WorkerOptions } from "./options.ts";
import { ClientLinks } from "../actors/task_links.ts";

/** What a worker shows on its own links, and on those of its tasks. */
export class WorkerCredentials implements AsyncDisposable {
  /** Options of its own links. */
  readonly links: LinkOptions;
  /** Keeps their certificates up to date. */
  readonly own: Credentials;
  /** Options of the links of its tasks. */
  readonly ofTasks: ClientLinks;

  private constructor(links: LinkOptions, ofTasks: ClientLinks) {
    this.links = links;
    this.own = new Credentials(links.context);
    this.ofTasks = ofTasks;
  }

  /** @throws {SecurityError | ConfigError} If the record, a setting, or a file can't be used. */
  static async load(options: WorkerOptions): Promise<WorkerCredentials> {
    const { security, schedulerSni, config = currentConfig() } = options;
    const links = {
      ...await linkOptions(security, "worker", config),
      schedulerSni,
      route: new SchedulerRoute(),
    };
    return new WorkerCredentials(links, new ClientLinks(security, config, links));
  }

  /** As {@linkcode Credentials.reload}. */
  async reload(security: Security | undefined): Promise<void> {
    await this.own.reload(security);
    await this.ofTasks.reload(security);
  }

  /** Stops checking files. */
  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.own.close(), this.ofTasks[Symbol.asyncDispose]()]);
  }
}
