/**
 * Reconnects a worker that has lost its scheduler: the worker drops all tasks and results, and registers
 * again as a new worker. Each registration gets a new `WorkerShell`.
 */

import { systemPlatform } from "../comm/core/injected_dependencies.ts";
import { startWithRetries } from "../comm/core/startup_retry.ts";
import { configOf, reloadConfig } from "../runtime/config/load.ts";
import { getLogger } from "../runtime/config/logging.ts";
import { type Clock, systemClock } from "../internal/async/clock.ts";
import { timeoutMs } from "../internal/async/deadline.ts";
import { DistributedError, messageOf, TimeoutError } from "../internal/errors.ts";
import { asksForHttp, checkHttpOptions } from "../comm/http/options.ts";
import { Ticks } from "../comm/http/process_metrics.ts";
import type { Security } from "../security/security.ts";
import { meter } from "../runtime/telemetry/opentelemetry_api.ts";
import { MetricsExporter } from "../runtime/telemetry/metrics_exporter.ts";
import { WorkerCredentials } from "./driver/worker_credentials.ts";
import type { JoinedCredentials } from "./join/joined_credentials.ts";
import type { Membership } from "./join/membership.ts";
import { startMembership } from "./join/start_membership.ts";
import type { ClusterTrust } from "../protocol/messages/requests/joining.ts";
import { isRelayed } from "../protocol/messages/types/address.ts";
import type { WorkerHttp } from "./worker_http.ts";
import type { WorkerOptions } from "./driver/options.ts";
import { Lifetime, lifetimeOf, type LifetimeOptions } from "./registration/lifetime.ts";
import { processUsage } from "./monitoring/heartbeat_metrics.ts";
import { workerMetrics } from "./monitoring/prometheus.ts";
import { explainRefusal } from "./registration/refusal.ts";
import type { LeaveOptions } from "./registration/retirement.ts";
import { Restarted } from "./registration/scheduler_connection.ts";
import { type WorkerParts, WorkerShell } from "./worker_shell.ts";
import { startWorkerShell } from "./startup.ts";
import { monitorSettings, SystemMonitor } from "./driver/system_monitor.ts";

const logger = getLogger("distributed.worker");

/** Milliseconds to look for a lost scheduler if `deathTimeout` is not set. */
const REJOIN_MS = 30_000;
/**
 * Milliseconds between attempts to register again, if they fail immediately, for example because the
 * scheduler rejects the worker.
 */
const RETRY_MS = 500;
/** Milliseconds that an attempt needs before its timeout says anything about the scheduler. */
const CONCLUSIVE_MS = 3000;

/** Resources that outlive a single registration. */
interface SharedResources {
  readonly http: WorkerHttp | undefined;
  readonly credentials: WorkerCredentials;
  /** Undefined unless the worker has joined by token, and has no nanny. */
  readonly membership: Membership | undefined;
}

/** What a worker takes over from its nanny. */
export interface Inherited {
  /** The certificates, if the nanny has joined by token. The nanny renews them. */
  readonly joined?: JoinedCredentials | undefined;
  /** What the scheduler last said that it trusts. */
  readonly trust?: ClusterTrust | undefined;
}

/** A worker that survives the loss of its scheduler. */
export class ReconnectingWorker {
  /**
   * Resolves when the worker has closed on request. Rejects if it failed, or could not reconnect to a
   * scheduler (code `SCHEDULER_LOST`), or its certificate from a token is revoked or has expired.
   */
  readonly finished: Promise<void>;
  /** Called after each re-registration. The worker's and the scheduler's addresses may have changed. */
  onReconnect: () => void = () => {};
  readonly #address: string | undefined;
  readonly #options: WorkerOptions;
  readonly #credentials: WorkerCredentials;
  readonly #membership: Membership | undefined;
  /** Set if the worker closes because its certificate from a token has expired. */
  #expiry: Error | undefined;
  #shell: WorkerShell;
  readonly #parts: WorkerParts;
  readonly #clock: Clock;
  readonly #lifetime: Lifetime;
  readonly #http: WorkerHttp | undefined;
  /** Aborted when the worker is asked to close. */
  readonly #closeRequest = new AbortController();
  readonly #exporting = new DisposableStack();

  private constructor(
    address: string | undefined,
    options: WorkerOptions,
    parts: WorkerParts,
    shell: WorkerShell,
    lifetime: LifetimeOptions,
    { http, credentials, membership }: SharedResources,
  ) {
    this.#membership = membership;
    this.#http = http;
    this.#credentials = credentials;
    this.#address = address;
    this.#options = options;
    this.#parts = parts;
    this.#clock = parts.platform?.clock ?? systemClock;
    this.#shell = shell;
    this.#lifetime = new Lifetime(lifetime, () => void this.#retire(), this.#clock);
    if (meter() !== undefined) {
      const ticks = this.#exporting.use(new Ticks(this.#clock));
      const read = () => workerMetrics(this.#shell, ticks, credentials.own.facts());
      this.#exporting.use(MetricsExporter.open(read, () => ({ worker: this.#shell.name })));
    }
    this.finished = this.#run();
    void membership?.expired.then((error) => {
      this.#expiry = error;
      return this.close();
    });
    this.finished.catch(() => {}); // avoids an unhandled rejection if nobody awaits it
  }

  /** Starts a worker and registers it. Throws the same errors as `startWorkerShell`. */
  static async start(
    givenAddress: string | undefined,
    options: WorkerOptions,
    parts: WorkerParts = {},
    inherited: Inherited = {},
  ): Promise<ReconnectingWorker> {
    const lifetime = lifetimeOf(options, configOf(options.config));
    const self: { worker?: ReconnectingWorker } = {};
    checkHttpOptions(options);
    await using stack = new AsyncDisposableStack();
    const membership = stack.use(
      await startMembership(givenAddress, options, parts.platform ?? systemPlatform),
    );
    const joined = membership?.credentials ?? inherited.joined;
    const address = joined?.identity.address ?? givenAddress;
    const credentials = stack.use(await WorkerCredentials.load(options, joined));
    if (inherited.trust !== undefined) credentials.receive(inherited.trust);
    const http = asksForHttp(options)
      ? await (await import("./worker_http.ts")).WorkerHttp.start(
        options,
        credentials,
        () => self.worker?.shell,
      )
      : undefined;
    stack.defer(() => http?.close());
    const monitor = parts.platform === undefined
      ? new SystemMonitor(
        systemClock,
        monitorSettings(configOf(options.config)),
        () => self.worker?.shell.numbers.usage ?? processUsage(),
      )
      : undefined;
    stack.use(monitor);
    const all = {
      rejoinTimeout: options.deathTimeout,
      ...parts,
      ...http !== undefined && { services: http.services },
      ...monitor !== undefined && { monitor },
    };
    const shell = await startWithRetries(
      (deathTimeout) => startWorkerShell(address, { ...options, deathTimeout }, credentials, all),
      {
        clock: parts.platform?.clock ?? systemClock,
        logger,
        signal: options.signal,
        timeout: options.deathTimeout,
      },
    );
    http?.announce(shell.address);
    self.worker = new ReconnectingWorker(address, options, all, shell, lifetime, {
      http,
      credentials,
      membership,
    });
    stack.move();
    return self.worker;
  }

  /** Closes the worker at the end of its lifetime, once its detached jobs have ended. */
  async #retire(): Promise<void> {
    const { jobs } = this.#shell;
    const wait = jobs.count > 0 ? ". It closes when its detached jobs have ended" : "";
    logger.info(`The worker's lifetime has expired${wait}`);
    const drained = jobs.drain();
    if (jobs.count > 0) await drained;
    await ReconnectingWorker.closeGracefully([this]);
  }

  /** Whether the worker is closing, or has closed, because its lifetime expired. */
  get isTimeOver(): boolean {
    return this.#lifetime.isOver;
  }

  /** Moves the results of `workers` to other workers, then closes `workers`; see `Worker.closeGracefully`. */
  static async closeGracefully(
    workers: readonly ReconnectingWorker[],
    options?: LeaveOptions,
  ): Promise<void> {
    for (const worker of workers) worker.#closeRequest.abort();
    await WorkerShell.closeGracefully(workers.map((worker) => worker.#shell), options);
    await Promise.all(workers.map((worker) => worker.close()));
  }

  /** The shell of the current registration or, while reconnecting, of the previous one. */
  get shell(): WorkerShell {
    return this.#shell;
  }

  /** Reloads the certificates; see `Worker.reloadSecurity`. */
  reloadSecurity(security?: Security): Promise<void> {
    return this.#credentials.reload(security);
  }

  /** Leaves the cluster and closes the worker. Idempotent. */
  async close(): Promise<void> {
    this.#closeRequest.abort();
    await this.#shell.close();
    await this.finished.catch(() => {}); // errors are reported through `finished`, not by `close`
  }

  async #run(): Promise<void> {
    try {
      await this.#runRegistrations();
      if (this.#expiry !== undefined) throw this.#expiry;
    } finally {
      this.#lifetime[Symbol.dispose]();
      this.#exporting.dispose();
      this.#parts.monitor?.[Symbol.dispose]();
      await Promise.all([
        this.#http?.close(),
        this.#credentials[Symbol.asyncDispose](),
        this.#membership?.[Symbol.asyncDispose](),
      ]);
    }
  }

  async #runRegistrations(): Promise<void> {
    for (;;) {
      await this.#shell.finished;
      const { lost } = this.#shell.scheduler;
      if (lost === undefined || this.#closeRequest.signal.aborted) return;
      const next = await this.#rejoin(lost);
      if (next === undefined) return;
      this.#shell = next;
      if (this.#closeRequest.signal.aborted) await next.close(); // closed just after the start succeeded
      else this.onReconnect();
    }
  }

  /** Registers again and returns the new shell; undefined if the worker is closed in the meantime. */
  async #rejoin(lost: Error): Promise<WorkerShell | undefined> {
    const limit = timeoutMs(this.#options.deathTimeout ?? REJOIN_MS);
    const end = this.#clock.now() + limit;
    const level = lost instanceof Restarted ? "info" : "warning";
    logger[level](`Looking for a scheduler for ${limit / 1000} s, to register as a new worker`);
    // Reload the certificates first, because their rotation may have caused the disconnect. If reloading
    // fails, the error is logged and the old certificates stay in use.
    await this.#credentials.reload(undefined).catch(() => {});
    const describe = (error: unknown) =>
      explainRefusal(error, this.#credentials.commOptions.context) ?? messageOf(error);
    for (let previous: unknown;;) {
      const leftMs = Math.max(end - this.#clock.now(), 1);
      try {
        return await this.#startAgain(leftMs);
      } catch (error) {
        if (this.#closeRequest.signal.aborted) return undefined;
        if (this.#clock.now() >= end) {
          const cause = error instanceof TimeoutError && leftMs < CONCLUSIVE_MS ? previous ?? error : error;
          const text = `${lost.message}. Reconnecting failed: ${describe(cause)}`;
          logger.error(text);
          throw new DistributedError("SCHEDULER_LOST", text, { cause });
        }
        if (previous === undefined || describe(error) !== describe(previous)) {
          logger.warning(`Cannot register again: ${describe(error)}`);
        }
        previous = error;
      }
      // Ignore an abort during the sleep: the next attempt checks the signal.
      await this.#clock.sleep(RETRY_MS, this.#closeRequest.signal).catch(() => {});
    }
  }

  #startAgain(deathTimeout: number): Promise<WorkerShell> {
    const config = configOf(this.#options.config);
    return startWorkerShell(
      this.#address,
      {
        ...this.#options,
        config: reloadConfig(config),
        deathTimeout,
        signal: this.#closeRequest.signal,
      },
      this.#credentials,
      { ...this.#parts, wasRelayed: isRelayed(this.#shell.address) },
    );
  }
}
