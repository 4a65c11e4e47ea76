/** The public `Scheduler`; the implementation is its shell (`scheduler_server.ts`). */

import { withAbsoluteFiles } from "../security/absolute_files.ts";
import { configOf } from "../runtime/config/load.ts";
import { showAs } from "../internal/inspect.ts";
import { BOOLEAN, FINITE } from "../internal/options/validators.ts";
import { checkOptions, type Validators, withAbsolutePaths } from "../runtime/options/options.ts";
import { needsDeno } from "../internal/js_runtime_compat.ts";
import type { Address } from "../protocol/messages/types/field_validators.ts";
import { type CamelCased, camelCased } from "../protocol/messages/monitoring/camel_case.ts";
import type {
  ConnectionInfo,
  SchedulerIdentity,
  WorkerIdentity,
} from "../protocol/messages/monitoring/cluster_info.ts";
import { ANY_PLACES, REASON, WORKER_COUNT } from "../protocol/messages/types/name_validators.ts";
import { whileSeeding } from "../security/live/tls_warm_up.ts";
import type { Security } from "../security/security.ts";
import { identities } from "./handlers/identity.ts";
import { SCHEDULER_OPTIONS, type SchedulerOptions } from "./driver/options.ts";
import type { SchedulerServer } from "./scheduler_server.ts";
import type { RetireOptions } from "./state/model/stimulus.ts";

export type { SchedulerOptions } from "./driver/options.ts";
export type { DownscaleOptions, RetireOptions } from "./state/model/stimulus.ts";

const RETIRE_OPTIONS: Validators<RetireOptions> = {
  workers: ANY_PLACES,
  names: ANY_PLACES,
  n: WORKER_COUNT,
  target: WORKER_COUNT,
  minimum: WORKER_COUNT,
  memoryRatio: FINITE,
  closeWorkers: BOOLEAN,
  remove: BOOLEAN,
  stimulusId: REASON,
};

/**
 * Assigns tasks to workers. Source: https://distributed.dask.org/en/stable/scheduling-state.html
 *
 * ```ts
 * import { Scheduler, Security } from "jsr:@dask/distributed";
 *
 * const security = await Security.temporary();
 * await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, security });
 * console.log(scheduler.address); // tls://127.0.0.1:…
 * ```
 */
export class Scheduler implements AsyncDisposable {
  readonly #shell: SchedulerServer;

  private constructor(shell: SchedulerServer) {
    this.#shell = shell;
  }

  /**
   * Starts a scheduler.
   *
   * @throws {SecurityError} If certificates can't be used, or `requireEncryption` forbids plain text.
   * @throws {Deno.errors.AddrInUse} If the port is taken.
   * @throws {DistributedError} With a code that starts with `JOURNAL_`, if the journal can't be used.
   */
  static async start(options: SchedulerOptions = {}): Promise<Scheduler> {
    checkOptions("Scheduler.start", options, SCHEDULER_OPTIONS);
    needsDeno("Scheduler.start");
    const all = { ...withAbsolutePaths(options, SCHEDULER_OPTIONS), config: configOf(options.config) };
    // Loaded lazily, because most programs that import this package start no scheduler.
    const { SchedulerServer } = await whileSeeding(import("./scheduler_server.ts"), all.security, all.config);
    return new Scheduler(await SchedulerServer.start(all));
  }

  /** Unique id of the form `Scheduler-<uuid>`. */
  get id(): string {
    return this.#shell.id;
  }

  /** Resolves when the scheduler has closed, by `close` or by itself; rejects if it failed. */
  get finished(): Promise<void> {
    return this.#shell.finished;
  }

  /** Contact address, such as `tls://10.0.0.5:8786`. */
  get address(): Address {
    return this.#shell.address;
  }

  /** URL of the dashboard, such as `https://10.0.0.5:8787/status`; undefined if there is none. */
  get dashboardLink(): string | undefined {
    return this.#shell.dashboardLink;
  }

  /** Returns information about the scheduler and its workers, as the operation `identity` does. */
  identity(): CamelCased<SchedulerIdentity> {
    return camelCased(this.#shell.identity());
  }

  /** Lists the scheduler's open connections. */
  links(): ConnectionInfo[] {
    return this.#shell.links();
  }

  /**
   * Moves the results of workers to other workers, so that none is lost, and then removes the workers.
   *
   * @returns The workers that were retired, by address. A worker whose results no other worker can hold keeps
   * running.
   * @throws {TypeError} If the options contradict each other.
   */
  async retireWorkers(
    options: RetireOptions,
  ): Promise<Record<Address, CamelCased<WorkerIdentity>>> {
    checkOptions("Scheduler.retireWorkers", options, RETIRE_OPTIONS);
    const retired = Object.entries(identities(await this.#shell.retireWorkers(options)));
    return Object.fromEntries(retired.map(([address, worker]) => [address, camelCased(worker)]));
  }

  /**
   * Reloads certificates, keys and revocation lists. New connections use the new contents; connections to
   * peers that are no longer trusted are closed. Changed files are also detected without this call, within
   * seconds.
   *
   * @param security Replaces the `Security` that was given at start-up. Default: reload the files of that
   * one.
   * @throws {SecurityError} If a file can't be used; the old contents stay in use.
   */
  reloadSecurity(security?: Security): Promise<void> {
    return this.#shell.reloadSecurity(withAbsoluteFiles(security));
  }

  /**
   * Closes the scheduler, and tells clients and workers to close. With a journal, they wait for the next
   * scheduler instead; `Client.shutdown` ends them too. Idempotent.
   */
  close(): Promise<void> {
    return this.#shell.close();
  }

  /** Same as {@linkcode Scheduler.close}. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

showAs(Scheduler.prototype, ({ id, address }) => ({ id, address }));
