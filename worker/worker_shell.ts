/**
 * The worker's I/O shell for one registration. It ties together the peer listener, the scheduler connection
 * and the executor, and shuts them down in order. `worker/startup.ts` creates its resources, and
 * `worker/state/` makes all decisions about tasks.
 */

import type { Comm, Listener } from "../comm/core/comm.ts";
import type { CommOptions } from "../comm/core/connection_options.ts";
import type { Platform } from "../comm/core/injected_dependencies.ts";
import { RequestedTunnel } from "../comm/relay/requested_tunnel.ts";
import { getLogger } from "../runtime/config/logging.ts";
import { type Deadline, timeoutMs } from "../internal/async/deadline.ts";
import { messageOf } from "../internal/errors.ts";
import { AsyncTaskGroup } from "../internal/async/async_task_group.ts";
import { sum } from "../internal/sum.ts";
import type { ActorExecute, ActorReplies } from "../protocol/messages/requests/actors.ts";
import { SCHEDULER_OPERATIONS } from "../protocol/messages/requests/scheduler_operations.ts";
import { isRelayed, VIA_SCHEDULER } from "../protocol/messages/types/address.ts";
import type { ClusterTrust } from "../protocol/messages/requests/joining.ts";
import type { Address, Key } from "../protocol/messages/types/field_validators.ts";
import type { ConnectionInfo, SecurityFacts } from "../protocol/messages/monitoring/cluster_info.ts";
import type { Run, RunReply } from "../protocol/messages/requests/worker_operations.ts";
import type { PluginWorker, WorkerPlugin } from "../runtime/plugins/plugins.ts";
import { getDataInParts } from "../comm/rpc/gather_from_workers.ts";
import { describeConnections } from "../comm/rpc/connection_info.ts";
import { ConnectionPool } from "../comm/rpc/pool.ts";
import type { Server } from "../comm/rpc/server.ts";
import { getDataOfPeer } from "./memory/file_transfers.ts";
import type { WorkerCredentials } from "./driver/worker_credentials.ts";
import type {
  ExecutionOutcome,
  Executor,
  ProcessUsage,
  StartExecutor,
  Threads,
} from "./executor/executor.ts";
import { DetachedJobs, type JobSettings } from "./jobs/detached_jobs.ts";
import { Diagnostics } from "./monitoring/diagnostics.ts";
import { reasonToExit } from "./registration/exit_on_stuck_threads.ts";
import type { LeaveOptions } from "./registration/retirement.ts";
import type { WorkerMemory } from "./memory/worker_memory.ts";
import type { Store } from "./memory/store.ts";
import { usageWith } from "./monitoring/heartbeat_metrics.ts";
import { ProcessShare } from "./monitoring/process_share.ts";
import { ActorRoutes } from "./actors/actor_routes.ts";
import { defaultActorThreads } from "./actors/actor_threads.ts";
import { Actors } from "./actors/actors.ts";
import type { ServedWorker } from "./operations.ts";
import { RETIRE_TIMEOUT_MS, type WorkerOptions, type WorkerSettings } from "./driver/options.ts";
import type { SystemMonitor } from "./driver/system_monitor.ts";
import { WorkerDriver } from "./driver/worker_driver.ts";
import type { WorkerMetricSources } from "./monitoring/prometheus.ts";
import { ClientRunThreads } from "./actors/client_run_threads.ts";
import { SchedulerConnection } from "./registration/scheduler_connection.ts";
import { WorkerInfoReporter } from "./registration/worker_info_reporter.ts";
import type { DaskWorker } from "./python/dask_requests.ts";
import { StatusReporter } from "./registration/status_reporter.ts";
import { WorkerState, type WorkerStateOptions } from "./state/worker_state.ts";
import { TaskSpans } from "./driver/task_spans.ts";
import { WorkerPlugins } from "./worker_plugins.ts";
import type { OutgoingTransfers } from "./driver/outgoing_transfers.ts";
import { JOURNAL_WAIT_MS } from "../protocol/messages/types/journal.ts";

const logger = getLogger("distributed.worker");

/** Dependencies of a worker that its caller may supply, as nannies, tests and simulations do. */
export interface WorkerParts {
  /** Clock, ID generator and network. Default: the real ones. */
  readonly platform?: Platform;
  /** Starts the executor. Default: the one that the options select. */
  readonly startExecutor?: StartExecutor;
  /** Creates a result store, once per registration. A worker with a custom store has no memory limit. */
  readonly makeStore?: () => Store;
  /** Creates the state machine. */
  readonly makeState?: (options: WorkerStateOptions) => WorkerState;
  /** Returns the process's memory and CPU usage, for the metrics. */
  readonly usage?: () => ProcessUsage;
  /** Samples the process and its host. Default: no sampling. */
  readonly monitor?: SystemMonitor;
  /** HTTP ports, keyed by Dask's service names. Default: none. */
  readonly services?: Readonly<Record<string, number>>;
  /** Address of the nanny that supervises this process. Default: none. */
  readonly nanny?: Address;
  /** Address at which the nanny is reached if this worker is relayed. Default: `nanny`. */
  readonly relayedNanny?: Address | undefined;
  /** Whether an earlier registration was relayed, and so has logged the warning. Default: false. */
  readonly wasRelayed?: boolean | undefined;
  /** Asks the nanny to replace this process. Default: the worker restarts by registering again. */
  readonly replaceProcess?: () => void;
  /** Called at each registration, before the scheduler counts the worker as running. */
  readonly onRegistered?: (address: Address) => void;
  /** Called with the scheduler's revocations and rules, once the worker has applied them. */
  readonly onTrust?: (trust: ClusterTrust) => void;
  /**
   * Time to wait for a scheduler that has a journal. It is separate from the option `deathTimeout`, which
   * callers shorten to the time that is left for one start. Default: five minutes.
   */
  readonly rejoinTimeout?: WorkerOptions["deathTimeout"];
}

/** The resources that start-up creates and hands over to the {@linkcode WorkerShell}. */
export interface WorkerResources {
  /** Clock, ID generator and network. */
  readonly platform: Platform;
  /** The worker's options, with all defaults filled in. */
  readonly settings: WorkerSettings;
  /** Options for the worker's connections. */
  readonly commOptions: CommOptions;
  /** The connection to the scheduler. */
  readonly comm: Comm;
  /** The RPC server for peers. */
  readonly server: Server;
  /** The server's listener, or its tunnel. */
  readonly listener: Listener;
  /** The address that peers connect to. */
  readonly contact: Address;
  /** TLS credentials of the worker and its tasks. */
  readonly credentials: WorkerCredentials;
  /** Counts outgoing transfers. */
  readonly transfers: OutgoingTransfers;
  /** Runs tasks. */
  readonly executor: Executor;
  /** Starts further executors, for actors and `Client.run`. */
  readonly startThreads: StartExecutor;
  /** The result store. */
  readonly store: Store;
  /** Enforces the memory limit; undefined with a custom store. */
  readonly memory: WorkerMemory | undefined;
  /** The settings of detached jobs. */
  readonly jobs: JobSettings;
}

/** A running worker. */
export class WorkerShell implements ServedWorker, AsyncDisposable {
  /** Address that peers connect to. */
  readonly address: Address;
  /** Worker name, unique in the cluster. */
  readonly name: string;
  /** Number of threads. */
  readonly nthreads: number;
  /** The worker's plugins. */
  readonly plugins: WorkerPlugins;
  /** Call stacks, profiles, system samples and hardware benchmarks. */
  readonly diagnostics: Diagnostics;
  /** Drives the state machine. */
  readonly driver: WorkerDriver;
  /** Routes the actor calls that tasks make. */
  readonly actorRoutes: ActorRoutes;
  /** Runs the programs of detached jobs. */
  readonly jobs: DetachedJobs;
  /** The connection to the scheduler. */
  readonly scheduler: SchedulerConnection;
  /** Resolves when the worker has closed, on request or after losing its scheduler; rejects if it failed. */
  readonly finished: Promise<void>;
  readonly #finish: PromiseWithResolvers<void> = Promise.withResolvers();
  readonly #platform: Platform;
  readonly #listener: Listener;
  readonly #requestedTunnel: RequestedTunnel;
  readonly #server: Server;
  readonly #pool: ConnectionPool;
  readonly #scope = new AsyncTaskGroup({ onError: (error) => this.#fail(error) });
  readonly #executor: Executor;
  readonly #store: Store;
  readonly #memory: WorkerMemory | undefined;
  readonly #state: WorkerState;
  readonly #actors: Actors;
  readonly #report: WorkerInfoReporter;
  /** Undefined in simulations, which have no real process. */
  readonly #share: ProcessShare | undefined;
  readonly #nanny: Address | null;
  readonly #onRegistered: WorkerParts["onRegistered"];
  readonly #onTrust: WorkerParts["onTrust"];
  readonly #credentials: WorkerCredentials;
  readonly #transfers: OutgoingTransfers;
  readonly #runThreads: ClientRunThreads;
  readonly #status: StatusReporter;
  /** Undefined without TLS. */
  readonly #context: CommOptions["context"];
  /** Whether the scheduler has accepted this worker. */
  #hasStarted = false;
  #closing: Promise<void> | undefined;
  /** Number of threads that cannot be terminated. */
  #lostThreads = 0;
  /**
   * The error that `finished` rejects with when the worker has lost threads, is revoked, or waited for a
   * scheduler in vain.
   */
  #exitError: Error | undefined;

  /** Takes ownership of `resources`. Use `startWorkerShell`, which also registers the worker. */
  constructor(options: WorkerOptions, resources: WorkerResources, parts: WorkerParts) {
    const { platform, commOptions, comm, executor } = resources;
    const { makeState = (given) => new WorkerState(given) } = parts;
    this.finished = this.#finish.promise;
    this.finished.catch(() => {}); // avoids an unhandled rejection if nobody awaits it
    this.#platform = platform;
    this.#listener = resources.listener;
    this.#server = resources.server;
    this.#requestedTunnel = new RequestedTunnel(resources.contact, {
      scheduler: () => comm.peerAddress,
      server: resources.server,
      commOptions,
      platform,
    });
    this.#executor = executor;
    this.#store = resources.store;
    this.#memory = resources.memory;
    this.#pool = new ConnectionPool({
      ...commOptions,
      expect: "worker",
      scheduler: comm.peerAddress,
      fallsBackToRelay: isRelayed(resources.contact),
      platform,
    });
    this.#credentials = resources.credentials;
    this.#transfers = resources.transfers;
    this.#runThreads = new ClientRunThreads(resources.startThreads, platform.clock, resources.memory?.limit);
    this.#nanny = (isRelayed(resources.contact) ? parts.relayedNanny : undefined) ?? parts.nanny ?? null;
    this.#onRegistered = parts.onRegistered;
    this.#onTrust = parts.onTrust;
    this.address = resources.contact;
    this.name = options.name ?? this.address;
    this.nthreads = executor.nthreads;
    this.scheduler = new SchedulerConnection(this, comm, {
      platform,
      commOptions,
      pool: this.#pool,
      scope: this.#scope,
      rejoinMs: timeoutMs(parts.rejoinTimeout ?? JOURNAL_WAIT_MS),
      replaceProcess: parts.replaceProcess,
      info: () => this.#report,
      onGiveUp: (error) => this.#exitError ??= error,
    });
    this.#state = makeState({
      address: resources.contact,
      nthreads: this.nthreads,
      ...resources.settings.state,
      ...resources.memory?.transferLimits(resources.settings.state.transferMessageBytesLimit),
      ...this.#nanny !== null && resources.memory?.inputLimit,
    });
    this.#actors = new Actors({
      clock: platform.clock,
      start: resources.startThreads,
      ownThreads: resources.settings.actorThreads ?? defaultActorThreads(executor, resources.memory?.limit),
      onOutcome: (outcome) => this.driver.onOutcomes([outcome]),
      onLost: (key) => this.driver.lose(key),
      hasResult: (key) => this.#store.has(key),
      onSecede: (key, seconds) => this.onSecede(key, seconds),
    });
    this.actorRoutes = new ActorRoutes({
      platform,
      scope: this.#scope,
      contact: this.address,
      actors: this.#actors,
      blockedHandlers: resources.settings.blockedHandlers,
      commOptions,
      taskCredentials: resources.credentials.ofTasks,
      scheduler: comm.peerAddress,
      pool: this.#pool,
      despiteRestarts: this.scheduler.despiteRestarts,
    });
    this.jobs = new DetachedJobs({
      ...resources.jobs,
      platform,
      scheduler: comm.peerAddress,
      commOptions,
      send: (message) => this.scheduler.stream.send(message),
    });
    this.driver = new WorkerDriver({
      clock: platform.clock,
      state: this.#state,
      store: this.#store,
      memory: resources.memory,
      scope: this.#scope,
      executor,
      actors: this.#actors,
      peers: {
        getData: (worker, keys, signal, onPart) =>
          getDataInParts(keys, (some) => {
            const request = { keys: some, who: this.address };
            return worker === VIA_SCHEDULER
              ? this.#pool.call(this.scheduler.address, SCHEDULER_OPERATIONS.get_data, request, signal)
              : getDataOfPeer(this.#pool, worker, request, signal, onPart);
          }),
      },
      stream: {
        send: (message, mayWait) => this.scheduler.stream.send(message, mayWait),
        hurry: () => this.scheduler.stream.hurry(),
      },
      schedulerDelay: () => this.scheduler.heartbeats.delay,
      readTask: this.scheduler.stream.taskDecoder(executor),
      spans: TaskSpans.open(platform.clock, this.address),
      settings: resources.settings,
      onFailure: (error) => this.#fail(error),
    });
    this.#share = parts.usage === undefined ? new ProcessShare(this.#store) : undefined;
    this.#report = new WorkerInfoReporter(this, {
      platform,
      state: this.#state,
      driver: this.driver,
      store: this.#store,
      credentials: this.#credentials.own,
      usage: parts.usage ?? (() => usageWith(executor, this.#share?.usage())),
      tasksPerThread: resources.settings.tasksPerThread,
      resources: resources.settings.state.resources ?? {},
      nanny: this.#nanny,
      services: parts.services ?? {},
      monitor: parts.monitor,
    });
    this.diagnostics = new Diagnostics({
      clock: platform.clock,
      state: this.#state,
      driver: this.driver,
      pool: this.#pool,
      directory: this.directory,
      monitor: parts.monitor,
    });
    this.plugins = new WorkerPlugins(
      this.#forPlugins(),
      this.driver,
      resources.settings.pluginRefusal,
      platform.clock,
    );
    this.#status = new StatusReporter(this.name, this.driver, this.scheduler);
    this.#context = commOptions.context;
  }

  /** Memory limit in bytes, or null for no limit. */
  get memoryLimit(): number | null {
    return this.#memory === undefined || this.#memory.limit === 0 ? null : this.#memory.limit;
  }

  /** Directory for spilled results; empty if there is none. */
  get directory(): string {
    return this.#memory?.directory ?? "";
  }

  /** Address of the scheduler, as it was given. */
  get schedulerAddress(): Address {
    return this.scheduler.stream.address;
  }

  /** Describes the worker's open connections. */
  links(): ConnectionInfo[] {
    return describeConnections(this.#server.comms(), [this.scheduler.stream.comm, ...this.#pool.openComms]);
  }

  heldThreads(): Record<string, number> | undefined {
    const held = this.#state.heldThreads(this.driver.now());
    for (const _key in held) return held;
    return undefined;
  }

  /** The reason why the worker is not accepting tasks; undefined if it is ready. */
  get whyNotReady(): string | undefined {
    if (this.#closing !== undefined) return this.scheduler.lost ? "looking for a scheduler" : "closing";
    return this.scheduler.isRegistered ? this.#status.pause : "registering";
  }

  /** The data sources for Prometheus metrics and the status page. */
  get numbers(): WorkerMetricSources {
    return {
      state: this.#state,
      store: this.#store,
      transfers: this.#transfers,
      driver: this.driver,
      usage: usageWith(this.#executor),
      lostThreads: this.#lostThreads,
      latency: this.scheduler.heartbeats.latency,
    };
  }

  get dask(): DaskWorker {
    const [platform, pool, store, driver] = [this.#platform, this.#pool, this.#store, this.driver];
    return { address: this.address, platform, pool, store, driver };
  }

  /** Moves the results of `workers` to other workers, then closes `workers`; see `Worker.closeGracefully`. */
  static async closeGracefully(workers: readonly WorkerShell[], options?: LeaveOptions): Promise<void> {
    await SchedulerConnection.retire(workers.map(({ scheduler }) => scheduler), options);
    await Promise.all(workers.map((worker) => worker.close()));
  }

  security(): SecurityFacts | undefined {
    return this.#credentials.own.facts();
  }

  /** Leaves the cluster and closes the worker, without waiting for running tasks. Idempotent. */
  close(): Promise<void> {
    return this.#closing ??= this.#close();
  }

  /** Same as {@linkcode WorkerShell.close}. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  run(request: Run, signal: AbortSignal): Promise<RunReply> {
    return this.#runThreads.run(request, signal);
  }

  get readablePaths(): readonly string[] | undefined {
    return this.#executor.readablePaths;
  }

  callActor(request: ActorExecute, signal: AbortSignal): AsyncIterable<ActorReplies> {
    return this.#actors.call(request.actor, request.calls, signal, request.result_bytes);
  }

  /**
   * Starts closing the worker without waiting. Use it in code that `close` waits for, where awaiting `close`
   * would deadlock.
   */
  closeSoon(): void {
    this.close().catch((error) => logger.error(`Closing failed: ${messageOf(error)}`));
  }

  /**
   * Registers with the scheduler and sets up plugins; called once, at start-up. `deadline` limits the wait
   * for the scheduler, and `signal` aborts the plugin setup.
   */
  async register(deadline: Deadline, plugins: readonly WorkerPlugin[], signal?: AbortSignal): Promise<void> {
    const reply = await this.scheduler.register(deadline.signal);
    this.#onRegistered?.(this.address);
    this.#hasStarted = true;
    logStart(this, String(this.#memory ?? "no limit"));
    this.#scope.add(() => this.#read());
    this.scheduler.heartbeats.start(reply);
    await this.plugins.start(plugins, reply["worker-plugins"] ?? {}, signal);
    this.#status.start(this.#closing === undefined ? this.#context : undefined);
    this.#memory?.watch(this.#nanny !== null, {
      isBusy: () => Object.keys(this.driver.executing()).length > 0,
      askThreads: (isTight) => [this.#executor, this.#actors].forEach((some) => some.collectGarbage(isTight)),
      replaceIdle: () => this.#executor.replaceIdle?.() ?? false,
      onPause: (isPaused) => this.#status.setLowMemory(isPaused),
    });
  }

  /** Returns the view of this worker that plugins get. */
  #forPlugins(): PluginWorker {
    const { address, name, nthreads, schedulerAddress } = this;
    return {
      address,
      name,
      nthreads,
      schedulerAddress,
      hasNanny: this.#nanny !== null,
      logEvent: (topic, message) =>
        this.scheduler.stream.send({ op: "log-event", topic: [topic], msg: message }),
      close: () => this.closeSoon(),
      closeGracefully: () => void WorkerShell.closeGracefully([this]),
    };
  }

  /** Carries out the scheduler's commands, and closes the worker when they end. */
  async #read(): Promise<void> {
    try {
      await this.scheduler.read({
        onPeerGone: (peer) => {
          this.#pool.remove(peer); // fails pending fetches, so that they try other holders
          this.actorRoutes.remove(peer);
        },
        onStatus: (status) => this.#status.setRequested(status),
        onEndProgram: (job) => this.jobs.end(job),
        onTrust: (trust) => this.#applyTrust(trust),
        onOpenTunnel: (secret) => this.#requestedTunnel.open(secret),
        onRejoined: () => {
          this.#status.setRequested("running"); // the scheduler sends tasks from now on
          this.jobs.onRejoined();
        },
      });
    } catch (error) {
      logger.error(`Closing: invalid message from the scheduler: ${messageOf(error)}`);
      this.#finish.reject(error);
    }
    this.closeSoon();
  }

  #applyTrust(trust: ClusterTrust): void {
    const revocation = this.#credentials.receive(trust);
    this.#onTrust?.(trust);
    if (revocation === undefined || this.#closing !== undefined) return;
    logger.error(revocation.message);
    this.#exitError ??= revocation;
    this.scheduler.hangUp();
    this.closeSoon();
  }

  /** Called by the executor with the outcomes of finished tasks. */
  onOutcomes(batch: readonly ExecutionOutcome[]): void {
    this.scheduler.output.flush();
    this.driver.onOutcomes(batch);
    this.#memory?.governor.noteResults(sum(batch, (one) => one.kind === "success" ? one.result.nbytes : 0));
  }

  /** Called when a task secedes to wait for other tasks. */
  onSecede(key: Key, seconds: number): void {
    this.driver.onSecede(key, seconds);
  }

  /** Called when the executor has lost threads, or replaced lost ones. */
  onThreads(threads: Threads): void {
    this.driver.onThreads(threads);
    this.#lostThreads = threads.lostCount;
    if (this.#exitError !== undefined) return;
    this.#exitError = reasonToExit(threads, this.nthreads);
    if (this.#exitError !== undefined) {
      void WorkerShell.closeGracefully([this], { timeout: RETIRE_TIMEOUT_MS });
    }
  }

  /** Handles a bug: closes the worker, because continuing could give wrong results. */
  #fail(error: unknown): void {
    logger.error(`Worker failed: ${error instanceof Error ? error.stack ?? error.message : String(error)}`);
    this.#finish.reject(error);
    this.closeSoon();
  }

  async #close(): Promise<void> {
    this.scheduler.stop();
    this.#share?.[Symbol.dispose]();
    this.#status.stop();
    if (this.#hasStarted) logger.info(`Stopping worker at ${this.address}`);
    this.driver.close();
    const jobsEnded = this.jobs.close();
    if (!this.plugins.isEmpty) await this.plugins.close();
    await Promise.all([this.#listener.close(), this.#requestedTunnel.close()]);
    await this.scheduler.unregister();
    this.#scope.abort();
    this.scheduler.stream.abort();
    await Promise.all([this.#executor.close(), this.#actors.close(), this.#runThreads.close(), jobsEnded]);
    await this.#server.close();
    await this.#listener[Symbol.asyncDispose](); // a tunnel carries the server's comms until now
    await this.#requestedTunnel[Symbol.asyncDispose]();
    await Promise.all([this.#pool.close(), this.actorRoutes.close()]);
    await this.#scope.idle();
    await this.#memory?.[Symbol.asyncDispose]();
    if (this.#exitError === undefined) this.#finish.resolve();
    else this.#finish.reject(this.#exitError);
  }
}

/** Logs the start-up banner, in the format of Dask's workers. `memory` is the formatted memory limit. */
function logStart(worker: WorkerShell, memory: string): void {
  const { address, name, nthreads, directory, schedulerAddress } = worker;
  logger.info(`      Start worker at: ${address.padStart(26)}`);
  logger.info(`          Worker name: ${name.padStart(26)}`);
  logger.info(`              Threads: ${String(nthreads).padStart(26)}`);
  logger.info(`               Memory: ${memory.padStart(26)}`);
  if (directory !== "") logger.info(`      Local Directory: ${directory.padStart(26)}`);
  logger.info(`        Registered to: ${schedulerAddress.padStart(26)}`);
}
