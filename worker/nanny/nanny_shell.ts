/**
 * The nanny's I/O shell: it spawns and stops the worker's process as `state/supervisor.ts` decides, and
 * answers the scheduler's requests. Source: `distributed/nanny.py`.
 */

import { withoutPort } from "../../comm/core/address.ts";
import type { Comm, Listener } from "../../comm/core/comm.ts";
import { connectionLimits } from "../../comm/core/limits/limits.ts";
import type { CommOptions } from "../../comm/core/connection_options.ts";
import { type Platform, systemPlatform } from "../../comm/core/injected_dependencies.ts";
import { SchedulerSearch } from "../../comm/core/scheduler_search.ts";
import { startWithRetries } from "../../comm/core/startup_retry.ts";
import { newRelayedAddress, type RelayedAddress } from "../../comm/relay/relayed_address.ts";
import { Tunnel } from "../../comm/relay/tunnel.ts";
import type { Config } from "../../runtime/config/config.ts";
import { configOf, recipeOf } from "../../runtime/config/load.ts";
import { getLogger, relayedLine } from "../../runtime/config/logging.ts";
import { Deadline, orAborted } from "../../internal/async/deadline.ts";
import { DistributedError, messageOf } from "../../internal/errors.ts";
import { hasTransientCause } from "../../internal/system_errors.ts";
import { bytesText } from "../../internal/units.ts";
import { isRelayed } from "../../protocol/messages/types/address.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import type { ConnectionInfo } from "../../protocol/messages/monitoring/cluster_info.ts";
import { MEMORY_RESTART_TOPIC, NANNY_OPERATIONS } from "../../protocol/messages/requests/nanny_operations.ts";
import type { FieldsOf, Operation } from "../../protocol/messages/types/operation_table.ts";
import type { PluginReply } from "../../protocol/messages/requests/plugins.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { RESTART } from "../../protocol/messages/streams/scheduler_to_worker.ts";
import { type Child, type OutputLine, passOn } from "../../runtime/processes/child.ts";
import { PluginSet } from "../../runtime/plugins/plugin_set.ts";
import type { NannyPlugin, PluginNanny } from "../../runtime/plugins/plugins.ts";
import { preloadPlugins } from "../../runtime/plugins/preload.ts";
import { call } from "../../comm/rpc/send_recv.ts";
import { sendClosingMessage } from "../../comm/rpc/graceful_close.ts";
import { accessGuard } from "../../comm/rpc/access_guard.ts";
import { serve } from "../../comm/rpc/handlers.ts";
import { describeConnections } from "../../comm/rpc/connection_info.ts";
import { Server } from "../../comm/rpc/server.ts";
import { pipeContents, readUserFile } from "../../internal/user_files.ts";
import { forRole } from "../../security/roles.ts";
import type { Security } from "../../security/security.ts";
import { pluginRefusal } from "../driver/executor_selection.ts";
import { WorkerCredentials } from "../driver/worker_credentials.ts";
import type { Membership } from "../join/membership.ts";
import { startMembership } from "../join/start_membership.ts";
import { checkAddresses, listenForPeers } from "../registration/addresses.ts";
import { RETIRE_TIMEOUT_MS } from "../driver/options.ts";
import { inRetiringGroups, moveResults } from "../registration/retirement.ts";
import { addClientPlugin, isPickle, replyOf } from "../plugin_instantiation.ts";
import { type Launch, launchOf, WaitingProcess } from "./launch.ts";
import { nannyOperations, type ServedNanny } from "./operations.ts";
import {
  type NannyOptions,
  nannyPreloads,
  restartsAfterLifetime,
  supervisorOptions,
  workerOptionsOf,
} from "./options.ts";
import { ExitCode, type NannyEffect, type NannyStimulus, Supervisor } from "./state/supervisor.ts";
import {
  type FromWorker,
  fromWorker,
  type ToWorker,
  type TrustAsJson,
  trustFromJson,
  trustToJson,
  type WorkerStartMessage,
} from "./ipc_messages.ts";

const logger = getLogger("distributed.nanny");

/** Milliseconds between two ticks of the supervisor. */
const TICK_MS = 1000;
/** Milliseconds that the kill of a suspended worker waits for the scheduler to hear its reason. */
const REPORT_MS = 5000;

/** The resources that start-up creates before the {@linkcode NannyShell}. */
interface NannyResources {
  readonly config: Config;
  readonly commOptions: CommOptions;
  readonly credentials: WorkerCredentials;
  /** Undefined unless the nanny has joined by token. */
  readonly membership: Membership | undefined;
  readonly server: Server;
  readonly listener: Listener;
  readonly schedulerAddress: Address;
  readonly launch: Launch;
  /** The process for the first worker, if it was spawned early. */
  readonly first: WaitingProcess | undefined;
  /** The loaded preload modules, as plugins. */
  readonly preloads: readonly NannyPlugin[];
}

/** A running nanny. */
export class NannyShell implements ServedNanny, AsyncDisposable {
  /** Address at which the nanny answers requests. */
  readonly address: Address;
  /** Address of the scheduler with which its worker registered last. */
  schedulerAddress: Address;
  /**
   * Resolves when the nanny has closed because it, or its worker, was asked to. Rejects if the worker exited
   * with an error that a restart would not fix.
   */
  readonly finished: Promise<void>;
  /** Called with the worker's address each time that it is replaced or registers again. */
  onWorker: (address: Address) => void = () => {};
  readonly #finish: PromiseWithResolvers<void> = Promise.withResolvers();
  readonly #scheduler: string | undefined;
  readonly #resources: NannyResources;
  readonly #credentials: WorkerCredentials;
  readonly #supervisor: Supervisor;
  readonly #platform: Platform;
  readonly #plugins: PluginSet<PluginNanny, NannyPlugin>;
  readonly #stopTicking: () => void;
  /** The nanny's address for relayed workers. What keeps the scheduler from them keeps it from the nanny. */
  readonly #relayed: RelayedAddress;
  /** Opened when the first relayed worker registers. */
  #tunnel: Tunnel | undefined;
  #options: NannyOptions;
  #child: Child | undefined;
  #workerAddress: Address | null = null;
  /** The worker that is up; undefined while there is none. */
  #worker: { readonly name: string } | undefined;
  /** Resolved when a worker has registered; rejected when the nanny closes. */
  #up: PromiseWithResolvers<void> = Promise.withResolvers();
  /** Why the last worker could not start, or lost its scheduler. */
  #failure = "";
  /** What the scheduler last said that it trusts, for the next worker. */
  #trust: TrustAsJson | undefined;
  /** Set if the nanny closes because its certificate from a token is revoked or has expired. */
  #dismissal: Error | undefined;
  #closing: Promise<void> | undefined;
  /** Resolves when the nanny has closed, and released its identity. */
  #released: Promise<void> | undefined;

  private constructor(
    scheduler: string | undefined,
    options: NannyOptions,
    resources: NannyResources,
    platform: Platform,
  ) {
    this.#scheduler = scheduler;
    this.#options = options;
    this.#resources = resources;
    this.#platform = platform;
    this.#credentials = resources.credentials;
    this.address = resources.listener.contactAddress;
    this.schedulerAddress = resources.schedulerAddress;
    this.#relayed = newRelayedAddress(this.address, this.schedulerAddress, platform.ids);
    this.finished = this.#finish.promise;
    this.finished.catch(() => {}); // avoids an unhandled rejection if nobody awaits it
    this.#up.promise.catch(() => {});
    this.#plugins = new PluginSet("Nanny", this.#forPlugins(), logger, platform.clock);
    this.#supervisor = new Supervisor(supervisorOptions(options, resources.config));
    this.#stopTicking = platform.clock.every(TICK_MS, () => this.#handle({ op: "tick" }));
    const { membership } = resources;
    if (membership === undefined) return;
    this.#trust = trustToJson(membership.trust);
    membership.credentials.onRenewed = (identity) => this.#send({ op: "renewed", identity });
    void membership.expired.then((error) => this.#dismiss(error));
  }

  /** See `Nanny.start`. `first` is used for the first worker if possible; the caller must dispose of it. */
  static async start(
    address: string | undefined,
    options: NannyOptions,
    first: WaitingProcess | undefined,
    platform: Platform = systemPlatform,
  ): Promise<NannyShell> {
    await using stack = new AsyncDisposableStack();
    const membership = stack.use(await startMembership(address, options, platform));
    const scheduler = membership?.credentials.identity.address ?? address;
    const shell = await startWithRetries(
      (timeout) => NannyShell.#start(scheduler, options, first, platform, timeout, membership),
      { clock: platform.clock, logger, signal: options.signal, timeout: options.deathTimeout },
    );
    const kept = stack.move(); // outlives the attempts to start, each of which has its own shell
    shell.#released = shell.finished.catch(() => {}).then(() => kept.disposeAsync());
    return shell;
  }

  static async #start(
    address: string | undefined,
    options: NannyOptions,
    first: WaitingProcess | undefined,
    platform: Platform,
    timeout: number,
    membership: Membership | undefined,
  ): Promise<NannyShell> {
    const { signal } = options;
    const config = configOf(options.config);
    const launch = await launchOf(options, config);
    const modules = { ...nannyPreloads(options), signal };
    const preloads = await preloadPlugins<PluginNanny>(modules, config, "distributed.nanny", logger);
    const limits = connectionLimits(config, options.limits);
    await using stack = new AsyncDisposableStack();
    // This also watches the certificate files, which may be rotated while the nanny looks for its scheduler.
    const credentials = stack.use(await WorkerCredentials.load(options, membership?.credentials));
    const commOptions = { ...credentials.commOptions, limits };
    checkAddresses(address, workerOptionsOf(options), commOptions, config);
    // Only this process can read a token from a pipe. The worker reports a file that can't be read.
    if (options.probeTokenFile !== undefined) await readUserFile(options.probeTokenFile).catch(() => {});
    const { nannyPort: port = 0, host, protocol, schedulerFile } = options;
    const own = {
      port,
      ...host !== undefined && { host: withoutPort(host) }, // a port in `host` is for the worker
      ...protocol !== undefined && { protocol },
      ...schedulerFile !== undefined && { schedulerFile },
    };
    const addresses = checkAddresses(address, own, commOptions, config);
    using search = new SchedulerSearch(addresses.scheduler, {
      signal,
      timeout,
      commOptions,
      platform,
      logger,
    });
    const comm = await search.reach();
    stack.defer(() => comm.abort());
    const self: { shell?: NannyShell } = {}; // set below; requests can arrive earlier
    const server = stack.use(
      new Server({
        name: "Nanny",
        platform,
        silenceTimeout: commOptions.silenceTimeout,
        limits: commOptions.limits,
        operations: serve(NANNY_OPERATIONS, nannyOperations(() => self.shell)),
        access: accessGuard({ role: "worker", context: commOptions.context }),
      }),
    );
    const listener = await listenForPeers(server, comm, addresses);
    const schedulerAddress = comm.peerAddress;
    const resources = {
      config,
      commOptions,
      credentials,
      membership,
      server,
      listener,
      schedulerAddress,
      launch,
      first,
      preloads,
    };
    const shell = stack.use(new NannyShell(address, options, resources, platform));
    self.shell = shell;
    await shell.#register(comm, signal);
    stack.move();
    comm.abort();
    return shell;
  }

  /** Address of the worker; null while there is none. */
  get workerAddress(): Address | null {
    return this.#workerAddress;
  }

  get name(): string {
    return this.#options.name ?? this.#worker?.name ?? this.address;
  }

  /** Process ID of the worker; undefined while there is no process. */
  get pid(): number | undefined {
    return this.#child?.pid;
  }

  /** Describes the open connections. */
  links(): ConnectionInfo[] {
    return describeConnections(this.#resources.server.comms(), []);
  }

  /** Stops the worker's process, and waits until its replacement has registered. */
  async restart(reason: string, signal?: AbortSignal): Promise<void> {
    if (this.#worker !== undefined) this.#markWorkerDown();
    this.#handle({ op: "restart", reason });
    await orAborted(this.#up.promise, signal);
  }

  /** Stops the worker's process, and waits until it has exited. A replacement is still started. */
  async kill(reason: string, signal?: AbortSignal): Promise<void> {
    const child = this.#child;
    if (child === undefined) return;
    this.#handle({ op: "restart", reason });
    await orAborted(child.ended, signal);
  }

  /** Waits until a worker has registered. */
  async untilUp(signal?: AbortSignal): Promise<void> {
    await orAborted(this.#up.promise, signal);
  }

  /** Declares that the worker is closing by itself and must not be restarted. */
  disableRestart(): void {
    this.#handle({ op: "leaving" });
  }

  /** Adds a plugin that a client sent, and restarts the worker if the plugin requests it. */
  async addPlugin(name: string, plugin: Uint8Array): Promise<PluginReply> {
    if (isPickle(plugin)) {
      logger.warning(`Plugin ${name} was not added: only Python nannies can run it`);
      return { status: "OK" };
    }
    const refusal = pluginRefusal(this.#options, this.#resources.config);
    const reply = await addClientPlugin(this.#plugins, name, plugin, refusal, logger);
    if (reply.status === "OK" && this.#child !== undefined && this.#plugins.get(name)?.restart === true) {
      await this.untilUp(); // a process that is still starting also has the old environment
      await this.restart(`nanny-plugin-${name}-restart`);
    }
    return reply;
  }

  /** Removes a plugin. */
  async removePlugin(name: string): Promise<PluginReply> {
    return replyOf(await this.#plugins.remove(name));
  }

  /** Returns the view of this nanny that plugins get. */
  #forPlugins(): PluginNanny {
    const workerAddress = () => this.workerAddress;
    const name = () => this.name;
    const schedulerAddress = () => this.schedulerAddress;
    return {
      get name() {
        return name();
      },
      get workerAddress() {
        return workerAddress();
      },
      address: this.address,
      get schedulerAddress() {
        return schedulerAddress();
      },
      env: this.#resources.launch.env,
      restart: () => void this.restart("nanny-plugin").catch(() => {}), // failures are logged
    };
  }

  /** Reloads the certificates; see `Nanny.reloadSecurity`. */
  async reloadSecurity(security?: Security): Promise<void> {
    await this.#credentials.reload(security);
    if (security !== undefined) this.#options = { ...this.#options, security };
    this.#send({ op: "reload-security", security: security && forWorker(security) });
  }

  static async closeGracefully(nannies: readonly NannyShell[]): Promise<void> {
    const busy = nannies.flatMap((nanny) =>
      nanny.workerAddress === null ? [] : [{ nanny, worker: nanny.workerAddress }]
    );
    for (const nanny of nannies) nanny.#handle({ op: "close", isGraceful: true });
    await inRetiringGroups(
      busy,
      ({ nanny }) => nanny.#resources.commOptions,
      (group, { nanny: first }) =>
        moveResults(
          {
            workers: group.map(({ worker }) => worker),
            ends: [],
            ask: (operation, request, signal) => first.#ask(operation, request, signal),
            clock: first.#platform.clock,
            logger,
          },
          { timeout: RETIRE_TIMEOUT_MS },
        ),
    );
    for (const nanny of nannies) nanny.#send({ op: "close" });
    await Promise.all(nannies.map((nanny) => nanny.finished));
  }

  /** Closes the worker and the nanny. Idempotent. */
  async close(): Promise<void> {
    this.#handle({ op: "close", isGraceful: false });
    await this.finished.catch(() => {}); // errors are reported through `finished`, not by `close`
    await this.#closing;
    await this.#released;
  }

  /** Same as {@linkcode NannyShell.close}. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Registers the nanny with the scheduler, following Dask's protocol, and starts the first worker. */
  async #register(comm: Comm, signal: AbortSignal | undefined): Promise<void> {
    const reply = await call(comm, SCHEDULER_OPERATIONS.register_nanny, { address: this.address }, signal);
    if (reply.status === "error") {
      throw new DistributedError("REGISTER", `Cannot register with "${comm.peerAddress}": ${reply.message}`);
    }
    const own = [...this.#resources.preloads, ...this.#options.plugins ?? []];
    const shipped = reply["nanny-plugins"];
    // If there are plugins, kill the process that was spawned early: plugins may change the environment, and
    // that affects only processes that are spawned afterwards.
    if (own.length + Object.keys(shipped).length > 0) await this.#resources.first?.[Symbol.asyncDispose]();
    await this.#plugins.start(own, signal, { shipped, add: (name, plugin) => this.addPlugin(name, plugin) });
    logger.info(`        Start Nanny at: ${this.address.padStart(26)}`);
    this.#handle({ op: "start" });
    let status = "error";
    try {
      await this.untilUp(signal);
      status = "ok";
    } finally {
      await sendClosingMessage(comm.peerAddress, this.#platform.clock, async () => {
        await comm.write({ status });
        await comm.close();
      });
    }
  }

  #handle(stimulus: NannyStimulus): void {
    for (const effect of this.#supervisor.handle(stimulus)) this.#perform(effect);
  }

  #perform(effect: NannyEffect): void {
    switch (effect.op) {
      case "spawn":
        return this.#spawn(effect);
      case "ask-to-close":
        // For a graceful close, `closeGracefully` sends `close` itself, after the results have been moved.
        return effect.isGraceful ? undefined : this.#send({ op: "close" });
      case "kill":
        return this.#child?.kill("SIGKILL");
      case "memory-exceeded":
        return void this.#killForMemory(effect.memory);
      case "end":
        return this.#end(effect.code);
      case "log":
        return logger[effect.level](effect.text);
    }
  }

  #send(message: ToWorker): void {
    this.#child?.send(message);
  }

  /** Marks the worker as down, so that callers wait for the next one. */
  #markWorkerDown(): void {
    this.#workerAddress = null;
    if (this.#worker === undefined) return;
    this.#worker = undefined;
    this.#up = Promise.withResolvers();
    this.#up.promise.catch(() => {});
  }

  #spawn({ isReplacement, followsSignalled }: Extract<NannyEffect, { op: "spawn" }>): void {
    const { config, launch, first, commOptions, membership } = this.#resources;
    const { security, name, probeTokenFile = "" } = this.#options;
    const options = workerOptionsOf(this.#options);
    const task: WorkerStartMessage = {
      scheduler: this.#scheduler,
      options: { ...options, ...security !== undefined && { security: forWorker(security) } },
      config: recipeOf(config, launch.env),
      directory: launch.directory,
      pipes: pipeContents([
        ...commOptions.context?.files ?? [],
        ...config.layers.map(({ source }) => source),
        probeTokenFile,
      ]),
      identity: membership?.credentials.identity,
      trust: this.#trust,
      nanny: this.address,
      relayedNanny: this.#relayed.address,
      wasRelayed: this.#tunnel !== undefined,
      restartsAfterLifetime: restartsAfterLifetime(this.#options, config),
      isReplacement,
      followsSignalled,
    };
    this.#failure = "";
    try {
      const waiting = first?.isWaiting === true
        ? first
        : new WaitingProcess(launch, this.schedulerAddress, name);
      const child: Child = waiting.begin(task, {
        onMessage: (message) => this.#onMessage(fromWorker(message)),
        onLine: (line) => this.#onLine(line, child.pid),
      });
      this.#child = child;
      void child.ended.then(({ code, signal }) => {
        this.#child = undefined;
        this.#markWorkerDown();
        this.#handle({ op: "exit", code, signal });
      });
    } catch (error) {
      this.#failure = messageOf(error);
      this.#handle({ op: "spawn-failed", reason: this.#failure, mayPass: hasTransientCause(error) });
    }
  }

  #onMessage(message: FromWorker | undefined): void {
    switch (message?.op) {
      case "registered":
        this.#workerAddress = message.address;
        if (isRelayed(message.address)) this.#openTunnel();
        return this.onWorker(message.address);
      case "up":
        this.#worker = message;
        this.schedulerAddress = message.scheduler;
        this.#handle(message);
        return this.#up.resolve();
      case "trust":
        return this.#onTrust(message.trust);
      case "failed":
        this.#failure = message.message;
        return;
      case "restart":
        this.#markWorkerDown();
        return this.#handle({ op: "restart", reason: RESTART });
      case "signalled":
      case "alive":
      case "leaving":
        return this.#handle(message);
    }
  }

  #openTunnel(): void {
    if (this.#closing !== undefined) return;
    const { server, commOptions } = this.#resources;
    const scheduler = () => this.schedulerAddress;
    this.#tunnel ??= new Tunnel({
      own: this.#relayed,
      scheduler,
      server,
      commOptions,
      platform: this.#platform,
    });
  }

  /** Applies the revocations and rules that the worker has passed on, and closes if it is revoked. */
  #onTrust(trust: TrustAsJson): void {
    try {
      const revocation = this.#credentials.receive(trustFromJson(trust));
      this.#trust = trust;
      if (revocation !== undefined) this.#dismiss(revocation);
    } catch (error) {
      logger.error(`Ignoring invalid revocations or rules from the worker: ${messageOf(error)}`);
    }
  }

  /** Closes the worker and the nanny for good; `finished` rejects with `error`. */
  #dismiss(error: Error): void {
    this.#dismissal ??= error;
    this.#handle({ op: "close", isGraceful: false });
  }

  /** Relays a line of the process's output, prefixed with the worker's name. */
  #onLine({ text, stream }: OutputLine, pid: number): void {
    const name = this.#options.name ?? this.#worker?.name ?? `worker ${pid}`;
    passOn({ text: relayedLine(text, name), stream });
  }

  /**
   * Kills the worker once the scheduler knows why: it fails the worker's tasks as soon as the connection
   * ends. Until then the process is suspended, so that it can't grow. Windows can't do that, and kills it at
   * once.
   */
  async #killForMemory(memory: number): Promise<void> {
    const [{ workerAddress: worker, pid }, child] = [this, this.#child];
    child?.kill(Deno.build.os === "windows" ? "SIGKILL" : "SIGSTOP");
    logger.warning(
      `Worker ${worker} (pid=${pid}) exceeded its memory budget: ${bytesText(memory)}. Restarting...`,
    );
    const msg = { worker, pid, rss: memory };
    const event = { topic: [MEMORY_RESTART_TOPIC], msg };
    using deadline = new Deadline({ timeout: REPORT_MS }, () => new Error("no answer"), this.#platform.clock);
    await this.#ask(SCHEDULER_OPERATIONS.log_event, event, deadline.signal).catch((error) => {
      logger.debug(`Cannot report the memory restart to the scheduler: ${messageOf(error)}`);
    });
    child?.kill("SIGKILL");
  }

  /** Sends one request to the scheduler on a new connection. */
  async #ask<Request, Reply>(
    operation: Operation<Request, Reply>,
    request: FieldsOf<Request>,
    signal?: AbortSignal,
  ): Promise<Reply> {
    const { network, clock } = this.#platform;
    // Retry only briefly: the scheduler may be gone, and the nanny may be waiting to close.
    const dial = { ...this.#resources.commOptions, expect: "scheduler", clock, signal, tries: 3 } as const;
    await using comm = await network.connect(this.schedulerAddress, dial);
    return await call(comm, operation, request, signal);
  }

  #end(code: number): void {
    this.#stopTicking();
    this.#closing ??= this.#close(code);
  }

  async #close(code: number): Promise<void> {
    logger.info(`Closing Nanny at ${this.address}`);
    const error = this.#dismissal ?? (code === 0 ? undefined : endError(code, this.#failure));
    this.#up.reject(
      error ?? new DistributedError("NANNY_CLOSED", "The nanny and its worker are closing"),
    );
    await this.#plugins.close();
    await this.#resources.listener.close();
    await this.#resources.server.close();
    await this.#tunnel?.[Symbol.asyncDispose]();
    await this.#credentials[Symbol.asyncDispose]();
    if (error === undefined) this.#finish.resolve();
    else this.#finish.reject(error);
  }
}

/** Returns a plain copy, whose JSON has the keys of the worker and its tasks, and no other keys. */
function forWorker(security: Security): Security {
  return { ...forRole(security, "worker", "client") };
}

/** Returns the error for a nanny that closes because its worker exited with `code`. */
function endError(code: number, failure: string): DistributedError {
  if (code === ExitCode.schedulerLost) {
    return new DistributedError(
      "SCHEDULER_LOST",
      `The worker lost its scheduler${failure === "" ? "" : `: ${failure}`}`,
    );
  }
  return new DistributedError(
    "WORKER_FAILED",
    failure === "" ? `The worker exited with code ${code}` : failure,
  );
}
