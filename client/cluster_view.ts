/**
 * Read-only queries about a cluster: which workers hold results, what runs where, and the history of a task.
 *
 * @module
 */

import { formatHostPort, parseAddress } from "../comm/core/address.ts";
import { dashboardLinks } from "../comm/core/dashboard_link.ts";
import { getLogger } from "../runtime/config/logging.ts";
import type { DeadlineOptions } from "../internal/async/deadline.ts";
import { wrongArgument } from "../internal/errors.ts";
import { BOOLEAN, type Kind, listOf, TEXT, whole } from "../internal/options/kinds.ts";
import { checkArgument, checkOptions, type Kinds } from "../internal/options/options.ts";
import { ownVersions } from "../internal/versions.ts";
import { WAIT_OPTIONS, type WaitOptions } from "../internal/options/wait_options.ts";
import {
  type CamelCased,
  camelCased,
  type WithDeprecatedFields,
} from "../protocol/messages/types/camel_case.ts";
import type { Address, Key } from "../protocol/messages/types/common.ts";
import type { TaskRecord } from "../protocol/messages/requests/diagnostics.ts";
import type {
  LinkFacts,
  SchedulerIdentity,
  TaskExplanation,
  Versions,
} from "../protocol/messages/types/facts.ts";
import { ANY_KEY, ANY_PLACES, PLACE, PLACES } from "../protocol/messages/types/names.ts";
import type { FieldsOf, Operation } from "../protocol/messages/types/operations.ts";
import type { Profile as WireProfile } from "../protocol/messages/types/profile.ts";
import { type Profile, profileFrom } from "./profile.ts";
import { SCHEDULER_OPERATIONS } from "../protocol/messages/requests/scheduler_operations.ts";
import { keysWritten } from "../protocol/msgpack/keys.ts";
import { inParts } from "../comm/rpc/in_parts.ts";
import { linksOf } from "../comm/rpc/links.ts";
import { type Future, futuresOf, isFuture, keyOfFuture } from "./futures/future.ts";
import { byShownKey, shownKey, shownKeys } from "./shown_keys.ts";
import type { Session } from "./session/session.ts";
import { metricsFrom, type PerformanceMetrics } from "./performance_metrics.ts";
import { differences } from "./version_differences.ts";

const logger = getLogger("distributed.client");

/** Information about a scheduler and its workers: {@linkcode SchedulerIdentity} in camelCase. */
export type SchedulerInfo = CamelCased<SchedulerIdentity>;

/** A state transition of a task in the scheduler. */
export interface StoryEntry {
  /** Key of the task. */
  readonly key: Key;
  /** State before the transition, such as `"processing"`. */
  readonly start: string;
  /** State after the transition. */
  readonly finish: string;
  /** Id of the stimulus that caused the transition; shared by all transitions with that cause. */
  readonly cause: string;
  /** Time of the transition. */
  readonly time: Date;
}

/** Software versions in a cluster; see {@linkcode ClusterView.getVersions}. */
export interface ClusterVersions {
  /** The scheduler's versions. */
  readonly scheduler: Versions;
  /** Each worker's versions, by address. */
  readonly workers: Readonly<Record<Address, Versions>>;
  /** This client's versions. */
  readonly client: Versions;
}

/** Options of {@linkcode ClusterView.getVersions}. */
export interface VersionsOptions extends WaitOptions {
  /** Whether to log a warning that lists mismatched versions. Default: false. */
  check?: boolean;
}

/** Options of queries about workers, such as {@linkcode ClusterView.nthreads}. */
export interface WorkersOptions extends WaitOptions {
  /** Addresses or names of the workers. Default: all. */
  workers?: readonly string[];
}

const WORKERS_OPTIONS: Kinds<WorkersOptions> = { ...WAIT_OPTIONS, workers: ANY_PLACES };

/** Options of {@linkcode ClusterView.getSchedulerLogs}. */
export interface LogsOptions extends WaitOptions {
  /** Maximum number of lines, newest first. Default: 1,000. */
  n?: number;
}

/** Options of {@linkcode ClusterView.getWorkerLogs}. */
export interface WorkerLogsOptions extends LogsOptions, WorkersOptions {}

/** A log line with its level, such as `"WARNING"`. */
export type LogLine = readonly [level: string, line: string];

/** A timed step of a task run. */
export interface TaskStep {
  /** The kind of step. */
  readonly action: "compute" | "transfer" | "deserialize" | "disk-read" | "disk-write";
  /** Start time. */
  readonly start: Date;
  /** End time. */
  readonly stop: Date;
  /** Duration in seconds, more precise than `stop - start`. */
  readonly seconds: number;
  /** For a transfer, the worker that sent the data. */
  readonly source?: Address;
}

/** A completed run of a task; see {@linkcode ClusterView.getTaskStream}. */
export interface TaskRun {
  /** Key of the task. */
  readonly key: Key;
  /** The worker that ran the task. */
  readonly worker: Address;
  /** Whether the task succeeded. */
  readonly status: "OK" | "error";
  /** Id of the worker thread that ran the task. */
  readonly thread: number | null;
  /** Start time of the computation. */
  readonly start: Date;
  /** End time of the computation. */
  readonly stop: Date;
  /** All timed steps: transfers of inputs, the computation itself, and disk reads and writes. */
  readonly startstops: readonly TaskStep[];
  /** Size of the result in bytes. */
  readonly nbytes?: number;
  /** Name of the result's type. */
  readonly typename?: string;
  /** Class and message of the error; absent if this client has read-only access. */
  readonly exceptionText?: string;
}

/** Options of {@linkcode ClusterView.getTaskStream}. */
export interface TaskStreamOptions extends WaitOptions {
  /** Returns only runs that ended before this time. Default: all. */
  stop?: Date;
  /**
   * Maximum number of runs: the latest ones, or with `since` the first ones after that time. Ignored if both
   * `since` and `stop` are given, as in Dask. Default: all.
   */
  count?: number;
}

/** Options of {@linkcode ClusterView.dumpClusterState}. */
export interface DumpOptions extends WaitOptions {
  /**
   * Names of fields to omit from the scheduler's state and from its tasks, workers and clients, such as
   * `"tasks"` or `"who_has"`. Python workers omit them too. A dump of more than about 150,000 tasks fails,
   * unless `"tasks"` is excluded or the client raises `distributed.comm.limits.message-values`. Default:
   * none.
   */
  exclude?: readonly string[];
}

/**
 * Throughput in bytes per second, by payload size such as `"1 MiB"`; see
 * {@linkcode ClusterView.benchmarkHardware}.
 */
export interface HardwareSpeeds {
  /** Speed of copying in memory. */
  readonly memory: Readonly<Record<string, number>>;
  /** Speed of writing to and reading from disk. */
  readonly disk: Readonly<Record<string, number>>;
  /** Speed of transfers between workers. */
  readonly network: Readonly<Record<string, number>>;
}

const DATE = { wanted: "a Date", accepts: (value: unknown) => value instanceof Date };

const TASK_STREAM_OPTIONS: Kinds<TaskStreamOptions> = { ...WAIT_OPTIONS, stop: DATE, count: whole(0) };
const DUMP_OPTIONS: Kinds<DumpOptions> = { ...WAIT_OPTIONS, exclude: listOf("texts", TEXT, 0, 100) };
const VERSIONS_OPTIONS: Kinds<VersionsOptions> = { ...WAIT_OPTIONS, check: BOOLEAN };
const LOGS_OPTIONS: Kinds<LogsOptions> = { ...WAIT_OPTIONS, n: whole(1) };
const WORKER_LOGS_OPTIONS: Kinds<WorkerLogsOptions> = { ...LOGS_OPTIONS, workers: PLACES };

/** Returns a client's session, for free functions that take a client. */
export let sessionOf: (client: ClusterView) => Session;

/**
 * The methods of a {@linkcode Client} that query the cluster.
 *
 * ```ts
 * import { Client, type ClusterView } from "jsr:@dask/distributed";
 *
 * const threadsOf = async (cluster: ClusterView) => Object.values(await cluster.nthreads());
 * await using client = await Client.connect();
 * console.log((await threadsOf(client)).length > 0); // true
 * ```
 */
export abstract class ClusterView {
  readonly #session: Session;

  static {
    sessionOf = (client) => client.#session;
  }

  /** Made by `Client.connect`. */
  protected constructor(session: object) {
    this.#session = session as Session;
  }

  /** Returns information about the scheduler and its workers. */
  async schedulerInfo(options?: WaitOptions): Promise<WithDeprecatedFields<SchedulerIdentity>> {
    const { identity } = SCHEDULER_OPERATIONS;
    return camelCased(await this.#ask("schedulerInfo", identity, { n_workers: -1 }, options));
  }

  /**
   * Returns the URL of the scheduler's dashboard; undefined if it has none (`--dashboard`). The setting
   * `distributed.dashboard.link` can hold a template for the URL.
   *
   * @throws {ConfigError} If the template uses an environment variable that is not set.
   */
  async dashboardLink(options?: WaitOptions): Promise<string | undefined> {
    const linkOf = dashboardLinks(this.#session.config);
    const { address, services, dashboardLink } = await this.schedulerInfo(options);
    if (dashboardLink !== undefined && linkOf === undefined) return dashboardLink;
    const port = services["dashboard"];
    if (port === undefined) return undefined;
    const { scheme, host } = parseAddress(address);
    const url = `${scheme === "tls" ? "https" : "http"}://${formatHostPort(host, port)}/status`;
    return linkOf?.(url) ?? url;
  }

  /**
   * Returns the open connections of this client, or of the scheduler or worker at `address`: each peer's
   * address, and for TLS its certificate, version and cipher.
   */
  async links(address?: Address, options?: WaitOptions): Promise<LinkFacts[]> {
    checkOptions("Client.links", options, WAIT_OPTIONS);
    if (address === undefined) return linksOf([], this.#session.openComms);
    checkArgument("Client.links", "address", address, PLACE);
    if (address === this.#session.schedulerAddress) this.#session.refusePython("does not tell of its links");
    this.#session.checkOpen();
    using deadline = this.#session.deadline(options, `links of ${address}`);
    return await this.#session.pool.call(address, SCHEDULER_OPERATIONS.links, {}, deadline.signal);
  }

  /** Returns the addresses of the workers that hold the results of `futures`, by key. */
  async whoHas(futures: Iterable<Future<unknown>>, options?: WaitOptions): Promise<Record<Key, Address[]>> {
    checkOptions("Client.whoHas", options, WAIT_OPTIONS);
    const all = futuresOf("Client.whoHas", futures).map(keyOfFuture);
    const { who_has } = SCHEDULER_OPERATIONS;
    const ask = (keys: readonly Key[], limits: DeadlineOptions | undefined) =>
      this.#session.ask(who_has, { keys }, limits, who_has.op) as Promise<Record<Key, Address[]>>;
    if (all.length === 1) return byShownKey(await ask(all, options)); // one key never needs splitting
    using deadline = this.#session.deadline(options, who_has.op);
    const [holders = {}, ...others] = await inParts(all, (keys) => ask(keys, deadline));
    return byShownKey(Object.assign(holders, ...others));
  }

  /** Returns the keys of the results that each worker holds, by the worker's address. */
  async hasWhat(options?: WorkersOptions): Promise<Record<Address, Key[]>> {
    return shownKeys(await this.#askOfWorkers("hasWhat", SCHEDULER_OPERATIONS.has_what, options));
  }

  /** Returns the keys of the unfinished tasks that are assigned to each worker, by the worker's address. */
  async processing(options?: WorkersOptions): Promise<Record<Address, Key[]>> {
    return shownKeys(await this.#askOfWorkers("processing", SCHEDULER_OPERATIONS.processing, options));
  }

  /** Returns the number of threads of each worker, by the worker's address. */
  nthreads(options?: WorkersOptions): Promise<Record<Address, number>> {
    return this.#askOfWorkers("nthreads", SCHEDULER_OPERATIONS.ncores, options);
  }

  /**
   * Returns the total size in bytes of the results on the cluster, by the name of the function that made
   * them.
   */
  nbytes(options?: WaitOptions): Promise<Readonly<Record<string, number>>> {
    return this.#ask("nbytes", SCHEDULER_OPERATIONS.nbytes, { keys: null, summary: true }, options);
  }

  /**
   * Returns the call stacks of running tasks, by worker address and task key, with one line per frame. Python
   * tasks have all frames. A TypeScript task has a single line with its function and running time, because
   * Deno can't inspect the stack of another thread.
   *
   * @param futures The tasks to inspect, together with the dependencies that they wait for. Default: all.
   */
  async callStack(
    futures: Iterable<Future<unknown>> | null = null,
    options?: WaitOptions,
  ): Promise<Readonly<Record<Address, Readonly<Record<Key, readonly string[]>>>>> {
    checkOptions("Client.callStack", options, WAIT_OPTIONS);
    const all = futures === null ? null : futuresOf("Client.callStack", futures).map(keyOfFuture);
    const { call_stack } = SCHEDULER_OPERATIONS;
    using deadline = this.#session.deadline(options, call_stack.op);
    const ask = (keys: readonly Key[] | null) =>
      this.#session.ask(call_stack, { keys }, deadline, call_stack.op);
    const stacks: Record<string, Record<Key, string[]>> = {};
    for (const part of all === null ? [await ask(null)] : await inParts(all, ask)) {
      for (const [address, own] of Object.entries(part as Readonly<Record<Address, Record<Key, string[]>>>)) {
        stacks[address] = { ...stacks[address], ...byShownKey(own) };
      }
    }
    return stacks;
  }

  /**
   * Returns the versions of this package, Deno and the operating system for the scheduler, each worker and
   * this client. Python workers report their packages.
   */
  async getVersions(options: VersionsOptions = {}): Promise<ClusterVersions> {
    checkOptions("Client.getVersions", options, VERSIONS_OPTIONS);
    const { check = false, ...wait } = options;
    using deadline = this.#session.deadline(wait, "versions");
    const { versions, broadcast } = SCHEDULER_OPERATIONS;
    const scheduler = await this.#session.ask(versions, { packages: [] }, deadline, "versions") as Versions;
    const question = { msg: { op: "versions" }, workers: null, hosts: null, nanny: false } as const;
    const workers = await this.#session.ask(
      broadcast,
      { ...question, on_error: "ignore" },
      deadline,
      "versions",
    ) as Readonly<Record<Address, Versions>>;
    const found = { scheduler, workers, client: ownVersions() };
    const text = check ? differences(found) : "";
    if (text !== "") logger.warning(text);
    return found;
  }

  /** Returns lines of the scheduler's log, newest first. */
  async getSchedulerLogs(options: LogsOptions = {}): Promise<readonly LogLine[]> {
    checkOptions("Client.getSchedulerLogs", options, LOGS_OPTIONS);
    const { n = null, ...wait } = options;
    return await this.#session.ask(SCHEDULER_OPERATIONS.logs, { n }, wait, "logs") as readonly LogLine[];
  }

  /** Returns lines of the workers' logs, newest first, by the worker's address. */
  async getWorkerLogs(
    options: WorkerLogsOptions = {},
  ): Promise<Readonly<Record<Address, readonly LogLine[]>>> {
    checkOptions("Client.getWorkerLogs", options, WORKER_LOGS_OPTIONS);
    const { n = null, workers = null, ...wait } = options;
    const request = { n, workers, nanny: false };
    const logs = await this.#session.ask(SCHEDULER_OPERATIONS.worker_logs, request, wait, "worker_logs");
    return logs as Readonly<Record<Address, readonly LogLine[]>>;
  }

  /**
   * Returns the task runs that ended after `since`, oldest first. The scheduler starts recording at the first
   * call, and keeps the latest 100,000 runs. To record one section of a program, use the function
   * {@linkcode getTaskStream}.
   *
   * @param since Default: all recorded runs.
   */
  async getTaskStream(since?: Date, options: TaskStreamOptions = {}): Promise<readonly TaskRun[]> {
    if (since !== undefined) checkArgument("Client.getTaskStream", "since", since, DATE);
    checkOptions("Client.getTaskStream", options, TASK_STREAM_OPTIONS);
    const { stop, count = null, ...wait } = options;
    const request = { start: secondsOf(since), stop: secondsOf(stop), count, start_index: null };
    return await taskRuns(this.#session, request, wait);
  }

  /**
   * Returns the time and bytes that workers have spent per activity since the scheduler started, and how long
   * tasks ran and waited, by function name. Workers report with each heartbeat, so the totals are a few
   * seconds old. The names are those of Dask's fine performance metrics.
   *
   * ```ts
   * import { Client } from "jsr:@dask/distributed";
   *
   * await using client = await Client.connect();
   * await client.gather(client.map(function square(x: number) {
   *   return x * x;
   * }, [1, 2, 3]));
   * const { durations } = await client.performanceMetrics();
   * console.log(durations["square"]?.run.count); // 3
   * ```
   *
   * @throws {DistributedError} With code `PYTHON_SCHEDULER`, if the scheduler is Dask's own.
   */
  async performanceMetrics(options?: WaitOptions): Promise<PerformanceMetrics> {
    checkOptions("Client.performanceMetrics", options, WAIT_OPTIONS);
    this.#session.refusePython("shows its metrics on its dashboard alone");
    return metricsFrom(await this.#ask("performanceMetrics", SCHEDULER_OPERATIONS.performance, {}, options));
  }

  /**
   * Returns a statistical profile of all workers together: a call tree with one sample per 10 ms. A
   * TypeScript task function has no children, unless workers sample stacks with V8
   * (`distributed.worker.profile.low-level`).
   *
   * @param since Start of the profile, by the scheduler's clock. Default: all that workers keep, at least an
   * hour.
   */
  async profile(since?: Date, options?: WaitOptions): Promise<Profile> {
    if (since !== undefined) checkArgument("Client.profile", "since", since, DATE);
    const start = since === undefined ? null : since.getTime() / 1000;
    const which = { workers: null, server: false, scheduler: false, merge_workers: true };
    const request = { start, stop: null, key: null, ...which };
    return profileFrom(
      await this.#ask("profile", SCHEDULER_OPERATIONS.profile, request, options) as WireProfile,
    );
  }

  /**
   * Measures the throughput of the workers' machines in bytes per second, by payload size such as `"1 MiB"`,
   * averaged over all workers. It takes a few seconds, during which tasks run more slowly. `disk` is empty
   * for workers without a local directory.
   */
  async benchmarkHardware(options?: WaitOptions): Promise<HardwareSpeeds> {
    const speeds = await this.#ask(
      "benchmarkHardware",
      SCHEDULER_OPERATIONS.benchmark_hardware,
      {},
      options,
    );
    return speeds as HardwareSpeeds;
  }

  /**
   * Returns the full state of the scheduler and of Python workers, for debugging. The dump uses Dask's field
   * names, so that Dask's tools can read it, and may change with each version.
   */
  async dumpClusterState(options: DumpOptions = {}): Promise<unknown> {
    checkOptions("Client.dumpClusterState", options, DUMP_OPTIONS);
    const { exclude = [], ...wait } = options;
    return await this.#ask("dumpClusterState", SCHEDULER_OPERATIONS.get_cluster_state, { exclude }, wait);
  }

  /**
   * Returns the scheduler's transitions of a task, or all transitions with one cause, oldest first.
   *
   * @param about A Future, the key of a task, or the `cause` of another entry.
   */
  async story(about: Future<unknown> | string, options?: WaitOptions): Promise<StoryEntry[]> {
    const names = keysOf("Client.story", about);
    const { get_story: operation } = SCHEDULER_OPERATIONS;
    const entries = await this.#askInTurn("story", operation, { keys_or_stimuli: names }, options);
    return entries.map(([key, start, finish, , cause, time]) => {
      return { key: shownKey(key), start, finish, cause, time: new Date(time * 1000) };
    });
  }

  /**
   * Explains why a task is not running: its state, the dependencies that ultimately block it, and for a ready
   * task the reason why each worker can't take it.
   *
   * ```ts
   * import { LocalCluster } from "jsr:@dask/distributed";
   *
   * await using cluster = await LocalCluster.start({ nWorkers: 1 });
   * await using client = await cluster.connectClient();
   * const future = client.with({ resources: { GPU: 1 } }).submit(() => 1);
   * const { state, reason } = await client.explain(future);
   * console.log(state, reason); // no-worker no worker has the resources {"GPU":1}
   * ```
   *
   * @param about A Future, or the key of a task.
   * @throws {DistributedError} With code `PYTHON_SCHEDULER`, if the scheduler is Dask's own.
   */
  async explain(about: Future<unknown> | string, options?: WaitOptions): Promise<TaskExplanation> {
    const keys = keysOf("Client.explain", about);
    this.#session.refusePython("can't explain a task: story tells what happened to it");
    const { explain: operation } = SCHEDULER_OPERATIONS;
    const found = await this.#askInTurn("explain", operation, { keys }, options);
    const explanation = found.find(({ state }) => state !== null) ?? found[0];
    if (explanation === undefined) throw wrongArgument(`The scheduler says nothing about "${keys[0]}"`);
    const { key, blockers } = explanation;
    const shown = blockers.map((blocker) => ({ ...blocker, key: shownKey(blocker.key) }));
    return { ...explanation, key: shownKey(key), blockers: shown };
  }

  async #ask<Request, Reply>(
    method: string,
    operation: Operation<Request, Reply>,
    request: FieldsOf<Request>,
    options: DeadlineOptions | undefined,
    kinds: Kinds<WaitOptions> = WAIT_OPTIONS,
  ): Promise<Reply> {
    checkOptions(`Client.${method}`, options, kinds);
    return await this.#session.ask(operation, request, options, operation.op);
  }

  /** Sends a query about tasks, after the scheduler has received all tasks that were submitted earlier. */
  async #askInTurn<Request, Reply>(
    method: string,
    operation: Operation<Request, Reply>,
    request: FieldsOf<Request>,
    options: WaitOptions | undefined,
  ): Promise<Reply> {
    checkOptions(`Client.${method}`, options, WAIT_OPTIONS);
    using deadline = this.#session.deadline(options, operation.op);
    await this.#session.answered(deadline);
    return await this.#session.ask(operation, request, deadline, operation.op);
  }

  #askOfWorkers<Reply>(
    method: string,
    operation: Operation<{ readonly op: string; readonly workers: readonly string[] | null }, Reply>,
    options: WorkersOptions | undefined,
  ): Promise<Reply> {
    return this.#ask(method, operation, { workers: options?.workers ?? null }, options, WORKERS_OPTIONS);
  }
}

function secondsOf(time: Date | undefined): number | null {
  return time === undefined ? null : time.getTime() / 1000;
}

/** Selects task runs, in the format of Dask's `get_task_stream` operation. */
type TaskStreamRequest =
  & Readonly<Record<"start" | "stop" | "count" | "start_index", number | null>>
  & { readonly stop_index?: number };

/** Fetches task runs from the scheduler. */
export async function taskRuns(
  session: Session,
  request: TaskStreamRequest,
  options?: DeadlineOptions,
): Promise<readonly TaskRun[]> {
  const operation = SCHEDULER_OPERATIONS.get_task_stream as unknown as Operation<
    TaskStreamRequest,
    readonly TaskRecord[]
  >;
  return (await session.ask(operation, request, options, operation.op)).map(runOf);
}

function runOf(record: TaskRecord): TaskRun {
  const { key, worker, status, thread, startstops, nbytes, typename, exception_text: exceptionText } = record;
  const steps = startstops.map(({ action, start, stop, source }) => ({
    action,
    start: new Date(start * 1000),
    stop: new Date(stop * 1000),
    seconds: Math.max(stop - start, 0),
    ...source !== undefined && { source },
  }));
  const run = steps.find(({ action }) => action === "compute") ?? steps[0];
  return {
    key: shownKey(key),
    worker,
    status,
    thread,
    start: run?.start ?? new Date(NaN),
    stop: run?.stop ?? new Date(NaN),
    startstops: steps,
    ...nbytes !== undefined && { nbytes },
    ...typename !== undefined && { typename },
    ...exceptionText !== undefined && { exceptionText },
  };
}

const ABOUT: Kind = { ...ANY_KEY, wanted: `a Future, or the key of a task: ${ANY_KEY.wanted}` };

/** Returns the key of a Future, or all keys that a string can denote. */
function keysOf(what: string, about: Future<unknown> | string): readonly Key[] {
  if (isFuture(about)) return [keyOfFuture(about)];
  checkArgument(what, "about", about, ABOUT);
  return keysWritten(about) as Key[];
}
