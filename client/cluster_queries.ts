/**
 * Read-only queries about a cluster: which workers hold results, what runs where, and the history of a task.
 */

import { formatHostPort, parseAddress } from "../comm/core/address.ts";
import { dashboardLinks } from "../comm/core/dashboard_link.ts";
import { getLogger } from "../runtime/config/logging.ts";
import type { DeadlineOptions } from "../internal/async/deadline.ts";
import { wrongArgument } from "../internal/errors.ts";
import { BOOLEAN, listOf, STRING, type Validator, whole } from "../internal/options/validators.ts";
import { checkArgument, checkOptions, type Validators } from "../runtime/options/options.ts";
import { ownVersions } from "../internal/versions.ts";
import { WAIT_OPTIONS, type WaitOptions } from "../runtime/options/wait_options.ts";
import { type CamelCased, camelCased } from "../protocol/messages/monitoring/camel_case.ts";
import type { Address, Key } from "../protocol/messages/types/field_validators.ts";
import type { TaskRecord } from "../protocol/messages/requests/diagnostics.ts";
import type {
  ConnectionInfo,
  SchedulerIdentity,
  TaskExplanation,
  Versions,
} from "../protocol/messages/monitoring/cluster_info.ts";
import { ANY_KEY, ANY_PLACES, PLACE, PLACES } from "../protocol/messages/types/name_validators.ts";
import type { FieldsOf, Operation } from "../protocol/messages/types/operation_table.ts";
import type { Profile as WireProfile } from "../protocol/messages/monitoring/profile.ts";
import { type Profile, profileFrom } from "./profile.ts";
import { SCHEDULER_OPERATIONS } from "../protocol/messages/requests/scheduler_operations.ts";
import { keysFromUserInput, keyText } from "../protocol/msgpack/canonical_keys.ts";
import { inParts } from "../comm/rpc/split_requests.ts";
import { describeConnections } from "../comm/rpc/connection_info.ts";
import { type Future, futuresOf, isFuture, keyOfFuture } from "./futures/future.ts";
import type { Session } from "./session/session.ts";
import { metricsFrom, type PerformanceMetrics } from "./performance_metrics.ts";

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

/** Software versions in a cluster; see {@linkcode Client.getVersions}. */
export interface ClusterVersions {
  /** The scheduler's versions. */
  readonly scheduler: Versions;
  /** Each worker's versions, by address. */
  readonly workers: Readonly<Record<Address, Versions>>;
  /** This client's versions. */
  readonly client: Versions;
}

/** Options of {@linkcode Client.getVersions}. */
export interface VersionsOptions extends WaitOptions {
  /** Whether to log a warning that lists mismatched versions. Default: false. */
  check?: boolean;
}

/** Options of queries about workers, such as {@linkcode Client.nthreads}. */
export interface WorkersOptions extends WaitOptions {
  /** Addresses or names of the workers. Default: all. */
  workers?: readonly string[];
}

const WORKERS_OPTIONS: Validators<WorkersOptions> = { ...WAIT_OPTIONS, workers: ANY_PLACES };

/** Options of {@linkcode Client.getSchedulerLogs}. */
export interface LogsOptions extends WaitOptions {
  /** Maximum number of lines, newest first. Default: 1,000. */
  n?: number;
}

/** Options of {@linkcode Client.getWorkerLogs}. */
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

/** A completed run of a task; see {@linkcode Client.getTaskStream}. */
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

/** Options of {@linkcode Client.getTaskStream}. */
export interface TaskStreamOptions extends WaitOptions {
  /** If set, only task runs that ended before this time are returned. Default: no limit. */
  stop?: Date;
  /**
   * Maximum number of task runs to return. Without `since`, the latest runs are returned; with `since`, the
   * first runs after that time. Ignored if both `since` and `stop` are given, as in Dask. Default: all.
   */
  count?: number;
}

/** Options of {@linkcode Client.dumpClusterState}. */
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
 * {@linkcode Client.benchmarkHardware}.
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

const TASK_STREAM_OPTIONS: Validators<TaskStreamOptions> = { ...WAIT_OPTIONS, stop: DATE, count: whole(0) };
const DUMP_OPTIONS: Validators<DumpOptions> = { ...WAIT_OPTIONS, exclude: listOf("strings", STRING, 0, 100) };
const VERSIONS_OPTIONS: Validators<VersionsOptions> = { ...WAIT_OPTIONS, check: BOOLEAN };
const LOGS_OPTIONS: Validators<LogsOptions> = { ...WAIT_OPTIONS, n: whole(1) };
const WORKER_LOGS_OPTIONS: Validators<WorkerLogsOptions> = { ...LOGS_OPTIONS, workers: PLACES };

/** Implements the query methods of `Client`, where they are documented. */
export class ClusterQueries {
  readonly #session: Session;

  constructor(session: Session) {
    this.#session = session;
  }

  async schedulerInfo(options?: WaitOptions): Promise<SchedulerInfo> {
    const { identity } = SCHEDULER_OPERATIONS;
    return camelCased(await this.#ask("schedulerInfo", identity, { n_workers: -1 }, options));
  }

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

  async links(address?: Address, options?: WaitOptions): Promise<ConnectionInfo[]> {
    checkOptions("Client.links", options, WAIT_OPTIONS);
    if (address === undefined) return describeConnections([], this.#session.openComms);
    checkArgument("Client.links", "address", address, PLACE);
    if (address === this.#session.scheduler.address) {
      this.#session.scheduler.refuseOnDask("does not report its connections");
    }
    this.#session.lifecycle.checkOpen();
    using deadline = this.#session.lifecycle.deadline(options, `links of ${address}`);
    return await this.#session.pool.call(address, SCHEDULER_OPERATIONS.links, {}, deadline.signal);
  }

  async whoHas(futures: Iterable<Future<unknown>>, options?: WaitOptions): Promise<Record<Key, Address[]>> {
    checkOptions("Client.whoHas", options, WAIT_OPTIONS);
    const all = futuresOf("Client.whoHas", futures).map(keyOfFuture);
    const { who_has } = SCHEDULER_OPERATIONS;
    const ask = (keys: readonly Key[], limits: DeadlineOptions | undefined) =>
      this.#session.scheduler.ask(who_has, { keys }, limits, who_has.op) as Promise<Record<Key, Address[]>>;
    if (all.length === 1) return byShownKey(await ask(all, options)); // one key never needs splitting
    using deadline = this.#session.lifecycle.deadline(options, who_has.op);
    const [holders = {}, ...others] = await inParts(all, (keys) => ask(keys, deadline));
    return byShownKey(Object.assign(holders, ...others));
  }

  async hasWhat(options?: WorkersOptions): Promise<Record<Address, Key[]>> {
    return shownKeys(await this.#askOfWorkers("hasWhat", SCHEDULER_OPERATIONS.has_what, options));
  }

  async processing(options?: WorkersOptions): Promise<Record<Address, Key[]>> {
    return shownKeys(await this.#askOfWorkers("processing", SCHEDULER_OPERATIONS.processing, options));
  }

  nthreads(options?: WorkersOptions): Promise<Record<Address, number>> {
    return this.#askOfWorkers("nthreads", SCHEDULER_OPERATIONS.ncores, options);
  }

  nbytes(options?: WaitOptions): Promise<Readonly<Record<string, number>>> {
    return this.#ask("nbytes", SCHEDULER_OPERATIONS.nbytes, { keys: null, summary: true }, options);
  }

  async callStack(
    futures: Iterable<Future<unknown>> | null,
    options?: WaitOptions,
  ): Promise<Readonly<Record<Address, Readonly<Record<Key, readonly string[]>>>>> {
    checkOptions("Client.callStack", options, WAIT_OPTIONS);
    const all = futures === null ? null : futuresOf("Client.callStack", futures).map(keyOfFuture);
    const { call_stack } = SCHEDULER_OPERATIONS;
    using deadline = this.#session.lifecycle.deadline(options, call_stack.op);
    const ask = (keys: readonly Key[] | null) =>
      this.#session.scheduler.ask(call_stack, { keys }, deadline, call_stack.op);
    const stacks: Record<string, Record<Key, string[]>> = {};
    for (const part of all === null ? [await ask(null)] : await inParts(all, ask)) {
      for (const [address, own] of Object.entries(part as Readonly<Record<Address, Record<Key, string[]>>>)) {
        stacks[address] = { ...stacks[address], ...byShownKey(own) };
      }
    }
    return stacks;
  }

  async getVersions(options: VersionsOptions): Promise<ClusterVersions> {
    checkOptions("Client.getVersions", options, VERSIONS_OPTIONS);
    const { check = false, ...wait } = options;
    using deadline = this.#session.lifecycle.deadline(wait, "versions");
    const { versions, broadcast } = SCHEDULER_OPERATIONS;
    const scheduler = await this.#session.scheduler.ask(
      versions,
      { packages: [] },
      deadline,
      "versions",
    ) as Versions;
    const question = { msg: { op: "versions" }, workers: null, hosts: null, nanny: false } as const;
    const workers = await this.#session.scheduler.ask(
      broadcast,
      { ...question, on_error: "ignore" },
      deadline,
      "versions",
    ) as Readonly<Record<Address, Versions>>;
    const found = { scheduler, workers, client: ownVersions() };
    const text = check ? versionMismatches(found) : "";
    if (text !== "") logger.warning(text);
    return found;
  }

  async getSchedulerLogs(options: LogsOptions): Promise<readonly LogLine[]> {
    checkOptions("Client.getSchedulerLogs", options, LOGS_OPTIONS);
    const { n = null, ...wait } = options;
    return await this.#session.scheduler.ask(
      SCHEDULER_OPERATIONS.logs,
      { n },
      wait,
      "logs",
    ) as readonly LogLine[];
  }

  async getWorkerLogs(
    options: WorkerLogsOptions,
  ): Promise<Readonly<Record<Address, readonly LogLine[]>>> {
    checkOptions("Client.getWorkerLogs", options, WORKER_LOGS_OPTIONS);
    const { n = null, workers = null, ...wait } = options;
    const request = { n, workers, nanny: false };
    const logs = await this.#session.scheduler.ask(
      SCHEDULER_OPERATIONS.worker_logs,
      request,
      wait,
      "worker_logs",
    );
    return logs as Readonly<Record<Address, readonly LogLine[]>>;
  }

  async getTaskStream(since: Date | undefined, options: TaskStreamOptions): Promise<readonly TaskRun[]> {
    if (since !== undefined) checkArgument("Client.getTaskStream", "since", since, DATE);
    checkOptions("Client.getTaskStream", options, TASK_STREAM_OPTIONS);
    const { stop, count = null, ...wait } = options;
    const request = { start: secondsOf(since), stop: secondsOf(stop), count, start_index: null };
    return await taskRuns(this.#session, request, wait);
  }

  async performanceMetrics(options?: WaitOptions): Promise<PerformanceMetrics> {
    checkOptions("Client.performanceMetrics", options, WAIT_OPTIONS);
    this.#session.scheduler.refuseOnDask("shows its metrics only on its dashboard");
    return metricsFrom(await this.#ask("performanceMetrics", SCHEDULER_OPERATIONS.performance, {}, options));
  }

  async profile(since?: Date, options?: WaitOptions): Promise<Profile> {
    if (since !== undefined) checkArgument("Client.profile", "since", since, DATE);
    const start = since === undefined ? null : since.getTime() / 1000;
    const which = { workers: null, server: false, scheduler: false, merge_workers: true };
    const request = { start, stop: null, key: null, ...which };
    return profileFrom(
      await this.#ask("profile", SCHEDULER_OPERATIONS.profile, request, options) as WireProfile,
    );
  }

  async benchmarkHardware(options?: WaitOptions): Promise<HardwareSpeeds> {
    const speeds = await this.#ask(
      "benchmarkHardware",
      SCHEDULER_OPERATIONS.benchmark_hardware,
      {},
      options,
    );
    return speeds as HardwareSpeeds;
  }

  async dumpClusterState(options: DumpOptions): Promise<unknown> {
    checkOptions("Client.dumpClusterState", options, DUMP_OPTIONS);
    const { exclude = [], ...wait } = options;
    return await this.#ask("dumpClusterState", SCHEDULER_OPERATIONS.get_cluster_state, { exclude }, wait);
  }

  async story(about: Future<unknown> | string, options?: WaitOptions): Promise<StoryEntry[]> {
    const names = keysOf("Client.story", about);
    const { get_story: operation } = SCHEDULER_OPERATIONS;
    const entries = await this.#askAfterSubmits("story", operation, { keys_or_stimuli: names }, options);
    return entries.map(([key, start, finish, , cause, time]) => {
      return { key: shownKey(key), start, finish, cause, time: new Date(time * 1000) };
    });
  }

  async explain(about: Future<unknown> | string, options?: WaitOptions): Promise<TaskExplanation> {
    const keys = keysOf("Client.explain", about);
    this.#session.scheduler.refuseOnDask("can't explain a task: use client.story for its history");
    const { explain: operation } = SCHEDULER_OPERATIONS;
    const found = await this.#askAfterSubmits("explain", operation, { keys }, options);
    const explanation = found.find(({ state }) => state !== null) ?? found[0];
    if (explanation === undefined) {
      throw wrongArgument(`The scheduler returned no explanation for "${keys[0]}"`);
    }
    const { key, blockers } = explanation;
    const shown = blockers.map((blocker) => ({ ...blocker, key: shownKey(blocker.key) }));
    return { ...explanation, key: shownKey(key), blockers: shown };
  }

  async #ask<Request, Reply>(
    method: string,
    operation: Operation<Request, Reply>,
    request: FieldsOf<Request>,
    options: DeadlineOptions | undefined,
    kinds: Validators<WaitOptions> = WAIT_OPTIONS,
  ): Promise<Reply> {
    checkOptions(`Client.${method}`, options, kinds);
    return await this.#session.scheduler.ask(operation, request, options, operation.op);
  }

  /** Sends a query about tasks, after the scheduler has received all tasks that were submitted earlier. */
  async #askAfterSubmits<Request, Reply>(
    method: string,
    operation: Operation<Request, Reply>,
    request: FieldsOf<Request>,
    options: WaitOptions | undefined,
  ): Promise<Reply> {
    checkOptions(`Client.${method}`, options, WAIT_OPTIONS);
    using deadline = this.#session.lifecycle.deadline(options, operation.op);
    await this.#session.scheduler.acknowledged(deadline);
    return await this.#session.scheduler.ask(operation, request, deadline, operation.op);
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
  return (await session.scheduler.ask(operation, request, options, operation.op)).map(runOf);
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

const ABOUT: Validator = { ...ANY_KEY, wanted: `a Future, or the key of a task: ${ANY_KEY.wanted}` };

/**
 * Returns the key of a Future. For a string from the user, returns every task key that the string could stand
 * for.
 */
function keysOf(what: string, about: Future<unknown> | string): readonly Key[] {
  if (isFuture(about)) return [keyOfFuture(about)];
  checkArgument(what, "about", about, ABOUT);
  return keysFromUserInput(about) as Key[];
}

/** Returns one line for each package with more than one version; an empty string if all versions match. */
function versionMismatches({ scheduler, workers, client }: ClusterVersions): string {
  const roles: [name: string, versions: Versions][] = [
    ["client", client],
    ["scheduler", scheduler],
    ...Object.entries(workers),
  ];
  const found = roles.flatMap(([role, { packages }]) => {
    return Object.entries(packages).map(([name, version]) => ({ name, version: version ?? "none", role }));
  });
  const lines = Array.from(Map.groupBy(found, ({ name }) => name), ([name, same]) => {
    const parts = Array.from(Map.groupBy(same, ({ version }) => version), ([version, holders]) => {
      return `${version} (${listRoles(holders.map(({ role }) => role))})`;
    });
    return parts.length > 1 ? [`  ${name}: ${parts.join(", ")}`] : [];
  }).flat();
  return lines.length === 0 ? "" : `Versions differ in the cluster:\n${lines.join("\n")}`;
}

/**
 * Maximum number of cluster members (client, scheduler, workers) that a mismatch warning names per version.
 */
const ROLES_LISTED = 3;

function listRoles(roles: readonly string[]): string {
  const more = roles.length - ROLES_LISTED;
  return more > 0 ? `${roles.slice(0, ROLES_LISTED).join(", ")} and ${more} more` : roles.join(", ");
}

/** Returns a key as user code sees it. Python's tuples and numbers have Python's syntax: `('x', 0)`. */
function shownKey(key: Key): Key {
  return keyText(key) as Key;
}

/** Converts the keys of a record for user code. Returns the record itself if none changes, as is usual. */
function byShownKey<T>(byKey: Record<Key, T>): Record<Key, T> {
  let isShown = true;
  for (const key in byKey) if (shownKey(key as Key) !== key) isShown = false;
  if (isShown) return byKey;
  return Object.fromEntries(Object.entries(byKey).map(([key, value]) => [keyText(key), value]));
}

/** Converts each worker's list of keys for user code. */
function shownKeys(byWorker: Readonly<Record<Address, readonly Key[]>>): Record<Address, Key[]> {
  return Object.fromEntries(Object.entries(byWorker).map(([address, keys]) => [address, keys.map(shownKey)]));
}
