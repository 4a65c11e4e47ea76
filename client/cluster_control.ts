/**
 * What a program does with a cluster as a whole: its workers, and all that they have.
 *
 * @module
 */

import { messageOf, outOfRange, TimeoutError, wrongArgument } from "../internal/errors.ts";
import { type Kind, oneOf } from "../internal/options/kinds.ts";
import { checkArgument, checkOptions, type Kinds } from "../internal/options/options.ts";
import { WAIT_OPTIONS, type WaitOptions } from "../internal/options/wait_options.ts";
import type { Address } from "../protocol/messages/types/common.ts";
import { ANY_PLACES, WORKER_COUNT } from "../protocol/messages/types/names.ts";
import { SCHEDULER_OPERATIONS } from "../protocol/messages/requests/scheduler_operations.ts";
import { RpcError } from "../comm/rpc/errors.ts";
import { Coordinator } from "./coordinator.ts";
import {
  type ClusterPlugin,
  registerPlugin,
  type RegisterPluginOptions,
  unregisterPlugin,
} from "./plugins.ts";
import type { Session } from "./session/session.ts";
import { askWithin, withPatience } from "./shared/host.ts";

/**
 * Which workers {@linkcode Client.retireWorkers} retires: by address, by name, or the `n` workers that are
 * cheapest to lose.
 */
export type RetireWorkersOptions =
  | { readonly workers: readonly string[] }
  | { readonly names: readonly string[] }
  | { readonly n: number };

/** Default time-out of restarts. */
const RESTART_TIMEOUT = "30s";

/** What {@linkcode Client.memoryManager} is told. */
export type MemoryManagerOrder = "start" | "stop" | "run_once" | "running";

const ORDER: Kind = oneOf("start", "stop", "run_once", "running");

const WHICH: Kinds<RetireWorkersOptions> = {
  workers: ANY_PLACES,
  names: ANY_PLACES,
  n: WORKER_COUNT,
};

/**
 * What a program does with a cluster as a whole. Each {@linkcode Client} has these methods.
 *
 * ```ts
 * import { Client, type ClusterControl } from "jsr:@dask/distributed";
 *
 * const startAfresh = async (cluster: ClusterControl) => {
 *   await cluster.restart();
 *   await cluster.waitForWorkers(1);
 * };
 * await using client = await Client.connect();
 * await startAfresh(client);
 * ```
 */
export abstract class ClusterControl extends Coordinator {
  readonly #session: Session;

  /** Made by `Client.connect`. */
  protected constructor(session: object) {
    super(session);
    this.#session = session as Session;
  }

  /**
   * Waits until at least `count` workers are running.
   *
   * @throws {TimeoutError} If `timeout` passes first.
   */
  async waitForWorkers(count: number, options?: WaitOptions): Promise<void> {
    checkArgument("Client.waitForWorkers", "count", count, WORKER_COUNT);
    checkOptions("Client.waitForWorkers", options, WAIT_OPTIONS);
    await this.#session.runningWorkers(count, null, options);
  }

  /**
   * Copies workers' results to other workers, then closes the workers, so that no result is lost. Returns the
   * addresses of the workers that were closed. A worker whose results no other worker can hold keeps running.
   * Running tasks are not waited for: they run again on another worker.
   *
   * @throws {TimeoutError} If `timeout` passes first; the scheduler continues with it.
   */
  async retireWorkers(which: RetireWorkersOptions, options?: WaitOptions): Promise<Address[]> {
    checkWhich(which);
    checkOptions("Client.retireWorkers", options, WAIT_OPTIONS);
    const retired = await this.#session.ask(
      SCHEDULER_OPERATIONS.retire_workers,
      { ...which, close_workers: true },
      options,
      "retire_workers",
    );
    return Object.keys(retired) as Address[];
  }

  /**
   * Restarts workers, which loses their results; these are computed again. Returns what became of each, by
   * its address: `"OK"`, `"timed out"` if it is not back in time, or `"removed"` for a Python worker without
   * a nanny, which is closed.
   *
   * @param workers Addresses or names.
   * @param options `timeout` limits the wait for nannies and their new workers. Default: 30 s.
   * @throws {RangeError} If the scheduler does not know one of them; then none is restarted.
   */
  async restartWorkers(workers: readonly string[], options?: WaitOptions): Promise<Record<Address, string>> {
    checkArgument("Client.restartWorkers", "workers", workers, ANY_PLACES);
    checkOptions("Client.restartWorkers", options, WAIT_OPTIONS);
    const limits = { ...options, timeout: options?.timeout ?? RESTART_TIMEOUT };
    const request = {
      ...{
        workers: await this.#addressesToRestart(workers, limits),
        wait_for_workers: true,
        on_error: "return",
      } as const,
      ...this.#cause("restart-workers"),
    };
    const { restart_workers: operation } = SCHEDULER_OPERATIONS;
    const outcomes = await askWithin(this.#session, operation, request, limits, "workers to restart");
    return { ...outcomes } as Record<Address, string>;
  }

  /** Schedulers pass over workers that they don't know, and Dask's own knows no names here. */
  async #addressesToRestart(workers: readonly string[], limits: WaitOptions): Promise<string[]> {
    const { identity } = SCHEDULER_OPERATIONS;
    const info = await this.#session.ask(identity, { n_workers: -1 }, withPatience(limits), "identity");
    const addresses = new Map<string, string>();
    for (const [address, { name }] of Object.entries(info.workers)) addresses.set(String(name), address);
    return workers.map((worker) => {
      const address = Object.hasOwn(info.workers, worker) ? worker : addresses.get(worker);
      if (address !== undefined) return address;
      throw outOfRange(
        `Cannot restart workers: the scheduler has no worker "${worker}". Give addresses or names that ` +
          `client.schedulerInfo() lists`,
      );
    });
  }

  /**
   * Starts or stops the active memory manager, which drops needless copies of results, or has it look once.
   * Returns whether it runs.
   */
  async memoryManager(order: MemoryManagerOrder = "running", options?: WaitOptions): Promise<boolean> {
    checkArgument("Client.memoryManager", "order", order, ORDER);
    checkOptions("Client.memoryManager", options, WAIT_OPTIONS);
    const { amm_handler: operation } = SCHEDULER_OPERATIONS;
    if (order !== "running") await this.#session.ask(operation, { method: order }, options, "amm_handler");
    return await this.#session.ask(operation, { method: "running" }, options, "amm_handler") === true;
  }

  /**
   * Gives a plugin to all workers or nannies, also those that join later. It takes the place of one with the
   * same name. Source: https://distributed.dask.org/en/stable/api.html#distributed.Client.register_plugin
   *
   * @throws {DistributedError} With code `"PLUGIN"`, if it failed to set up; the message says where.
   */
  registerPlugin(plugin: ClusterPlugin, options?: RegisterPluginOptions): Promise<void> {
    return registerPlugin(this.#session, plugin, options);
  }

  /** Removes a plugin from all workers or nannies. Rejects if there is none of this name. */
  unregisterPlugin(plugin: Pick<ClusterPlugin, "kind" | "name">, options?: WaitOptions): Promise<void> {
    return unregisterPlugin(this.#session, plugin, options);
  }

  /**
   * Cancels all tasks of all clients and restarts all workers, which lose their results. Waits until the
   * workers are back. Python workers without a nanny are closed, and only come back if something else starts
   * them. A worker without a fixed port gets a new address, which is also its name unless it was given one.
   * Source: https://distributed.dask.org/en/stable/api.html#distributed.Client.restart
   *
   * @throws {TimeoutError} If they are not back within `timeout`, 30 s by default. It names those that were
   * closed.
   */
  async restart(options?: WaitOptions): Promise<void> {
    checkOptions("Client.restart", options, WAIT_OPTIONS);
    const limits = { ...options, timeout: options?.timeout ?? RESTART_TIMEOUT };
    const request = { wait_for_workers: true, ...this.#cause("restart") };
    // The request goes by another link than the graphs. What was submitted before must be there to be
    // cancelled.
    void this.#session.cancel([]);
    await this.#session.waitFor([], limits);
    try {
      await askWithin(this.#session, SCHEDULER_OPERATIONS.restart, request, limits, "all workers to restart");
      // The report of Dask's own scheduler cancels all Futures, so it must come before new ones are made.
      if (this.#session.isPython) await this.#session.caughtUp(limits);
    } catch (error) {
      const cause = error instanceof TimeoutError ? error.cause : undefined;
      if (!(cause instanceof RpcError)) throw error;
      // The scheduler knows who is missing.
      throw new TimeoutError(`${messageOf(error)}: ${cause.remote.message}`, { cause });
    }
  }

  /** Dask's own scheduler wants to know what caused a request. */
  #cause(what: string): { readonly stimulus_id: string } {
    return { stimulus_id: `${what}-by-${this.#session.id}` };
  }
}

/** @throws {TypeError} If it does not say in exactly one way which workers are meant. */
function checkWhich(which: RetireWorkersOptions): void {
  checkOptions("Client.retireWorkers", which, WHICH);
  const given = Object.values(which ?? {}).filter((value) => value !== undefined);
  if (given.length === 1) return;
  throw wrongArgument(
    `Client.retireWorkers needs one of ${Object.keys(WHICH).join(", ")}, and got ${given.length || "none"}`,
  );
}
