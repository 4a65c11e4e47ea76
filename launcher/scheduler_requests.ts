/** The requests that a cluster sends to its scheduler, local or remote. */

import { loadCommOptions } from "../comm/core/options_from_config.ts";
import type { Platform } from "../comm/core/injected_dependencies.ts";
import type { Config } from "../runtime/config/config.ts";
import { orAborted } from "../internal/async/deadline.ts";
import type { Address, WorkerStatus } from "../protocol/messages/types/field_validators.ts";
import type { UnfinishedTasks } from "../protocol/messages/requests/closing.ts";
import { CLOSES_ANYWAY } from "../protocol/messages/requests/membership.ts";
import type { FieldsOf, Operation } from "../protocol/messages/types/operation_table.ts";
import { SCHEDULER_OPERATIONS } from "../protocol/messages/requests/scheduler_operations.ts";
import { ConnectionPool } from "../comm/rpc/pool.ts";
import { Credentials } from "../security/live/credentials.ts";
import type { Security } from "../security/security.ts";

/** Milliseconds between polls of Python's scheduler while waiting for a worker to register. */
const PAUSE_MS = 100;

/** Where the scheduler is, and how it is reached. */
export interface ControlOptions {
  /** The scheduler's address. */
  readonly address: Address;
  /** Certificates; the client certificate is used. */
  readonly security: Security | undefined;
  /** Configuration. */
  readonly config: Config;
  /** Clock, ids and network. */
  readonly platform: Platform;
}

/** A worker that the scheduler lists. */
export interface ListedWorker {
  /** Contact address. */
  readonly address: Address;
  /** Status. */
  readonly status: WorkerStatus;
}

/** A cluster's connection to its scheduler, opened on the first request. */
export class SchedulerRequests implements AsyncDisposable {
  readonly #options: ControlOptions;
  readonly #open = new AsyncDisposableStack();
  #pool: Promise<ConnectionPool> | undefined;
  #listing: Promise<ReadonlyMap<string, ListedWorker>> | undefined;

  /** Stores the options. The connection is opened by the first request. */
  constructor(options: ControlOptions) {
    this.#options = options;
  }

  /** Returns the workers by their names. */
  async workers(signal?: AbortSignal): Promise<ReadonlyMap<string, ListedWorker>> {
    const { workers } = await this.#ask(SCHEDULER_OPERATIONS.identity, {}, signal);
    return new Map(
      Object.entries(workers).map((
        [address, { name, status }],
      ) => [String(name), { address: address as Address, status }]),
    );
  }

  /** Returns the names of the workers that have actors, or detached jobs. Python's scheduler reports none. */
  async workersWith(what: "has_actors" | "has_jobs", signal?: AbortSignal): Promise<ReadonlySet<string>> {
    const { workers } = await this.#ask(SCHEDULER_OPERATIONS.identity, {}, signal);
    return new Set(Object.values(workers).filter((one) => one[what]).map(({ name }) => String(name)));
  }

  /** Returns the number of tasks that a worker was running at its last heartbeat. */
  async runningTasks(name: string, signal?: AbortSignal): Promise<number> {
    const { workers } = await this.#ask(SCHEDULER_OPERATIONS.identity, {}, signal);
    const counts = Object.values(workers).find((one) => String(one.name) === name)?.metrics.task_counts;
    return (counts?.["executing"] ?? 0) + (counts?.["long-running"] ?? 0);
  }

  /** Waits up to `timeoutMs` for a worker to register under `name`. Returns its address if it did. */
  async addressOf(name: string, timeoutMs: number, signal: AbortSignal): Promise<Address | undefined> {
    const { clock } = this.#options.platform;
    const end = clock.now() + timeoutMs;
    const timeout = timeoutMs === Infinity ? null : timeoutMs / 1000;
    const request = { n: 1, workers: [name], timeout };
    const found = await this.#ask(SCHEDULER_OPERATIONS.wait_for_workers, request, signal);
    if (found !== null) return found[0];
    // Python's scheduler does not have this operation and replies null at once, so poll instead.
    for (;;) {
      const listed = (await this.#sharedListing(signal)).get(name);
      if (listed !== undefined || clock.now() >= end) return listed?.address;
      await clock.sleep(PAUSE_MS, signal);
    }
  }

  /**
   * Like `workers`, but concurrent callers share one request. Otherwise the full list of workers would be
   * fetched once for each of 1,000 starting workers.
   */
  #sharedListing(signal: AbortSignal): Promise<ReadonlyMap<string, ListedWorker>> {
    signal.throwIfAborted();
    this.#listing ??= this.workers().finally(() => this.#listing = undefined);
    return orAborted(this.#listing, signal);
  }

  /**
   * Returns the number of workers, and the number of graphs waiting because no worker can materialize them.
   */
  async load(signal?: AbortSignal): Promise<{ readonly workers: number; readonly graphs: number }> {
    const { n_workers: workers, waiting = [] } = await this.#ask(
      SCHEDULER_OPERATIONS.identity,
      { n_workers: 0 },
      signal,
    );
    return { workers, graphs: waiting.reduce((sum, { graphs }) => sum + graphs, 0) };
  }

  /** Returns the fire-and-forget tasks that have not ended; null from Python's scheduler. */
  fireAndForgetTasks(signal: AbortSignal): Promise<UnfinishedTasks | null> {
    return this.#ask(SCHEDULER_OPERATIONS.unfinished_tasks, { keys: null }, signal);
  }

  /** Returns the number of workers needed to finish all tasks within `targetDuration` seconds. */
  async adaptiveTarget(targetDuration: number, signal?: AbortSignal): Promise<number> {
    const request = { target_duration: targetDuration };
    return await this.#ask(SCHEDULER_OPERATIONS.adaptive_target, request, signal);
  }

  /** Returns the names of the workers that are cheapest to close, so that `target` workers remain. */
  workersToClose(target: number, signal?: AbortSignal): Promise<readonly string[]> {
    return this.#closable({ target, memory_ratio: undefined }, signal);
  }

  /** Returns the names of the workers that have neither tasks nor actors. */
  idleWorkers(signal?: AbortSignal): Promise<readonly string[]> {
    // Without a target, the scheduler lists only idle workers; ratio 0 includes those that hold results.
    return this.#closable({ target: undefined, memory_ratio: 0 }, signal);
  }

  async #closable(
    limits: Readonly<Record<"target" | "memory_ratio", number | undefined>>,
    signal: AbortSignal | undefined,
  ): Promise<readonly string[]> {
    const request = { ...limits, n: undefined, minimum: undefined, attribute: "name" } as const;
    const names = await this.#ask(SCHEDULER_OPERATIONS.workers_to_close, request, signal);
    // Convert to strings: the scheduler sends some names as numbers, because Python's clusters expect that.
    return names.map(String);
  }

  /**
   * Retires workers: they get no more tasks, and their results are copied to other workers. Returns the names
   * of the workers that can now be closed without losing results.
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
    const commOptions = await loadCommOptions(security, "client", config);
    const credentials = new Credentials(commOptions.context); // reloads certificate files when they change
    this.#open.defer(() => credentials.close());
    return this.#open.use(new ConnectionPool({ ...commOptions, scheduler: address, platform }));
  }

  /** Closes the connection. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.#pool?.catch(() => {}); // the request that tried to connect has got the error
    await this.#open.disposeAsync();
  }
}
