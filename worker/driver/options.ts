/** Options of a worker, and their defaults from the configuration. */

import { SECURITY } from "../../security/absolute_files.ts";
import { blockedHandlers, compressionFrom } from "../../comm/core/settings.ts";
import {
  type ConnectionLimits,
  connectionLimits,
  type FullConnectionLimits,
} from "../../comm/core/limits/limits.ts";
import { CONFIG, type Config, type ConfigOption } from "../../runtime/config/config.ts";
import { ConfigError } from "../../runtime/config/errors.ts";
import { HTTP_OPTIONS, type HttpOptions } from "../../comm/http/options.ts";
import {
  BOOLEAN,
  listOf,
  oneOf,
  PATH,
  PORTS,
  RECORD,
  SIGNAL,
  text,
  TIMEOUT,
  type Validator,
  whole,
} from "../../internal/options/validators.ts";
import type { Validators } from "../../runtime/options/options.ts";
import { NTHREADS_MAX } from "../../protocol/messages/requests/membership.ts";
import { isResources, NAME, PLACE, RESOURCES } from "../../protocol/messages/types/name_validators.ts";
import { parseBytes } from "../../internal/units.ts";
import { PLUGIN } from "../../runtime/plugins/plugin_set.ts";
import type { WorkerPlugin } from "../../runtime/plugins/plugins.ts";
import { ARGV, MODULES } from "../../runtime/plugins/preload.ts";
import type { Security } from "../../security/security.ts";
import type { ExecutorOptions } from "../executor/executor.ts";
import { EXECUTOR_OPTIONS, type ExecutorChoice, hasProfile, pluginRefusal } from "./executor_selection.ts";
import { JOIN_OPTIONS, type JoinOptions } from "./join_options.ts";
import type { MemorySettings } from "../memory/worker_memory.ts";
import type { WorkerStateOptions } from "../state/worker_state.ts";

/**
 * Milliseconds that a closing worker may spend moving its results to other workers when it must exit soon,
 * for example after a signal. Dask gives its nannies the same time (`distributed/cli/dask_worker.py`).
 */
export const RETIRE_TIMEOUT_MS = 10_000;

/** Validator for `nthreads`. */
export const THREADS: Validator = whole(1, NTHREADS_MAX);

/** Validator for `tasksPerThread`. Bounded, because each concurrent task holds its inputs in memory. */
export const TASKS_PER_THREAD: Validator = whole(1, 1000);

/** Validator for `memoryLimit`. */
export const MEMORY_LIMIT: Validator = {
  wanted: 'a number of bytes, or a string such as "4GiB", "0.5" or "auto"',
  accepts: isMemoryLimit,
};

function isMemoryLimit(value: unknown): boolean {
  return value === "auto" || bytesOf(value) >= 0;
}

/** Minimum heap size. A thread cannot start with much less. */
const HEAP_BYTES_MIN = 2 ** 24;

/** Validator for `threadHeap`. */
export const THREAD_HEAP: Validator = {
  wanted: 'a number of bytes, or a string such as "4GiB", of at least 16 MiB',
  accepts: (value) => bytesOf(value) >= HEAP_BYTES_MIN,
};

/** Parses a byte count from a number or a string; NaN if it is invalid. */
function bytesOf(value: unknown): number {
  if (typeof value === "number") return value;
  if (typeof value !== "string") return NaN;
  try {
    return parseBytes(value);
  } catch {
    return NaN;
  }
}

/** Validators for {@linkcode WorkerOptions}. */
export const WORKER_OPTIONS: Validators<WorkerOptions> = {
  ...EXECUTOR_OPTIONS,
  ...HTTP_OPTIONS,
  ...JOIN_OPTIONS,
  nthreads: THREADS,
  tasksPerThread: TASKS_PER_THREAD,
  localCluster: oneOf("threads", "processes"),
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
  security: SECURITY,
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
export interface WorkerOptions extends ExecutorChoice, HttpOptions, JoinOptions {
  /** Number of threads that run tasks. Default: the number of cores. */
  nthreads?: number;
  /**
   * Maximum number of async tasks that a thread runs concurrently: while one awaits, for example `fetch`, the
   * next one starts. A synchronous function still has its thread to itself. Default:
   * `distributed.worker.tasks-per-thread`, 1.
   */
  tasksPerThread?: number;
  /**
   * Set by `LocalCluster`: whether the worker runs in the program's own process or in a child process. It
   * selects the advice in errors about missing permissions. In the program's process, the worker also starts
   * threads only when it has a task.
   *
   * @internal
   */
  localCluster?: "threads" | "processes";
  /**
   * JavaScript heap limit of each task thread or process: bytes, or a string such as `"4GiB"`. A task that
   * exceeds it fails. The contents of typed arrays do not count. Default:
   * `distributed.worker.thread-heap`, else 2 GiB, or with a nanny as much of that as the memory limit allows.
   */
  threadHeap?: number | string;
  /**
   * Whether a cancellation check is inserted into each loop of functions that are sent as source, so that
   * they can be stopped. Without the checks, loops run slightly faster. Default:
   * `distributed.worker.loop-checks`, true.
   */
  loopChecks?: boolean;
  /** The worker's name, which must be unique in the cluster. Default: the worker's address. */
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
  /** Limits on peers' connections, handshakes and messages. Default for each: `distributed.comm.limits`. */
  limits?: ConnectionLimits;
  /** Address to listen on, such as `tls://0.0.0.0:9000`, in place of `host`, `port` and `protocol`. */
  listenAddress?: string;
  /**
   * Address that peers and the scheduler connect to, such as `tls://worker-1.example:443`, if it differs from
   * the listen address. The worker resolves a host name itself. Requires `listenAddress`. Default: the listen
   * address.
   */
  contactAddress?: string;
  /**
   * File in which a scheduler has written its address; used instead of an address. The worker waits until the
   * file exists, and rereads it for as long as the address does not answer.
   */
  schedulerFile?: string;
  /**
   * Server name (SNI) that the worker sends in the TLS handshake with its scheduler, for proxies that route
   * by it. It is not checked against the certificate, because trust comes from the cluster's CA. Default: the
   * host name in the scheduler's address, if any.
   */
  schedulerSni?: string;
  /** Certificates and policy. Default for each field: its setting in `distributed.comm.tls`. */
  security?: Security;
  /**
   * Time to wait for a scheduler, at start-up (default: no limit) and after losing the connection (default:
   * 30 s, or five minutes if the scheduler has a journal): milliseconds, or a string such as `"60s"`.
   */
  deathTimeout?: number | string;
  /**
   * The worker's memory limit: bytes, a string such as `"4GiB"`, a fraction of the machine's memory such as
   * `0.5`, `0` for no limit, or `"auto"`. With `"auto"`, the worker gets the same share of the machine's
   * memory as of its cores, if permissions allow reading the memory size. Near the limit, the worker spills
   * results to disk, then pauses; see the `distributed.worker.memory` settings. Workers in one process pool
   * their limits. In a container, the container's limit counts as the machine's memory. Default: `"auto"`.
   */
  memoryLimit?: number | string;
  /**
   * Directory to which results are spilled when memory is low. Default: the setting `temporary-directory`,
   * else the system's temporary directory if `--allow-write` is unrestricted.
   */
  localDirectory?: string;
  /**
   * Abstract resources of this worker, such as `{ GPU: 2 }`. A task that requires resources starts only when
   * enough of them are free. Default: the setting `distributed.worker.resources`, none.
   */
  resources?: Readonly<Record<string, number>>;
  /**
   * Time after which the worker moves its results to other workers and closes: milliseconds, or a string such
   * as `"1h"`; 0 for no limit. Default: the setting `distributed.worker.lifetime.duration`, no limit.
   */
  lifetime?: number | string;
  /**
   * Maximum random deviation from `lifetime`, in either direction, so that workers do not all close at once.
   * Default: the setting `distributed.worker.lifetime.stagger`, 0.
   */
  lifetimeStagger?: number | string;
  /** Plugins, which are set up each time that the worker registers with a scheduler. */
  plugins?: readonly WorkerPlugin[];
  /**
   * Paths or URLs of modules to load at start-up. Their exports `daskSetup(worker, argv)` and
   * `daskTeardown(worker, argv)`, if any, are called like a plugin's setup and teardown. Default: the setting
   * `distributed.worker.preload`.
   */
  preload?: readonly string[];
  /** The `argv` passed to preload modules. Default: the setting `distributed.worker.preload-argv`. */
  preloadArgv?: readonly string[];
  /** Aborts the start-up. */
  signal?: AbortSignal;
  /**
   * Whether the worker checks its state after every change; slow, for tests. Default:
   * `distributed.worker.validate`, false.
   */
  validate?: boolean;
  /** Configuration. Default: Dask's files and environment variables, as far as permissions allow. */
  config?: ConfigOption;
}

/** {@linkcode WorkerOptions} with all defaults filled in. */
export interface WorkerSettings {
  /** Maximum number of concurrent outgoing transfers. */
  readonly transfersMax: number;
  /** Bytes of JavaScript heap that each thread may use; undefined if not configured. */
  readonly threadHeap: number | undefined;
  /** Maximum number of concurrent async tasks per thread. */
  readonly tasksPerThread: number;
  /** Maximum number of actors that get a dedicated thread; undefined if not configured. */
  readonly actorThreads: number | undefined;
  /** Whether cancellation checks are inserted into the loops of task functions. */
  readonly loopChecks: boolean;
  /** Seconds that a cancelled task has to stop by itself before its thread is abandoned. */
  readonly cancelGrace: number;
  /** The reason why client plugins are rejected; undefined if they are allowed. */
  readonly pluginRefusal: string | undefined;
  /** Whether the log shows the arguments of failed tasks. */
  readonly showsArguments: boolean;
  /** Whether the run time of task functions is profiled. */
  readonly hasProfile: boolean;
  /** Initial bandwidth estimate, in bytes per second. */
  readonly bandwidth: number;
  /** Names of the operations that the worker rejects. */
  readonly blockedHandlers: readonly string[];
  /** The memory limit, and the thresholds for spilling, pausing and terminating. */
  readonly memory: MemorySettings;
  /** Limits on peers' connections, handshakes and messages. */
  readonly limits: FullConnectionLimits;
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
    showsArguments: config.boolean(`${WORKER}.log-arguments`) ?? false,
    hasProfile: hasProfile(config),
    bandwidth: config.bytes("distributed.scheduler.bandwidth") ?? 100_000_000,
    threadHeap: threadHeapOf(options, config),
    blockedHandlers: blockedHandlers(config, `${WORKER}.blocked-handlers`),
    memory: memorySettings(options, config),
    limits: connectionLimits(config, options.limits),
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
    temporaryDirectory: config.path("temporary-directory"),
    target: part("target"),
    spill: part("spill"),
    pause: part("pause"),
    terminate: part("terminate"),
    transfer: part("transfer"),
    maxSpill,
    // With a `max-spill` limit, disk space matters more than speed, so "auto" then also compresses data that
    // is slow to compress.
    spillCompression: config.get(compression) === "auto" && maxSpill === Infinity
      ? "auto"
      : compressionFrom(config, compression),
    intervalMs: config.milliseconds(`${WORKER}.memory.monitor-interval`) ?? 100,
  };
}

/** Returns the options shared by all of a worker's executors: those for tasks, actors and `Client.run`. */
export function executorSettings(settings: WorkerSettings): Partial<ExecutorOptions> {
  return {
    loopChecks: settings.loopChecks,
    grace: settings.cancelGrace * 1000,
    validate: settings.state.validate ?? false,
    heapBytes: settings.threadHeap,
  };
}

/** Returns the bytes of JavaScript heap per thread, if configured. Throws {@linkcode ConfigError}. */
export function threadHeapOf(
  { threadHeap }: Pick<WorkerOptions, "threadHeap">,
  config: Config,
): number | undefined {
  if (threadHeap !== undefined) return parseBytes(threadHeap);
  return config.bytes(`${WORKER}.thread-heap`, HEAP_BYTES_MIN);
}
