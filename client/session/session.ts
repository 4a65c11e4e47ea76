/**
 * One registration of a client with a scheduler. It puts the parts together, and ends them in order:
 *
 * - `lifecycle` knows whether the session is open, and disposes of what ends with it;
 * - `scheduler` sends requests and coordination messages;
 * - `tasks` owns the Futures;
 * - the reconnector keeps the connection alive, and the driver runs the state machine of `client/state/`.
 */

import type { Comm } from "../../comm/core/comm.ts";
import type { CommOptions } from "../../comm/core/connection_options.ts";
import { type Platform, systemPlatform } from "../../comm/core/injected_dependencies.ts";
import { sharesEventLoop } from "../../comm/core/handshake.ts";
import type { ConnectionPool } from "../../comm/rpc/pool.ts";
import { messageOf } from "../../internal/errors.ts";
import { runtime } from "../../internal/js_runtime_compat.ts";
import { UnawaitedCalls } from "../../protocol/messages/requests/unawaited_calls.ts";
import type { ClientStreamMessage } from "../../protocol/messages/streams/client_to_scheduler.ts";
import type { Config } from "../../runtime/config/config.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import { Credentials } from "../../security/live/credentials.ts";
import { UnsharedFolders } from "../cache/unshared_folders.ts";
import { ClientActivity } from "../connection/client_activity.ts";
import { Driver } from "../connection/driver.ts";
import { sharesMemory } from "../connection/inproc_payload_copies.ts";
import { Lifecycle } from "../connection/lifecycle.ts";
import { clientPool } from "../connection/multiplexed_connection_pool.ts";
import { Reconnector } from "../connection/reconnector.ts";
import type { FirstConnection } from "../connection/register.ts";
import { SchedulerClient } from "../connection/scheduler_client.ts";
import { reportErrorExit } from "../exit/exit_report.ts";
import { ResultFetcher } from "../fetch/result_fetcher.ts";
import { WorkerRoutes } from "../fetch/worker_routes.ts";
import { Watchers } from "../futures/watchers.ts";
import { ClientState, type ClientStateOptions } from "../state/client_state.ts";
import type { UnreadMap } from "../streams/map_stream.ts";
import { LargeArguments } from "../submit/large_arguments.ts";
import { SharedTasks } from "../submit/shared_tasks.ts";
import { SubmitSpans } from "../submit/tracing.ts";
import { connectAndRegister, type SessionOptions, type SessionSettings } from "./connect.ts";
import { FireAndForget } from "./fire_and_forget.ts";
import { SessionTasks } from "./session_tasks.ts";

const logger = getLogger("distributed.client");

/** Creates the state machine. Tests pass one that validates itself, or has an injected bug. */
export type MakeState = (options: ClientStateOptions) => ClientState;

/** A registered client of one scheduler. */
export class Session {
  /** Clock, ids and network. */
  readonly platform: Platform;
  readonly config: Config;
  /** Certificates and limits of this client's connections. */
  readonly commOptions: CommOptions;
  readonly lifecycle: Lifecycle;
  readonly scheduler: SchedulerClient;
  readonly tasks: SessionTasks;
  readonly fireAndForget: FireAndForget;
  /** Comms for requests, to workers and to the scheduler. */
  readonly pool: ConnectionPool;
  /** Decides whether requests go to workers directly or through the scheduler. */
  readonly routes: WorkerRoutes;
  /** Certificates and keys, kept up to date. */
  readonly credentials: Credentials;
  /** Whether payloads must be copied, because the cluster runs in this process. */
  readonly sharesMemory: boolean;
  /** Warns about arguments that should be scattered instead. */
  readonly largeArguments: LargeArguments;
  /** Checks calls that may share a task with an earlier one. */
  readonly sharedTasks: SharedTasks = new SharedTasks();
  /** Creates tracing spans for submitted tasks; undefined if tracing is off. */
  readonly spans: SubmitSpans | undefined = SubmitSpans.open();
  /** The async maps that have failed or still read their sources, and that the program never looped over. */
  readonly unreadMaps: Set<UnreadMap> = new Set();
  /** The calls of actors. A program that runs for long must not learn of a failed one only when it closes. */
  readonly actorCalls: UnawaitedCalls = new UnawaitedCalls(({ message }) => {
    if (!this.lifecycle.hasEnded) logger.warning(message);
  });
  /** The local cache folders in use. */
  readonly cacheFolders: UnsharedFolders;
  /** Whether more workers than those with these names may come. A cluster of this program replaces it. */
  canGrow: (workers: readonly string[]) => boolean = () => true;
  readonly #reconnector: Reconnector;
  readonly #driver: Driver;

  private constructor(first: FirstConnection, settings: SessionSettings, makeState: MakeState) {
    const { client, comm, distance, start: { heard, relays } } = first;
    const { commOptions, platform, registration: { ticket, programTicket, reconnectMs } } = settings;
    const { clock } = platform;
    const address = comm.peerAddress;
    this.platform = platform;
    this.config = settings.config;
    this.commOptions = commOptions;
    this.sharesMemory = sharesMemory(address);
    this.largeArguments = new LargeArguments(settings.largeBytes);

    const poolOptions = { ...commOptions, expect: "worker", scheduler: address, distance, platform } as const;
    const pool = this.pool = clientPool(comm, poolOptions);
    this.routes = new WorkerRoutes({ pool, clock, mayDial: settings.isDirect, relays, distance });
    this.credentials = new Credentials(commOptions.context);
    const watchers = new Watchers();
    const lifecycle = this.lifecycle = new Lifecycle(address, platform, new ClientActivity(watchers));
    const reconnector = this.#reconnector = new Reconnector(first, settings, pool, lifecycle, {
      onUnsendable: (message, error) => this.#onUnsendable(message, error),
      onMessagesLost: (cause) => this.fireAndForget.onMessagesLost(cause),
      onLost: (cause, failure) => this.#onLost(cause, failure),
    });

    const heartbeat = Math.min(settings.heartbeatMs, pool.liveness.beatMs(comm));
    const [sendsAcks, mayResume] = [heard !== undefined, ticket !== undefined];
    const isJournaled = ticket?.isJournaled === true;
    const driver = this.#driver = new Driver({
      state: makeState({ client, heartbeat, now: clock.now(), sendsAcks, mayResume, isJournaled }),
      clock,
      connection: reconnector.connection,
      watchers,
      collectsGarbage: settings.collectsGarbage,
      onEnded: (states) => this.tasks.onEnded(states),
      onJobCancelled: (reason) => this.#onJobCancelled(reason),
      onTrust: (trust) => settings.commOptions.context?.receive(trust),
    });
    this.scheduler = new SchedulerClient({ lifecycle, reconnector, driver, pool, clock, isJournaled });
    this.cacheFolders = new UnsharedFolders(this.scheduler);
    const parts = { lifecycle, scheduler: this.scheduler, driver };
    const fireAndForget = this.fireAndForget = new FireAndForget({ ...parts, clock, reconnectMs });
    const fetcher = new ResultFetcher(pool, address, platform, this.routes);
    this.tasks = new SessionTasks({ ...parts, platform, fetcher, fireAndForget, commOptions, programTicket });
    reconnector.start(driver, first);
  }

  /**
   * Connects to the scheduler at `address`, or at the one that `options` or the configuration name, and
   * registers.
   */
  static async open(
    address: string | undefined,
    options: SessionOptions,
    platform: Platform = systemPlatform,
    makeState: MakeState = (given) => new ClientState(given),
  ): Promise<Session> {
    const { first, settings } = await connectAndRegister(address, options, platform);
    return new Session(first, settings, makeState);
  }

  /** All open comms of this client. */
  get openComms(): Comm[] {
    return [this.#reconnector.connection.comm, ...this.pool.openComms];
  }

  /** The scheduler's reports of the work that tasks have left pending. */
  get pendingWork(): Driver["pendingWork"] {
    return this.#driver.pendingWork;
  }

  /** The client's status, with Dask's names; `"connecting"` during a reconnect. */
  get status(): "running" | "connecting" | "closed" {
    if (this.lifecycle.hasEnded) return "closed";
    return this.#reconnector.pending === undefined ? "running" : "connecting";
  }

  /** Cancels all Futures with `reason`, and closes gracefully. Idempotent. */
  close(reason = "the client was closed"): Promise<void> {
    return this.lifecycle.close(() => this.#close(reason));
  }

  /** Fails all waits and later calls. The client stays registered, with its leases, until it is closed. */
  halt(reason: string): void {
    if (!this.lifecycle.needsConnection) return;
    this.tasks.abandon();
    this.#driver.handle([{ op: "flush" }]);
    this.#fail(reason);
    this.lifecycle.stop();
    void this.pool.close();
    this.lifecycle.disposeOwned();
  }

  /** Cancels the Futures that depend on a message which can't be sent. */
  #onUnsendable(message: ClientStreamMessage, error: Error): void {
    logger.error(`Cannot send "${message.op}": ${error.message}`);
    this.#driver.handle([{ op: "unsendable", message, reason: error.message }]);
  }

  /** Handles the final loss of the connection. `failure` is why reconnecting failed. */
  #onLost(cause: unknown, failure?: unknown): void {
    if (this.lifecycle.needsConnection) {
      const reason = cause === undefined ? "it closed the connection gracefully" : messageOf(cause);
      const why = failure === undefined ? "" : `. ${messageOf(failure)}`;
      const text = `Lost the scheduler at "${this.scheduler.address}": ${reason}${why}`;
      logger.error(text);
      this.#fail(text, { cause: failure ?? cause });
    }
    this.lifecycle.disposeOwned();
  }

  /** The exit code that the program has set. */
  get exitCode(): number {
    return this.platform.isSimulated === true ? 0 : runtime.exitCode;
  }

  /** Fails all waits, also those for a queue or lock, which the cancelled tasks would never end. */
  #onJobCancelled(reason: string): void {
    if (this.lifecycle.hasEnded) return;
    const text = `This client was closed, because ${reason}`;
    logger.error(text);
    this.lifecycle.cancellation = reason;
    this.#fail(text);
    this.lifecycle.disposeOwned();
  }

  #fail(reason: string, options?: ErrorOptions): void {
    this.lifecycle.fail(reason, options);
    this.#driver.handle([{ op: "disconnect", reason }]);
    this.pool.remove(this.scheduler.address); // fails requests that are still dialling the scheduler
    this.pool.retire(); // lets fetches from workers finish
    void this.credentials.close();
  }

  /** Whether this client is a program's job, whose record outlives the program and lacks an error code. */
  #mayFailLater(): boolean {
    const { comm, isPython } = this.#reconnector.connection;
    const isRemote = this.platform === systemPlatform && !isPython && !sharesEventLoop(comm.peerInfo);
    return isRemote && !comm.closed && this.#driver.hasHadKeys && this.exitCode === 0;
  }

  async #close(reason: string): Promise<void> {
    const { lifecycle, fireAndForget, scheduler: { pendingCommits } } = this;
    const reconnector = this.#reconnector;
    using _wait = lifecycle.activity.wait();
    if (fireAndForget.isUsed) await fireAndForget.confirm();
    if (pendingCommits.size > 0) await Promise.allSettled(pendingCommits);
    reconnector.connection.stopHeartbeats();
    lifecycle.stop();
    await reconnector.pending;
    this.tasks.failures.clear();
    if (lifecycle.failure === undefined) this.#driver.handle([{ op: "flush" }, { op: "disconnect", reason }]);
    // Invalidate this client's leases before the graceful close hands its locks to other clients.
    lifecycle.disposeOwned();
    const mayFailLater = this.#mayFailLater();
    await reconnector.connection.leave(this.exitCode);
    if (mayFailLater) {
      const { address: scheduler, clientId: client } = this.scheduler;
      reportErrorExit({ scheduler, client, context: this.commOptions.context });
    }
    reconnector.connection.abort();
    await reconnector.reading;
    await Promise.all([this.pool.close(), this.credentials.close()]);
  }
}
