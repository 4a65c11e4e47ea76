/**
 * Options of a worker, and their defaults from the configuration.
 *
 * @module
 */

import { blockedHandlers, compressionFrom } from "../../comm/core/settings.ts";
import { type FullLinkLimits, type LinkLimits, linkLimits } from "../../comm/core/limits/limits.ts";
import { CONFIG, type Config } from "../../runtime/config/config.ts";
import { ConfigError } from "../../runtime/config/errors.ts";
import { HTTP_OPTIONS, type HttpOptions } from "../../comm/http/options.ts";
import {
  BOOLEAN,
  type Kind,
  listOf,
  oneOf,
  PATH,
  PORTS,
  RECORD,
  SIGNAL,
  text,
  TIMEOUT,
  whole,
} from "../../internal/options/kinds.ts";
import type { Kinds } from "../../internal/options/options.ts";
import { NTHREADS_MAX } from "../../protocol/messages/requests/membership.ts";
import { isResources, NAME, PLACE, RESOURCES } from "../../protocol/messages/types/names.ts";
import { parseBytes } from "../../internal/units.ts";
import { PLUGIN } from "../../runtime/plugins/plugin_set.ts";
import type { WorkerPlugin } from "../../runtime/plugins/plugins.ts";
import { ARGV, MODULES } from "../../runtime/plugins/preload.ts";
import type { Security } from "../../security/security.ts";
import type { ExecutorOptions } from "../executor/executor.ts";
import { EXECUTOR_OPTIONS, type ExecutorChoice, hasProfile, pluginRefusal } from "./executors.ts";
import type { MemorySettings } from "../memory/worker_memory.ts";
import type { WorkerStateOptions } from "../state/worker_state.ts";

/**
 * Milliseconds to move results where something waits for the end, such as a signal's sender. Dask gives its
 * nannies as much (`distributed/cli/dask_worker.py`).
 */
export const MOVING_MS = 10_000;

/** Number of threads of a worker. */
export const THREADS: Kind = whole(1, NTHREADS_MAX);

/** Asynchronous tasks that overlap in a thread; each can have its inputs in memory. */
const TASKS_PER_THREAD: Kind = whole(1, 1000);

/** How much memory a worker may use. */
export const MEMORY_LIMIT: Kind = {
  wanted: 'a number of bytes, or a text such as "4GiB", "0.5" or "auto"',
  accepts: isMemoryLimit,
};

function isMemoryLimit(value: unknown): boolean {
  return value === "auto" || bytesOf(value) >= 0;
}

/** With much less of a heap, a thread can't start. */
const HEAP_BYTES_MIN = 2 ** 24;

/** How large the JavaScript heap of a thread may get. */
export const THREAD_HEAP: Kind = {
  wanted: 'a number of bytes, or a text such as "4GiB", of at least 16 MiB',
  accepts: (value) => bytesOf(value) >= HEAP_BYTES_MIN,
};

/** Bytes as a number or a text; NaN if it is none. */
function bytesOf(value: unknown): number {
  if (typeof value === "number") return value;
  if (typeof value !== "string") return NaN;
  try {
    return parseBytes(value);
  } catch {
    return NaN;
  }
}

/** What {@linkcode WorkerOptions} must be. */
export const WORKER_OPTIONS: Kinds<WorkerOptions> = {
  ...EXECUTOR_OPTIONS,
  ...HTTP_OPTIONS,
  nthreads: THREADS,
  tasksPerThread: TASKS_PER_THREAD,
  threadHeap: THREAD_HEAP,
  loopChecks: BOOLEAN,
  name: NAME,
  host: text(0, 1000),
  port: PORTS,
  protocol: oneOf("tcp", "tls", "inproc"),
  limits: RECORD,
  listenAddress: PLACE,
  contactAddress: PLACE,
  schedulerFile: PATH,
  schedulerSni: text(1, 253),
  security: RECORD,
  deathTimeout: TIMEOUT,
  memoryLimit: MEMORY_LIMIT,
  localDirectory: PATH,
  resources: RESOURCES,
  lifetime: TIMEOUT,
  lifetimeStagger: TIMEOUT,
  plugins: listOf("plugins", PLUGIN, 0, 1000),
  preload: MODULES,
  preloadArgv: ARGV,
  signal: SIGNAL,
  validate: BOOLEAN,
  config: CONFIG,
};

/** Options of {@linkcode Worker.start}. Options that are not set are taken from `config`. */
export interface WorkerOptions extends ExecutorChoice, HttpOptions {
  /** Tasks at once. Default: the number of cores. */
  nthreads?: number;
  /**
   * Asynchronous tasks that a thread runs at the same time: while one waits, for example for `fetch`, the
   * next one begins. A function that computes without waiting still has its thread to itself. Default:
   * `distributed.worker.tasks-per-thread`, 1.
   */
  tasksPerThread?: number;
  /**
   * JavaScript heap that each thread, or process of tasks, may use: bytes, or a text such as `"4GiB"`. A task
   * that fills it fails. The contents of typed arrays are not part of it. Default:
   * `distributed.worker.thread-heap`, 2 GiB.
   */
  threadHeap?: number | string;
  /**
   * Whether functions that are sent as source get a check in each loop, so that they can be stopped. Without
   * them, loops run a little faster. Default: `distributed.worker.loop-checks`, true.
   */
  loopChecks?: boolean;
  /** Unique in the cluster. Default: the worker's address. */
  name?: string;
  /**
   * Host name or IP address to listen on; can also have a scheme and a port, as in `tls://[::1]:9000`.
   * Default: the address of the interface that reaches the scheduler.
   */
  host?: string;
  /** Port to listen on, or a range to choose from. Default: any. */
  port?: number | readonly [from: number, to: number];
  /** Scheme of the worker's address. Default: the scheduler's. */
  protocol?: "tcp" | "tls" | "inproc";
  /** Limits on links, handshakes and messages of peers. Default for each: `distributed.comm.limits`. */
  limits?: LinkLimits;
  /** Address to listen on, such as `tls://0.0.0.0:9000`, in place of `host`, `port` and `protocol`. */
  listenAddress?: string;
  /**
   * Address that peers and the scheduler connect to, such as `tls://worker-1.example:443`, if it differs from
   * the one to listen on. A host name is resolved here. Needs `listenAddress`. Default: the address that the
   * worker listens on.
   */
  contactAddress?: string;
  /**
   * File with the scheduler's address, written by a scheduler; used instead of an address. Waits until the
   * file is there, and reads it again while there is no answer at the address.
   */
  schedulerFile?: string;
  /**
   * Name that the worker sends in the TLS handshake with its scheduler (SNI), for a proxy that routes by it.
   * It is compared with nothing: the cluster's CA is the trust. Default: the name in its address, if any.
   */
  schedulerSni?: string;
  /** Certificates and policy. Default for each field: `Security.fromConfig(config)`. */
  security?: Security;
  /**
   * Time to wait for a scheduler, at the start (default: no limit), and again after the link to it broke
   * (default: 30 s): milliseconds, or a text such as `"60s"`.
   */
  deathTimeout?: number | string;
  /**
   * Memory that the worker may use: bytes, a text such as `"4GiB"`, a part of the machine's memory such as
   * `0.5`, `0` for no limit, or `"auto"`: as large a part of the machine's memory as of its cores, where
   * permissions allow to see it. When memory becomes scarce, the worker writes results to disk, then begins
   * no more tasks; see the `distributed.worker.memory` settings. Workers of one process share their limits.
   * In a container, its limit counts as the machine's memory. Default: `"auto"`.
   */
  memoryLimit?: number | string;
  /**
   * Folder to which results are written when memory becomes scarce. Default: the setting
   * `temporary-directory`, else the system's temporary folder, with an `--allow-write` that names no path.
   */
  localDirectory?: string;
  /**
   * Abstract resources of this worker, such as `{ GPU: 2 }`. Tasks that need some run only as long as enough
   * is free. Default: the setting `distributed.worker.resources`, none.
   */
  resources?: Readonly<Record<string, number>>;
  /**
   * Time after which the worker moves its results to other workers and ends: milliseconds, or a text such as
   * `"1h"`; 0: no limit. Default: the setting `distributed.worker.lifetime.duration`, no limit.
   */
  lifetime?: number | string;
  /**
   * Maximum time by which the worker ends sooner or later than `lifetime`, at random, so that not all workers
   * end at once. Default: the setting `distributed.worker.lifetime.stagger`, 0.
   */
  lifetimeStagger?: number | string;
  /** Plugins, which are set up each time that the worker registers with a scheduler. */
  plugins?: readonly WorkerPlugin[];
  /**
   * Paths or URLs of modules to load at the start. If they export functions `daskSetup(worker, argv)` and
   * `daskTeardown(worker, argv)`, these are called as those of a plugin. Default: the setting
   * `distributed.worker.preload`.
   */
  preload?: readonly string[];
  /** The `argv` of these functions. Default: the setting `distributed.worker.preload-argv`. */
  preloadArgv?: readonly string[];
  /** When it is aborted, the start is given up. */
  signal?: AbortSignal;
  /**
   * Whether the worker checks its state after every change; slow, for tests. Default:
   * `distributed.worker.validate`, false.
   */
  validate?: boolean;
  /** Configuration. Default: Dask's files and environment variables, as far as permissions allow. */
  config?: Config;
}

/** {@linkcode WorkerOptions} with all defaults filled in. */
export interface WorkerSettings {
  /** Maximum number of peers that get data at the same time. */
  readonly transfersMax: number;
  /** Bytes of JavaScript heap that each thread may use. */
  readonly threadHeap: number;
  /** Asynchronous tasks that overlap in a thread. */
  readonly tasksPerThread: number;
  /** Number of actors that get a thread of their own; undefined if it is not set. */
  readonly actorThreads: number | undefined;
  /** Whether loops of functions get checks. */
  readonly loopChecks: boolean;
  /** Seconds that a task has to end by itself after it was told to. */
  readonly cancelGrace: number;
  /** Why plugins of clients are refused; undefined if they are not. */
  readonly pluginRefusal: string | undefined;
  /** Whether the log shows the arguments of failed tasks. */
  readonly showsArguments: boolean;
  /** Whether it is noted how long functions run. */
  readonly hasProfile: boolean;
  /** Bytes per second that are expected of transfers before any is measured. */
  readonly bandwidth: number;
  /** Operations that are refused. */
  readonly blockedHandlers: readonly string[];
  /** Limit on memory, and what happens near it. */
  readonly memory: MemorySettings;
  /** Limits on peers. */
  readonly limits: FullLinkLimits;
  /** Options of the state machine. */
  readonly state: Omit<WorkerStateOptions, "address" | "nthreads">;
}

const WORKER = "distributed.worker";

/**
 * Fills in defaults from `config`.
 *
 * @throws {ConfigError} If a setting can't be used.
 */
export function workerSettings(options: WorkerOptions, config: Config): WorkerSettings {
  const tasksPerThread = options.tasksPerThread ?? config.wholeNumber(`${WORKER}.tasks-per-thread`, 1) ?? 1;
  const cancelGrace = config.seconds(`${WORKER}.cancel-grace`) ?? 1;
  return {
    tasksPerThread,
    cancelGrace,
    actorThreads: config.wholeNumber(`${WORKER}.actor-threads`, 0),
    loopChecks: options.loopChecks ?? config.boolean(`${WORKER}.loop-checks`) ?? true,
    transfersMax: config.wholeNumber(`${WORKER}.connections.incoming`, 1) ?? 10,
    pluginRefusal: pluginRefusal(options, config),
    showsArguments: config.boolean(`${WORKER}.log-arguments`) ?? true,
    hasProfile: hasProfile(config),
    bandwidth: config.bytes("distributed.scheduler.bandwidth") ?? 100_000_000,
    threadHeap: threadHeapOf(options, config),
    blockedHandlers: blockedHandlers(config, `${WORKER}.blocked-handlers`),
    memory: memorySettings(options, config),
    limits: linkLimits(config, options.limits),
    state: {
      resources: options.resources ?? resourcesFrom(config),
      validate: options.validate ?? config.boolean(`${WORKER}.validate`) ?? false,
      transferIncomingCountLimit: config.wholeNumber(`${WORKER}.connections.outgoing`, 1) ?? 50,
      transferMessageBytesLimit: config.bytes(`${WORKER}.transfer.message-bytes-limit`) ?? 50e6,
      keysAreReused: true,
      cancelGrace,
      tasksPerThread,
      logLength: config.wholeNumber("distributed.admin.low-level-log-length", 1) ?? 1000,
      defaultDataSize: config.bytes("distributed.scheduler.default-data-size") ?? 1024,
    },
  };
}

function resourcesFrom(config: Config): Readonly<Record<string, number>> {
  const resources = config.get(`${WORKER}.resources`) ?? {};
  if (isResources(resources)) return resources;
  throw new ConfigError(`"${WORKER}.resources" must be ${RESOURCES.wanted}`);
}

function memorySettings({ memoryLimit, localDirectory }: WorkerOptions, config: Config): MemorySettings {
  const off = (name: string): boolean => config.get(`${WORKER}.memory.${name}`) === false;
  const part = (name: string): number =>
    off(name) ? Infinity : config.number(`${WORKER}.memory.${name}`, 0) ?? Infinity;
  const maxSpill = off("max-spill") ? Infinity : config.bytes(`${WORKER}.memory.max-spill`) ?? Infinity;
  const compression = `${WORKER}.memory.spill-compression`;
  return {
    limit: memoryLimit ?? "auto",
    directory: localDirectory,
    temporaryDirectory: config.text("temporary-directory"),
    target: part("target"),
    spill: part("spill"),
    pause: part("pause"),
    terminate: part("terminate"),
    transfer: part("transfer"),
    maxSpill,
    // With a maximum, room on disk matters more than time.
    spillCompression: config.get(compression) === "auto" && maxSpill === Infinity
      ? "auto"
      : compressionFrom(config, compression),
    intervalMs: config.milliseconds(`${WORKER}.memory.monitor-interval`) ?? 100,
  };
}

/** Returns the options that all executors of a worker have, whether of tasks, actors or `Client.run`. */
export function executorSettings(settings: WorkerSettings): Partial<ExecutorOptions> {
  return {
    loopChecks: settings.loopChecks,
    grace: settings.cancelGrace * 1000,
    validate: settings.state.validate ?? false,
    heapBytes: settings.threadHeap,
  };
}

/** Returns the bytes of JavaScript heap that each thread may use. Throws {@linkcode ConfigError}. */
export function threadHeapOf({ threadHeap }: Pick<WorkerOptions, "threadHeap">, config: Config): number {
  if (threadHeap !== undefined) return parseBytes(threadHeap);
  return config.bytes(`${WORKER}.thread-heap`, HEAP_BYTES_MIN) ?? 2 * 2 ** 30;
}
