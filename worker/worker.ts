/**
 * The public `Worker` class. The implementation is in `worker/reconnecting_worker.ts` and
 * `worker/worker_shell.ts`.
 */

import { withAbsoluteFiles } from "../security/absolute_files.ts";
import { wrongArgument } from "../internal/errors.ts";
import { showAs } from "../internal/inspect.ts";
import { applyErrorLength } from "../comm/core/settings.ts";
import { announceConfig, configOf } from "../runtime/config/load.ts";
import type { DeadlineOptions } from "../internal/async/deadline.ts";
import { SIGNAL, TIMEOUT } from "../internal/options/validators.ts";
import { described } from "../internal/options/described.ts";
import {
  checkArgument,
  checkOptions,
  listFrom,
  type Validators,
  withAbsolutePaths,
} from "../runtime/options/options.ts";
import { needsDeno } from "../internal/js_runtime_compat.ts";
import type { Address } from "../protocol/messages/types/field_validators.ts";
import { type CamelCased, camelCased } from "../protocol/messages/monitoring/camel_case.ts";
import type { ConnectionInfo, SecurityFacts } from "../protocol/messages/monitoring/cluster_info.ts";
import { whileSeeding } from "../security/live/tls_warm_up.ts";
import type { Security } from "../security/security.ts";
import { SCHEDULER } from "../protocol/messages/types/name_validators.ts";
import { WORKER_OPTIONS, type WorkerOptions } from "./driver/options.ts";
import type { ReconnectingWorker } from "./reconnecting_worker.ts";

export type { WorkerOptions } from "./driver/options.ts";

const LEAVING: Validators<DeadlineOptions> = { signal: SIGNAL, timeout: TIMEOUT };

/** The implementation, loaded by the first `Worker.start`, because most importers never start a worker. */
let loaded: typeof import("./reconnecting_worker.ts") | undefined;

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
   * Resolves when the worker has closed at the request of `close` or of its scheduler. Rejects if it failed.
   * If the connection to the scheduler breaks, the worker drops its tasks and results, and tries to register
   * as a new worker for `deathTimeout` (default: 30 s). If the scheduler has a journal, the worker keeps
   * them instead, and waits for five minutes by default. If no scheduler answers, this promise rejects with a
   * {@linkcode DistributedError} whose `code` is `"SCHEDULER_LOST"`. A worker that joined by token also ends
   * with `"CERTIFICATE_REVOKED"`, and with `"CERTIFICATE_EXPIRED"` if it could not renew in time.
   */
  readonly finished: Promise<void>;
  readonly #worker: ReconnectingWorker;

  private constructor(worker: ReconnectingWorker) {
    this.#worker = worker;
    this.finished = worker.finished;
  }

  /**
   * Starts a worker and registers it with the scheduler at `address`.
   *
   * @param address The scheduler's address, such as `"tls://10.0.0.5:8786"`. Default: the address in
   * the token (`join`) or in `schedulerFile`, else the setting `scheduler-address`.
   * @throws {CommAuthError} If one side rejects the other's certificate.
   * @throws {TimeoutError} If no scheduler answered within `deathTimeout`.
   * @throws {SecurityError} If the certificates are unusable, or `requireEncryption` forbids plain text.
   * @throws {DistributedError} With code `"PLAIN_TEXT"`, if connections to other machines would be
   * unencrypted and that was not requested explicitly.
   */
  static async start(address?: string, options: WorkerOptions = {}): Promise<Worker> {
    if (address !== undefined) checkArgument("Worker.start", "address", address, SCHEDULER);
    checkOptions("Worker.start", options, WORKER_OPTIONS);
    needsDeno("Worker.start");
    const config = configOf(options.config);
    announceConfig(config, "worker");
    applyErrorLength(config);
    const all = { ...withAbsolutePaths(options, WORKER_OPTIONS), config };
    loaded = await whileSeeding(import("./reconnecting_worker.ts"), all.security, config);
    return new Worker(await loaded.ReconnectingWorker.start(address, all));
  }

  /**
   * Address that peers connect to, such as `tls://10.0.0.6:40113`. It can change when the worker registers
   * again.
   */
  get address(): Address {
    return this.#worker.shell.address;
  }

  /** The worker's name, unique in the cluster. */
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

  /** Describes the worker's open connections. */
  links(): ConnectionInfo[] {
    return this.#worker.shell.links();
  }

  /**
   * Copies the results of `workers` to other workers, then closes `workers`, which must belong to one
   * cluster. They are closed even if the copying fails or no other worker can take the results, and closing
   * one of them cuts the copying short. None of these cases rejects the promise.
   *
   * @param options A timeout or abort signal for the copying.
   */
  static async closeGracefully(workers: readonly Worker[], options?: DeadlineOptions): Promise<void> {
    const what = "Worker.closeGracefully";
    checkOptions(what, options, LEAVING);
    const leaving = listFrom(what, "an array of Workers", workers).map((worker) => {
      if (worker instanceof Worker) return worker.#worker;
      throw wrongArgument(`${what} takes Workers, and was given ${described(worker)}`);
    });
    await loaded?.ReconnectingWorker.closeGracefully(leaving, options); // if not loaded, no worker exists
  }

  /**
   * Describes the worker's and its peers' certificates, and counts rejected peers; `undefined` without TLS.
   */
  security(): CamelCased<SecurityFacts> | undefined {
    return camelCased(this.#worker.shell.security());
  }

  /**
   * Reloads certificates, keys and revocation lists. New connections use the new contents, and connections to
   * peers that are no longer trusted are closed. Changed files are also picked up without this call, within
   * seconds.
   *
   * @param security Replaces the `Security` given at the start. Default: the same one, with its files read
   * again.
   * @throws {SecurityError} If a file is unusable; the old contents then stay in use. If only the certificate
   * for tasks is unusable, the worker's own certificate is still reloaded.
   */
  reloadSecurity(security?: Security): Promise<void> {
    return this.#worker.reloadSecurity(withAbsoluteFiles(security));
  }

  /** Leaves the cluster and closes the worker, without waiting for running tasks. Idempotent. */
  close(): Promise<void> {
    return this.#worker.close();
  }

  /** Same as {@linkcode Worker.close}. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

showAs(Worker.prototype, ({ name, address }) => ({ name, address }));
