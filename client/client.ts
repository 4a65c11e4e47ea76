/**
 * The public `Client`. It documents the API, and delegates: tasks and values to `submitter.ts`, queries to
 * `cluster_queries.ts`, administration to `cluster_admin.ts`, and locks, queues and the like to `shared/`.
 * All of them work on one `Session` (`session/session.ts`).
 *
 * After adding a method, list it in `tests/api/options_test.ts` if it takes options, and run
 * `deno task docs parity`.
 */

import process from "node:process";
import { withAbsoluteFiles } from "../security/absolute_files.ts";
import { CommClosed } from "../comm/core/errors.ts";
import { configOf } from "../runtime/config/load.ts";
import { getLogger } from "../runtime/config/logging.ts";
import { showAs } from "../internal/inspect.ts";
import { FUNCTION, listOf, type Validator, whole } from "../internal/options/validators.ts";
import { Deadline } from "../internal/async/deadline.ts";
import { DistributedError, TimeoutError, wrongArgument } from "../internal/errors.ts";
import { checkArgument, checkOptions } from "../runtime/options/options.ts";
import { refuseOldRuntime, refuseOtherRealm, runtime } from "../internal/js_runtime_compat.ts";
import type { Address, ClientId, Key } from "../protocol/messages/types/field_validators.ts";
import type { ConnectionInfo, TaskExplanation } from "../protocol/messages/monitoring/cluster_info.ts";
import { KEY, NAME, WORKER_COUNT } from "../protocol/messages/types/name_validators.ts";
import { CONSOLE_TOPIC } from "../protocol/messages/streams/scheduler_to_worker.ts";
import { keyText } from "../protocol/msgpack/canonical_keys.ts";
import { type AnyPlugin, PluginSet } from "../runtime/plugins/plugin_set.ts";
import { preloadPlugins } from "../runtime/plugins/preload.ts";
import { SCHEDULER_OPERATIONS } from "../protocol/messages/requests/scheduler_operations.ts";
import { adviseAgainstSending } from "../protocol/values/clone/error_hints.ts";
import type { Security } from "../security/security.ts";
import { WAIT_OPTIONS, type WaitOptions } from "../runtime/options/wait_options.ts";
import {
  CANCEL_OPTIONS,
  type CancelOptions,
  type Future,
  futuresOf,
  isReleased,
  ownerOf,
  statesOf,
} from "./futures/future.ts";
import type { GatherOptions } from "./fetch/gather.ts";
import { Scatterer, type ScatterOptions } from "./fetch/scatter.ts";
import { type Actor, type ActorMaker, existingActor } from "./actors.ts";
import { rebalance, type RebalanceOptions, replicate, type ReplicateOptions } from "./replication.ts";
import {
  checkClusterOptions,
  type ClientOptions,
  type OwnClusterOptions,
  SCHEDULER,
  splitConnectOptions,
} from "./options/client_options.ts";
import { type CloseOptions, Closer } from "./session/closer.ts";
import { finishUnawaited } from "./session/finish_unawaited.ts";
import { OwnCluster } from "./session/own_cluster.ts";
import { ClusterAdmin, type MemoryManagerOrder, type RetireWorkersOptions } from "./cluster_admin.ts";
import {
  ClusterQueries,
  type ClusterVersions,
  type DumpOptions,
  type HardwareSpeeds,
  type LogLine,
  type LogsOptions,
  type SchedulerInfo,
  type StoryEntry,
  type TaskRun,
  type TaskStreamOptions,
  type VersionsOptions,
  type WorkerLogsOptions,
  type WorkersOptions,
} from "./cluster_queries.ts";
import type { PerformanceMetrics } from "./performance_metrics.ts";
import {
  type ClusterPlugin,
  registerPlugin,
  type RegisterPluginOptions,
  unregisterPlugin,
} from "./plugins.ts";
import type { Profile } from "./profile.ts";
import { Dataset } from "./shared/dataset.ts";
import type { CacheEntry } from "../runtime/cache/cache_folder.ts";
import { administerCache, type CacheOptions } from "./submit/cache_admin.ts";
import { SharedEvent } from "./shared/event.ts";
import { Metadata } from "./shared/metadata.ts";
import { MultiLock } from "./shared/multi_lock.ts";
import { Semaphore } from "./shared/semaphore.ts";
import { type Subscription, type TaskLine, Topic } from "./shared/topic.ts";
import type { PlainValue } from "./shared/plain_data.ts";
import { Queue, Variable } from "./shared/variable_and_queue.ts";
import { registerOpenClient } from "./connection/client_activity.ts";
import "./error_registration.ts";
import { findDetachedProgram } from "../runtime/detached_program.ts";
import { openDetachedSession } from "./session/detached_session.ts";
import { Session } from "./session/session.ts";
import type { KeyState } from "./state/key_state.ts";
import { currentClient, noteCurrent, runAsCurrent } from "./submit/current_client.ts";
import type { Computed, Delayed, GraphOptions } from "./graph/delayed.ts";
import type { MapStreamOptions, ResultStream } from "./streams/result_stream.ts";
import type { TaskOptions } from "./options/task_options.ts";
import type {
  ArgsOf,
  Fitting,
  Gathered,
  MapArgs,
  MapStreamArgs,
  Resolved,
  RowOf,
  TaskArgs,
  Unresolved,
} from "./submit/types.ts";
import { type PythonFunction, SessionSubmitter } from "./submitter.ts";

const logger = getLogger("distributed.client");

const LEASES: Validator = whole(1, 2 ** 32);
const NAMES: Validator = listOf("names", NAME, 1, 1000);

for (const { prototype } of [Dataset, Metadata, MultiLock, Queue, Semaphore, SharedEvent, Topic, Variable]) {
  adviseAgainstSending(
    prototype,
    "it belongs to this client; send its name, and open it in the task through workerClient()",
  );
}

/** Returns a client's session, for free functions that take a client. */
export let sessionOf: (client: Client) => Session;

/** Registers a callback for when `client` has closed. The cluster that created the client uses it. */
export let onceClosed: (client: Client, callback: () => void) => void;

/** Gives `client` the link at which its cluster serves the dashboard, unless the client serves one itself. */
export let offerDashboardLink: (client: Client, link: string | undefined) => void;

/** Wraps an open session in a `Client`. */
export let clientOf: (session: Session) => Client;

/** The task methods of a client, bound to a fixed set of options; see {@linkcode Client.with}. */
export interface Submitter extends
  Pick<
    Client,
    | "submit"
    | "map"
    | "mapStream"
    | "compute"
    | "graph"
    | "persist"
    | "run"
    | "actor"
    | "python"
    | "gather"
    | "scatter"
  > {
  /** Returns a submitter with this one's options, overridden by `options`. */
  with(options?: TaskOptions): Submitter;
}

/**
 * A connection to a cluster's scheduler, for submitting tasks and fetching their results. Source:
 * https://distributed.dask.org/en/stable/client.html
 *
 * An open client keeps the program running: declare it with `await using`, or call {@linkcode Client.close}.
 *
 * ```ts
 * import { Client } from "jsr:@dask/distributed";
 *
 * await using client = await Client.connect(); // or Client.connect("tls://10.0.0.5:8786", { security })
 * const squares = client.map((x: number) => x * x, [1, 2, 3]);
 * console.log(await client.gather(squares)); // [ 1, 4, 9 ]
 * ```
 */
export class Client implements AsyncDisposable {
  #session: Session;
  #submitter: Submitter;
  #scatterer: Scatterer;
  readonly #queries: ClusterQueries;
  readonly #admin: ClusterAdmin;
  readonly #closer = new Closer("Client.close", (cancel) => this.#close(cancel));
  /**
   * The cluster that was started for this client because no scheduler address was given; otherwise undefined.
   */
  #cluster: OwnCluster | undefined;
  /** Called after this client has closed. */
  #onClosed: (() => void) | undefined;
  /** The link of a dashboard that this program serves, for this client or for its cluster. */
  #dashboardLink: string | undefined;
  #dashboard: AsyncDisposable | undefined;
  readonly #preloads = new PluginSet<Client, AnyPlugin<Client>>("Client", this, logger);
  readonly #noteClosed: DisposableStack = new DisposableStack();

  static {
    sessionOf = (client) => client.#session;
    clientOf = (session) => new Client(session);
    onceClosed = (client, callback) => {
      client.#onClosed = callback;
    };
    offerDashboardLink = (client, link) => {
      client.#dashboardLink ??= link;
    };
    adviseAgainstSending(
      this.prototype,
      "a client can't be sent; in a task, get one with await workerClient()",
    );
    showAs(this.prototype, (client) => {
      const { status, scheduler } = client.#session;
      return { status, id: scheduler.clientId, scheduler: scheduler.address };
    });
  }

  private constructor(session: Session) {
    this.#session = session;
    this.#scatterer = new Scatterer(session);
    this.#submitter = this.with();
    this.#queries = new ClusterQueries(session);
    this.#admin = new ClusterAdmin(session);
    session.lifecycle.own({ [Symbol.dispose]: registerOpenClient(session.lifecycle.activity) });
    this.#noteClosed.defer(noteCurrent(this));
  }

  /**
   * Connects to a scheduler and registers with it. The modules in the setting `distributed.client.preload`
   * are loaded first.
   *
   * @param address The scheduler's address, such as `"tls://10.0.0.5:8786"`. Default: the address in
   * `schedulerFile`, else the setting `scheduler-address`, else a new `LocalCluster`, which is closed with
   * this client. On Node and Bun, that cluster runs in processes of the Deno in npm's `deno` package.
   * In the program of a detached job, the default is always the cluster that runs it.
   * @param given Options of the client, and of that cluster, such as `{ nWorkers: 4, tasksPerThread: 10 }`.
   * @throws {TypeError} If there are options of a cluster, but the client starts none.
   * @throws {CommAuthError} If one side refuses the other's certificate.
   * @throws {CommClosed} If no scheduler answers within `timeout` (default:
   * `distributed.comm.timeouts.connect`, `"30s"`).
   */
  static async connect(address?: string, given: ClientOptions & OwnClusterOptions = {}): Promise<Client> {
    refuseOldRuntime();
    refuseOtherRealm();
    if (address !== undefined) checkArgument("Client.connect", "address", address, SCHEDULER);
    const [options, ofCluster] = splitConnectOptions(given);
    const detached = address === undefined ? findDetachedProgram() : undefined;
    if (detached !== undefined) return new Client(await openDetachedSession(detached, options));
    if (options.dashboard === true && runtime.name !== "Deno") {
      throw new DistributedError(
        "NEEDS_DENO",
        `The option "dashboard" needs Deno, and this is ${runtime.name}: run "dask dashboard ADDRESS" instead`,
      );
    }
    const { schedulerFile } = options;
    const config = configOf(options.config);
    const scheduler = address ?? schedulerFile ?? config.text("scheduler-address");
    if (Object.keys(ofCluster).length > 0) await checkClusterOptions(ofCluster, scheduler);
    if (scheduler === undefined) return await Client.#connectToOwn({ ...options, config }, ofCluster);
    using deadline = new Deadline(options, (ms) => {
      return new TimeoutError(`The modules of "distributed.client.preload" were not ready after ${ms} ms`);
    });
    const { signal } = deadline;
    const preloads = await preloadPlugins<Client>({ signal }, config, "distributed.client", logger);
    const client = new Client(await Session.open(address, { ...options, config }));
    OwnCluster.at(client.schedulerAddress)?.add(client.#session);
    try {
      if (options.dashboard === true) await client.#serveDashboard(signal);
      await client.#preloads.start(preloads, signal);
    } catch (error) {
      await client.close({ cancel: true });
      throw error;
    }
    return client;
  }

  async #serveDashboard(signal: AbortSignal | undefined): Promise<void> {
    const { DashboardProxy } = await import("../comm/http/dashboard_proxy.ts");
    const { scheduler, commOptions } = this.#session;
    const { link } = this.#dashboard = await DashboardProxy.start(scheduler.address, { commOptions, signal });
    this.#dashboardLink = link;
    // Not through the logger or the console, whose lines can be collected, because the link is a secret.
    process.stderr.write(`Dashboard: ${link}\n`);
  }

  static async #connectToOwn(options: ClientOptions, ofCluster: OwnClusterOptions): Promise<Client> {
    // Loaded on demand, because most clients have an address and never start a cluster.
    const startLocal = runtime.name === "Deno"
      ? (await import("../launcher/local.ts")).startLocal
      : (await import("../launcher/local_from_node.ts")).startLocalFromNode;
    const cluster = await startLocal({ ...options, ...ofCluster, dashboard: false });
    const own = OwnCluster.register(cluster);
    try {
      const { schedulerAddress, security, config } = cluster;
      const certificates = security !== undefined && { security };
      const client = await Client.connect(schedulerAddress, { ...options, config, ...certificates });
      client.#cluster = own;
      return client;
    } catch (error) {
      await cluster.close();
      throw error;
    }
  }

  /**
   * The default client: inside {@linkcode Client.asCurrent} that client, otherwise the most recently opened
   * one.
   *
   * @throws {DistributedError} With code `"NO_CLIENT"`, if none is open.
   */
  static get current(): Client {
    return currentClient("Client.current") as Client;
  }

  /**
   * Calls `fn` and returns its result. Inside `fn`, including everything it calls and awaits, this client is
   * {@linkcode Client.current}.
   */
  asCurrent<T>(fn: () => T): T {
    checkArgument("Client.asCurrent", "fn", fn, FUNCTION);
    return runAsCurrent(this, fn);
  }

  /**
   * The id under which this client is registered with the scheduler. With Dask's Python scheduler, the id
   * changes after a reconnect.
   */
  get id(): ClientId {
    return this.#session.scheduler.clientId;
  }

  /** The scheduler's address, as it was passed in. */
  get schedulerAddress(): Address {
    return this.#session.scheduler.address;
  }

  /**
   * Returns a submitter that applies these options to its tasks:
   * `client.with({ priority: 10, retries: 3 }).submit(f, x)`.
   *
   * @throws {TypeError} If an option is unknown or has a wrong value; the message names it.
   */
  with(options: TaskOptions = {}): Submitter {
    const submitter = new SessionSubmitter(this.#session, this.#scatterer, options);
    return submitter satisfies Record<keyof Submitter, unknown> as unknown as Submitter;
  }

  /**
   * Runs `fn(...args)` on a worker and returns a Future immediately. All tasks that are submitted in one
   * event-loop turn are sent together.
   *
   * `fn` is sent as source code. It can use its arguments, globals, the outer variables that `closure` names,
   * and, if the program imports it from a module, everything in that module. `args` can contain Futures at
   * any depth; the function receives their values. The arguments are copied at the call. Every call runs:
   * calls share a task only with the option `pure` or one `key`.
   *
   * @throws {TypeError} If `fn` uses any other outer variable, or can't be sent.
   * @throws {SerializationError} If an argument can't be serialized; the message has its path.
   * @throws {DistributedError} With code `"KEY_IN_USE"`, if this client holds a different call under `key`.
   * @throws {SchedulerClosed} If the scheduler is gone, or this client is closing or closed.
   */
  submit<A extends unknown[], F extends (...args: ArgsOf<A>) => unknown>(
    fn: F,
    ...args: A & Fitting<A, F>
  ): Future<Awaited<ReturnType<F>>>;
  /**
   * Overload of `submit` for functions whose parameter types can't be inferred from the arguments, such as
   * tuples.
   */
  submit<P extends readonly unknown[], R>(
    fn: (...args: P) => R,
    ...args: TaskArgs<NoInfer<P>>
  ): Future<Awaited<R>>;
  /** Overload of `submit` for plain values. With four overloads, TypeScript explains only the last. */
  submit<P extends readonly unknown[], R>(fn: (...args: P) => R, ...args: NoInfer<P>): Future<Awaited<R>>;
  /** Overload of `submit` for values and Futures, which makes the error for a wrong argument short. */
  submit<P extends readonly unknown[], R>(
    fn: (...args: P) => R,
    ...args: { [I in keyof P]: P[I] | Future<P[I]> }
  ): Future<Awaited<R>>;
  submit(fn: (...args: unknown[]) => unknown, ...args: unknown[]): Future<unknown> {
    return this.#submitter.submit(fn, ...args);
  }

  /**
   * Calls `fn` once per element of the iterables, taking one element from each. Arrays, Sets and Maps must be
   * used up; other iterables, such as generators, may be longer. Otherwise like {@linkcode Client.submit}. If
   * the arguments of any call can't be sent, no task is submitted.
   *
   * With an async iterable, such as a `ReadableStream`, it returns an async iterator of Futures: each task is
   * submitted as soon as its arguments arrive, up to 1,000 tasks ahead of the loop. `gather` accepts this
   * iterator too. Leaving the loop stops reading the source.
   *
   * ```ts
   * import { Client } from "jsr:@dask/distributed";
   *
   * await using client = await Client.connect();
   * const lines = new Blob(["3\n4\n"]).stream().pipeThrough(new TextDecoderStream());
   * for await (const future of client.map((text: string) => text.split("\n").map(Number), lines)) {
   *   console.log(await future.result()); // [ 3, 4, 0 ]
   * }
   * ```
   *
   * @throws {TypeError} If an argument after `fn` is a string or not iterable, or if lengths differ.
   */
  map<I extends (Iterable<unknown> & object)[], F extends (...args: RowOf<I>) => unknown>(
    fn: F,
    ...iterables: I & Fitting<I, F>
  ): Future<Awaited<ReturnType<F>>>[];
  /**
   * Overload of `map` for functions whose parameter types can't be inferred from the elements, such as
   * tuples.
   */
  map<P extends readonly unknown[], R>(
    fn: (...args: P) => R,
    ...iterables: MapArgs<NoInfer<P>>
  ): Future<Awaited<R>>[];
  /** Overload of `map` for async iterables: calls `fn` once per element, as the elements arrive. */
  map<
    I extends (Iterable<unknown> & object | AsyncIterable<unknown>)[],
    F extends (...args: RowOf<I>) => unknown,
  >(
    fn: F,
    ...iterables: I & Fitting<I, F>
  ): AsyncIterableIterator<Future<Awaited<ReturnType<F>>>>;
  /**
   * Overload of `map` for async iterables, if the parameter types of `fn` can't be inferred from the
   * elements.
   */
  map<P extends readonly unknown[], R>(
    fn: (...args: P) => R,
    ...iterables: MapStreamArgs<NoInfer<P>>
  ): AsyncIterableIterator<Future<Awaited<R>>>;
  map(fn: (...args: unknown[]) => unknown, ...iterables: Iterable<unknown>[]): unknown {
    return this.#submitter.map(fn, ...iterables);
  }

  /**
   * Yields the results of `fn` over the elements of an array, an async iterable or a `ReadableStream` of any
   * length. An element is read from the source only while fewer than `concurrency` are in flight, and each
   * result is freed on the cluster as soon as the loop has received it. This backpressure keeps memory
   * bounded.
   *
   * If a task fails, the loop throws its error and the remaining tasks are cancelled. Leaving the loop also
   * stops the work, and cancels the source.
   *
   * ```ts
   * import { Client } from "jsr:@dask/distributed";
   *
   * await using client = await Client.connect();
   * const numbers = new Blob(["1 2 3 4"]).stream().pipeThrough(new TextDecoderStream());
   * for await (const count of client.mapStream((text) => text.split(" ").length, numbers)) {
   *   console.log(count); // 4
   * }
   * ```
   *
   * @throws {TypeError} If `source` is a string or not iterable, or `fn` can't be sent.
   */
  mapStream<T, R>(
    fn: (element: NoInfer<Resolved<T>>) => R,
    source: Iterable<T> | AsyncIterable<T>,
    options?: MapStreamOptions,
  ): ResultStream<Awaited<R>>;
  /**
   * Overload of `mapStream` for a function whose parameter type can't be inferred from the elements, such as
   * a tuple.
   */
  mapStream<E, R>(
    fn: (element: E) => R,
    source: Iterable<Unresolved<NoInfer<E>>> | AsyncIterable<Unresolved<NoInfer<E>>>,
    options?: MapStreamOptions,
  ): ResultStream<Awaited<R>>;
  mapStream<E, R>(
    fn: (element: E) => R,
    source: Iterable<Unresolved<NoInfer<E>>>,
    options?: MapStreamOptions,
  ): ResultStream<Awaited<R>> {
    return this.#submitter.mapStream(fn, source, options);
  }

  /**
   * Submits the delayed tasks in `value` with their dependencies, and returns `value` with Futures in their
   * place. The scheduler receives the whole graph, and frees each intermediate result after its last use.
   * With {@linkcode GraphOptions.fuse}, each linear chain runs as one task.
   *
   * ```ts
   * import { Client, delayed } from "jsr:@dask/distributed";
   *
   * await using client = await Client.connect();
   * const square = delayed((x: number) => x * x);
   * const sum = delayed((xs: number[]) => xs.reduce((a, b) => a + b));
   * const squares = [square(1), square(2), square(3)];
   * const futures = client.compute({ squares, total: sum(squares) });
   * console.log(await client.gather(futures)); // { squares: [ 1, 4, 9 ], total: 14 }
   * ```
   *
   * @throws {TypeError} If a task can't be sent. No task of the graph is kept then.
   */
  compute<const T>(value: T, options?: GraphOptions): Computed<T> {
    return this.#submitter.compute(value, options);
  }

  /**
   * Submits a graph of named tasks, like {@linkcode Client.compute}. The names become the prefixes of the
   * keys, which appear in logs, progress bars and errors. A task that is submitted under a different name
   * runs again.
   *
   * @throws {TypeError} If a task can't be sent. No task of the graph is kept then.
   */
  graph<const Tasks extends Readonly<Record<string, Delayed<unknown>>>>(
    tasks: Tasks,
    options?: GraphOptions,
  ): Computed<Tasks> {
    return this.#submitter.graph(tasks, options);
  }

  /**
   * Submits the delayed tasks in `value`, and returns `value` with persisted tasks in their place. These are
   * computed once, and the cluster keeps their results until they are released or garbage collected. Use them
   * in further graphs. {@linkcode Client.compute} returns their Futures, for `wait`, `gather` and datasets.
   *
   * @throws {TypeError} If a task can't be sent. No task of the graph is kept then.
   */
  persist<const T>(value: T, options?: GraphOptions): T {
    return this.#submitter.persist(value, options);
  }

  /**
   * Calls `fn(...args)` once on each TypeScript worker, and returns the results by worker address. The call
   * does not wait for the worker's tasks: it runs in a separate thread (or process). That thread accepts
   * calls for 30 s and then exits, together with any timers and listeners that the calls left in it.
   *
   * Overlapping calls wait until a thread is free or a new one has started. A worker starts at most one such
   * thread per 200 MiB of its memory limit: never more than 64, and 4 with a small limit. If all are busy and
   * no call finishes for 30 s, the waiting calls fail.
   *
   * The call is not a task: it has no key, is not retried, and can't take Futures. Of the options of
   * {@linkcode Client.with}, `workers` selects where it runs, and `timeout` and `signal` abort the whole
   * call. Use it to inspect or prepare machines. If the cluster has authorization rules, the client's
   * certificate needs admin access.
   *
   * ```ts
   * import { Client } from "jsr:@dask/distributed";
   *
   * await using client = await Client.connect();
   * const found = await client.run((name: string) => typeof Deno.env.get === name, "function");
   * console.log(new Set(Object.values(found))); // Set(1) { true }
   * ```
   *
   * @throws {TypeError} If the options have `permissions` or `resources`.
   * @throws {TimeoutError} If the call has not finished on all workers within `timeout`.
   * @throws {RunError} If the call failed on a worker. The error has the other workers' results.
   * @throws {DistributedError} With code `"NO_WORKER"`, if the cluster has only Python workers, or if Dask's
   * Python scheduler has no TypeScript worker.
   */
  run<P extends readonly unknown[], R>(
    fn: (...args: P) => R,
    ...args: P
  ): Promise<Record<Address, Awaited<R>>> {
    return this.#submitter.run(fn, ...args);
  }

  /**
   * Creates an object on a worker, and returns a proxy for its methods. All method calls reach that one
   * object, which keeps its state between them. Source: https://distributed.dask.org/en/stable/actors.html
   *
   * `make` is a class, or a function that returns the object; it is sent like the function of
   * {@linkcode Client.submit}. The object has its own thread on the worker. Calls from one client run in
   * order, one at a time; calls from several clients are interleaved.
   *
   * The object is released when the proxy is disposed of, or is garbage collected without ever having been
   * passed to a task or another actor. If its worker is lost, calls fail with {@linkcode ActorLostError}.
   * With `client.with({ retries: 3 })` the next call recreates the actor, up to three times: with the same
   * arguments, but without its earlier state.
   *
   * ```ts
   * import { Client } from "jsr:@dask/distributed";
   *
   * await using client = await Client.connect();
   * using best = await client.actor((least: number) => {
   *   let highest = least;
   *   return { report: (score: number) => highest = Math.max(highest, score) };
   * }, 10);
   * await best.report(42);
   * console.log(await best.report(7)); // 42
   * ```
   *
   * @throws {FunctionSourceError} If `make` can't be sent.
   * @throws {TaskError} If `make` throws.
   * @throws {ActorLostError} If the worker is lost right after creating the actor, and no `retries` are left.
   */
  actor<P extends unknown[], T extends object>(make: ActorMaker<P, T>, ...args: P): Promise<Actor<T>>;
  /** Overload of `actor` for arguments that contain Futures: `make` receives their results. */
  actor<P extends unknown[], T extends object>(
    make: ActorMaker<P, T>,
    ...args: TaskArgs<NoInfer<P>>
  ): Promise<Actor<T>>;
  actor<P extends unknown[], T extends object>(make: ActorMaker<P, T>, ...args: P): Promise<Actor<T>> {
    return this.#submitter.actor(make, ...args);
  }

  /**
   * Not supported: the scheduler runs no client code, because all clients and workers depend on it.
   *
   * @throws {DistributedError} Always, with code `"NOT_SUPPORTED"`; the message lists the alternatives.
   */
  runOnScheduler(): never {
    throw new DistributedError(
      "NOT_SUPPORTED",
      "The scheduler runs no client code, because one endless loop would stop the whole cluster. To inspect " +
        "it, use schedulerInfo, getSchedulerLogs, getTaskStream, story or dumpClusterState; client.run " +
        "runs functions on workers",
    );
  }

  /**
   * Returns a wrapper for a Python function. Each call submits a task for a Python worker (`dask worker`),
   * and can take Futures of either language at any depth. The result can be passed to other tasks in the same
   * way. It can be gathered if it is plain data, bytes, or a one-dimensional NumPy array.
   *
   * Arguments can be plain data, typed arrays (which become NumPy arrays), Maps and Sets.
   *
   * ```ts
   * import { Client } from "jsr:@dask/distributed";
   *
   * await using client = await Client.connect("tls://10.0.0.5:8786");
   * const mean = client.python<number>("numpy:mean");
   * const shout = client.python<string>("lambda text, end: text.upper() + end", { end: "!" });
   * const numbers = client.submit(() => new Float64Array([1, 2, 6]));
   * console.log(await client.gather([mean(numbers), shout("dask")])); // [ 3, "DASK!" ]
   * ```
   *
   * @typeParam R Type of the result in TypeScript; it is not checked.
   * @param fn `module:function`, or source code whose last statement defines a function or evaluates to one.
   * Each worker thread runs the source once, and keeps its globals.
   * @param keywords Keyword arguments for all calls.
   * @throws {SerializationError} If an argument has no Python equivalent; the message has its path.
   */
  python<R = unknown>(fn: string, keywords?: Readonly<Record<string, unknown>>): PythonFunction<R> {
    return this.#submitter.python(fn, keywords);
  }

  /**
   * Returns `value` with every Future replaced by its result. It waits for all tasks, then sends one request
   * to each worker that holds results, or to the scheduler if latency is high or workers are unreachable.
   * Futures can be in arrays, plain objects, Sets and the values of Maps; a sync or async iterator of Futures
   * becomes an array. Unlike in Dask, each occurrence gets its own copy: a result that occurs a hundred times
   * is fetched once, but decoded a hundred times.
   *
   * @throws {TaskError} The error of the first failed task, in the order of `value`. The earliest failure is
   * logged when it happens; with `failFast` it is thrown then.
   * @throws {CancelledError} If a task was cancelled.
   * @throws {TimeoutError} If `timeout` passes first.
   */
  async gather<const T, const O extends GatherOptions = GatherOptions>(
    value: T,
    options?: O & GatherOptions,
  ): Promise<Gathered<T, O>> {
    return await this.#submitter.gather(value, options);
  }

  /**
   * Stores a value on workers. Pass the Future to tasks, so that the value is not sent with each of them.
   * Equal values have the same key and are stored once. With Dask's Python scheduler, a value gets a new key
   * if this client has released it before.
   *
   * The value can't be recomputed: when the last worker that holds it is lost, the Future and all tasks that
   * depend on it are cancelled.
   *
   * @throws {SerializationError} If the value can't be serialized; the message has the path.
   * @throws {RangeError} If the value does not fit in the memory of any worker (`"INPUTS_TOO_LARGE"`).
   * @throws {TimeoutError} If no worker could store it before `timeout`.
   */
  async scatter<T>(value: T, options: ScatterOptions = {}): Promise<Future<T>> {
    return await this.#submitter.scatter(value, options);
  }

  /** Cancels the tasks of `futures` in one message; see {@linkcode Future.cancel}. */
  cancel(futures: Iterable<Future<unknown>>, options?: CancelOptions): Promise<void> {
    checkOptions("Client.cancel", options, CANCEL_OPTIONS);
    const held = futuresOf("Client.cancel", futures).filter((future) => !isReleased(future));
    return this.#session.tasks.cancel(this.#ownStates("Client.cancel", held), options);
  }

  /** Runs the failed tasks of `futures` again, with one request; see {@linkcode Future.retry}. */
  async retry(futures: Iterable<Future<unknown>>, options?: WaitOptions): Promise<void> {
    checkOptions("Client.retry", options, WAIT_OPTIONS);
    await this.#session.tasks.retry(this.#ownStates("Client.retry", futures), options);
  }

  /**
   * Copies the results of `futures` to more workers, or drops surplus replicas. Waits for the tasks first. If
   * the active memory manager is running, it drops replicas that no task needs.
   *
   * @throws {TaskError} If a task failed.
   * @throws {DistributedError} With code `NOT_COPIED`, if a result is lost meanwhile, or a worker can't fetch
   * it.
   */
  replicate(futures: Iterable<Future<unknown>>, options?: ReplicateOptions): Promise<void> {
    return replicate(this.#session, this.#ownStates("Client.replicate", futures), options);
  }

  /**
   * Evens out memory use by moving results from the fullest workers to the others.
   *
   * @param futures Results that may be moved; null for all results on the cluster.
   */
  rebalance(futures: Iterable<Future<unknown>> | null = null, options?: RebalanceOptions): Promise<void> {
    const states = futures === null ? null : this.#ownStates("Client.rebalance", futures);
    return rebalance(this.#session, states, options);
  }

  /**
   * Returns the entries of a cache (the option `cache` of {@linkcode Client.with}), sorted by key. A worker
   * reads the folder, so this waits for a free thread. A folder that does not exist has no entries.
   *
   * @throws {TaskError} With code `"CACHE"`, if the worker can't read the folder.
   */
  async listCache(folder: string, options: CacheOptions = {}): Promise<CacheEntry[]> {
    return await administerCache(this.#session, "list", folder, options) as CacheEntry[];
  }

  /**
   * Deletes the entries that {@linkcode Client.listCache} returns, and returns their number. Other files in
   * the folder stay. Results that are on the cluster stay too.
   *
   * @throws {TaskError} With code `"CACHE"`, if the worker can't change the folder.
   */
  async clearCache(folder: string, options: CacheOptions = {}): Promise<number> {
    return await administerCache(this.#session, "clear", folder, options) as number;
  }

  // Queries about the cluster.

  /** Returns information about the scheduler and its workers. */
  schedulerInfo(options?: WaitOptions): Promise<SchedulerInfo> {
    return this.#queries.schedulerInfo(options);
  }

  /**
   * Returns the URL of the dashboard: the private link if this client or its `LocalCluster` has the option
   * `dashboard`; otherwise the scheduler's own (`--dashboard`), for which the setting
   * `distributed.dashboard.link` can hold a template; otherwise undefined.
   *
   * @throws {ConfigError} If the template uses an environment variable that is not set.
   */
  async dashboardLink(options?: WaitOptions): Promise<string | undefined> {
    const ofScheduler = await this.#queries.dashboardLink(options);
    return this.#dashboardLink ?? ofScheduler;
  }

  /**
   * Returns the open connections of this client, or of the scheduler or worker at `address`: each peer's
   * address, and for TLS its certificate, version and cipher.
   */
  links(address?: Address, options?: WaitOptions): Promise<ConnectionInfo[]> {
    return this.#queries.links(address, options);
  }

  /** Returns the addresses of the workers that hold the results of `futures`, by key. */
  whoHas(futures: Iterable<Future<unknown>>, options?: WaitOptions): Promise<Record<Key, Address[]>> {
    return this.#queries.whoHas(futures, options);
  }

  /** Returns the keys of the results that each worker holds, by the worker's address. */
  hasWhat(options?: WorkersOptions): Promise<Record<Address, Key[]>> {
    return this.#queries.hasWhat(options);
  }

  /** Returns the keys of the unfinished tasks that are assigned to each worker, by the worker's address. */
  processing(options?: WorkersOptions): Promise<Record<Address, Key[]>> {
    return this.#queries.processing(options);
  }

  /** Returns the number of threads of each worker, by the worker's address. */
  nthreads(options?: WorkersOptions): Promise<Record<Address, number>> {
    return this.#queries.nthreads(options);
  }

  /**
   * Returns the total size in bytes of the results on the cluster, by the name of the function that made
   * them.
   */
  nbytes(options?: WaitOptions): Promise<Readonly<Record<string, number>>> {
    return this.#queries.nbytes(options);
  }

  /**
   * Returns the call stacks of running tasks, by worker address and task key, with one line per frame. Python
   * tasks have all frames. A TypeScript task has a single line with its function and running time, because
   * Deno can't inspect the stack of another thread.
   *
   * @param futures The tasks to inspect, together with the dependencies that they wait for. Default: all.
   */
  callStack(
    futures: Iterable<Future<unknown>> | null = null,
    options?: WaitOptions,
  ): Promise<Readonly<Record<Address, Readonly<Record<Key, readonly string[]>>>>> {
    return this.#queries.callStack(futures, options);
  }

  /**
   * Returns the versions of this package, Deno and the operating system for the scheduler, each worker and
   * this client. Python workers report their packages.
   */
  getVersions(options: VersionsOptions = {}): Promise<ClusterVersions> {
    return this.#queries.getVersions(options);
  }

  /** Returns lines of the scheduler's log, newest first. */
  getSchedulerLogs(options: LogsOptions = {}): Promise<readonly LogLine[]> {
    return this.#queries.getSchedulerLogs(options);
  }

  /** Returns lines of the workers' logs, newest first, by the worker's address. */
  getWorkerLogs(
    options: WorkerLogsOptions = {},
  ): Promise<Readonly<Record<Address, readonly LogLine[]>>> {
    return this.#queries.getWorkerLogs(options);
  }

  /**
   * Returns the task runs that ended after `since`, oldest first. The scheduler starts recording at the first
   * call, and keeps the latest 100,000 runs. To record one section of a program, use the function
   * {@linkcode getTaskStream}.
   *
   * @param since Default: all recorded runs.
   */
  getTaskStream(since?: Date, options: TaskStreamOptions = {}): Promise<readonly TaskRun[]> {
    return this.#queries.getTaskStream(since, options);
  }

  /**
   * Returns the time and bytes that workers have spent per activity since the scheduler started, and how long
   * tasks ran and waited, by function name. Workers report with each heartbeat, so the totals are a few
   * seconds old. The names are those of Dask's fine performance metrics.
   *
   * ```ts
   * import { Client } from "jsr:@dask/distributed";
   *
   * await using client = await Client.connect();
   * await client.gather(client.map(function square(x: number) {
   *   return x * x;
   * }, [1, 2, 3]));
   * const { durations } = await client.performanceMetrics();
   * console.log(durations["square"]?.run.count); // 3
   * ```
   *
   * @throws {DistributedError} With code `PYTHON_SCHEDULER`, if the scheduler is Dask's Python scheduler.
   */
  performanceMetrics(options?: WaitOptions): Promise<PerformanceMetrics> {
    return this.#queries.performanceMetrics(options);
  }

  /**
   * Returns a statistical profile of all workers together: a call tree with one sample per 10 ms. A
   * TypeScript task function has no children, unless workers sample stacks with V8
   * (`distributed.worker.profile.low-level`).
   *
   * @param since Start of the profile, by the scheduler's clock. Default: all that workers keep, at least an
   * hour.
   */
  profile(since?: Date, options?: WaitOptions): Promise<Profile> {
    return this.#queries.profile(since, options);
  }

  /**
   * Measures the throughput of the workers' machines in bytes per second, by payload size such as `"1 MiB"`,
   * averaged over all workers. It takes a few seconds, during which tasks run more slowly. `disk` is empty
   * for workers without a local directory.
   */
  benchmarkHardware(options?: WaitOptions): Promise<HardwareSpeeds> {
    return this.#queries.benchmarkHardware(options);
  }

  /**
   * Returns the full state of the scheduler and of Python workers, for debugging. The dump uses Dask's field
   * names, so that Dask's tools can read it, and may change with each version.
   */
  dumpClusterState(options: DumpOptions = {}): Promise<unknown> {
    return this.#queries.dumpClusterState(options);
  }

  /**
   * Returns the scheduler's transitions of a task, or all transitions with one cause, oldest first.
   *
   * @param about A Future, the key of a task, or the `cause` of another entry.
   */
  story(about: Future<unknown> | string, options?: WaitOptions): Promise<StoryEntry[]> {
    return this.#queries.story(about, options);
  }

  /**
   * Explains why a task is not running: its state, the dependencies that ultimately block it, and for a ready
   * task the reason why each worker can't take it.
   *
   * ```ts
   * import { LocalCluster } from "jsr:@dask/distributed";
   *
   * await using cluster = await LocalCluster.start({ nWorkers: 1 });
   * await using client = await cluster.connectClient();
   * const future = client.with({ resources: { GPU: 1 } }).submit(() => 1);
   * const { state, reason } = await client.explain(future);
   * console.log(state, reason); // no-worker no worker has the resources {"GPU":1}
   * ```
   *
   * @param about A Future, or the key of a task.
   * @throws {DistributedError} With code `PYTHON_SCHEDULER`, if the scheduler is Dask's Python scheduler.
   */
  explain(about: Future<unknown> | string, options?: WaitOptions): Promise<TaskExplanation> {
    return this.#queries.explain(about, options);
  }

  /**
   * Calls the function of a task in this process, with the arguments that it had on the worker, so that a
   * debugger stops in it. If the task has inherited an error, calls the task that raised it. Returns or
   * throws what the call does; the task and its Future stay as they are.
   *
   * ```ts
   * import { Client } from "jsr:@dask/distributed";
   *
   * await using client = await Client.connect();
   * const future = client.submit((text: string) => JSON.parse(text), "{");
   * const error = await client.replay(future).catch((reason: unknown) => reason);
   * console.log(error instanceof SyntaxError); // true
   * ```
   *
   * The task must still be held by a Future, of any program, and have been submitted with this client's
   * certificate. Pure inputs are recomputed if necessary, but no others; see `docs/reference/debugging.md`.
   *
   * @param about A Future, whose end is awaited, or the key of a task that has ended.
   * @param options `timeout` limits only the wait for the task and its inputs. The function gets `signal` as
   * `currentTask().signal`.
   * @throws {DistributedError} With code `"INPUTS_GONE"`, if an input is neither kept nor pure. With code
   * `"NO_REPLAY"`, if the task is unknown, has another certificate's code, had `permissions`, involves an
   * actor, or is Python's. With code `"PYTHON_SCHEDULER"`, on Dask's own scheduler.
   */
  async replay(about: Future<unknown> | string, options?: WaitOptions): Promise<unknown> {
    return await (await import("./replay.ts")).replay(this.#session, about, options);
  }

  /**
   * Returns the arguments of the call that {@linkcode Client.replay} would make, with values in place of
   * Futures. It runs no code from the cluster, so it also works for a task that had `permissions`, and
   * for any task of a job that you own or administer.
   *
   * ```ts
   * import { Client } from "jsr:@dask/distributed";
   *
   * await using client = await Client.connect();
   * const parsed = client.map((text: string) => JSON.parse(text), ["1", "{"]);
   * const count = client.submit((values: unknown[]) => values.length, parsed);
   * console.log(await client.inputsOf(count)); // [ "{" ]
   * ```
   *
   * @throws {DistributedError} As {@linkcode Client.replay} does.
   */
  async inputsOf(about: Future<unknown> | string, options?: WaitOptions): Promise<unknown[]> {
    return await (await import("./replay.ts")).inputsOf(this.#session, about, options);
  }

  // Coordination with other clients.

  /**
   * Returns the actor that any client created with this `key`. The actor lives until all clients have
   * disposed of it. `T` is the type of its object, which is not checked. If `key` is that of an ordinary
   * result, every call fails.
   *
   * ```ts
   * import { Client } from "jsr:@dask/distributed";
   *
   * await using client = await Client.connect();
   * using _made = await client.with({ key: "answer" }).actor(() => ({ get: () => 42 }));
   * using found = await client.getActor<{ get(): number }>("answer");
   * console.log(await found.get()); // 42
   * ```
   *
   * @param options Applies to this lookup, not to later method calls.
   * @throws {DistributedError} With code `"NO_ACTOR"`, if no worker has an actor with that key.
   */
  async getActor<T extends object>(key: string, options: WaitOptions = {}): Promise<Actor<T>> {
    checkOptions("Client.getActor", options, WAIT_OPTIONS);
    checkArgument("Client.getActor", "key", key, KEY);
    return await existingActor<T>(this.#session, key as Key, options);
  }

  /** Returns a cluster-wide lock: a {@linkcode Semaphore} with one lease. */
  lock(name: string): Semaphore {
    checkArgument("Client.lock", "name", name, NAME);
    return new Semaphore(this.#session, name, 1, "Lock");
  }

  /** Returns a cluster-wide semaphore, which allows `maxLeases` holders at a time. */
  semaphore(name: string, maxLeases: number): Semaphore {
    checkArgument("Client.semaphore", "name", name, NAME);
    checkArgument("Client.semaphore", "maxLeases", maxLeases, LEASES);
    return new Semaphore(this.#session, name, maxLeases);
  }

  /** Returns an event that all clients share. */
  event(name: string): SharedEvent {
    checkArgument("Client.event", "name", name, NAME);
    return new SharedEvent(this.#session, name);
  }

  /** Returns a variable that all clients share. */
  variable<T extends PlainValue | Future<unknown>>(name: string): Variable<T> {
    checkArgument("Client.variable", "name", name, NAME);
    return new Variable<T>(this.#session, name);
  }

  /** Returns a set of locks that are acquired together. */
  multiLock(names: readonly string[]): MultiLock {
    checkArgument("Client.multiLock", "names", names, NAMES);
    return new MultiLock(this.#session, names);
  }

  /** Returns a named dataset, through which clients share Futures. */
  dataset<T>(name: string): Dataset<T> {
    checkArgument("Client.dataset", "name", name, NAME);
    return new Dataset<T>(this.#session, name);
  }

  /** Returns the names of the published datasets. */
  async datasets(options?: WaitOptions): Promise<string[]> {
    checkOptions("Client.datasets", options, WAIT_OPTIONS);
    const names = await this.#session.scheduler.ask(
      SCHEDULER_OPERATIONS.publish_list,
      {},
      options,
      "publish_list",
    );
    return names.map(keyText);
  }

  /** Returns a topic, on which clients log events and read those of other clients. */
  topic<T extends PlainValue>(name: string): Topic<T> {
    checkArgument("Client.topic", "name", name, NAME);
    return new Topic<T>(this.#session, name);
  }

  /**
   * Subscribes to the `console` output of tasks from now on: those of your certificate's jobs, or all for an
   * administrator. The output also appears in the workers' logs. Leaving the loop ends the subscription.
   *
   * @throws {SchedulerClosed} In the loop, if the scheduler is gone or the client is closed.
   * @throws {DistributedError} In the loop, with code `TOPIC_BEHIND`, if the loop reads too slowly.
   */
  async consoleLines(options?: WaitOptions): Promise<Subscription<TaskLine>> {
    checkOptions("Client.consoleLines", options, WAIT_OPTIONS);
    this.#session.scheduler.refuseOnDask("does not forward the console output of tasks: use getWorkerLogs");
    return await new Topic<TaskLine>(this.#session, CONSOLE_TOPIC).subscribe(options);
  }

  /** Returns a handle for the plain data that the scheduler stores under a path of names. */
  metadata<T extends PlainValue>(...path: readonly [string, ...string[]]): Metadata<T> {
    checkArgument("Client.metadata", "path", path, NAMES);
    return new Metadata<T>(this.#session, path);
  }

  /**
   * Opens a queue that all clients share.
   *
   * @param maxSize Maximum number of items; `put` waits while the queue is full. 0: no limit. The first
   * client that opens the queue sets the limit.
   */
  async queue<T extends PlainValue | Future<unknown>>(
    name: string,
    maxSize = 0,
    options?: WaitOptions,
  ): Promise<Queue<T>> {
    checkOptions("Client.queue", options, WAIT_OPTIONS);
    checkArgument("Client.queue", "name", name, NAME);
    checkArgument("Client.queue", "maxSize", maxSize, WORKER_COUNT);
    const request = { name: name as Key, maxsize: maxSize };
    await this.#session.scheduler.ask(SCHEDULER_OPERATIONS.queue_create, request, options, "queue_create");
    return new Queue<T>(this.#session, name);
  }

  // Administration, and closing.

  /**
   * Waits until at least `count` workers are running.
   *
   * @throws {TimeoutError} If `timeout` passes first.
   */
  waitForWorkers(count: number, options?: WaitOptions): Promise<void> {
    return this.#admin.waitForWorkers(count, options);
  }

  /**
   * Copies the workers' results to other workers, then closes the workers, so that no result is lost. Returns
   * the addresses of the closed workers. A worker keeps running if no other worker can hold its results.
   * Running tasks are not waited for: they run again on another worker.
   *
   * @throws {TimeoutError} If `timeout` passes first; the scheduler still continues the retirement.
   */
  retireWorkers(which: RetireWorkersOptions, options?: WaitOptions): Promise<Address[]> {
    return this.#admin.retireWorkers(which, options);
  }

  /**
   * Restarts workers. Their results are lost, and are computed again. Returns the outcome by worker address:
   * `"OK"`, `"timed out"` if the worker is not back in time, or `"removed"` for a Python worker without a
   * nanny, which is closed.
   *
   * @param workers Addresses or names.
   * @param options `timeout` limits the wait for nannies and their new workers. Default: 30 s.
   * @throws {RangeError} If the scheduler does not know one of the workers; none is restarted then.
   */
  restartWorkers(workers: readonly string[], options?: WaitOptions): Promise<Record<Address, string>> {
    return this.#admin.restartWorkers(workers, options);
  }

  /**
   * Starts or stops the active memory manager, which drops unneeded replicas of results, or runs it once.
   * Returns whether it is running.
   */
  memoryManager(order: MemoryManagerOrder = "running", options?: WaitOptions): Promise<boolean> {
    return this.#admin.memoryManager(order, options);
  }

  /**
   * Installs a plugin on all workers or nannies, including those that join later. It replaces a plugin with
   * the same name. Source: https://distributed.dask.org/en/stable/api.html#distributed.Client.register_plugin
   *
   * @throws {DistributedError} With code `"PLUGIN"`, if the plugin's setup failed; the message says where.
   */
  registerPlugin(plugin: ClusterPlugin, options?: RegisterPluginOptions): Promise<void> {
    return registerPlugin(this.#session, plugin, options);
  }

  /** Removes a plugin from all workers or nannies. Rejects if no plugin has this name. */
  unregisterPlugin(plugin: Pick<ClusterPlugin, "kind" | "name">, options?: WaitOptions): Promise<void> {
    return unregisterPlugin(this.#session, plugin, options);
  }

  /**
   * Cancels all tasks of all clients and restarts all workers, which lose their results. Waits until the
   * workers are back. Python workers without a nanny are closed, and only come back if something else starts
   * them. A worker without a fixed port gets a new address, which is also its name unless it was given one.
   * Source: https://distributed.dask.org/en/stable/api.html#distributed.Client.restart
   *
   * @throws {TimeoutError} If the workers are not back within `timeout`, 30 s by default. The message names
   * the workers that were closed.
   */
  restart(options?: WaitOptions): Promise<void> {
    return this.#admin.restart(options);
  }

  /**
   * Shuts down the scheduler and its workers, and closes this client. Source:
   * https://distributed.dask.org/en/stable/api.html#distributed.Client.shutdown
   */
  async shutdown(options?: WaitOptions): Promise<void> {
    checkOptions("Client.shutdown", options, WAIT_OPTIONS);
    this.#session.lifecycle.checkOpen();
    this.#session.tasks.abandon();
    const { scheduler, exitCode } = this.#session;
    const own = scheduler.isPython ? {} : { client: this.id, exit_code: exitCode };
    try {
      await scheduler.ask(SCHEDULER_OPERATIONS.terminate, own, options, "terminate");
    } catch (error) {
      // Dask's scheduler closes its connections before it can reply.
      if (!(scheduler.isPython && error instanceof CommClosed)) throw error;
    }
    await this.close({ cancel: true });
  }

  /**
   * Reloads certificates, keys and revocation lists. New connections use the new contents; connections to
   * peers that are no longer trusted are closed. Changed files are also picked up without this call, within
   * seconds.
   *
   * @param security Replaces the `Security` that the client was started with. Default: keep it, and read its
   * files again.
   * @throws {SecurityError} If a file can't be used; the old contents stay in use.
   */
  reloadSecurity(security?: Security): Promise<void> {
    return this.#session.credentials.reload(withAbsoluteFiles(security));
  }

  /**
   * Refuses new tasks, and waits for those that the program submitted and never waited for. Then it cancels
   * all other tasks, unregisters from the scheduler and closes all connections. Idempotent.
   *
   * It does not wait for tasks that the program cancelled, released, or waited for and then left, nor for
   * their inputs, nor for tasks that a dataset, queue, variable or `fireAndForget` keeps alive. If this
   * client started its cluster, it does wait for those of `fireAndForget`. After a second, it logs what it
   * waits for. Ctrl-C ends the wait, so that a pending exception of the program is printed.
   *
   * It also waits for the actor calls that nobody awaits, and for up to 10 s for the writes and timers that
   * tasks have left pending.
   *
   * It rejects if a task failed and the program never read that failure, through `result`, `exception`,
   * `gather` or `status`, of the task's Future or a dependent's. A read that threw covers its whole `map` or
   * graph. `wait`, `asCompleted` and `progress` read nothing. To ignore a failure, release its Future.
   *
   * ```ts
   * import { Client } from "jsr:@dask/distributed";
   *
   * const client = await Client.connect();
   * client.submit(() => new Promise(() => {}));
   * await client.close({ cancel: true }); // without the option, this would never return
   * ```
   *
   * @throws {DistributedError} With code `"UNAWAITED_TASK"`, if work was lost: a failure is unread (the
   * `cause` is its error), a task of `fireAndForget` was refused, an async `map` that nobody looped over is
   * incomplete, an unawaited actor call or write did not succeed, Ctrl-C ended the wait, or no worker may run
   * a task and this program's cluster can't grow. The client is closed nevertheless.
   */
  close(options?: CloseOptions): Promise<void> {
    return this.#closer.close(options);
  }

  /** Same as {@linkcode Client.close}. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #close(cancel: AbortSignal): Promise<void> {
    // The dashboard closes after the job has ended, so that an open page can show its final state.
    const closeDashboard = async () => await this.#dashboard?.[Symbol.asyncDispose]();
    if (this.#cluster !== undefined) {
      return await this.#cluster.close(cancel, () => this.#disconnect(), closeDashboard);
    }
    try {
      await finishUnawaited(this.#session, cancel);
      await this.#session.cacheFolders.finish();
    } finally {
      await this.#disconnect().finally(closeDashboard);
    }
  }

  async #disconnect(): Promise<void> {
    // A preload's teardown may run tasks. It has a time limit, so closing still ends.
    if (!this.#preloads.isEmpty) this.#session.lifecycle.acceptTasks();
    await this.#preloads.close();
    this.#noteClosed.dispose();
    await this.#session.close();
    this.#onClosed?.();
  }

  #ownStates(what: string, futures: Iterable<Future<unknown>>): KeyState[] {
    const all = futuresOf(what, futures);
    const foreign = all.find((future) => ownerOf(future) !== this.#session.tasks);
    if (foreign === undefined) return statesOf(all);
    throw wrongArgument(`${what} can't take "${foreign.key}": the Future belongs to another client`);
  }
}
