/**
 * The public `Client`. The implementation is in `session.ts`, the state of keys in `client/state/`.
 *
 * @module
 */

import { CommClosed } from "../comm/core/errors.ts";
import { currentConfig } from "../runtime/config/load.ts";
import { getLogger } from "../runtime/config/logging.ts";
import { showAs } from "../internal/inspect.ts";
import { FUNCTION } from "../internal/options/kinds.ts";
import { Deadline } from "../internal/async/deadline.ts";
import { DistributedError, TimeoutError, wrongArgument } from "../internal/errors.ts";
import { checkArgument, checkOptions } from "../internal/options/options.ts";
import { needsDeno, refuseOldDeno, refuseOtherRealm } from "../internal/runtime.ts";
import type { Address, ClientId } from "../protocol/messages/types/common.ts";
import { type AnyPlugin, PluginSet } from "../runtime/plugins/plugin_set.ts";
import { preloadPlugins } from "../runtime/plugins/preload.ts";
import { SCHEDULER_OPERATIONS } from "../protocol/messages/requests/scheduler_operations.ts";
import { adviseAgainstSending } from "../protocol/values/unsendable.ts";
import type { Security } from "../security/security.ts";
import { WAIT_OPTIONS, type WaitOptions } from "../internal/options/wait_options.ts";
import {
  CANCEL_OPTIONS,
  type CancelOptions,
  type Future,
  futuresOf,
  isReleased,
  ownerOf,
  statesOf,
} from "./futures/future.ts";
import type { ClusterRoles } from "../launcher/cluster_roles.ts";
import type { GatherOptions } from "./fetch/gather.ts";
import { Scatterer, type ScatterOptions } from "./fetch/scatter.ts";
import type { Actor, ActorMaker } from "./actors.ts";
import { rebalance, type RebalanceOptions, replicate, type ReplicateOptions } from "./copies.ts";
import { CLIENT_OPTIONS, type ClientOptions, SCHEDULER } from "./session/client_options.ts";
import { ClusterControl } from "./cluster_control.ts";
import { noteOpen } from "./session/lingering.ts";
import "./own_errors.ts";
import { Session } from "./session/session.ts";
import type { KeyState } from "./state/key_state.ts";
import { currentClient, noteCurrent, runAsCurrent } from "./submit/current.ts";
import type { Computed, Delayed, GraphOptions } from "./submit/delayed.ts";
import type { MapStreamOptions, ResultStream } from "./submit/result_stream.ts";
import type { TaskOptions } from "./submit/task_options.ts";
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
import { type PythonFunction, SessionSubmitter, type Submitter } from "./submitter.ts";

const logger = getLogger("distributed.client");

/** Registers a callback for when `client` is closed; for the cluster that it belongs to. */
export let onceClosed: (client: Client, callback: () => void) => void;

/** Makes a client of a session that is open. */
export let clientOf: (session: Session) => Client;

/**
 * A session with one scheduler. Source: https://distributed.dask.org/en/stable/client.html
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
export class Client extends ClusterControl implements Submitter, AsyncDisposable {
  #session: Session;
  #submitter: SessionSubmitter;
  #scatterer: Scatterer;
  #closing: Promise<void> | undefined;
  /** The cluster that was started for this client, if any. */
  #cluster: ClusterRoles | undefined;
  /** Called when this client was closed. */
  #onClosed: (() => void) | undefined;
  readonly #preloads = new PluginSet<Client, AnyPlugin<Client>>("Client", this, logger);
  readonly #noteClosed: DisposableStack = new DisposableStack();

  static {
    clientOf = (session) => new Client(session);
    onceClosed = (client, callback) => {
      client.#onClosed = callback;
    };
    adviseAgainstSending(this.prototype, "a client stays here; a task gets one by await workerClient()");
    showAs(this.prototype, (client) => {
      const { status, id, schedulerAddress } = client.#session;
      return { status, id, scheduler: schedulerAddress };
    });
  }

  private constructor(session: Session) {
    super(session);
    this.#session = session;
    this.#scatterer = new Scatterer(session);
    this.#submitter = new SessionSubmitter(session, this.#scatterer, {});
    session.own({ [Symbol.dispose]: noteOpen(session.use) });
    this.#noteClosed.defer(noteCurrent(this));
  }

  /**
   * Connects to a scheduler and registers with it.
   *
   * @param address The scheduler's address, such as `"tls://10.0.0.5:8786"`. Default: the address in
   * `schedulerFile`, else the setting `scheduler-address`, else a new `LocalCluster`, which is closed with
   * this client.
   * The modules of the setting `distributed.client.preload` are loaded first.
   *
   * @throws {CommAuthError} If one side refuses the other's certificate.
   * @throws {CommClosed} If no scheduler answers within `timeout` (default:
   * `distributed.comm.timeouts.connect`, `"30s"`).
   */
  static async connect(address?: string, options: ClientOptions = {}): Promise<Client> {
    refuseOldDeno();
    refuseOtherRealm();
    if (address !== undefined) checkArgument("Client.connect", "address", address, SCHEDULER);
    checkOptions("Client.connect", options, CLIENT_OPTIONS);
    const { schedulerFile, config = currentConfig() } = options;
    const isKnown = (address ?? schedulerFile ?? config.text("scheduler-address")) !== undefined;
    if (!isKnown) return await Client.#connectToOwn(options);
    using deadline = new Deadline(options, (ms) => {
      return new TimeoutError(`The modules of "distributed.client.preload" were not ready after ${ms} ms`);
    });
    const { signal } = deadline;
    const preloads = await preloadPlugins<Client>({ signal }, config, "distributed.client", logger);
    const client = new Client(await Session.open(address, options));
    try {
      await client.#preloads.start(preloads, signal);
    } catch (error) {
      await client.close();
      throw error;
    }
    return client;
  }

  static async #connectToOwn(options: ClientOptions): Promise<Client> {
    needsDeno("Client.connect without an address, which starts a cluster,");
    // Most clients have an address and never need this, so it is loaded on demand.
    const { startLocal } = await import("../launcher/local.ts");
    const cluster = await startLocal({ ...options, security: options.security ?? true });
    try {
      const { schedulerAddress, security, config } = cluster;
      const certificates = security !== undefined && { security };
      const client = await Client.connect(schedulerAddress, { ...options, config, ...certificates });
      client.#cluster = cluster;
      return client;
    } catch (error) {
      await cluster.close();
      throw error;
    }
  }

  /**
   * The client that is meant where none is named: in a function that {@linkcode Client.asCurrent} calls that
   * client, else the one that was opened last.
   *
   * @throws {DistributedError} With code `"NO_CLIENT"`, if none is open.
   */
  static get current(): Client {
    return currentClient("Client.current") as Client;
  }

  /**
   * Calls `fn` and returns its result. To `fn`, and to all that it calls and awaits, this is
   * {@linkcode Client.current}.
   */
  asCurrent<T>(fn: () => T): T {
    checkArgument("Client.asCurrent", "fn", fn, FUNCTION);
    return runAsCurrent(this, fn);
  }

  /**
   * The name under which this client is registered with the scheduler. With Dask's own scheduler it is
   * another one after the link broke.
   */
  get id(): ClientId {
    return this.#session.id;
  }

  /** Address of the scheduler, as it was given. */
  get schedulerAddress(): Address {
    return this.#session.schedulerAddress;
  }

  /**
   * Returns a submitter that applies these options to its tasks:
   * `client.with({ priority: 10, retries: 3 }).submit(f, x)`.
   *
   * @throws {TypeError} If an option is unknown or has a wrong value; the message names it.
   */
  with(options: TaskOptions = {}): Submitter {
    return new SessionSubmitter(this.#session, this.#scatterer, options);
  }

  /**
   * Runs `fn(...args)` on a worker and returns a Future at once. All tasks that are submitted in one turn of
   * the event loop are sent together.
   *
   * `fn` is sent as source: it can use its arguments and globals, but no names from the scope around it.
   * `args` can contain Futures at any depth; the function gets their values. The same function with the same
   * arguments is one task, as long as a client holds a Future of it. For functions that are random or have
   * effects, use `client.with({ pure: false })`.
   *
   * @throws {TypeError} If `fn` uses a name from the scope around it, or can't be sent.
   * @throws {SerializationError} If an argument can't be serialized; the message has its path.
   * @throws {SchedulerClosed} If the scheduler is gone or this client is closed.
   */
  submit<A extends unknown[], F extends (...args: ArgsOf<A>) => unknown>(
    fn: F,
    ...args: A & Fitting<A, F>
  ): Future<Awaited<ReturnType<F>>>;
  /** Same for functions whose parameters have types that the arguments alone do not tell, such as tuples. */
  submit<P extends readonly unknown[], R>(
    fn: (...args: P) => R,
    ...args: TaskArgs<NoInfer<P>>
  ): Future<Awaited<R>>;
  submit(fn: (...args: unknown[]) => unknown, ...args: unknown[]): Future<unknown> {
    return this.#submitter.submit(fn, ...args);
  }

  /**
   * Calls `fn` once per element of the iterables, taking one element from each, until the shortest ends.
   * Otherwise as {@linkcode Client.submit}. If the arguments of one call can't be sent, no task is submitted.
   *
   * With an asynchronous iterable, such as a `ReadableStream`, the Futures come as an iterator: a task is
   * submitted as soon as its arguments arrive, up to 1,000 tasks ahead of the loop. `gather` takes this
   * iterator, too. Leaving the loop stops the reading.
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
   * @throws {TypeError} If there is something else than iterables.
   */
  map<I extends Iterable<unknown>[], F extends (...args: RowOf<I>) => unknown>(
    fn: F,
    ...iterables: I & Fitting<I, F>
  ): Future<Awaited<ReturnType<F>>>[];
  /** Same for functions whose parameters have types that the elements alone do not tell, such as tuples. */
  map<P extends readonly unknown[], R>(
    fn: (...args: P) => R,
    ...iterables: MapArgs<NoInfer<P>>
  ): Future<Awaited<R>>[];
  /** Calls `fn` once per element, as they arrive. */
  map<I extends (Iterable<unknown> | AsyncIterable<unknown>)[], F extends (...args: RowOf<I>) => unknown>(
    fn: F,
    ...iterables: I & Fitting<I, F>
  ): AsyncIterableIterator<Future<Awaited<ReturnType<F>>>>;
  /** Same for functions whose parameters have types that the elements alone do not tell. */
  map<P extends readonly unknown[], R>(
    fn: (...args: P) => R,
    ...iterables: MapStreamArgs<NoInfer<P>>
  ): AsyncIterableIterator<Future<Awaited<R>>>;
  map(fn: (...args: unknown[]) => unknown, ...iterables: Iterable<unknown>[]): unknown {
    return this.#submitter.map(fn, ...iterables);
  }

  /**
   * Yields the results of `fn` over the elements of an array, an async iterable or a `ReadableStream`,
   * however many there are. An element is taken from the source only while fewer than `concurrency` are under
   * way, and the result of one is freed on the cluster as soon as the loop has it. So neither side runs ahead
   * of the other, and memory is bounded.
   *
   * If a task fails, the loop gets its error, and the rest ends. Leaving the loop ends the work, too, and
   * cancels the source.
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
   * @throws {TypeError} If there is no iterable, or `fn` can't be sent.
   */
  mapStream<T, R>(
    fn: (element: NoInfer<Resolved<T>>) => R,
    source: Iterable<T> | AsyncIterable<T>,
    options?: MapStreamOptions,
  ): ResultStream<Awaited<R>>;
  /** Same for functions whose parameter has a type that the elements alone do not tell, such as a tuple. */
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
   * Submits the delayed tasks in `value`, with all that they need, and returns `value` with Futures in their
   * place. The scheduler gets the graph as a whole, and frees each result when it was used for the last time.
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
   * @throws {TypeError} If a task can't be sent. Then none is kept.
   */
  compute<const T>(value: T, options?: GraphOptions): Computed<T> {
    return this.#submitter.compute(value, options);
  }

  /**
   * Submits a graph of named tasks, as {@linkcode Client.compute} does. Their keys begin with these names,
   * which are seen in logs, progress bars and errors. A task that is submitted under another name runs again.
   *
   * @throws {TypeError} If a task can't be sent. Then none is kept.
   */
  graph<const Tasks extends Readonly<Record<string, Delayed<unknown>>>>(
    tasks: Tasks,
    options?: GraphOptions,
  ): Computed<Tasks> {
    return this.#submitter.graph(tasks, options);
  }

  /**
   * Submits the delayed tasks in `value`, and returns `value` with tasks in their place that are computed
   * once: the cluster keeps the results until these tasks are released or dropped. Use them in graphs.
   * {@linkcode Client.compute} gives their Futures, for `wait`, `gather` and datasets.
   *
   * @throws {TypeError} If a task can't be sent. Then none is kept.
   */
  persist<const T>(value: T, options?: GraphOptions): T {
    return this.#submitter.persist(value, options);
  }

  /**
   * Calls `fn(...args)` once on each worker of TypeScript, without waiting for its tasks: in a thread (or
   * process) that runs none. Returns the results by the worker's address. The thread takes calls for 30 s.
   * Then it ends, and so does what they left in it, such as timers and listeners.
   *
   * Calls that overlap wait until a thread is free, or a new one has started. A worker starts at most one
   * per 200 MiB of its memory limit: never more than 64, and 4 with a small limit. If all are taken, and no
   * call ends for 30 s, those that wait fail.
   *
   * It is no task: it has no key, is not tried again, and can't take Futures. Of the options of
   * {@linkcode Client.with}, `workers` chooses where it runs, and `timeout` and `signal` end the whole call.
   * Use it to look at machines, or to prepare them. A certificate needs the right to administer, if there
   * are rules.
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
   * @throws {TimeoutError} If it has not ended everywhere after `timeout`.
   * @throws {RunError} If it failed on a worker. The error has the results of the others.
   * @throws {DistributedError} If there are only workers of Python, or Dask's own scheduler has none of
   * TypeScript; its code is `"NO_WORKER"`.
   */
  run<P extends readonly unknown[], R>(
    fn: (...args: P) => R,
    ...args: P
  ): Promise<Record<Address, Awaited<R>>> {
    return this.#submitter.run(fn, ...args);
  }

  /**
   * Makes an object on a worker, and returns its methods. All calls of a method reach that one object, which
   * keeps its state between them. Source: https://distributed.dask.org/en/stable/actors.html
   *
   * `make` is a class, or a function that returns the object; it is sent as those of
   * {@linkcode Client.submit}. The object has a thread of its own on the worker. The calls of one program
   * begin in their order, each when the one before has ended; those of several programs take turns.
   *
   * The object is released when the program disposes of the actor, or loses one that it never passed to a
   * task or to another actor. If its worker is lost, calls fail with {@linkcode ActorLostError}. With
   * `client.with({ retries: 3 })` the next call has it made anew, up to three times: with the same arguments,
   * and without what it remembered.
   *
   * ```ts
   * import { Client } from "jsr:@dask/distributed";
   *
   * await using client = await Client.connect();
   * using best = await client.actor((least: number) => {
   *   let highest = least;
   *   return { tell: (score: number) => highest = Math.max(highest, score) };
   * }, 10);
   * await best.tell(42);
   * console.log(await best.tell(7)); // 42
   * ```
   *
   * @throws {FunctionSourceError} If `make` can't be sent.
   * @throws {TaskError} If `make` throws.
   * @throws {ActorLostError} If its worker is lost just after it was made, and no `retries` are left.
   */
  actor<P extends unknown[], T extends object>(make: ActorMaker<P, T>, ...args: P): Promise<Actor<T>>;
  /** Same, with Futures among the arguments: `make` gets their results. */
  actor<P extends unknown[], T extends object>(
    make: ActorMaker<P, T>,
    ...args: TaskArgs<NoInfer<P>>
  ): Promise<Actor<T>>;
  actor<P extends unknown[], T extends object>(make: ActorMaker<P, T>, ...args: P): Promise<Actor<T>> {
    return this.#submitter.actor(make, ...args);
  }

  /**
   * Not possible: a scheduler runs no code of clients, as all clients and workers depend on it.
   *
   * @throws {DistributedError} Always, with code `"NOT_SUPPORTED"`; the message tells what to use instead.
   */
  runOnScheduler(): never {
    throw new DistributedError(
      "NOT_SUPPORTED",
      "A scheduler runs no code of clients: all depend on it, and one endless loop would stop the cluster. What it " +
        "knows is told by schedulerInfo, getSchedulerLogs, getTaskStream, story and dumpClusterState; client.run " +
        "runs functions on workers",
    );
  }

  /**
   * Returns a Python function. Each call is a task for a Python worker (`dask worker`), and can take Futures
   * of either language at any depth. Its result can be used in the same way, and gathered if it is plain
   * data, bytes, or an array of numpy with one dimension.
   *
   * Arguments can be plain data, typed arrays (numpy's in Python), Map and Set.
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
   * @param fn `module:function`, or source whose last statement defines a function or is an expression for
   * one. Each thread of a worker runs the source once, and keeps its globals.
   * @param keywords Keyword arguments of all calls.
   * @throws {SerializationError} If Python has no equivalent of an argument; the message has its path.
   */
  python<R = unknown>(fn: string, keywords?: Readonly<Record<string, unknown>>): PythonFunction<R> {
    return this.#submitter.python(fn, keywords);
  }

  /**
   * Returns `value` with every Future replaced by its result. It waits for all tasks, then sends one request
   * to each worker that holds results; or to the scheduler, if the cluster is far or workers are out of
   * reach. Futures can be in arrays, plain objects, Sets and the values of Maps; an iterator of Futures, also
   * an asynchronous one, becomes an array. Each place gets a value of its own, unlike in Dask: a result that
   * occurs a hundred times is fetched once, but decoded a hundred times.
   *
   * @throws {TaskError} If a task failed; the first one in order.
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
   * Stores a value on workers. Tasks can take the Future as an argument, so that the value is not sent with
   * each of them. Equal values have the same key and are stored once. With Dask's own scheduler, a value
   * gets a new key if this client has released it before.
   *
   * No task can compute the value again: when the last worker that holds it is lost, the Future and all tasks
   * that depend on it are cancelled.
   *
   * @throws {SerializationError} If the value can't be serialized; the message has the path.
   * @throws {TimeoutError} If no worker could store it before `timeout`.
   */
  async scatter<T>(value: T, options: ScatterOptions = {}): Promise<Future<T>> {
    return await this.#submitter.scatter(value, options);
  }

  /** Cancels the tasks of `futures` in one message; see {@linkcode Future.cancel}. */
  cancel(futures: Iterable<Future<unknown>>, options?: CancelOptions): Promise<void> {
    checkOptions("Client.cancel", options, CANCEL_OPTIONS);
    const held = futuresOf("Client.cancel", futures).filter((future) => !isReleased(future));
    return this.#session.cancel(this.#ownStates("Client.cancel", held), options);
  }

  /** Runs the failed tasks of `futures` again, with one request; see {@linkcode Future.retry}. */
  async retry(futures: Iterable<Future<unknown>>, options?: WaitOptions): Promise<void> {
    checkOptions("Client.retry", options, WAIT_OPTIONS);
    await this.#session.retry(this.#ownStates("Client.retry", futures), options);
  }

  /**
   * Copies the results of `futures` to more workers, or drops surplus copies. Waits for the tasks first. With
   * the active memory manager on, copies that no task needs are dropped again.
   *
   * @throws {TaskError} If a task failed.
   * @throws {DistributedError} `NOT_COPIED`, if a result is lost meanwhile, or a worker can't fetch it.
   */
  replicate(futures: Iterable<Future<unknown>>, options?: ReplicateOptions): Promise<void> {
    return replicate(this.#session, this.#ownStates("Client.replicate", futures), options);
  }

  /**
   * Moves results from workers whose memory is full to others, as far as it helps.
   *
   * @param futures Results that may be moved; null for all on the cluster.
   */
  rebalance(futures: Iterable<Future<unknown>> | null = null, options?: RebalanceOptions): Promise<void> {
    const states = futures === null ? null : this.#ownStates("Client.rebalance", futures);
    return rebalance(this.#session, states, options);
  }

  /**
   * Ends the scheduler, its workers and this client. Source:
   * https://distributed.dask.org/en/stable/api.html#distributed.Client.shutdown
   */
  async shutdown(options?: WaitOptions): Promise<void> {
    checkOptions("Client.shutdown", options, WAIT_OPTIONS);
    this.#session.checkOpen();
    try {
      await this.#session.ask(SCHEDULER_OPERATIONS.terminate, {}, options, "terminate");
    } catch (error) {
      // Dask's own scheduler closes its links before it can answer.
      if (!(this.#session.isPython && error instanceof CommClosed)) throw error;
    }
    await this.close();
  }

  /**
   * Reads certificates, keys and revocation lists again. New links use the new contents; links to peers that
   * are no longer trusted are closed. Changed files are also noticed without this call, within seconds.
   *
   * @param security Replaces the record that was given at the start. Default: that record, with its files as
   * they are now.
   * @throws {SecurityError} If a file can't be used; the old contents stay in use.
   */
  reloadSecurity(security?: Security): Promise<void> {
    return this.#session.credentials.reload(security);
  }

  /** Cancels all Futures, signs off from the scheduler and closes. Idempotent. */
  close(): Promise<void> {
    return this.#closing ??= this.#close();
  }

  /** Same as {@linkcode Client.close}. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #close(): Promise<void> {
    await this.#preloads.close();
    this.#noteClosed.dispose();
    await this.#session.close();
    this.#onClosed?.();
    await this.#cluster?.close();
  }

  #ownStates(what: string, futures: Iterable<Future<unknown>>): KeyState[] {
    const all = futuresOf(what, futures);
    const foreign = all.find((future) => ownerOf(future) !== this.#session);
    if (foreign === undefined) return statesOf(all);
    throw wrongArgument(`${what} can't take "${foreign.key}": the Future belongs to another client`);
  }
}
