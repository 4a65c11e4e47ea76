/** `TestCluster`: a deterministic in-memory cluster on virtual time, for tests. */

import type { Client } from "../client/client.ts";
import { CLIENT_OPTIONS, type ClientOptions } from "../client/options/client_options.ts";
import { type CloseOptions, Closer } from "../client/session/closer.ts";
import { CONFIG, Config, type ConfigOption } from "../runtime/config/config.ts";
import { type LogLevel, silenceLogs } from "../runtime/config/logging.ts";
import { SILENCE } from "../launcher/options.ts";
import { timeoutMs } from "../internal/async/deadline.ts";
import { DistributedError, wrongArgument } from "../internal/errors.ts";
import { showAs } from "../internal/inspect.ts";
import { either, FUNCTION, listOf, TIMEOUT, type Validator, whole } from "../internal/options/validators.ts";
import { checkArgument, checkOptions, type Validators } from "../runtime/options/options.ts";
import { needsDeno } from "../internal/js_runtime_compat.ts";
import { parseBytes } from "../internal/units.ts";
import type { Address } from "../protocol/messages/types/field_validators.ts";
import { NAME, RESOURCES } from "../protocol/messages/types/name_validators.ts";
import { THREADS } from "../worker/driver/options.ts";
import type { Way } from "./network_conditions.ts";
import { SCHEDULER_ADDRESS, TestClusterEngine } from "./test_cluster_engine.ts";
import { type Fault, FAULTS, faultsOf, type RandomFaults } from "./faults.ts";
import { shareGlobals } from "../client/functions/variables/program_globals.ts";
import { watchGlobals } from "./virtual_timers.ts";
import { announceRuns } from "./task_run.ts";
import { FaultInjector } from "./fault_injector.ts";
import { configOf } from "../runtime/config/load.ts";

/** Options of a worker of a test cluster. */
export interface TestWorkerOptions {
  /** The worker's name, unique in the cluster. @default {"w1", "w2" and so on} */
  name?: string;
  /** Number of tasks that the worker runs at once. @default {1} */
  nthreads?: number;
  /** Abstract resources, such as `{ GPU: 1 }`, for tasks that need some. @default {none} */
  resources?: Readonly<Record<string, number>>;
}

/** Options of {@linkcode TestCluster.start}. Times are milliseconds, or strings such as `"2s"`. */
export interface TestClusterOptions {
  /** Number of workers at the start; they are called `"w1"`, `"w2"` and so on. @default {2} */
  nWorkers?: number;
  /** Number of tasks that each worker runs at once. @default {1} */
  threadsPerWorker?: number;
  /**
   * Seed of all randomness: how long tasks and messages take, the scheduler's random choices, and
   * `Math.random()` in tasks. The same seed gives the same run. Because garbage collection is not
   * deterministic, a test cluster does not release Futures that are garbage collected. @default {1}
   */
  seed?: number;
  /** Faults to inject: a list, or options for random faults. @default {Nothing} */
  faults?: readonly Fault[] | RandomFaults;
  /** Mean virtual time that a task takes, in addition to its own waits. @default {"100ms"} */
  taskDuration?: number | string;
  /** Mean time that a message takes. @default {"1ms"} */
  latency?: number | string;
  /**
   * Maximum real time for which the cluster's clock pauses while a task waits for external I/O, such as a
   * file. @default {"1s"}
   */
  realWait?: number | string;
  /**
   * Virtual time after which a wait fails if no task or timer has made progress. The error lists the
   * unfinished tasks. @default {"1h"}
   */
  patience?: number | string;
  /**
   * Lowest log level that the scheduler, workers and clients print; `false` for no change.
   * @default {"critical"}
   */
  silenceLogs?: LogLevel | false;
  /**
   * Configuration of the cluster. Configuration files and environment variables are not read. @default {new
   * Config()}
   */
  config?: ConfigOption;
}

/** Latency and bandwidth of a slow network route. */
export interface SlowWay {
  /** Mean time that a message takes. @default {"1ms"} */
  latency?: number | string;
  /** Bytes per second, as a number or a string such as `"1 MB"`. @default {"1 GB"} */
  bandwidth?: number | string;
}

/** How a worker is killed. */
export interface KillOptions {
  /**
   * Whether the worker's machine disappears too, so that peers are not notified and only notice by a timeout.
   * @default {false}
   */
  silently?: boolean;
}

const SEED = whole(0, 2 ** 32 - 1);
const BANDWIDTH: Validator = {
  wanted: 'bytes per second, as a number above 0 or a string such as "1 MB"',
  accepts: (value) => {
    try {
      return parseBytes(value as string) > 0;
    } catch {
      return false;
    }
  },
};
/** Validator for a finite duration. */
const TIME: Validator = {
  wanted: 'milliseconds from 0 up, or a text such as "30s"',
  accepts: (value) => TIMEOUT.accepts(value) && timeoutMs(value as number) < Infinity,
  isNumber: true,
};
/** Validator for one member's name, or a list of names. */
const WHO: Validator = either(NAME, listOf("names", NAME, 1, 1000));

/** Validators for {@linkcode TestClusterOptions}. */
export const TEST_CLUSTER_OPTIONS: Validators<TestClusterOptions> = {
  nWorkers: whole(0, 1000),
  threadsPerWorker: THREADS,
  seed: SEED,
  faults: FAULTS,
  taskDuration: TIMEOUT,
  latency: TIMEOUT,
  realWait: TIMEOUT,
  patience: TIMEOUT,
  silenceLogs: SILENCE,
  config: CONFIG,
};
const WORKER_OPTIONS: Validators<TestWorkerOptions> = { name: NAME, nthreads: THREADS, resources: RESOURCES };
const SLOW_WAY: Validators<SlowWay> = { latency: TIMEOUT, bandwidth: BANDWIDTH };
const KILL_OPTIONS: Validators<KillOptions> = {
  silently: { wanted: "true or false", accepts: (value) => typeof value === "boolean" },
};
/** A test cluster has one scheduler and no TLS, so its clients don't take these options. */
const { security: _, schedulerFile: __, config: ___, ...CONNECT_OPTIONS } = CLIENT_OPTIONS;

const BANDWIDTH_NORMAL = 1e9;

interface Made {
  readonly seed: number;
  readonly engine: TestClusterEngine;
  readonly injector: FaultInjector;
  readonly way: Way;
  readonly nthreads: number;
  readonly nWorkers: number;
  readonly client: Client;
  readonly resources: DisposableStack;
}

/**
 * An in-memory cluster for testing programs that use a cluster. Its scheduler, workers and clients are the
 * real ones, on a simulated clock and network, with all randomness from a seed. So a one-hour timeout passes
 * instantly, workers die exactly when a test says so, and every run is the same.
 *
 * Tasks run in the calling thread. Virtual time advances while the program waits for the cluster, and stands
 * still otherwise.
 *
 * ```ts
 * import { TestCluster } from "jsr:@dask/distributed/testing";
 *
 * await using cluster = await TestCluster.start({ nWorkers: 3 });
 * const { client } = cluster;
 * const squares = client.map((x: number) => x * x, [1, 2, 3, 4]);
 * await client.gather(squares);
 * cluster.killWorker("w2"); // its results are computed again
 * console.log(await client.gather(squares)); // [ 1, 4, 9, 16 ]
 * ```
 */
export class TestCluster implements AsyncDisposable {
  /** Seed of all randomness in this cluster. */
  readonly seed: number;
  readonly #engine: TestClusterEngine;
  readonly #injector: FaultInjector;
  readonly #way: Way;
  readonly #threadsPerWorker: number;
  readonly #resources: DisposableStack;
  readonly #client: Client;
  #names: number;
  readonly #closer = new Closer("TestCluster.close", (cancel) => this.#close(cancel));

  private constructor(made: Made) {
    this.seed = made.seed;
    this.#engine = made.engine;
    this.#injector = made.injector;
    this.#way = made.way;
    this.#threadsPerWorker = made.nthreads;
    this.#resources = made.resources;
    this.#client = made.client;
    this.#names = made.nWorkers;
  }

  /**
   * Starts a scheduler and workers, and connects a client. Needs no permission.
   *
   * @throws {TypeError} If an option is unknown or has a wrong value; the message names it.
   */
  static async start(options: TestClusterOptions = {}): Promise<TestCluster> {
    checkOptions("TestCluster.start", options, TEST_CLUSTER_OPTIONS);
    needsDeno("TestCluster.start");
    const { seed = 1, nWorkers = 2, threadsPerWorker: nthreads = 1, faults = [] } = options;
    const way = { latency: timeoutMs(options.latency ?? 1) / 1000, bandwidth: BANDWIDTH_NORMAL };
    const names = Array.from({ length: nWorkers }, (_, i) => `w${i + 1}`);
    const planned = faultsOf(faults, seed, names);
    using stack = new DisposableStack();
    const level = options.silenceLogs ?? "critical";
    if (level !== false) stack.use(silenceLogs(level));
    stack.use(watchGlobals());
    stack.use(shareGlobals());
    announceRuns();
    const engine = new TestClusterEngine({
      seed,
      config: configOf(options.config, new Config()),
      way,
      taskMs: timeoutMs(options.taskDuration ?? 100),
      outsideMs: timeoutMs(options.realWait ?? 1000),
      limit: timeoutMs(options.patience ?? "1h") / 1000,
    });
    stack.defer(() => engine.timeDriver.stop());
    await engine.startScheduler();
    await Promise.all(names.map((name) => engine.startWorker({ name, nthreads, resources: {} })));
    const client = await engine.connect({});
    const injector = new FaultInjector(engine, planned, way);
    const resources = stack.move();
    return new TestCluster({ seed, engine, injector, way, nthreads, nWorkers, client, resources });
  }

  /** A connected client of this cluster; an ordinary `Client`. */
  get client(): Client {
    return this.#client;
  }

  /** Address of the scheduler. Only clients of this cluster can reach it. */
  get schedulerAddress(): Address {
    return SCHEDULER_ADDRESS;
  }

  /** Addresses of the running workers by name, excluding workers that are still starting. */
  get workers(): ReadonlyMap<string, Address> {
    return this.#engine.workers;
  }

  /** The worker name of each running task, by key. */
  get running(): ReadonlyMap<string, string> {
    return this.#engine.running;
  }

  /** Virtual milliseconds since the cluster was created. */
  get now(): number {
    return this.#engine.world.now * 1000;
  }

  /** Faults injected so far. Pass them to another cluster to repeat them at the same times. */
  get faults(): readonly Fault[] {
    return this.#injector.happened;
  }

  /** The latest events with their virtual times: faults, requests and messages. */
  get log(): readonly string[] {
    return this.#engine.world.lines;
  }

  /** Connects another client. It is closed at the latest when the cluster closes. */
  async connectClient(
    options: Omit<ClientOptions, "security" | "schedulerFile" | "config"> = {},
  ): Promise<Client> {
    checkOptions("TestCluster.connectClient", options, CONNECT_OPTIONS);
    this.#checkOpen();
    return await this.#engine.connect(options);
  }

  /** Starts a worker, and waits until it is registered. Returns its name. */
  async addWorker(options: TestWorkerOptions = {}): Promise<string> {
    checkOptions("TestCluster.addWorker", options, WORKER_OPTIONS);
    this.#checkOpen();
    const { name = `w${++this.#names}`, nthreads = this.#threadsPerWorker, resources = {} } = options;
    if (this.#engine.names.includes(name)) {
      throw wrongArgument(`The name "${name}" is taken in the test cluster`);
    }
    this.#engine.note(`worker "${name}" is added`);
    await this.#engine.startWorker({ name, nthreads, resources });
    return name;
  }

  /**
   * Kills a worker, losing the results that it holds. Its running tasks run again elsewhere; their side
   * effects so far are not undone.
   *
   * @throws {DistributedError} With code `"NO_WORKER"`, if there is no worker with this name.
   */
  killWorker(name: string, options: KillOptions = {}): void {
    checkOptions("TestCluster.killWorker", options, KILL_OPTIONS);
    this.#engine.killWorker(name, options.silently ?? false);
    this.#engine.note(`worker "${name}" is killed`);
  }

  /**
   * Kills a worker, and starts a new one under the same name. Resolves when the new worker has registered.
   *
   * @throws {DistributedError} With code `"NO_WORKER"`, if there is no worker with this name.
   */
  async restartWorker(name: string): Promise<void> {
    const spec = this.#engine.killWorker(name, false);
    this.#engine.note(`worker "${name}" is restarted`);
    await this.#engine.startWorker(spec);
  }

  /**
   * Freezes a worker, as SIGSTOP does: the worker sends nothing, but its machine still answers.
   *
   * @throws {DistributedError} With code `"NO_WORKER"`, if there is no worker with this name.
   */
  freezeWorker(name: string): void {
    this.#engine.setHalted(name, true);
    this.#engine.note(`worker "${name}" is frozen`);
  }

  /**
   * Resumes a frozen worker, which then handles the messages and timers that it missed.
   *
   * @throws {DistributedError} With code `"NO_WORKER"`, if there is no worker with this name.
   */
  thawWorker(name: string): void {
    this.#engine.setHalted(name, false);
    this.#engine.note(`worker "${name}" goes on`);
  }

  /**
   * Kills the scheduler, losing its state, and starts a new one at the same address. Workers register again;
   * clients lose their Futures, as with a real scheduler.
   */
  async restartScheduler(): Promise<void> {
    this.#checkOpen();
    this.#engine.killScheduler();
    this.#engine.note("the scheduler is restarted");
    await this.#engine.startScheduler();
  }

  /**
   * Blocks all messages between `some` members and `others`, until {@linkcode TestCluster.heal}. Neither side
   * is notified. Members are named by their worker names, `"scheduler"`, `"client"`, and `"client-2"` and so
   * on for further clients.
   *
   * @param others Default: all other current members.
   */
  partition(some: string | readonly string[], others?: string | readonly string[]): void {
    const ways = this.#ways("partition", some, others);
    for (const [one, other] of ways) this.#engine.conditions.cut(one, other);
    this.#engine.note(`a partition: ${ways.map((way) => way.join(" | ")).join(", ")}`);
  }

  /**
   * Slows the network between `some` members and `others`, until {@linkcode TestCluster.heal}. Members are
   * named as in {@linkcode TestCluster.partition}.
   *
   * @param others Default: all other current members.
   */
  slowDown(some: string | readonly string[], way: SlowWay, others?: string | readonly string[]): void {
    checkOptions("TestCluster.slowDown", way, SLOW_WAY);
    const latency = way.latency === undefined ? this.#way.latency : timeoutMs(way.latency) / 1000;
    const bandwidth = way.bandwidth === undefined ? this.#way.bandwidth : parseBytes(way.bandwidth);
    const ways = this.#ways("slowDown", some, others);
    for (const [one, other] of ways) this.#engine.conditions.setWay(one, other, { latency, bandwidth });
    this.#engine.note(`slow routes: ${ways.map((names) => names.join(" - ")).join(", ")}`);
  }

  /** Ends all partitions and slowdowns. Messages sent during a partition are delivered. */
  heal(): void {
    this.#engine.conditions.heal();
    this.#engine.sendAgain();
    this.#engine.note("the network is healed");
  }

  /** Advances virtual time by `time`: milliseconds, or a string such as `"10s"`. */
  async advance(time: number | string): Promise<void> {
    checkArgument("TestCluster.advance", "time", time, TIME);
    this.#checkOpen();
    await this.#engine.timeDriver.pass(timeoutMs(time));
  }

  /**
   * Advances virtual time until `holds` returns true. The condition is checked after every event.
   *
   * ```ts
   * import { TestCluster } from "jsr:@dask/distributed/testing";
   *
   * await using cluster = await TestCluster.start();
   * const task = cluster.client.submit((x: number) => x + 1, 1);
   * await cluster.until(() => cluster.running.has(task.key));
   * cluster.killWorker(cluster.running.get(task.key) ?? ""); // while it runs
   * console.log(await task.result(), cluster.workers.size); // 2 1
   * ```
   */
  async until(holds: () => boolean): Promise<void> {
    checkArgument("TestCluster.until", "holds", holds, FUNCTION);
    this.#checkOpen();
    await this.#engine.until(holds);
  }

  /**
   * Calls `program` and returns its result. In the program, and in everything that it calls and awaits,
   * `setTimeout`, `setInterval`, `AbortSignal.timeout`, `Date` and `performance.now()` use virtual time, and
   * `Math.random()` uses the seed. Use this for programs that have their own timers.
   *
   * ```ts
   * import { TestCluster } from "jsr:@dask/distributed/testing";
   *
   * await using cluster = await TestCluster.start();
   * const minutes = await cluster.run(async () => {
   *   const start = Date.now();
   *   await new Promise((resolve) => setTimeout(resolve, 3_600_000)); // returns at once
   *   return Math.floor((Date.now() - start) / 60_000);
   * });
   * console.log(minutes); // 60
   * ```
   */
  async run<T>(program: () => T | Promise<T>): Promise<T> {
    checkArgument("TestCluster.run", "program", program, FUNCTION);
    this.#checkOpen();
    return await this.#engine.run(program);
  }

  /**
   * Closes all clients, and ends the cluster. It first waits for tasks, as `Cluster.close` does. Idempotent.
   */
  close(options?: CloseOptions): Promise<void> {
    return this.#closer.close(options);
  }

  /** Same as {@linkcode TestCluster.close}. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #close(cancel: AbortSignal): Promise<void> {
    try {
      this.heal();
      await this.#engine.close(cancel);
    } finally {
      this.#resources.dispose();
    }
  }

  #checkOpen(): void {
    if (this.#closer.hasBegun) throw new DistributedError("CLOSED", "This test cluster is closed");
  }

  /** Returns every pair of a member of `some` and a member of `others`. */
  #ways(
    what: string,
    some: string | readonly string[],
    others: string | readonly string[] | undefined,
  ): [string, string][] {
    const { names } = this.#engine;
    const listOf = (name: string, who: string | readonly string[]): readonly string[] => {
      checkArgument(`TestCluster.${what}`, name, who, WHO);
      const list = typeof who === "string" ? [who] : who;
      const unknown = list.find((one) => !names.includes(one));
      if (unknown === undefined) return list;
      throw new DistributedError(
        "NO_MEMBER",
        `There is no "${unknown}" in the test cluster; there are: ${names.join(", ")}`,
      );
    };
    const left = listOf("some", some);
    const right = others === undefined
      ? names.filter((name) => !left.includes(name))
      : listOf("others", others);
    return left.flatMap((one) => right.map((other): [string, string] => [one, other]));
  }
}

showAs(TestCluster.prototype, ({ seed, workers, now }) => ({ seed, workers: workers.size, now }));
