/**
 * Starts, scales and stops a scheduler and its workers. Used by the clusters of `deploy/`, and by a client
 * that connects without an address. Source: `distributed/deploy/spec.py`.
 */

import { type Platform, systemPlatform } from "../comm/core/injected_dependencies.ts";
import { loadCommOptions } from "../comm/core/options_from_config.ts";
import type { DashboardProxy } from "../comm/http/dashboard_proxy.ts";
import type { Config } from "../runtime/config/config.ts";
import { getLogger } from "../runtime/config/logging.ts";
import type { Clock } from "../internal/async/clock.ts";
import { Deadline, type DeadlineOptions, orAborted } from "../internal/async/deadline.ts";
import { DistributedError, messageOf, TimeoutError } from "../internal/errors.ts";
import type { UnfinishedTasks } from "../protocol/messages/requests/closing.ts";
import type { Address } from "../protocol/messages/types/field_validators.ts";
import { Credentials } from "../security/live/credentials.ts";
import type { Security } from "../security/security.ts";
import { type Adaptive, AdaptiveLoop, adaptiveSettings, type AdaptOptions } from "./adaptive.ts";
import { endLostWorkers, lostWorkerTimeout } from "./lost_workers.ts";
import { checkedRole, ManagedWorker } from "./managed_worker.ts";
import { SchedulerRequests } from "./scheduler_requests.ts";
import type { ClusterPlan, ClusterRole, StartWorker } from "./spec.ts";
import { Succession } from "./succession.ts";

const logger = getLogger("distributed.deploy");

/** A scheduler and workers. */
export class ClusterLifecycle {
  /** Certificates of the cluster and its clients; absent without TLS. */
  readonly security: Security | undefined;
  /** Configuration of the cluster and its clients. */
  readonly config: Config;
  readonly finished: Promise<void>;
  readonly #finish = Promise.withResolvers<void>();
  readonly #plan: ClusterPlan;
  readonly #platform: Platform;
  readonly #scheduler: ClusterRole;
  readonly #control: SchedulerRequests;
  /** Workers by name, in start order. */
  readonly #managed = new Map<string, ManagedWorker>();
  /** Retirements in progress: workers being drained and closed. */
  readonly #departures = new Set<Promise<void>>();
  /** Undefined unless the workers have a time limit. */
  readonly #succession: Succession | undefined;
  #nextName = 0;
  /** The latest scaling operation; the next one waits for it. */
  #scaling: Promise<void> = Promise.resolve();
  #adaptive: AdaptiveLoop | undefined;
  #dashboard: DashboardProxy | undefined;
  #credentials: Credentials | undefined;
  readonly #closed = new AbortController();
  #closing: Promise<void> | undefined;
  /** Whether the cluster's owner is closing it, and only waits for the last tasks. */
  #isDraining = false;

  private constructor(plan: ClusterPlan, scheduler: ClusterRole) {
    const { security, config, platform = systemPlatform } = plan;
    this.security = security;
    this.config = config;
    this.finished = this.#finish.promise;
    this.#plan = plan;
    this.#platform = platform;
    this.#scheduler = scheduler;
    this.#control = new SchedulerRequests({ address: this.schedulerAddress, security, config, platform });
    this.#succession = plan.onJobRegistered && new Succession({
      clock: platform.clock,
      control: this.#control,
      endOf: plan.onJobRegistered,
      start: () => this.#begin(...this.#newWorker(), this.#closed.signal),
      closed: this.#closed.signal,
    });
    // Close the cluster when the scheduler stops, as when a client shuts it down.
    scheduler.finished
      .catch((error) => logger.error(`The scheduler failed: ${messageOf(error)}`))
      .then(() => this.close())
      .catch((error) => logger.error(`Cannot close the ${plan.name}: ${messageOf(error)}`));
  }

  /** Starts the scheduler and the first workers, and waits until they run. */
  static async start(plan: ClusterPlan, options: DeadlineOptions): Promise<ClusterLifecycle> {
    using deadline = new Deadline(
      options,
      (ms) => new TimeoutError(`The ${plan.name} did not start within ${ms} ms`),
      plan.platform?.clock,
    );
    const signal = deadline.signal ?? new AbortController().signal;
    await using starting = new AsyncDisposableStack();
    starting.use(plan.owned);
    signal.throwIfAborted();
    const lostMs = lostWorkerTimeout(plan.config);
    const scheduler = checkedRole("scheduler", await plan.scheduler({ signal }));
    const lifecycle = new ClusterLifecycle(plan, scheduler);
    starting.move();
    try {
      signal.throwIfAborted();
      if (plan.servesDashboard === true) await lifecycle.#serveDashboard(signal);
      const more = plan.nWorkers > 0 ? lifecycle.#newWorkers(plan.nWorkers) : [];
      await lifecycle.#add([...Object.entries(plan.workers), ...more], signal);
    } catch (error) {
      await lifecycle.close();
      throw error;
    }
    const { clock } = lifecycle.#platform;
    const managed = () => lifecycle.#managed.values();
    const watched = { clock, control: lifecycle.#control, managed, onMissing: plan.onWorkerMissing };
    void endLostWorkers(watched, lostMs, lifecycle.#closed.signal);
    return lifecycle;
  }

  /** Address of the scheduler. */
  get schedulerAddress(): Address {
    return this.#scheduler.address as Address;
  }

  /** URL of the dashboard; undefined if there is none. */
  get dashboardLink(): string | undefined {
    return this.privateDashboardLink ?? this.#scheduler.dashboardLink;
  }

  /** URL at which this program serves the dashboard, with its secret token; undefined if it does not. */
  get privateDashboardLink(): string | undefined {
    return this.#dashboard?.link;
  }

  async #serveDashboard(signal: AbortSignal): Promise<void> {
    const { DashboardProxy } = await import("../comm/http/dashboard_proxy.ts");
    const commOptions = await loadCommOptions(this.security, "client", this.config);
    this.#credentials = new Credentials(commOptions.context); // reloads renewed certificates
    this.#dashboard = await DashboardProxy.start(this.schedulerAddress, { commOptions, signal });
  }

  /** Addresses of the workers by name, excluding workers that are starting or leaving. */
  get workers(): ReadonlyMap<string, Address> {
    const running = new Map<string, Address>();
    for (const { name, address, isLeaving, isGone } of this.#managed.values()) {
      if (address !== undefined && !isLeaving && !isGone) running.set(name, address);
    }
    return running;
  }

  async scale(nWorkers: number, options: DeadlineOptions): Promise<void> {
    this.checkOpen("scale");
    using deadline = new Deadline(
      { signal: this.untilClosed(options.signal), timeout: options.timeout },
      (ms) => new TimeoutError(`The cluster did not reach ${nWorkers} workers within ${ms} ms`),
      this.#platform.clock,
    );
    const signal = deadline.signal ?? this.#closed.signal;
    signal.throwIfAborted();
    this.#adaptive?.stop();
    const previous = this.#scaling.catch(() => {}); // the caller of that operation gets its error
    const mine = orAborted(previous, signal).then(() => this.#scale(nWorkers, signal));
    // The next scaling operation waits for this one and for the previous one, even if this one was aborted
    // before it started.
    this.#scaling = mine.catch(() => previous);
    await mine;
  }

  adapt(options: AdaptOptions): Adaptive {
    this.checkOpen("adapt");
    if (this.#plan.worker === undefined) throw this.#cannotGrow();
    const settings = adaptiveSettings(options, this.config, this.#plan.maximum);
    this.#adaptive?.stop();
    const previous = this.#scaling;
    const adaptive = new AdaptiveLoop(settings, {
      clock: this.#platform.clock,
      control: this.#control,
      staying: () => this.#counted(),
      leaving: () => [...this.#managed.values()].filter((one) => one.isLeaving && !one.isStarting).length,
      start: (count) =>
        this.#newWorkers(count).map(([name, start]) => this.#begin(name, start, this.#closed.signal)),
      close: (managed) => this.#depart(() => this.#closeSpared(managed)),
    });
    this.#adaptive = adaptive;
    this.#scaling = previous.catch(() => {}).then(() => adaptive.run());
    return adaptive;
  }

  /** The cluster's clock. */
  get clock(): Clock {
    return this.#platform.clock;
  }

  /** Whether more workers than those with these names may come: by adaptive scaling, a start or a restart. */
  canGrow(workers: readonly string[]): boolean {
    const listed = new Set(workers);
    const staying = this.#counted();
    return staying.length < (this.#adaptive?.maximum ?? 0) || staying.some(({ name }) => !listed.has(name));
  }

  /** Returns the fire-and-forget tasks that have not ended; null if the scheduler is gone, or is Dask's. */
  async fireAndForgetTasks(signal: AbortSignal): Promise<UnfinishedTasks | null> {
    if (this.#closed.signal.aborted) return null;
    try {
      return await this.#control.fireAndForgetTasks(this.untilClosed(signal));
    } catch (error) {
      signal.throwIfAborted();
      if (this.#closed.signal.aborted) return null;
      logger.warning(`Cannot ask the scheduler for the tasks of fireAndForget: ${messageOf(error)}`);
      return null;
    }
  }

  /** Refuses new calls from now on. Scaling that has begun goes on, for the tasks that closing waits for. */
  drain(): void {
    this.#isDraining = true;
  }

  /** Stops workers and the scheduler. Idempotent. */
  close(): Promise<void> {
    return this.#closing ??= this.#close().finally(this.#finish.resolve);
  }

  /** Whether the cluster is neither closed nor closing. It closes with its scheduler, too. */
  get isOpen(): boolean {
    return !this.#isDraining && !this.#closed.signal.aborted;
  }

  /** Returns a signal that is aborted with `signal`, or when the scheduler and workers begin to stop. */
  untilClosed(signal: AbortSignal | undefined): AbortSignal {
    return AbortSignal.any([this.#closed.signal, ...signal === undefined ? [] : [signal]]);
  }

  /** @throws {DistributedError} If the cluster is closed or closing. `what` names the refused action. */
  checkOpen(what: string): void {
    if (!this.isOpen) throw this.#closedError(what);
  }

  #closedError(what: string): DistributedError {
    return new DistributedError("CLUSTER_CLOSED", `Cannot ${what}: this ${this.#plan.name} is closed`);
  }

  #cannotGrow(): DistributedError {
    return new DistributedError(
      "CLUSTER_FIXED",
      `This ${this.#plan.name} can't start more workers: the option "worker" was not given`,
    );
  }

  async #scale(nWorkers: number, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    // Loop, because a client can retire workers in the meantime.
    for (;;) {
      const staying = await this.#staying(signal);
      const missing = nWorkers - staying.length;
      const starting = staying.filter((worker) => worker.isStarting);
      if (missing > 0) await this.#add(this.#newWorkers(missing), signal);
      else if (missing < 0) {
        const leaving = await this.#dispensable(
          await this.#withoutJobs(staying, -missing, signal),
          -missing,
          signal,
        );
        if (leaving.length === 0) break;
        await this.#leave(leaving, signal);
      } else if (starting.length === 0) break;
      else await orAborted(Promise.allSettled(starting.map(({ started }) => started)), signal);
    }
    this.#closeGone(nWorkers);
  }

  /**
   * Closes workers that the scheduler does not list. If a nanny restarted such a worker, the cluster would
   * have more than `nWorkers` workers. Workers from the `workers` option can't be recreated, so they are
   * closed only if `nWorkers` is 0.
   */
  #closeGone(nWorkers: number): void {
    const gone = [...this.#managed.values()].filter(({ name, isGone, isLeaving }) =>
      isGone && !isLeaving && (nWorkers === 0 || !Object.hasOwn(this.#plan.workers, name))
    );
    if (gone.length === 0) return;
    // Don't wait for the lost workers to close, because their machines may be unreachable.
    this.#leave(gone, this.#closed.signal).catch((error) => {
      if (this.isOpen) logger.warning(`Cannot close a worker that was lost: ${messageOf(error)}`);
    });
  }

  /** Returns the workers that are neither leaving nor gone, newest last. */
  async #staying(signal: AbortSignal): Promise<ManagedWorker[]> {
    if (this.#managed.size > 0) {
      const known = await this.#control.workers(signal);
      for (const worker of this.#managed.values()) {
        const listed = known.get(worker.name);
        worker.isGone = !worker.isStarting && (listed?.status.startsWith("closing") ?? true);
        if (listed !== undefined) worker.noteListed(listed.address);
      }
    }
    return this.#counted().filter(({ isGone }) => !isGone);
  }

  /** Returns the workers that make up the cluster's size, newest last. */
  #counted(): ManagedWorker[] {
    return [...this.#managed.values()].filter(({ isLeaving, isStandby }) => !isLeaving && !isStandby);
  }

  /** Returns the workers that run no detached job, which would be lost. Warns if none is left to close. */
  async #withoutJobs(
    staying: readonly ManagedWorker[],
    excess: number,
    signal: AbortSignal,
  ): Promise<ManagedWorker[]> {
    const withJobs = await this.#control.workersWith("has_jobs", signal);
    const others = staying.filter(({ name }) => !withJobs.has(name));
    if (others.length === 0) {
      logger.warning(
        `Not closing the workers that run detached jobs, so the cluster has ${excess} more than wanted`,
      );
    }
    return others;
  }

  /**
   * Chooses `count` workers to retire. Picks the newest, as Dask does (`SpecCluster.scale`), but idle workers
   * first, then busy ones, then those that can't be drained. Workers with actors go last, because a task can
   * run again but an actor can't.
   */
  async #dispensable(
    staying: readonly ManagedWorker[],
    count: number,
    signal: AbortSignal,
  ): Promise<ManagedWorker[]> {
    // A worker can be running tasks before its start function returns. Only one that the scheduler does not
    // list is sure to hold nothing.
    const known = await this.#control.workers(signal);
    const movable = new Set(await this.#control.workersToClose(0, signal));
    const canLeave = ({ name }: ManagedWorker) => !known.has(name) || movable.has(name);
    const others = staying.filter((worker) => !canLeave(worker));
    if (others.length > 1) {
      const withActors = await this.#control.workersWith("has_actors", signal);
      others.sort((left, right) => Number(withActors.has(right.name)) - Number(withActors.has(left.name)));
    }
    const idleNames = new Set(await this.#control.idleWorkers(signal));
    const { busy = [], idle = [] } = Object.groupBy(
      staying.filter(canLeave),
      ({ name }) => known.has(name) && !idleNames.has(name) ? "busy" : "idle",
    );
    const leaving = [...others, ...busy, ...idle].slice(-count);
    const lossy = leaving.filter((worker) => !canLeave(worker)).map(({ name }) => `"${name}"`);
    if (lossy.length > 0) {
      logger.warning(
        `Closing workers that have actors or seceded tasks, because no other worker is left to close: ` +
          `${lossy.join(", ")}. Their actors are lost, and their seceded tasks will run again`,
      );
    }
    return leaving;
  }

  #newWorkers(count: number): (readonly [name: string, start: StartWorker])[] {
    return Array.from({ length: count }, () => this.#newWorker());
  }

  #newWorker(): readonly [name: string, start: StartWorker] {
    const { worker } = this.#plan;
    if (worker === undefined) throw this.#cannotGrow();
    while (Object.hasOwn(this.#plan.workers, this.#nextName)) this.#nextName++;
    // `local.ts` pre-starts processes under these names.
    return [String(this.#nextName++), worker];
  }

  #begin(name: string, start: StartWorker, signal: AbortSignal): ManagedWorker {
    const worker = new ManagedWorker({
      name,
      start,
      registered: this.#plan.isNameAsked === true ? this.#registered : undefined,
      scheduler: this.schedulerAddress,
      signal,
      onEnd: (ended) => {
        this.#managed.delete(name);
        this.#succession?.onEnd(ended);
      },
    });
    this.#managed.set(name, worker);
    this.#succession?.add(worker);
    return worker;
  }

  readonly #registered = async (name: string, signal: AbortSignal): Promise<Address> => {
    const timeoutMs = this.#succession === undefined ? lostWorkerTimeout(this.config) : Infinity;
    const address = await this.#control.addressOf(name, timeoutMs, signal);
    if (address !== undefined) return address;
    throw new TimeoutError(
      `Worker "${name}" did not register under its name within ${
        timeoutMs / 1000
      } s after its start, and was ` +
        `closed. The function that starts a worker must pass its name argument on to the worker. If workers need ` +
        `more time, set distributed.deploy.lost-worker-timeout`,
    );
  };

  /**
   * Starts workers, and waits for all of them. If one fails to start, this throws its error, and the other
   * workers keep running.
   */
  async #add(workers: readonly (readonly [string, StartWorker])[], signal: AbortSignal): Promise<void> {
    const managed = workers.map(([name, start]) => this.#begin(name, start, signal));
    const started = await Promise.allSettled(managed.map((worker) => worker.started));
    const failed = started.find((result) => result.status === "rejected");
    if (failed !== undefined) throw failed.reason;
  }

  /**
   * Retires workers. Their results are moved to the other workers first. A result that no other worker can
   * hold is lost, and computed again when workers join. Retirement continues if the caller stops waiting.
   */
  async #leave(leaving: readonly ManagedWorker[], signal: AbortSignal): Promise<void> {
    for (const worker of leaving) worker.isLeaving = true;
    await orAborted(this.#depart(() => this.#empty(leaving)), signal);
  }

  /** Runs `empty`, and tracks it as a retirement in progress until it settles. */
  #depart(empty: () => Promise<void>): Promise<void> {
    const departure = empty();
    this.#departures.add(departure);
    const forget = () => void this.#departures.delete(departure);
    departure.then(forget, forget);
    return departure;
  }

  async #empty(leaving: readonly ManagedWorker[]): Promise<void> {
    try {
      await this.#dismiss(leaving);
      // Include starting workers, which may have registered. The scheduler ignores unknown names.
      await this.#control.retire(leaving.map(({ name }) => name), true);
    } finally {
      await Promise.all(leaving.map((worker) => worker.close()));
    }
  }

  /** Closes workers for adaptive scaling. A worker whose results can't be moved keeps running. */
  async #closeSpared(managed: readonly ManagedWorker[]): Promise<void> {
    const safe = await this.#control.retire(managed.map(({ name }) => name));
    const emptied = managed.filter(({ name }) => safe.has(name));
    await this.#dismiss(emptied);
    // Aborting a start can be slow, and the next poll must not wait for it.
    await Promise.all(emptied.map((worker) => worker.isStarting ? void worker.close() : worker.close()));
  }

  /** Makes sure that no successor takes the place of these workers. */
  async #dismiss(unneeded: readonly ManagedWorker[]): Promise<void> {
    await Promise.all(unneeded.map((worker) => this.#succession?.dismiss(worker)));
  }

  async #close(): Promise<void> {
    await using _owned = this.#plan.owned;
    this.#closed.abort(this.#closedError("continue"));
    this.#adaptive?.stop();
    await this.#scaling.catch(() => {}); // the caller of that operation gets its error
    // An open page keeps the state that it loads now, which should still have the workers.
    if (this.#dashboard !== undefined) await this.#dashboard.close();
    // A worker that fails to close must not keep the other workers and the scheduler running.
    const ends = await Promise.allSettled(Array.from(this.#managed.values(), (worker) => worker.close()));
    await this.#credentials?.close();
    await this.#control[Symbol.asyncDispose]();
    await this.#scheduler.close();
    await Promise.allSettled(this.#departures); // whoever started a retirement gets its error
    for (const end of ends) if (end.status === "rejected") throw end.reason;
  }
}
