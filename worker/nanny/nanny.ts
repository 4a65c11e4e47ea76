/**
 * The nanny as programs see it. How it runs is in `worker/nanny/shell.ts`.
 *
 * @module
 */

import { applyErrorLength } from "../../comm/core/settings.ts";
import { announceConfig, currentConfig } from "../../runtime/config/load.ts";
import { Deadline } from "../../internal/async/deadline.ts";
import { TimeoutError, wrongArgument } from "../../internal/errors.ts";
import { showAs } from "../../internal/inspect.ts";
import { checkArgument, checkOptions, described, listFrom } from "../../internal/options/options.ts";
import { needsDeno } from "../../internal/runtime.ts";
import { WAIT_OPTIONS, type WaitOptions } from "../../internal/options/wait_options.ts";
import type { Address } from "../../protocol/messages/types/common.ts";
import { SCHEDULER } from "../../protocol/messages/types/names.ts";
import { whileSeeding } from "../../security/live/seeding.ts";
import type { Security } from "../../security/security.ts";
import { lifetimeOf } from "../registration/lifetime.ts";
import { WaitingProcess } from "./launch.ts";
import { NANNY_OPTIONS, type NannyOptions, supervisorOptions } from "./options.ts";
import type { NannyShell } from "./shell.ts";

export type { NannyOptions } from "./options.ts";

/** The shell. The first start loads it, while the process of its worker loads, too. */
let loaded: typeof import("./shell.ts") | undefined;

/**
 * Runs a worker in a process of its own, and starts another one when it dies, hangs or uses too much memory.
 * It needs `--allow-run`. Source: https://distributed.dask.org/en/stable/worker.html#nanny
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
   * Starts a worker in a process of its own, and waits until it is registered with the scheduler at
   * `address`.
   *
   * @param address The scheduler's address, such as `"tls://10.0.0.5:8786"`. Default: the address in
   * `schedulerFile`, else the setting `scheduler-address`.
   * @throws {DistributedError} With code `"PROCESS"` or `"PERMISSION"`, if it may not start processes, or
   * can't give them what they need; with `"WORKER_FAILED"`, if the worker could not start.
   * @throws {CommAuthError} If the scheduler refuses the certificate, or the other way round.
   * @throws {TimeoutError} If no scheduler answered within `deathTimeout`.
   */
  static async start(address?: string, options: NannyOptions = {}): Promise<Nanny> {
    if (address !== undefined) checkArgument("Nanny.start", "address", address, SCHEDULER);
    checkOptions("Nanny.start", options, NANNY_OPTIONS);
    needsDeno("Nanny.start");
    announceConfig(options.config ?? currentConfig(), "worker");
    return new Nanny(await startNanny(address, options));
  }

  /**
   * Resolves when the nanny has ended because it, or its worker, was told to. Rejects if the worker could not
   * start again (code `"WORKER_FAILED"`), or lost its scheduler (`"SCHEDULER_LOST"`).
   */
  get finished(): Promise<void> {
    return this.#shell.finished;
  }

  /** Address at which the nanny answers requests of its scheduler. */
  get address(): Address {
    return this.#shell.address;
  }

  /** Address of its worker; null while there is none. */
  get workerAddress(): Address | null {
    return this.#shell.workerAddress;
  }

  /** Name of the worker. */
  get name(): string {
    return this.#shell.name;
  }

  /** Id of the worker's process; undefined while there is none. */
  get pid(): number | undefined {
    return this.#shell.pid;
  }

  /**
   * Ends the worker's process, and waits until another one is registered. Results that only this worker has
   * are lost, and computed again.
   *
   * @throws {TimeoutError} If `timeout` passes first. The restart goes on.
   */
  async restart(options?: WaitOptions): Promise<void> {
    checkOptions("Nanny.restart", options, WAIT_OPTIONS);
    const tooLate = (ms: number) => new TimeoutError(`The worker was not back within ${ms / 1000} s`);
    using deadline = new Deadline(options, tooLate);
    await this.#shell.restart("nanny-restart", deadline.signal);
  }

  /**
   * Reads certificates, keys and revocation lists again, here and in the worker; see `Worker.reloadSecurity`.
   *
   * @param security Replaces the record that was given at the start. Default: that record, with its files as
   * they are now.
   * @throws {SecurityError} If a file can't be used; the old contents stay in use.
   */
  reloadSecurity(security?: Security): Promise<void> {
    return this.#shell.reloadSecurity(security);
  }

  /**
   * Moves the results of the workers of `nannies`, which are of one cluster, to other workers, for at most 10
   * seconds, then ends these workers and their nannies.
   */
  static async closeGracefully(nannies: readonly Nanny[]): Promise<void> {
    const what = "Nanny.closeGracefully";
    const leaving = listFrom(what, "an array of Nannies", nannies).map((nanny) => {
      if (nanny instanceof Nanny) return nanny.#shell;
      throw wrongArgument(`${what} takes Nannies, and was given ${described(nanny)}`);
    });
    await loaded?.NannyShell.closeGracefully(leaving); // if it is not loaded, there are no nannies
  }

  /** Ends the worker and the nanny. Idempotent. */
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
 * Same as {@linkcode Nanny.start}, for options that were checked. It leaves the log of this program as it is:
 * a cluster gives its nannies levels that are meant for their processes.
 *
 * @param ahead A process that was started with these options before the scheduler was known. It is ended
 * here if it gets no task.
 */
export async function startNanny(
  address: string | undefined,
  given: NannyOptions,
  ahead?: WaitingProcess,
): Promise<NannyShell> {
  const { config = currentConfig() } = given;
  const options = { ...given, config };
  // These refuse before a process is started.
  lifetimeOf(options, config);
  supervisorOptions(options, config);
  applyErrorLength(config);
  await using first = ahead ?? await WaitingProcess.start(address, options, config);
  loaded = await whileSeeding(import("./shell.ts"), options.security, config);
  return await loaded.NannyShell.start(address, options, first);
}
