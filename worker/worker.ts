/**
 * The worker as programs see it. How it runs is in `worker/shell.ts`.
 *
 * @module
 */

import { messageOf, wrongArgument } from "../internal/errors.ts";
import { showAs } from "../internal/inspect.ts";
import { applyErrorLength } from "../comm/core/settings.ts";
import { announceConfig, currentConfig } from "../runtime/config/load.ts";
import { getLogger } from "../runtime/config/logging.ts";
import type { DeadlineOptions } from "../internal/async/deadline.ts";
import { SIGNAL, TIMEOUT } from "../internal/options/kinds.ts";
import { checkArgument, checkOptions, described, type Kinds, listFrom } from "../internal/options/options.ts";
import { needsDeno } from "../internal/runtime.ts";
import type { Address } from "../protocol/messages/types/common.ts";
import { camelCased, type WithDeprecatedFields } from "../protocol/messages/types/camel_case.ts";
import type { LinkFacts, SecurityFacts } from "../protocol/messages/types/facts.ts";
import { whileSeeding } from "../security/live/seeding.ts";
import type { Security } from "../security/security.ts";
import { SCHEDULER } from "../protocol/messages/types/names.ts";
import { WORKER_OPTIONS, type WorkerOptions } from "./driver/options.ts";
import type { RejoiningWorker } from "./rejoining.ts";

export type { WorkerOptions } from "./driver/options.ts";

const LEAVING: Kinds<DeadlineOptions> = { signal: SIGNAL, timeout: TIMEOUT };

/** What runs workers. The first start loads it: most programs that import this package start none. */
let loaded: typeof import("./rejoining.ts") | undefined;

/**
 * Runs tasks in threads and keeps their results. Source: https://distributed.dask.org/en/stable/worker.html
 *
 * ```ts
 * import { Scheduler, Security, Worker } from "jsr:@dask/distributed";
 *
 * const security = await Security.temporary();
 * await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, security });
 * await using worker = await Worker.start(scheduler.address, { name: "alice", nthreads: 1, security });
 * console.log(worker.name, worker.address); // alice tls://127.0.0.1:…
 * ```
 */
export class Worker implements AsyncDisposable {
  /**
   * Resolves when the worker has ended because it was told to: by `close`, or by its scheduler. Rejects if it
   * failed. If the link to the scheduler breaks, the worker drops its tasks and results, and tries to
   * register as a new worker for `deathTimeout`, or 30 s if there is none. Then this rejects with a
   * {@linkcode DistributedError} whose `code` is `"SCHEDULER_LOST"`.
   */
  readonly finished: Promise<void>;
  readonly #worker: RejoiningWorker;

  private constructor(worker: RejoiningWorker) {
    this.#worker = worker;
    this.finished = worker.finished;
  }

  /**
   * Starts a worker and registers it with the scheduler at `address`.
   *
   * @param address The scheduler's address, such as `"tls://10.0.0.5:8786"`. Default: the address in
   * `schedulerFile`, else the setting `scheduler-address`.
   * @throws {CommAuthError} If one side refuses the other's certificate.
   * @throws {TimeoutError} If no scheduler answered within `deathTimeout`.
   * @throws {SecurityError} If certificates can't be used, or `requireEncryption` forbids plain text.
   * @throws {DistributedError} With code `"PLAIN_TEXT"`, if it would use plain text with other machines, and
   * nobody asked for that by name.
   */
  static async start(address?: string, options: WorkerOptions = {}): Promise<Worker> {
    if (address !== undefined) checkArgument("Worker.start", "address", address, SCHEDULER);
    checkOptions("Worker.start", options, WORKER_OPTIONS);
    needsDeno("Worker.start");
    const { config = currentConfig() } = options;
    announceConfig(config, "worker");
    applyErrorLength(config);
    const all = { ...options, config };
    loaded = await whileSeeding(import("./rejoining.ts"), all.security, config);
    return new Worker(await loaded.RejoiningWorker.start(address, all));
  }

  /**
   * Address that peers connect to, such as `tls://10.0.0.6:40113`. It can change when the worker registers
   * again.
   */
  get address(): Address {
    return this.#worker.shell.address;
  }

  /** Unique in the cluster. */
  get name(): string {
    return this.#worker.shell.name;
  }

  /** Number of threads. */
  get nthreads(): number {
    return this.#worker.shell.nthreads;
  }

  /** Address of the scheduler, as it was given. */
  get schedulerAddress(): Address {
    return this.#worker.shell.schedulerAddress;
  }

  /** Open links of this worker. */
  links(): LinkFacts[] {
    return this.#worker.shell.links();
  }

  /**
   * Has the results of `workers`, which are of one cluster, copied to other workers, then closes them. Closes
   * them anyway if that fails, if no other worker can take the results, and as soon as one of them is closed.
   * Does not reject for these reasons.
   *
   * @param options Limits the copying.
   */
  static async closeGracefully(workers: readonly Worker[], options?: DeadlineOptions): Promise<void> {
    const what = "Worker.closeGracefully";
    checkOptions(what, options, LEAVING);
    const leaving = listFrom(what, "an array of Workers", workers).map((worker) => {
      if (worker instanceof Worker) return worker.#worker;
      throw wrongArgument(`${what} takes Workers, and was given ${described(worker)}`);
    });
    await loaded?.RejoiningWorker.closeGracefully(leaving, options); // if it is not loaded, there are none
  }

  /**
   * Facts about its certificates and those of its peers, and the number of refused peers; nothing without
   * TLS.
   */
  security(): WithDeprecatedFields<SecurityFacts> | undefined {
    return camelCased(this.#worker.shell.security());
  }

  /**
   * Reads certificates, keys and revocation lists again. New links use the new contents; links to peers that
   * are no longer trusted are closed. Changed files are also noticed without this call, within seconds.
   *
   * @param security Replaces the record that was given at the start. Default: that record, with its files as
   * they are now.
   * @throws {SecurityError} If a file can't be used; the old contents stay in use. But a fault in the
   * certificate of its tasks does not hold up the worker's own reload: only links of tasks keep the old ones.
   */
  reloadSecurity(security?: Security): Promise<void> {
    return this.#worker.reloadSecurity(security);
  }

  /** Leaves the cluster and ends, without waiting for running tasks. Idempotent. */
  close(): Promise<void> {
    return this.#worker.close();
  }

  /**
   * Starts {@linkcode Worker.close} and returns at once. A failure is logged.
   *
   * @deprecated Use {@linkcode Worker.close}.
   */
  closeSoon(): void {
    this.close().catch((error) =>
      getLogger("distributed.worker").error(`Closing failed: ${messageOf(error)}`)
    );
  }

  /** Same as {@linkcode Worker.close}. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

showAs(Worker.prototype, ({ name, address }) => ({ name, address }));
