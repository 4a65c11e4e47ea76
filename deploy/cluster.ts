/** The base class of all clusters. Source: `distributed/deploy/cluster.py`. */

import { Client, offerDashboardLink, onceClosed } from "../client/client.ts";
import { CLIENT_OPTIONS, type ClientOptions } from "../client/options/client_options.ts";
import { type CloseOptions, Closer } from "../client/session/closer.ts";
import { OwnCluster } from "../client/session/own_cluster.ts";
import type { Config } from "../runtime/config/config.ts";
import { showAs } from "../internal/inspect.ts";
import { type Validator, whole } from "../internal/options/validators.ts";
import { checkArgument, checkOptions } from "../runtime/options/options.ts";
import { WAIT_OPTIONS, type WaitOptions } from "../runtime/options/wait_options.ts";
import type { Address } from "../protocol/messages/types/field_validators.ts";
import type { Security } from "../security/security.ts";
import { ADAPT_OPTIONS, type Adaptive, type AdaptOptions } from "../launcher/adaptive.ts";
import type { ClusterLifecycle } from "../launcher/cluster_lifecycle.ts";
import { configOf } from "../runtime/config/load.ts";

/**
 * Validators for the options of `connectClient`. `security` is left out, because the scheduler accepts only
 * the cluster's own certificates.
 */
const { security: _, ...CONNECT_OPTIONS } = CLIENT_OPTIONS;

/** Validator for a number of workers. */
export const SIZE: Validator = whole(0, 100_000);

/**
 * A scheduler and workers that a program has started, wherever they run: a {@linkcode LocalCluster}, a
 * {@linkcode SSHCluster}, a {@linkcode SlurmCluster} or a {@linkcode SpecCluster}.
 *
 * ```ts
 * import { type Cluster, LocalCluster } from "jsr:@dask/distributed";
 *
 * async function sum(cluster: Cluster, numbers: number[]): Promise<number> {
 *   await using client = await cluster.connectClient();
 *   return await client.submit((xs: number[]) => xs.reduce((a, b) => a + b, 0), numbers).result();
 * }
 *
 * await using cluster = await LocalCluster.start({ nWorkers: 1 });
 * console.log(await sum(cluster, [1, 2, 3])); // 6
 * ```
 */
export abstract class Cluster implements AsyncDisposable {
  /** Certificates of the cluster; absent without TLS. */
  readonly security: Security | undefined;
  /** Configuration of the cluster. */
  readonly config: Config;
  /**
   * Resolves when the scheduler and workers have stopped: after `close`, or because the scheduler stopped, as
   * after {@linkcode Client.shutdown}. Never rejects; if one of them can't be stopped, `close` throws the
   * error.
   *
   * ```ts
   * import { LocalCluster } from "jsr:@dask/distributed";
   *
   * await using cluster = await LocalCluster.start({ nWorkers: 1 });
   * await using client = await cluster.connectClient();
   * await client.shutdown();
   * await cluster.finished;
   * ```
   */
  readonly finished: Promise<void>;
  readonly #lifecycle: ClusterLifecycle;
  readonly #clients = new Set<Client>();
  readonly #own: OwnCluster;
  readonly #closer = new Closer("Cluster.close", (cancel) => this.#close(cancel));

  static {
    showAs(this.prototype, (cluster) => ({
      status: cluster.#lifecycle.isOpen ? "running" : "closed",
      scheduler: cluster.schedulerAddress,
      workers: cluster.workers.size,
    }));
  }

  /** Called by the `start` method of each subclass. */
  protected constructor(lifecycle: ClusterLifecycle) {
    this.security = lifecycle.security;
    this.config = lifecycle.config;
    this.finished = lifecycle.finished;
    this.#lifecycle = lifecycle;
    this.#own = OwnCluster.register(lifecycle);
  }

  /** Address of the scheduler. */
  get schedulerAddress(): Address {
    return this.#lifecycle.schedulerAddress;
  }

  /** URL of the scheduler's dashboard; undefined if it has none. */
  get dashboardLink(): string | undefined {
    return this.#lifecycle.dashboardLink;
  }

  /**
   * Addresses of the workers by name, excluding workers that are starting or leaving. If the function that
   * started a worker gave no address, a new address after a restart can take 5 s to appear.
   */
  get workers(): ReadonlyMap<string, Address> {
    return this.#lifecycle.workers;
  }

  /**
   * Connects a client with the cluster's own certificates. The client is closed at the latest when the
   * cluster closes.
   */
  async connectClient(options: Omit<ClientOptions, "security"> = {}): Promise<Client> {
    checkOptions("Cluster.connectClient", options, CONNECT_OPTIONS);
    this.#lifecycle.checkOpen("connect a client");
    const client = await Client.connect(this.schedulerAddress, {
      ...options,
      // Stop connecting if the cluster closes, because its scheduler is then gone.
      signal: this.#lifecycle.untilClosed(options.signal),
      config: configOf(options.config, this.config),
      ...this.security !== undefined && { security: this.security },
    });
    if (this.#closer.hasBegun) {
      await client.close();
      this.#lifecycle.checkOpen("connect a client");
    }
    offerDashboardLink(client, this.#lifecycle.privateDashboardLink);
    this.#clients.add(client);
    onceClosed(client, () => this.#clients.delete(client));
    return client;
  }

  /**
   * Starts or retires workers until there are `nWorkers`. Concurrent calls run one after another. Results on
   * retiring workers are moved to the remaining workers, if any. Actors can't be moved: workers with actors
   * are retired last, with a warning. Workers that are restarting don't count and are closed, unless they
   * were named in the `workers` option. Workers that run detached jobs stay, with a warning. Stops
   * {@linkcode Cluster.adapt}.
   *
   * If a worker fails to start, the call rejects with the reason, and the workers that did start stay.
   *
   * @throws {TimeoutError} If `timeout` passes first; changes in progress are undone or completed.
   */
  async scale(nWorkers: number, options: WaitOptions = {}): Promise<void> {
    checkArgument("Cluster.scale", "nWorkers", nWorkers, SIZE);
    checkOptions("Cluster.scale", options, WAIT_OPTIONS);
    await this.#lifecycle.scale(nWorkers, options);
  }

  /**
   * Turns on adaptive scaling: starts workers when there is more work than the current ones can finish in
   * time, and closes workers that have been idle for a while, after moving their results. A second call
   * replaces the first. Scaling stops when the cluster closes, or when the returned handle is stopped or
   * disposed of.
   *
   * ```ts
   * import { LocalCluster } from "jsr:@dask/distributed";
   *
   * await using cluster = await LocalCluster.start({ nWorkers: 0 });
   * cluster.adapt({ maximum: 4 });
   * await using client = await cluster.connectClient();
   * console.log(await client.submit((x: number) => x + 1, 1).result()); // 2
   * ```
   *
   * @throws {TypeError} If a {@linkcode SlurmCluster} gets no `maximum`.
   * @throws {RangeError} If the limits contradict each other, or a time is too short.
   * @throws {DistributedError} If the cluster can't start workers, or is closed.
   */
  adapt(options: AdaptOptions = {}): Adaptive {
    checkOptions("Cluster.adapt", options, ADAPT_OPTIONS);
    return this.#lifecycle.adapt(options);
  }

  /**
   * Stops clients, workers and the scheduler. This program's open clients first refuse new tasks and wait, as
   * in {@linkcode Client.close}. Then it waits for the tasks of `fireAndForget`. Idempotent.
   *
   * @throws {DistributedError} With code `"UNAWAITED_TASK"`, if work was lost, as for
   * {@linkcode Client.close}. The cluster is closed nevertheless.
   */
  close(options?: CloseOptions): Promise<void> {
    return this.#closer.close(options);
  }

  /** Same as {@linkcode Cluster.close}. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #close(cancel: AbortSignal): Promise<void> {
    this.#lifecycle.drain();
    const closeClient = (client: Client) => client.close({ cancel: true });
    return this.#own.close(cancel, () => Promise.all(Array.from(this.#clients, closeClient)));
  }
}
