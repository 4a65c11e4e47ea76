/**
 * A worker's membership of its cluster: registers, sends heartbeats, reads commands, and leaves. If a
 * scheduler that has a journal is lost, the worker keeps its results and tasks, and rejoins it.
 */

import type { Comm } from "../../comm/core/comm.ts";
import type { CommOptions } from "../../comm/core/connection_options.ts";
import { CommClosed, isTransientFailure } from "../../comm/core/errors.ts";
import { isPython } from "../../comm/core/handshake.ts";
import type { Platform } from "../../comm/core/injected_dependencies.ts";
import { SchedulerSearch, type SearchOptions } from "../../comm/core/scheduler_search.ts";
import { isConnectionLoss } from "../../comm/rpc/disconnect_reason.ts";
import { sendClosingMessage } from "../../comm/rpc/graceful_close.ts";
import { SCHEDULER_TIMEOUT_FACTOR } from "../../comm/rpc/liveness.ts";
import type { ConnectionPool } from "../../comm/rpc/pool.ts";
import type { AsyncTaskGroup } from "../../internal/async/async_task_group.ts";
import { exponentialBackoff, retry } from "../../internal/async/retry.ts";
import { DistributedError, messageOf, TimeoutError } from "../../internal/errors.ts";
import type { RegisterWorkerReply } from "../../protocol/messages/requests/membership.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { RESTART } from "../../protocol/messages/streams/scheduler_to_worker.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import type { DespiteRestarts } from "../actors/actor_routes.ts";
import type { WorkerDriver } from "../driver/worker_driver.ts";
import { type CommandEffects, SchedulerCommands } from "../driver/scheduler_commands.ts";
import { Heartbeats } from "./heartbeats.ts";
import { inRetiringGroups, type LeaveOptions, moveResults } from "./retirement.ts";
import { SchedulerStream } from "./scheduler_stream.ts";
import type { ProgramWork } from "../../protocol/messages/types/pending_work.ts";
import { PendingWorkTable } from "../../protocol/messages/streams/pending_work_table.ts";
import type { KeyedReport } from "../../protocol/messages/streams/running_tasks.ts";
import { TaskOutputSender } from "./task_output_sender.ts";
import type { WorkerInfoReporter } from "./worker_info_reporter.ts";

const logger = getLogger("distributed.worker");

/** Milliseconds before the next attempt, if a connection broke during the registration. */
const PAUSE_MS = 200;
const PAUSE_MAX_MS = 2000;

/** Milliseconds to wait, after writing to a scheduler that may be gone, to see whether the stream breaks. */
const STREAM_PROBE_MS = 1000;

/** The reason for a disconnect when the scheduler restarts its workers and expects them to register again. */
export class Restarted extends Error {
  constructor() {
    super("The scheduler asked this worker to restart");
  }
}

/** The worker that a {@linkcode SchedulerConnection} belongs to. */
export interface ConnectedWorker {
  readonly address: Address;
  readonly name: string;
  readonly driver: WorkerDriver;
  readonly plugins: { catchUp(plugins: NonNullable<RegisterWorkerReply["worker-plugins"]>): Promise<void> };
  closeSoon(): void;
}

/** Dependencies of a {@linkcode SchedulerConnection}. */
export interface SchedulerConnectionParts {
  readonly platform: Platform;
  readonly commOptions: CommOptions;
  /** Sends requests to the scheduler. */
  readonly pool: ConnectionPool;
  /** Runs background work, and is aborted when the worker closes. */
  readonly scope: AsyncTaskGroup;
  /** Milliseconds to wait for a scheduler that has a journal. */
  readonly rejoinMs: number;
  /** Asks the nanny to replace this process; undefined without a nanny. */
  readonly replaceProcess: (() => void) | undefined;
  /** Returns what builds the registration and the heartbeats. */
  readonly info: () => WorkerInfoReporter;
  /** Called if the scheduler has not come back in time. The worker must then exit with `error`. */
  readonly onGiveUp: (error: Error) => void;
}

/** A worker's connection to its scheduler, from the registration until the worker closes. */
export class SchedulerConnection {
  /** Sends the console output of tasks. */
  readonly output: TaskOutputSender;
  readonly #worker: ConnectedWorker;
  readonly #parts: SchedulerConnectionParts;
  readonly #replaceProcess: (() => void) | undefined;
  /** The pending work in each of the worker's executors. */
  readonly #work = new PendingWorkTable<object>();
  #stream: SchedulerStream;
  #heartbeats: Heartbeats;
  /** Whether the scheduler has a journal, which this worker may rejoin. */
  #hasJournal = false;
  /** Whether the worker is registered, and so must unregister when it closes. */
  #isRegistered = false;
  /**
   * Set once the worker is retiring. From then on, it is not an error if the scheduler no longer knows it.
   */
  #leaving: LeaveOptions | undefined;
  #isClosing = false;
  #lost: Error | undefined = undefined;

  /** Takes ownership of `comm`, on which nothing was sent yet. */
  constructor(worker: ConnectedWorker, comm: Comm, parts: SchedulerConnectionParts) {
    this.#worker = worker;
    this.#parts = parts;
    // Dask's scheduler asks the nanny itself, so the worker would be replaced twice.
    this.#replaceProcess = isPython(comm.peerInfo) ? undefined : parts.replaceProcess;
    this.#stream = new SchedulerStream(comm, parts.platform.clock, parts.pool.liveness.beatMs(comm));
    this.#heartbeats = this.#newHeartbeats();
    this.output = new TaskOutputSender(parts.platform.clock, (message) => this.#stream.send(message));
  }

  /** Asks the scheduler to move the results of these workers to others, and waits until it has. */
  static async retire(connections: readonly SchedulerConnection[], options?: LeaveOptions): Promise<void> {
    const leaving = connections.filter((one) => one.#isRegistered && !one.#isClosing);
    for (const one of leaving) one.#leaving = options ?? {};
    await inRetiringGroups(leaving, (one) => one.#parts.commOptions, (group, first) =>
      moveResults({
        workers: group.map((one) => one.#worker.address),
        ends: group.map((one) => one.#parts.scope.signal),
        ask: (operation, request, signal) =>
          first.#parts.pool.call(first.address, operation, request, signal),
        clock: first.#parts.platform.clock,
        logger,
      }, options));
  }

  /** The current stream. It is replaced when the worker rejoins, and so are the heartbeats. */
  get stream(): SchedulerStream { // hot: per task
    return this.#stream;
  }

  get heartbeats(): Heartbeats {
    return this.#heartbeats;
  }

  /** Address of the scheduler, as it was given. */
  get address(): Address {
    return this.#stream.address;
  }

  get isRegistered(): boolean {
    return this.#isRegistered;
  }

  /** Why the connection was lost; undefined if the worker closes on request. */
  get lost(): Error | undefined {
    return this.#lost;
  }

  readonly despiteRestarts: DespiteRestarts = (attempt, signal) => {
    if (!this.#hasJournal) return attempt();
    return retry(attempt, {
      clock: this.#parts.platform.clock,
      signal: AbortSignal.any([signal, this.#parts.scope.signal]),
      shouldRetry: isTransientFailure,
      delayMs: exponentialBackoff(PAUSE_MS, PAUSE_MAX_MS),
    });
  };

  /** Registers the worker. The caller then starts `read` and the heartbeats. */
  async register(signal: AbortSignal | undefined): Promise<RegisterWorkerReply> {
    this.#watchScheduler(this.#stream);
    const reply = await this.#stream.register(this.#parts.info().registration(), this.#parts.pool, signal);
    this.#isRegistered = true;
    this.#hasJournal = reply.journal === true;
    this.output.resume();
    return reply;
  }

  /** Passes on the report of a running task, unless the scheduler is away. Tasks repeat what matters. */
  report(report: KeyedReport): void {
    if (this.#isRegistered) this.#stream.send(report);
  }

  /** Passes on an executor's report of pending work. A scheduler that is away is told when it is back. */
  reportPendingWork(executor: object, work: ProgramWork): void {
    const change = this.#work.update(executor, work);
    if (change !== undefined && this.#isRegistered) this.#stream.send(change);
  }

  #newHeartbeats(): Heartbeats {
    return new Heartbeats({
      clock: this.#parts.platform.clock,
      scope: this.#parts.scope,
      send: (signal) =>
        this.#parts.pool.call(
          this.address,
          SCHEDULER_OPERATIONS.heartbeat_worker,
          this.#parts.info().heartbeat(),
          signal,
        ),
      onUnknown: (isLost) => this.#onUnknown(isLost),
      maxIntervalMs: this.#parts.pool.liveness.beatMs(this.#stream.comm),
    });
  }

  /** Detects a scheduler that has stopped responding without closing its connections. */
  #watchScheduler({ comm, address }: SchedulerStream): void {
    this.#parts.pool.liveness.watch({
      comm,
      address,
      // Expect traffic on the stream only during registration, which the scheduler answers immediately. Later
      // the stream may be quiet, and the replies to heartbeats reveal whether it has died.
      isRegular: () => !this.#isRegistered,
      timeoutFactor: () => SCHEDULER_TIMEOUT_FACTOR,
      signs: () => this.#heartbeats.answers + (comm.receivedBytes ?? 0),
    });
  }

  /**
   * Passes the scheduler's commands to the worker, until the connection is lost for good or the worker
   * closes.
   *
   * @throws If a message is invalid.
   */
  async read(listener: Omit<CommandEffects, "onClose" | "onConsole">): Promise<void> {
    const commands = new SchedulerCommands(this.#worker.driver, {
      ...listener,
      onClose: (reason) => {
        this.#isRegistered = false;
        if (!this.#isClosing) logger.info(`Told to close: ${reason}`);
        if (reason === RESTART) this.#restart();
        this.#worker.closeSoon();
      },
      onConsole: (isWanted) => this.output.isUnlimited = isWanted,
    });
    for (;;) {
      const { error } = await this.#stream.read(commands.receive);
      this.#isRegistered = false;
      if (this.#isClosing) break;
      const mayRejoin = this.#hasJournal && this.#leaving === undefined && isConnectionLoss(error);
      if (!mayRejoin) this.#onLost(error);
      if (!mayRejoin || !await this.#rejoin(error)) break;
      commands.expectLists();
    }
  }

  /** Arranges for the worker to come back after it has closed. */
  #restart(): void {
    if (this.#replaceProcess === undefined) {
      this.#lost = new Restarted();
    } else if (!this.#isClosing) {
      this.#replaceProcess();
      this.#stream.abort(); // at once, or the scheduler takes this worker for hung, and asks the nanny too
    }
  }

  #onLost(cause: unknown): void {
    this.#lost = this.#lossOf(cause);
    logger.error(`Connection to scheduler broken. Closing: ${reasonOfLoss(cause)}`);
  }

  #lossOf(cause: unknown): Error {
    return new Error(`Lost the scheduler at "${this.address}": ${reasonOfLoss(cause)}`, { cause });
  }

  /**
   * Waits for a scheduler that has a journal, and rejoins it. Returns false if the worker must close instead.
   */
  async #rejoin(cause: unknown): Promise<boolean> {
    const lost = this.#lossOf(cause);
    const { platform, commOptions, rejoinMs: timeout } = this.#parts;
    logger.warning(
      `${lost.message}. Keeping all results and tasks, and waiting for it for ${timeout / 1000} s`,
    );
    this.#heartbeats.stop();
    this.#stream.abort();
    this.#parts.pool.dropIdle(this.address);
    this.output.pause();
    try {
      const options = { signal: this.#parts.scope.signal, timeout, commOptions, platform, logger };
      await reachAgain(
        this.address,
        lost,
        options,
        (comm, signal) => this.#registerAgain(comm, signal),
      );
      logger.warning(`Rejoined the scheduler at "${this.address}"`);
      return true;
    } catch (error) {
      if (this.#isClosing) return false;
      logger.error(`Cannot rejoin the scheduler: ${messageOf(error)}`);
      if (error instanceof DistributedError && error.code === "SCHEDULER_LOST") this.#parts.onGiveUp(error);
      else this.#lost = lost;
      return false;
    }
  }

  /** Rejoins on a new connection. Throws if the scheduler does not continue the worker's registration. */
  async #registerAgain(comm: Comm, signal: AbortSignal | undefined): Promise<void> {
    const stream = new SchedulerStream(
      comm,
      this.#parts.platform.clock,
      this.#parts.pool.liveness.beatMs(comm),
    );
    using undo = new DisposableStack();
    undo.defer(() => stream.abort());
    this.#watchScheduler(stream);
    const reply = await stream.register(
      { ...this.#parts.info().registration(), rejoin: true },
      this.#parts.pool,
      signal,
    );
    if (reply.rejoined !== true) throw new Error("the scheduler has no journal that lists this worker");
    if (this.#isClosing) throw new Error("the worker is closing");
    undo.move();
    this.#stream = stream;
    this.#isRegistered = true;
    this.#heartbeats = this.#newHeartbeats();
    this.#heartbeats.start(reply);
    this.output.resume();
    for (const program of this.#work.programs()) {
      stream.send({ op: "pending-work", program, pending: this.#work.ofProgram(program), lost: null });
    }
    this.#parts.scope.add(() => this.#worker.plugins.catchUp(reply["worker-plugins"] ?? {}));
  }

  /**
   * Handles a heartbeat reply saying that the scheduler does not know this worker. Usually a client has
   * retired the worker without closing it, and the worker then closes itself. But the reply may also come
   * from a new scheduler at the same address. To find out, the worker writes to its stream: if the old
   * scheduler is gone, the stream breaks and the worker reconnects.
   */
  #onUnknown(isLost: boolean): void {
    if (this.#leaving !== undefined) return;
    const { comm, address } = this.#stream;
    if (isLost) return comm.abort(new CommClosed(address, "it does not know this worker after an outage"));
    this.#leaving = {};
    this.#stream.send({ op: "keep-alive" });
    this.#parts.scope.add(async (signal) => {
      await this.#parts.platform.clock.sleep(STREAM_PROBE_MS, signal);
      logger.warning("Closing: the scheduler does not know this worker, which was retired");
      this.#worker.closeSoon();
    });
  }

  /** Leaves without unregistering, because the scheduler accepts no more requests from this worker. */
  hangUp(): void {
    this.stop();
    this.#stream.abort();
  }

  /** Stops the heartbeats, and gives up rejoining, because the worker closes. */
  stop(): void {
    this.#isClosing = true;
    this.output.flush();
    this.output.pause();
    this.#heartbeats.stop();
  }

  /** Unregisters, so that the scheduler does not count the exit as a crash. */
  async unregister(): Promise<void> {
    if (!this.#isRegistered || this.#stream.comm.closed || this.#leaving?.blamesTasks === true) return;
    await sendClosingMessage(this.address, this.#parts.platform.clock, async (signal) => {
      const request = { address: this.#worker.address, stimulus_id: `worker-close-${this.#worker.name}` };
      await this.#parts.pool.call(this.address, SCHEDULER_OPERATIONS.unregister, request, signal);
      await this.#stream.end(signal);
    });
  }
}

function reasonOfLoss(cause: unknown): string {
  return cause === undefined ? "it closed the connection" : messageOf(cause);
}

/**
 * Connects to the scheduler at `address` and calls `register`, until that succeeds.
 *
 * @param lost Why the last connection ended.
 * @throws {DistributedError} With code `SCHEDULER_LOST`, if no scheduler answers within `options.timeout`.
 * @throws {Error} Any other error of `register`, such as a refusal. The worker may then start over.
 */
async function reachAgain<Reply>(
  address: Address,
  lost: Error,
  options: SearchOptions,
  register: (comm: Comm, signal: AbortSignal | undefined) => Promise<Reply>,
): Promise<Reply> {
  using search = new SchedulerSearch({ address, isPlainByDefault: false }, options);
  try {
    return await retry(async () => await register(await search.reach(), search.signal), {
      clock: options.platform.clock,
      signal: search.signal,
      shouldRetry: isConnectionLoss,
      delayMs: PAUSE_MS,
    });
  } catch (cause) {
    if (!(cause instanceof TimeoutError)) throw cause;
    const text = `${lost.message}. Reconnecting failed: ${messageOf(cause)}`;
    throw new DistributedError("SCHEDULER_LOST", text, { cause });
  }
}
