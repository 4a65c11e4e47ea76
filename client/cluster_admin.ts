/** Administers a cluster from a client: waiting for, retiring and restarting workers. */

import { messageOf, outOfRange, TimeoutError, wrongArgument } from "../internal/errors.ts";
import { oneOf, type Validator } from "../internal/options/validators.ts";
import { checkArgument, checkOptions, type Validators } from "../runtime/options/options.ts";
import { WAIT_OPTIONS, type WaitOptions } from "../runtime/options/wait_options.ts";
import type { Address } from "../protocol/messages/types/field_validators.ts";
import { ANY_PLACES, WORKER_COUNT } from "../protocol/messages/types/name_validators.ts";
import { SCHEDULER_OPERATIONS } from "../protocol/messages/requests/scheduler_operations.ts";
import { RpcError } from "../comm/rpc/errors.ts";
import type { Session } from "./session/session.ts";
import { askWithTimeout, withGracePeriod } from "./shared/requests.ts";

/**
 * Selects the workers for {@linkcode Client.retireWorkers}: by address, by name, or the `n` workers that are
 * cheapest to lose.
 */
export type RetireWorkersOptions =
  | { readonly workers: readonly string[] }
  | { readonly names: readonly string[] }
  | { readonly n: number };

/** Default timeout of restarts. */
const RESTART_TIMEOUT = "30s";

/** A command for {@linkcode Client.memoryManager}. */
export type MemoryManagerOrder = "start" | "stop" | "run_once" | "running";

const ORDER: Validator = oneOf("start", "stop", "run_once", "running");

const WHICH: Validators<RetireWorkersOptions> = {
  workers: ANY_PLACES,
  names: ANY_PLACES,
  n: WORKER_COUNT,
};

/** Implements the administration methods of `Client`, where they are documented. */
export class ClusterAdmin {
  readonly #session: Session;

  constructor(session: Session) {
    this.#session = session;
  }

  async waitForWorkers(count: number, options?: WaitOptions): Promise<void> {
    checkArgument("Client.waitForWorkers", "count", count, WORKER_COUNT);
    checkOptions("Client.waitForWorkers", options, WAIT_OPTIONS);
    await this.#session.scheduler.runningWorkers(count, null, options);
  }

  async retireWorkers(which: RetireWorkersOptions, options?: WaitOptions): Promise<Address[]> {
    checkWhich(which);
    checkOptions("Client.retireWorkers", options, WAIT_OPTIONS);
    const retired = await this.#session.scheduler.ask(
      SCHEDULER_OPERATIONS.retire_workers,
      { ...which, close_workers: true },
      options,
      "retire_workers",
    );
    return Object.keys(retired) as Address[];
  }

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
    const outcomes = await askWithTimeout(this.#session, operation, request, limits, "workers to restart");
    return { ...outcomes } as Record<Address, string>;
  }

  /**
   * Resolves worker names to addresses, and throws if a worker is unknown. This is done in the client because
   * both schedulers silently skip unknown workers, and Dask's scheduler accepts only addresses.
   */
  async #addressesToRestart(workers: readonly string[], limits: WaitOptions): Promise<string[]> {
    const { identity } = SCHEDULER_OPERATIONS;
    const info = await this.#session.scheduler.ask(
      identity,
      { n_workers: -1 },
      withGracePeriod(limits),
      "identity",
    );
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

  async memoryManager(order: MemoryManagerOrder, options?: WaitOptions): Promise<boolean> {
    checkArgument("Client.memoryManager", "order", order, ORDER);
    checkOptions("Client.memoryManager", options, WAIT_OPTIONS);
    const { amm_handler: operation } = SCHEDULER_OPERATIONS;
    if (order !== "running") {
      await this.#session.scheduler.ask(operation, { method: order }, options, "amm_handler");
    }
    return await this.#session.scheduler.ask(operation, { method: "running" }, options, "amm_handler") ===
      true;
  }

  async restart(options?: WaitOptions): Promise<void> {
    checkOptions("Client.restart", options, WAIT_OPTIONS);
    const limits = { ...options, timeout: options?.timeout ?? RESTART_TIMEOUT };
    const request = { wait_for_workers: true, ...this.#cause("restart") };
    this.#session.tasks.abandon();
    // The request uses a different connection than graphs do. Wait until earlier tasks have reached the
    // scheduler, so that the restart cancels them.
    void this.#session.tasks.cancel([]);
    await this.#session.tasks.waitFor([], limits);
    try {
      await askWithTimeout(
        this.#session,
        SCHEDULER_OPERATIONS.restart,
        request,
        limits,
        "all workers to restart",
      );
      // Dask's scheduler also sends a restart report, which cancels all Futures. Wait for that report, so
      // that it can't cancel Futures that are created after this call.
      if (this.#session.scheduler.isPython) await this.#session.scheduler.caughtUp(limits);
    } catch (error) {
      const cause = error instanceof TimeoutError ? error.cause : undefined;
      if (!(cause instanceof RpcError)) throw error;
      // Append the scheduler's error message, because it names the workers that did not come back.
      throw new TimeoutError(`${messageOf(error)}: ${cause.remote.message}`, { cause });
    }
  }

  /** Returns the `stimulus_id` field, which Dask's scheduler requires in restart requests. */
  #cause(what: string): { readonly stimulus_id: string } {
    return { stimulus_id: `${what}-by-${this.#session.scheduler.clientId}` };
  }
}

/** @throws {TypeError} Unless exactly one of `workers`, `names` and `n` is given. */
function checkWhich(which: RetireWorkersOptions): void {
  checkOptions("Client.retireWorkers", which, WHICH);
  const given = Object.values(which ?? {}).filter((value) => value !== undefined);
  if (given.length === 1) return;
  throw wrongArgument(
    `Client.retireWorkers needs exactly one of the options ${Object.keys(WHICH).join(", ")}, but got ${
      given.length || "none"
    }`,
  );
}
