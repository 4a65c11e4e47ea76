/**
 * The scheduler's shell: it wires the components of a scheduler together, starts them and closes them. All
 * state and decisions are in `scheduler/state/`. `driver/` runs the state machine, `streams/` serves the
 * streams of clients and workers, and `handlers/` answers requests.
 */

import { resolve } from "node:path";
import { advertisedAddress, parseAddress } from "../comm/core/address.ts";
import type { Listener } from "../comm/core/comm.ts";
import { dashboardLinks } from "../comm/core/dashboard_link.ts";
import type { HttpServices } from "../comm/http/services.ts";
import { asksForDashboard, asksForHttp } from "../comm/http/options.ts";
import { metricsNamespace } from "../comm/http/prometheus_prefix.ts";
import { Ticks } from "../comm/http/process_metrics.ts";
import type { CommOptions } from "../comm/core/connection_options.ts";
import { RateLimitedLog } from "../comm/core/rate_limited_log.ts";
import { plainTextNotice } from "../comm/core/plaintext_policy.ts";
import { type Platform, systemPlatform } from "../comm/core/injected_dependencies.ts";
import { loadCommOptions } from "../comm/core/options_from_config.ts";
import { applyErrorLength } from "../comm/core/settings.ts";
import type { Config } from "../runtime/config/config.ts";
import { ConfigError } from "../runtime/config/errors.ts";
import { announceConfig, configOf } from "../runtime/config/load.ts";
import { getLogger } from "../runtime/config/logging.ts";
import { Deadline } from "../internal/async/deadline.ts";
import { DistributedError, messageOf, TimeoutError } from "../internal/errors.ts";
import type { Address } from "../protocol/messages/types/field_validators.ts";
import type { ConnectionInfo, SchedulerIdentity } from "../protocol/messages/monitoring/cluster_info.ts";
import { SCHEDULER_OPERATIONS } from "../protocol/messages/requests/scheduler_operations.ts";
import { withoutFrames } from "../runtime/modules/stack_filter.ts";
import type { PluginScheduler } from "../runtime/plugins/plugins.ts";
import { preloadPlugins } from "../runtime/plugins/preload.ts";
import { encodeError } from "../protocol/values/errors/remote_error.ts";
import { SendQueueLimits } from "../comm/rpc/fairness/send_queue_limits.ts";
import { accessGuard } from "../comm/rpc/access_guard.ts";
import { serve } from "../comm/rpc/handlers.ts";
import { describeConnections } from "../comm/rpc/connection_info.ts";
import { ConnectionPool } from "../comm/rpc/pool.ts";
import { Server } from "../comm/rpc/server.ts";
import { Credentials } from "../security/live/credentials.ts";
import type { Security } from "../security/security.ts";
import { meter } from "../runtime/telemetry/opentelemetry_api.ts";
import { MetricsExporter } from "../runtime/telemetry/metrics_exporter.ts";
import { Relay } from "./relay/relay.ts";
import { checkSpeaksFor, isOwnNanny } from "./streams/authorization.ts";
import { FanOutRequests } from "./handlers/fan_out_requests.ts";
import { announceAddress, logEvent } from "./streams/event_log.ts";
import { limitedByHost } from "./handlers/gather_limit.ts";
import { Gatherer } from "./handlers/gatherer.ts";
import { GraphSpans } from "./driver/graph_spans.ts";
import { schedulerIdentity } from "./handlers/identity.ts";
import type { SchedulerDashboard } from "./http/dashboard.ts";
import { ConnectionCounters, type MetricsHost, metricsOf } from "./http/prometheus.ts";
import { MonitoringRequests } from "./handlers/monitoring_requests.ts";
import { profileTasks } from "./handlers/profile_tasks.ts";
import { schedulerOperations } from "./handlers/operations.ts";
import { type SchedulerOptions, type SchedulerSettings, schedulerSettings } from "./driver/options.ts";
import { graphValuesThatFit } from "./driver/memory_limits.ts";
import { PeerLiveness } from "./streams/peer_liveness.ts";
import { PeerRegistry } from "./driver/peer_registry.ts";
import { closingError, Driver } from "./driver/driver.ts";
import { GraphQueue } from "./python/graph_queue.ts";
import { firstReader, otherReader, withOtherReaders } from "./python/graph_readers.ts";
import { materialise } from "./python/materialiser.ts";
import { RecordingFile, StimulusRecorder } from "./driver/stimulus_recorder.ts";
import { ScatterRelay } from "./handlers/scatter_relay.ts";
import { SchedulerFile } from "./scheduler_file.ts";
import { SchedulerPlugins } from "./scheduler_plugins.ts";
import type { SchedulerEvent } from "./state/model/effects.ts";
import type { SchedulerState, SchedulerStateOptions } from "./state/scheduler_state.ts";
import { checkRetireOptions } from "./state/features/retirement/workers_to_close.ts";
import type { RetireOptions } from "./state/model/stimulus.ts";
import { standardState } from "./driver/create_state_machine.ts";
import { replaceSilent } from "./handlers/restart.ts";
import { JobAccess } from "./streams/job_access.ts";
import { Streams } from "./streams/streams.ts";
import { WorkerMachines } from "./streams/worker_machines.ts";
import type { WorkerDescription } from "./state/model/records/worker_state.ts";
import { journalInconsistent } from "./journal/errors.ts";
import type { ClusterTokens } from "./join/certificate_requests.ts";
import { Joining } from "./join/joining.ts";
import { TokenRecords } from "./join/token_records.ts";
import { JournalWriter } from "./journal/journal_writer.ts";
import type { JournalStore } from "./journal/store.ts";
import { type Fact, StoredFacts } from "./state/model/journal_facts.ts";
import type { SchedulerView } from "./state/views/scheduler_view.ts";
import { DebuggingRequests } from "./handlers/debugging_requests.ts";
import { ProgramTickets } from "./streams/program_tickets.ts";
import { RouteGuard } from "../comm/http/route_guard.ts";

const logger = getLogger("distributed.scheduler");

/** Timeout in milliseconds for closing the peers' streams gracefully. */
const CLOSE_TIMEOUT_MS = 2000;

/** Dependencies of a shell that tests, simulations and clusters replace. */
export interface SchedulerParts {
  /** Clock, id source and network. Default: the real ones. */
  readonly platform?: Platform;
  /** Creates the state machine. */
  readonly makeState?: (options: SchedulerStateOptions) => SchedulerState;
  /** Called with each line of a recording of all stimuli. */
  readonly onRecord?: (line: string) => void;
  /** Opens the journal that the option `journal` names. Default: an SQLite file. */
  readonly openJournal?: (path: string) => Promise<JournalStore>;
  /** The single-use tokens of a cluster's own workers. Default: none. */
  readonly tokens?: ClusterTokens;
}

/** An open journal, and what it contained. */
interface OpenedJournal {
  readonly writer: JournalWriter;
  readonly facts: readonly Fact[];
}

/** A running scheduler. */
export class SchedulerServer {
  /** Unique id of the form `Scheduler-<uuid>`. */
  readonly id: string;
  /** Resolves when the scheduler has closed, by `close` or by itself; rejects if it failed. */
  readonly finished: Promise<void>;
  readonly #finish: PromiseWithResolvers<void> = Promise.withResolvers();
  readonly #platform: Platform;
  readonly #state: SchedulerView;
  readonly #driver: Driver;
  readonly #peers = new PeerRegistry();
  readonly #machines = new WorkerMachines();
  readonly #server: Server;
  readonly #relay: Relay;
  readonly #pool: ConnectionPool;
  /** Aborted when the scheduler starts to close. */
  readonly #stopping = new AbortController();
  readonly #gatherer: Gatherer;
  readonly #debugging: DebuggingRequests;
  readonly #scatterRelay: ScatterRelay;
  readonly #graphs: GraphQueue;
  readonly #observers: MonitoringRequests;
  readonly #credentials: Credentials;
  readonly #started: number;
  readonly #plugins: SchedulerPlugins;
  readonly #fanOutRequests: FanOutRequests;
  readonly #jobAccess: JobAccess;
  readonly #tickets: ProgramTickets | undefined;
  readonly #routeGuard: RouteGuard;
  readonly #joining: Joining;
  #listener: Listener | undefined;
  /** The advertised address, if it differs from the listener's. */
  #contact: Address | undefined;
  #http: HttpServices | undefined;
  /** Started with the dashboard's port, or by the first client that asks for the dashboard. */
  #dashboard: Promise<SchedulerDashboard> | undefined;
  #ticks: Ticks | undefined;
  readonly #exporting = new DisposableStack();
  #isStarted = false;
  readonly #connectionCounts = new ConnectionCounters();
  #file: SchedulerFile | undefined;
  #recording: RecordingFile | undefined;
  readonly #journal: JournalWriter | undefined;
  /** Whether the state is complete and free of known bugs, so that it may be committed. */
  #isStateSound = false;
  #closing: Promise<void> | undefined;

  private constructor(
    settings: SchedulerSettings,
    commOptions: CommOptions,
    parts: SchedulerParts,
    journal: OpenedJournal | undefined,
    records: TokenRecords,
  ) {
    const { platform = systemPlatform, makeState = standardState } = parts;
    const { clock } = platform;
    this.#platform = platform;
    const facts = new StoredFacts(journal?.facts ?? []);
    this.id = facts.of("scheduler")[0]?.value.id ?? `Scheduler-${platform.ids.uuid()}`;
    this.#journal = journal?.writer;
    this.#started = clock.time();
    this.finished = this.#finish.promise;
    this.finished.catch(() => {}); // not an unhandled rejection if nobody awaits it
    const tickets = this.#tickets = commOptions.context && new ProgramTickets(facts);
    this.#routeGuard = new RouteGuard("scheduler", settings.blockedHandlers, commOptions.context);
    const machine = makeState({
      ...settings.state,
      ...tickets && { ticketOf: tickets.ticketOf },
      encodeError: (error) => encodeError(error, withoutFrames),
    });
    this.#state = machine.view;
    this.#credentials = new Credentials(commOptions.context);
    const backlogs = new SendQueueLimits(settings.limits);
    const relay = this.#relay = new Relay({
      backlogs,
      workers: this.#state.workers,
      peers: this.#peers,
      commOptions,
      platform,
      blockedHandlers: settings.blockedHandlers,
      checkSpeaksFor: (comm, address, identity) =>
        checkSpeaksFor(comm, "open_tunnel", address, { identity }, this.#credentials.refusals),
    });
    const withRelay = { ...platform, network: relay.network };
    this.#pool = new ConnectionPool({ ...commOptions, expect: "worker", platform: withRelay });
    this.#driver = new Driver({
      state: machine,
      clock,
      peers: this.#peers,
      spans: GraphSpans.open(clock),
      recorder: parts.onRecord === undefined
        ? undefined
        : new StimulusRecorder(settings.state, parts.onRecord),
      journal: journal?.writer,
      onEvent: (event) => this.#onEvent(event),
      onFailure: (error) => this.#fail(error),
    });
    const { verifiesContact } = settings;
    const [state, driver, peers, pool] = [this.#state, this.#driver, this.#peers, this.#pool];
    this.#gatherer = new Gatherer({
      pool,
      workers: state.workers,
      holders: (keys) => state.tasks.whoHas(keys),
      onLacking: (worker, keys) => driver.handle([{ op: "lacking", worker, keys }]),
      onUnreachable: (worker, keys, reason) => {
        // Report the worker as unreachable only if the scheduler is expected to reach workers. With
        // `verifiesContact` off, the scheduler may simply be outside the workers' network.
        if (verifiesContact) driver.handle([{ op: "unreachable", worker, keys, reason }]);
      },
    }, platform);
    this.#graphs = new GraphQueue({
      chooseWorker: (tried) => firstReader(state.workers, tried, clock.time()),
      materialise: withOtherReaders({
        materialise: (graphs, worker, signal) =>
          materialise(graphs, worker, state.workers.freeMemory(worker), graphValuesThatFit(), pool, signal),
        otherReader: (tried, names) => otherReader(state.workers, tried, names),
      }),
      deliver: driver.onClientMessages,
      onWait: (client, count, keys, cancelled) =>
        driver.handle([{ op: "graphs-wait", client, count, keys, cancelled }]),
      onMaking: (worker, isMaking) => driver.handle([{ op: "making-graphs", worker, isMaking }]),
      refusal: () => this.#joining.python?.refusal(),
      noWorkersTimeout: settings.state.noWorkersTimeout ?? Infinity,
      clock,
    });
    this.#observers = new MonitoringRequests({
      state,
      clock,
      request: (request, signal) => driver.request(request, signal),
      identity: (nWorkers) => this.identity(nWorkers),
    });
    const log = RateLimitedLog.warnings(logger, clock);
    const describe = this.#observers.describe.bind(this.#observers);
    const watch = new PeerLiveness(pool.liveness, peers);
    const fanOut = this.#fanOutRequests = new FanOutRequests({
      pool,
      state,
      driver,
      peers,
      watch,
      log,
      clock,
      describe,
    });
    fanOut.plugins.restore(facts.of("plugin"));
    const joining = this.#joining = new Joining(
      { context: commOptions.context, state, driver, peers, clock, records, pool, graphs: this.#graphs },
      settings.join,
      facts,
      parts.tokens,
    );
    const { refusals } = this.#credentials;
    const shared = { state, driver, peers, graphs: this.#graphs, watch, refusals, relay, tickets };
    const streams = new Streams({
      ...shared,
      machines: this.#machines,
      backlogs,
      platform,
      commOptions,
      log,
      verifiesContact,
      id: this.id,
      clientTtl: settings.clientTtl,
      journaledClientTtl: settings.journaledClientTtl,
      address: () => this.#listener?.contactAddress ?? "" as Address,
      contactAddress: () => this.#contact,
      workerPlugins: (runtime) => fanOut.plugins.forWorker(runtime),
      joining,
    });
    this.#scatterRelay = new ScatterRelay({
      pool,
      state,
      driver,
      peers,
      clock,
      closing: this.#stopping.signal,
    });
    const jobAccess = this.#jobAccess = new JobAccess(commOptions.context, facts, () => this.#server.comms());
    commOptions.context?.onChange(() => this.#cancelUntrustedJobs());
    this.#debugging = new DebuggingRequests({ driver, gatherer: this.#gatherer, pool, clock });
    const operations = schedulerOperations({
      platform,
      jobAccess,
      ...shared,
      debugging: this.#debugging,
      pool,
      clock,
      streams,
      gatherer: this.#gatherer,
      scatterRelay: this.#scatterRelay,
      observers: this.#observers,
      fanOut,
      joining,
      retire: (options, signal) => this.retireWorkers(options, signal),
      identity: (nWorkers) => this.identity(nWorkers),
      outerHosts: () =>
        this.#listener === undefined
          ? []
          : this.#machines.outerHosts(this.#listener.listenAddress, this.address),
      links: () => this.links(),
      dashboard: async (target, peer, signal) =>
        (await this.#startDashboard()).operation(target, peer, signal),
      onRestart: () => this.#plugins.onRestart(),
      closeSoon: () => this.#closeSoon(),
    });
    this.#plugins = new SchedulerPlugins({
      id: this.id,
      clock: platform.clock,
      address: () => this.address,
      close: () => this.#closeSoon(),
    }, this.#driver);
    this.#server = new Server({
      name: "Scheduler",
      platform,
      limits: settings.limits,
      silenceTimeout: commOptions.silenceTimeout,
      blockedHandlers: settings.blockedHandlers,
      access: accessGuard({
        role: "scheduler",
        context: commOptions.context,
        jobRefusal: jobAccess.refusal.bind(jobAccess),
      }),
      operations: serve(SCHEDULER_OPERATIONS, {
        ...operations,
        gather: limitedByHost(operations.gather, state.tasks, backlogs.bytesPerHost),
      }),
      takesChannels: true,
    });
  }

  /** Same as `Scheduler.start`, but `parts` can replace the scheduler's dependencies. */
  static async start(options: SchedulerOptions, parts: SchedulerParts = {}): Promise<SchedulerServer> {
    const { security, schedulerFile } = options;
    const config = configOf(options.config);
    announceConfig(config, "scheduler");
    applyErrorLength(config);
    if (schedulerFile !== undefined) SchedulerFile.check(schedulerFile);
    if (options.record !== undefined) RecordingFile.check(options.record);
    const settings = schedulerSettings(options, config);
    const commOptions = { ...await loadCommOptions(security, "scheduler", config), limits: settings.limits };
    options.signal?.throwIfAborted();
    const preloads = await preloadPlugins<PluginScheduler>(options, config, "distributed.scheduler", logger);
    await using opened = new AsyncDisposableStack();
    const journal = options.journal === undefined
      ? undefined
      : await openJournal(options.journal, parts, opened);
    const revoked = journal?.facts.flatMap(({ kind, id }) => kind === "revoked" ? id.map(String) : []) ?? [];
    const records = await TokenRecords.open(settings.join.ledgers, revoked);
    if (commOptions.context?.acceptsJoins === true) records.checkAllRead();
    const recording = options.record === undefined ? undefined : await RecordingFile.open(options.record);
    const onRecord = recording === undefined ? parts.onRecord : (line: string) => recording.write(line);
    const shell = new SchedulerServer(
      settings,
      commOptions,
      {
        ...parts,
        ...onRecord !== undefined && { onRecord },
      },
      journal,
      records,
    );
    shell.#recording = recording;
    opened.move();
    try {
      if (journal !== undefined) await shell.#restore(journal);
      else shell.#joining.python?.start();
      const { address } = settings.place;
      const listener = shell.#listener = await shell.#server.listen(address, commOptions);
      if (settings.contactAddress !== undefined) {
        shell.#contact = advertisedAddress(settings.contactAddress, listener.listenAddress);
      }
      await shell.#openHttp(options, commOptions, config);
      shell.#exportMetrics();
      if (schedulerFile !== undefined) {
        shell.#file = await SchedulerFile.write(schedulerFile, shell.identity());
      }
      await shell.#plugins.start([...preloads, ...options.plugins ?? []], options.signal);
    } catch (error) {
      await shell.close();
      throw error;
    }
    const { listenAddress } = shell.#listener;
    if (settings.place.isPlainByDefault) logger.warning(plainTextNotice(listenAddress, config));
    announceAddress(listenAddress, shell.address, shell.#contact === undefined);
    shell.#http?.announce(logger, parseAddress(shell.address).host);
    shell.#driver.handle([{ op: "tick" }]);
    shell.#isStarted = true;
    return shell;
  }

  /** Restores the state of a journal, and makes the first commit, which shows that it can be written. */
  async #restore({ writer, facts }: OpenedJournal): Promise<void> {
    const how = facts.length === 0 ? "Starting empty, with the new" : "Continuing from the";
    logger.info(`${how} journal ${resolve(writer.name)}`);
    try {
      // The state machine needs no key, and its stimuli may be recorded.
      this.#driver.openJournal(this.id, facts.filter(({ kind }) => kind !== "ticket-key"));
    } catch (cause) {
      throw journalInconsistent(writer.name, cause);
    }
    this.#cancelUntrustedJobs();
    this.#joining.python?.start();
    const refusal = await this.#driver.committed() ??
      (this.#tickets && await writer.commit([this.#tickets.fact]));
    if (refusal !== undefined) throw new DistributedError("JOURNAL_FILE", `Cannot start: ${refusal}`);
    this.#isStateSound = true;
  }

  /** Contact address, such as `tls://10.0.0.5:8786`. */
  get address(): Address {
    return this.#contact ?? this.#listener?.contactAddress ?? "" as Address;
  }

  /** URL of the dashboard; undefined if there is none. */
  get dashboardLink(): string | undefined {
    return this.#http?.dashboardLink(parseAddress(this.address).host);
  }

  /** Answer to `identity`: the scheduler and at most `nWorkers` workers; -1 for all. */
  identity(nWorkers = -1): SchedulerIdentity {
    return schedulerIdentity(this.#state, {
      id: this.id,
      address: this.address,
      started: this.#started,
      services: this.#http?.services ?? {},
      dashboardLink: this.dashboardLink,
      security: this.#credentials.facts(),
    }, nWorkers);
  }

  /** Exports the metrics of `/metrics` through OpenTelemetry, if that is enabled. */
  #exportMetrics(): void {
    if (meter() === undefined) return;
    const ticks = this.#exporting.use(new Ticks(this.#platform.clock));
    const { signal } = new AbortController(); // never aborted: closing rejects pending requests
    const scheduler: MetricsHost = {
      ticks,
      state: this.#state,
      connectionCounters: this.#connectionCounts,
      identity: () => this.identity(),
      request: (request) => this.#driver.request(request, signal),
    };
    this.#exporting.use(MetricsExporter.open(() => metricsOf(scheduler, signal)));
  }

  async #openHttp(options: SchedulerOptions, commOptions: CommOptions, config: Config): Promise<void> {
    if (!asksForHttp(options)) return;
    const { schedulerRoutes } = await import("./http/routes.ts");
    const { HttpServices } = await import("../comm/http/services.ts");
    const { clock } = this.#platform;
    const driver = this.#driver;
    const ticks = this.#ticks = new Ticks(clock);
    const monitoring = schedulerRoutes({
      clock,
      ticks,
      state: this.#state,
      connectionCounters: this.#connectionCounts,
      identity: (nWorkers) => this.identity(nWorkers),
      request: (request, signal) => driver.request(request, signal),
      callStacks: (keys, signal) => this.#fanOutRequests.callStacks(keys, signal),
      workerLog: (worker, most, signal) => this.#fanOutRequests.workerLog(worker, most, signal),
      metricsNamespace: metricsNamespace(config),
      whyNotReady: () => this.#whyNotReady(),
      retireWorkers: (chosen) => this.retireWorkers(chosen),
    });
    const routes = { ...asksForDashboard(options) && (await this.#startDashboard()).routes, ...monitoring };
    const { host } = parseAddress(this.address);
    const linkOf = linksFrom(config);
    this.#http = await HttpServices.start(options, {
      commOptions,
      guard: this.#routeGuard,
      config,
      routes,
      place: [host, 8787],
      linkOf,
    });
  }

  #startDashboard(): Promise<SchedulerDashboard> {
    return this.#dashboard ??= import("./http/dashboard.ts").then(({ startDashboard }) =>
      startDashboard({
        clock: this.#platform.clock,
        closing: this.#stopping.signal,
        identity: (nWorkers) => this.identity(nWorkers),
        request: (request, signal) => this.#driver.request(request, signal),
        workerLog: (worker, most, signal) => this.#fanOutRequests.workerLog(worker, most, signal),
        links: () => this.links(),
        profileTasks: (request, signal) =>
          profileTasks({ pool: this.#pool, state: this.#state, driver: this.#driver }, request, signal),
        explainFailure: (key, tls, signal) => this.#debugging.explainFailure(key, tls, signal),
        refusals: () => this.#credentials.refusals?.latest ?? [],
        whyNotReady: () => this.#whyNotReady(),
      }, this.#routeGuard)
    );
  }

  /** Cancels the detached jobs of certificates that were revoked, or have lost their access. */
  #cancelUntrustedJobs(): void {
    for (const job of this.#jobAccess.untrusted()) {
      const by = "the scheduler, because its owner's certificate may no longer submit";
      logger.warning(`Job ${job} is cancelled by ${by}`);
      // The request fails only if the scheduler is closing. The next one checks again.
      this.#driver.request({ op: "cancel_job", job, by }, this.#stopping.signal).catch(() => {});
    }
  }

  #whyNotReady(): string | undefined {
    if (this.#closing !== undefined) return "closing";
    return this.#isStarted ? undefined : "starting";
  }

  /** Lists the open connections. */
  links(): ConnectionInfo[] {
    return describeConnections(this.#server.comms(), this.#pool.openComms);
  }

  async retireWorkers(
    options: RetireOptions,
    signal?: AbortSignal,
  ): Promise<Record<Address, WorkerDescription>> {
    checkRetireOptions(options);
    const stimulusId = options.stimulusId ?? `retire-workers-${this.#platform.clock.time()}`;
    const { workers } = await this.#driver.askLater<"retire">({ op: "retire", options, stimulusId }, signal);
    await this.#driver.committed(signal); // the caller may end the workers as soon as this returns
    return workers;
  }

  reloadSecurity(security?: Security): Promise<void> {
    return this.#credentials.reload(security);
  }

  close(): Promise<void> {
    return this.#closing ??= this.#close(this.#journal !== undefined);
  }

  /**
   * @param isRestart Whether clients and workers wait for the next scheduler, instead of being told to close.
   */
  async #close(isRestart: boolean): Promise<void> {
    this.#driver.stop();
    const lastCommit = this.#isStateSound ? this.#driver.closeJournal(isRestart).catch(messageOf) : undefined;
    this.#stopping.abort(closingError());
    this.#file?.[Symbol.dispose](); // first, in case the process is killed during plugin teardown
    if (!this.#plugins.isEmpty) await this.#plugins.close();
    this.#ticks?.[Symbol.dispose]();
    this.#exporting.dispose();
    if (this.#listener !== undefined) {
      logger.info(`Scheduler closing${isRestart ? ". Clients and workers wait for a restart" : ""}`);
    }
    await Promise.all([this.#listener?.close(), this.#http?.close()]);
    using deadline = new Deadline(
      { timeout: CLOSE_TIMEOUT_MS },
      () => new TimeoutError("Timed out flushing messages to peers"),
      this.#platform.clock,
    );
    const failure = await lastCommit;
    if (failure !== undefined) logger.error(`The journal lacks the latest changes. ${failure}`);
    await this.#journal?.close(); // before the peers notice, so that the next scheduler can open it
    if (isRestart) this.#peers.abortAll();
    else await this.#peers.closeAll(deadline.signal);
    this.#graphs.close();
    // The server waits for its handlers, and those of streams may wait for a commit that will never start.
    if (this.#journal !== undefined) this.#driver.rejectWaits();
    await this.#server.close();
    this.#driver.rejectWaits();
    await this.#pool.close();
    await this.#credentials.close();
    this.#recording?.[Symbol.dispose]();
    this.#finish.resolve();
  }

  /** Shuts the cluster down, after the reply to the current request has been sent. */
  #closeSoon(): void {
    this.#platform.clock.timer(0, () => void (this.#closing ??= this.#close(false)).catch(() => {}));
  }

  /** Handles a bug: closes the scheduler, because continuing could give wrong results. */
  #fail(error: unknown): void {
    logger.error(
      `Scheduler failed: ${error instanceof Error ? error.stack ?? error.message : String(error)}`,
    );
    this.#isStateSound = false;
    this.#finish.reject(error);
    void this.close().catch(() => {});
  }

  #onEvent(event: SchedulerEvent): void {
    logEvent(event);
    this.#connectionCounts.onEvent(event);
    this.#observers.onEvent(event);
    this.#plugins.onEvent(event);
    if (event.event === "worker-removed") {
      if (event.expected) {
        this.#graphs.workerRetired(event.worker);
        this.#scatterRelay.workerRetired(event.worker);
      }
      this.#machines.remove(event.worker);
      this.#pool.remove(event.worker);
      this.#relay.remove(event.worker);
      this.#gatherer.forget(event.worker);
    } else if (event.event === "worker-silent") {
      const { worker, nanny } = event;
      const peer = this.#peers.workers.get(worker);
      peer?.stream.abort();
      const isOwn = nanny !== null && isOwnNanny(this.#relay.originOf(nanny), worker, peer?.comm);
      if (isOwn) void replaceSilent(this.#pool, nanny);
    } else if (event.event === "job-program-assigned") {
      this.#jobAccess.allow(event.job, event.access);
    } else if (event.event === "job-program-ended") {
      this.#jobAccess.end(event.job);
    } else if (event.event === "copy-inputs") {
      void this.#debugging.copyInputs(event.number, event.keys, this.#stopping.signal);
    } else if (event.event === "idle") {
      this.#closeSoon();
    }
  }
}

/** Opens and reads a journal. `opened` closes it again unless the scheduler takes it over. */
async function openJournal(
  path: string,
  parts: SchedulerParts,
  opened: AsyncDisposableStack,
): Promise<OpenedJournal> {
  const open = parts.openJournal ?? (await import("./journal/sqlite_store.ts")).openJournalFile;
  const writer = opened.adopt(new JournalWriter(await open(path)), (own) => own.close());
  return { writer, facts: await writer.read() };
}

/**
 * Reads the dashboard's link template. An invalid one is only a warning, as in `start_unsafe` of
 * `distributed/scheduler.py`.
 */
function linksFrom(config: Config): ReturnType<typeof dashboardLinks> {
  try {
    return dashboardLinks(config);
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    logger.warning(
      `Ignoring the dashboard link template, and using the dashboard's own address: ${error.message}`,
    );
    return undefined;
  }
}
