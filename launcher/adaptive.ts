/**
 * The adaptive scaling loop: polls the scheduler, and starts or closes workers as `launcher/state/` decides.
 * Source: `distributed/deploy/adaptive.py`.
 */

import type { Config } from "../runtime/config/config.ts";
import { getLogger } from "../runtime/config/logging.ts";
import type { Clock } from "../internal/async/clock.ts";
import { orAborted, timeoutMs } from "../internal/async/deadline.ts";
import { messageOf, outOfRange, wrongArgument } from "../internal/errors.ts";
import { either, TIMEOUT, type Validator, whole } from "../internal/options/validators.ts";
import type { Validators } from "../runtime/options/options.ts";
import { type AdaptiveLimits, AdaptiveState } from "./state/adaptive_state.ts";
import type { ManagedWorker } from "./managed_worker.ts";
import type { SchedulerRequests } from "./scheduler_requests.ts";

const logger = getLogger("distributed.deploy.adaptive");

/** Minimum milliseconds between polls; each poll costs the scheduler two requests. */
const INTERVAL_MIN_MS = 10;

/** Options of {@linkcode Cluster.adapt}. Those that are not set are taken from `distributed.adaptive`. */
export interface AdaptOptions {
  /** Lowest number of workers. Default: 0. */
  minimum?: number;
  /**
   * Maximum number of workers; can be `Infinity`. Default: no limit; for a {@linkcode LocalCluster}, as many
   * workers as fit on the machine's cores. A {@linkcode SlurmCluster} requires it.
   */
  maximum?: number;
  /** Time between checks of the cluster's load: milliseconds, or a string such as `"1s"` (the default). */
  interval?: number | string;
  /**
   * Number of consecutive checks that must find a worker unnecessary before it is closed. If closed workers
   * are needed again soon afterwards, the cluster waits longer the next time. Default: 3.
   */
  waitCount?: number;
  /**
   * Time within which all tasks should finish: milliseconds, or a string such as `"5s"` (the default). The
   * shorter it is, the more workers are started.
   */
  targetDuration?: number | string;
}

const MAXIMUM: Validator = either(whole(0), { wanted: "Infinity", accepts: (value) => value === Infinity });

/** Validators for {@linkcode AdaptOptions}. */
export const ADAPT_OPTIONS: Validators<AdaptOptions> = {
  minimum: whole(0),
  maximum: MAXIMUM,
  interval: TIMEOUT,
  waitCount: whole(1),
  targetDuration: TIMEOUT,
};

/** {@linkcode AdaptOptions} with all defaults filled in. */
export interface AdaptiveSettings extends AdaptiveLimits {
  /** Milliseconds between polls. */
  readonly intervalMs: number;
  /** Seconds within which all tasks should finish. */
  readonly targetDuration: number;
}

const ADAPTIVE = "distributed.adaptive";

/**
 * Fills in defaults from `config`.
 *
 * @param byDefault Highest number of workers if neither the options nor the configuration set one.
 * @throws {TypeError} If there is no maximum.
 * @throws {RangeError} If the minimum is above the maximum, or a time is too short.
 * @throws {ConfigError} If a setting can't be used.
 */
export function adaptiveSettings(
  options: AdaptOptions,
  config: Config,
  byDefault: number | undefined,
): AdaptiveSettings {
  const configured = config.isGiven(`${ADAPTIVE}.maximum`)
    ? config.number(`${ADAPTIVE}.maximum`, 0)
    : undefined;
  const maximum = options.maximum ?? configured ?? byDefault;
  if (maximum === undefined) {
    throw wrongArgument(
      'Cluster.adapt needs a "maximum" on a batch system, as in { maximum: 20 }: without one, a backlog of ' +
        "tasks could take every free node, and use up your allocation",
    );
  }
  const milliseconds = (given: number | string | undefined, name: string): number =>
    given === undefined ? config.milliseconds(`${ADAPTIVE}.${name}`) ?? Infinity : timeoutMs(given);
  const settings = {
    minimum: options.minimum ?? config.wholeNumber(`${ADAPTIVE}.minimum`) ?? 0,
    maximum,
    waitCount: options.waitCount ?? config.wholeNumber(`${ADAPTIVE}.wait-count`, 1) ?? 3,
    intervalMs: milliseconds(options.interval, "interval"),
    targetDuration: milliseconds(options.targetDuration, "target-duration") / 1000,
  };
  if (!(settings.intervalMs >= INTERVAL_MIN_MS && settings.intervalMs < Infinity)) {
    throw outOfRange(
      `The interval of adaptive scaling must be finite and at least ${INTERVAL_MIN_MS} ms, ` +
        `not ${settings.intervalMs} ms`,
    );
  }
  if (!(settings.targetDuration > 0)) {
    throw outOfRange("The target duration of adaptive scaling must be above 0");
  }
  if (settings.minimum > settings.maximum) {
    throw outOfRange(
      `Cannot adapt a cluster to at least ${settings.minimum} and at most ${settings.maximum} workers` +
        (options.maximum === undefined ? '. That maximum is the default: set "maximum" too' : ""),
    );
  }
  return settings;
}

/** The cluster that the adaptive loop scales. */
export interface AdaptiveCluster {
  /** Times the interval between polls. */
  readonly clock: Clock;
  /** Queries the scheduler about its load. */
  readonly control: Pick<SchedulerRequests, "adaptiveTarget" | "load" | "workers" | "workersToClose">;
  /** Returns the workers that are not being retired. */
  readonly staying: () => readonly ManagedWorker[];
  /** Returns the number of workers that have registered and are being retired. */
  readonly leaving: () => number;
  /** Starts `count` workers, without waiting for them. */
  readonly start: (count: number) => readonly ManagedWorker[];
  /** Closes workers once their results have been moved. */
  readonly close: (managed: readonly ManagedWorker[]) => Promise<void>;
}

/** A handle that stops the scaling started by {@linkcode Cluster.adapt}. */
export interface Adaptive extends Disposable {
  /** Keeps the number of workers as it is from now on. Idempotent. */
  stop(): void;
}

/** The loop of an adaptive cluster. */
export class AdaptiveLoop implements Adaptive {
  readonly #settings: AdaptiveSettings;
  readonly #cluster: AdaptiveCluster;
  readonly #state: AdaptiveState;
  readonly #stopped = new AbortController();

  /** Creates the loop; {@linkcode AdaptiveLoop.run} starts it. */
  constructor(settings: AdaptiveSettings, cluster: AdaptiveCluster) {
    this.#settings = settings;
    this.#cluster = cluster;
    this.#state = new AdaptiveState(settings);
  }

  /** The highest number of workers that the loop may still start up to; 0 once it has stopped. */
  get maximum(): number {
    return this.#stopped.signal.aborted ? 0 : this.#settings.maximum;
  }

  /** Ends the loop. */
  stop(): void {
    this.#stopped.abort();
  }

  /** Same as {@linkcode AdaptiveLoop.stop}. */
  [Symbol.dispose](): void {
    this.stop();
  }

  /** Polls and scales the cluster until stopped. Never rejects. */
  async run(): Promise<void> {
    const { signal } = this.#stopped;
    const { minimum, maximum, intervalMs } = this.#settings;
    if (!signal.aborted) logger.info(`Adaptive scaling started: minimum=${minimum} maximum=${maximum}`);
    while (!signal.aborted) {
      try {
        await this.#adapt(signal);
      } catch (error) {
        if (!signal.aborted) logger.warning(`Cannot adapt the cluster, will try again: ${messageOf(error)}`);
      }
      await this.#cluster.clock.sleep(intervalMs, signal).catch(() => {}); // rejects when stopped
    }
  }

  async #adapt(signal: AbortSignal): Promise<void> {
    const { control } = this.#cluster;
    const asked = await control.adaptiveTarget(this.#settings.targetDuration, signal);
    const { workers, graphs } = await control.load(signal);
    const staying = this.#cluster.staying();
    const starting = new Set(staying.flatMap((worker) => worker.isStarting ? [worker.name] : []));
    // A worker can be running tasks long before its start function returns. So ask the scheduler which
    // workers have started, as Dask does. The list of workers is large, so request it only if the scheduler's
    // worker count shows a new worker, or if workers may be closed. Before closing, the count is not enough:
    // it stays the same when one worker is lost while another registers.
    const mayClose = graphs > 0 || staying.length > this.#state.within(asked);
    if (starting.size > 0 && (mayClose || workers > staying.length - starting.size)) {
      for (const name of (await control.workers(signal)).keys()) starting.delete(name);
    }
    const running = staying.length - starting.size;
    // While a graph waits for a Python worker to materialize it, the scheduler keeps asking for one more
    // worker. Ignore that request: if the running workers of this cluster can't materialize the graph, a new
    // one can't either.
    const target = graphs > 0 && running > 0 && asked === workers + 1 ? workers : asked;
    // Workers started outside this cluster take part of the load, so subtract them from the target. Leaving
    // workers take none, and need the staying ones for their results.
    const others = Math.max(workers - running - this.#cluster.leaving(), 0);
    const wanted = this.#state.within(target - others);
    const spare = running > wanted
      ? await control.workersToClose(Math.min(target, wanted + others), signal)
      : [];
    const { start, close } = this.#state.handle({
      wanted,
      planned: staying.map(({ name }) => name),
      starting,
      spare,
    });
    if (start > 0) this.#start(start, staying.length);
    if (close.length === 0) return;
    logger.info(`Retiring workers ${close.join(", ")}`);
    // A worker that has not registered holds no results, so close it at once. Drain the others first.
    const present: ManagedWorker[] = [];
    for (const worker of staying.filter(({ name }) => close.includes(name))) {
      if (worker.isStarting && starting.has(worker.name)) void worker.close();
      else present.push(worker);
    }
    if (present.length > 0) await orAborted(this.#cluster.close(present), signal);
  }

  #start(count: number, running: number): void {
    logger.info(`Starting ${count} workers in addition to ${running}`);
    for (const worker of this.#cluster.start(count)) {
      worker.started.then(() => this.#state.onStarted(), (error) => {
        if (worker.isLeaving || this.#stopped.signal.aborted) return;
        logger.warning(`Worker "${worker.name}" did not start: ${messageOf(error)}`);
        this.#state.onStartFailed();
      });
    }
  }
}
