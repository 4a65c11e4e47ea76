/** The public `Nanny` class. The implementation is in `worker/nanny/nanny_shell.ts`. */

import { withAbsoluteFiles } from "../../security/absolute_files.ts";
import { applyErrorLength } from "../../comm/core/settings.ts";
import { announceConfig, configOf } from "../../runtime/config/load.ts";
import { Deadline } from "../../internal/async/deadline.ts";
import { TimeoutError, wrongArgument } from "../../internal/errors.ts";
import { showAs } from "../../internal/inspect.ts";
import { described } from "../../internal/options/described.ts";
import { checkArgument, checkOptions, listFrom, withAbsolutePaths } from "../../runtime/options/options.ts";
import { needsDeno } from "../../internal/js_runtime_compat.ts";
import { WAIT_OPTIONS, type WaitOptions } from "../../runtime/options/wait_options.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { SCHEDULER } from "../../protocol/messages/types/name_validators.ts";
import { whileSeeding } from "../../security/live/tls_warm_up.ts";
import type { Security } from "../../security/security.ts";
import { lifetimeOf } from "../registration/lifetime.ts";
import { WaitingProcess } from "./launch.ts";
import { NANNY_OPTIONS, type NannyOptions, supervisorOptions } from "./options.ts";
import type { NannyShell } from "./nanny_shell.ts";

export type { NannyOptions } from "./options.ts";

/**
 * The module that implements the nanny. The first `Nanny.start` loads it while the worker process is
 * starting.
 */
let loaded: typeof import("./nanny_shell.ts") | undefined;

/**
 * Runs a worker in a child process, and restarts it when it dies, hangs or uses too much memory. Needs
 * `--allow-run`. Source: https://distributed.dask.org/en/stable/worker.html#nanny
 *
 * ```ts
 * // needs --allow-run
 * import { Client, Nanny, Scheduler, Security } from "jsr:@dask/distributed";
 *
 * const security = await Security.temporary();
 * await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, security });
 * await using nanny = await Nanny.start(scheduler.address, { name: "alice", nthreads: 1, security });
 * await using client = await Client.connect(scheduler.address, { security });
 * console.log(await client.submit((x: number) => x + 1, 1).result(), nanny.pid !== Deno.pid); // 2 true
 * ```
 */
export class Nanny implements AsyncDisposable {
  readonly #shell: NannyShell;

  private constructor(shell: NannyShell) {
    this.#shell = shell;
  }

  /**
   * Starts a worker in a child process, and waits until it has registered with the scheduler at `address`.
   *
   * @param address The scheduler's address, such as `"tls://10.0.0.5:8786"`. Default: the address in
   * the token (`join`) or in `schedulerFile`, else the setting `scheduler-address`.
   * @throws {DistributedError} With code `"PROCESS"` or `"PERMISSION"`, if the nanny cannot spawn processes
   * or give them the permissions they need; with `"WORKER_FAILED"`, if the worker could not start.
   * @throws {CommAuthError} If either side rejects the other's certificate.
   * @throws {TimeoutError} If no scheduler answered within `deathTimeout`.
   */
  static async start(address?: string, options: NannyOptions = {}): Promise<Nanny> {
    if (address !== undefined) checkArgument("Nanny.start", "address", address, SCHEDULER);
    checkOptions("Nanny.start", options, NANNY_OPTIONS);
    needsDeno("Nanny.start");
    const config = configOf(options.config);
    announceConfig(config, "worker");
    return new Nanny(await startNanny(address, { ...withAbsolutePaths(options, NANNY_OPTIONS), config }));
  }

  /**
   * Resolves when the nanny has closed because it, or its worker, was asked to. Rejects if the worker could
   * not be restarted (code `"WORKER_FAILED"`), or lost its scheduler (`"SCHEDULER_LOST"`), and
   * if a token's certificate is revoked (`"CERTIFICATE_REVOKED"`) or expires (`"CERTIFICATE_EXPIRED"`).
   */
  get finished(): Promise<void> {
    return this.#shell.finished;
  }

  /** Address at which the nanny answers requests of its scheduler. */
  get address(): Address {
    return this.#shell.address;
  }

  /** Address of the worker; null while no worker is running. */
  get workerAddress(): Address | null {
    return this.#shell.workerAddress;
  }

  /** Name of the worker. */
  get name(): string {
    return this.#shell.name;
  }

  /** Process ID of the worker; undefined while there is no process. */
  get pid(): number | undefined {
    return this.#shell.pid;
  }

  /**
   * Stops the worker's process, and waits until its replacement has registered. Results that only this worker
   * holds are lost, and are recomputed.
   *
   * @throws {TimeoutError} If `timeout` expires first. The restart continues.
   */
  async restart(options?: WaitOptions): Promise<void> {
    checkOptions("Nanny.restart", options, WAIT_OPTIONS);
    const tooLate = (ms: number) => new TimeoutError(`The worker did not restart within ${ms / 1000} s`);
    using deadline = new Deadline(options, tooLate);
    await this.#shell.restart("nanny-restart", deadline.signal);
  }

  /**
   * Reloads certificates, keys and revocation lists in the nanny and its worker; see `Worker.reloadSecurity`.
   *
   * @param security Replaces the `Security` given at the start. Default: the same one, with its files read
   * again.
   * @throws {SecurityError} If a file is unusable; the old contents then stay in use.
   */
  reloadSecurity(security?: Security): Promise<void> {
    return this.#shell.reloadSecurity(withAbsoluteFiles(security));
  }

  /**
   * Spends up to 10 seconds moving the results of these nannies' workers to other workers, then closes the
   * workers and the nannies. All `nannies` must belong to one cluster.
   */
  static async closeGracefully(nannies: readonly Nanny[]): Promise<void> {
    const what = "Nanny.closeGracefully";
    const leaving = listFrom(what, "an array of Nannies", nannies).map((nanny) => {
      if (nanny instanceof Nanny) return nanny.#shell;
      throw wrongArgument(`${what} takes Nannies, and was given ${described(nanny)}`);
    });
    await loaded?.NannyShell.closeGracefully(leaving); // if not loaded, no nanny exists
  }

  /** Closes the worker and the nanny. Idempotent. */
  close(): Promise<void> {
    return this.#shell.close();
  }

  /** Same as {@linkcode Nanny.close}. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

showAs(Nanny.prototype, ({ name, workerAddress, pid }) => ({ name, worker: workerAddress, pid }));

/**
 * Like {@linkcode Nanny.start}, for options that are already validated. It does not configure this process's
 * logging, because the log levels that a cluster gives its nannies are meant for their worker processes.
 *
 * @param ahead A process that was spawned with these options before the scheduler was known. It is killed if
 * it is not used.
 */
export async function startNanny(
  address: string | undefined,
  given: NannyOptions,
  ahead?: WaitingProcess,
): Promise<NannyShell> {
  const config = configOf(given.config);
  const options = { ...given, config };
  // These calls only validate the options, so that errors are thrown before a process is spawned.
  lifetimeOf(options, config);
  supervisorOptions(options, config);
  applyErrorLength(config);
  await using first = ahead ?? await WaitingProcess.start(address, options, config);
  loaded = await whileSeeding(import("./nanny_shell.ts"), options.security, config);
  return await loaded.NannyShell.start(address, options, first);
}
