/**
 * What a cluster asks its scheduler, wherever that runs.
 *
 * @module
 */

import { linkOptions } from "../comm/core/secure.ts";
import type { Platform } from "../comm/core/platform.ts";
import type { Config } from "../runtime/config/config.ts";
import { orAborted } from "../internal/async/deadline.ts";
import type { Address, WorkerStatus } from "../protocol/messages/types/common.ts";
import { CLOSES_ANYWAY } from "../protocol/messages/requests/membership.ts";
import type { FieldsOf, Operation } from "../protocol/messages/types/operations.ts";
import { SCHEDULER_OPERATIONS } from "../protocol/messages/requests/scheduler_operations.ts";
import { ConnectionPool } from "../comm/rpc/pool.ts";
import { Credentials } from "../security/live/credentials.ts";
import type { Security } from "../security/security.ts";

/** Pause before Dask's own scheduler is asked again for a worker, in milliseconds. */
const PAUSE_MS = 100;

/** Where the scheduler is, and how it is reached. */
export interface ControlOptions {
  /** Its address. */
  readonly address: Address;
  /** Certificates; that of a client is used. */
  readonly security: Security | undefined;
  /** Configuration. */
  readonly config: Config;
  /** Time, ids and links. */
  readonly platform: Platform;
}

/** A cluster's link to its scheduler. It is opened when the first request needs it. */
export class SchedulerControl implements AsyncDisposable {
  readonly #options: ControlOptions;
  readonly #open = new AsyncDisposableStack();
  #pool: Promise<ConnectionPool> | undefined;
  #statuses: Promise<ReadonlyMap<string, WorkerStatus>> | undefined;

  /** Opens nothing yet. */
  constructor(options: ControlOptions) {
    this.#options = options;
  }

  /** Returns the status of each worker by its name. */
  async statuses(signal?: AbortSignal): Promise<ReadonlyMap<string, WorkerStatus>> {
    const { workers } = await this.#ask(SCHEDULER_OPERATIONS.identity, {}, signal);
    return new Map(Object.values(workers).map(({ name, status }) => [String(name), status]));
  }

  /** Returns the names of the workers that have actors. Dask's own scheduler names none. */
  async workersWithActors(signal?: AbortSignal): Promise<ReadonlySet<string>> {
    const { workers } = await this.#ask(SCHEDULER_OPERATIONS.identity, {}, signal);
    return new Set(Object.values(workers).filter((one) => one.has_actors).map(({ name }) => String(name)));
  }

  /** Waits until the scheduler knows a worker by this name. Returns whether it does after `timeoutMs`. */
  async hasRegistered(name: string, timeoutMs: number, signal: AbortSignal): Promise<boolean> {
    const { clock } = this.#options.platform;
    const end = clock.now() + timeoutMs;
    const timeout = timeoutMs === Infinity ? null : timeoutMs / 1000;
    const request = { n: 1, workers: [name], timeout };
    if (await this.#ask(SCHEDULER_OPERATIONS.wait_for_workers, request, signal) !== null) return true;
    // Dask's own scheduler does not have this request, and answers null at once.
    while (!(await this.#sharedStatuses(signal)).has(name)) {
      if (clock.now() >= end) return false;
      await clock.sleep(PAUSE_MS, signal);
    }
    return true;
  }

  /** All who wait for a worker share a request. Else each of a thousand would get the list of all. */
  #sharedStatuses(signal: AbortSignal): Promise<ReadonlyMap<string, WorkerStatus>> {
    signal.throwIfAborted();
    this.#statuses ??= this.statuses().finally(() => this.#statuses = undefined);
    return orAborted(this.#statuses, signal);
  }

  /**
   * Returns the number of workers, and of graphs that wait because none of them can turn graphs into tasks.
   */
  async load(signal?: AbortSignal): Promise<{ readonly workers: number; readonly graphs: number }> {
    const { n_workers: workers, waiting = [] } = await this.#ask(
      SCHEDULER_OPERATIONS.identity,
      { n_workers: 0 },
      signal,
    );
    return { workers, graphs: waiting.reduce((sum, { graphs }) => sum + graphs, 0) };
  }

  /** Returns the number of workers with which all tasks would be done after that many seconds. */
  async adaptiveTarget(targetDuration: number, signal?: AbortSignal): Promise<number> {
    const request = { target_duration: targetDuration };
    return await this.#ask(SCHEDULER_OPERATIONS.adaptive_target, request, signal);
  }

  /** Returns the names of the workers that are cheapest to close if `target` are to stay. */
  workersToClose(target: number, signal?: AbortSignal): Promise<readonly string[]> {
    return this.#closable({ target, memory_ratio: undefined }, signal);
  }

  /** Returns the names of the workers that have neither tasks nor actors. */
  idleWorkers(signal?: AbortSignal): Promise<readonly string[]> {
    // Without a target the scheduler names only idle ones; with this ratio, whatever results they hold.
    return this.#closable({ target: undefined, memory_ratio: 0 }, signal);
  }

  async #closable(
    limits: Readonly<Record<"target" | "memory_ratio", number | undefined>>,
    signal: AbortSignal | undefined,
  ): Promise<readonly string[]> {
    const request = { ...limits, n: undefined, minimum: undefined, attribute: "name" } as const;
    const names = await this.#ask(SCHEDULER_OPERATIONS.workers_to_close, request, signal);
    return names.map(String); // some are numbers, as Python's clusters want them
  }

  /**
   * Has the results of workers copied to others. They get no more tasks, and can be closed then. Returns the
   * names of those whose results are safe.
   */
  async retire(names: readonly string[], closesAnyway = false): Promise<ReadonlySet<string>> {
    const request = {
      names,
      remove: false,
      ...closesAnyway && { stimulus_id: `${CLOSES_ANYWAY}-by-cluster` },
    };
    const retired = await this.#ask(SCHEDULER_OPERATIONS.retire_workers, request, undefined);
    return new Set(Object.values(retired).map(({ name }) => name));
  }

  async #ask<Request, Reply>(
    operation: Operation<Request, Reply>,
    request: FieldsOf<Request>,
    signal: AbortSignal | undefined,
  ): Promise<Reply> {
    this.#pool ??= this.#connect();
    return await (await this.#pool).call(this.#options.address, operation, request, signal);
  }

  async #connect(): Promise<ConnectionPool> {
    const { address, security, config, platform } = this.#options;
    const links = await linkOptions(security, "client", config);
    const credentials = new Credentials(links.context); // follows changed files
    this.#open.defer(() => credentials.close());
    return this.#open.use(new ConnectionPool({ ...links, scheduler: address, platform }));
  }

  /** Closes the link. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.#pool?.catch(() => {}); // whoever asked got the error
    await this.#open.disposeAsync();
  }
}
