/** Options of `LocalCluster`: their types, validators and defaults. */

import { withAbsoluteFiles } from "../security/absolute_files.ts";
import { wrongArgument } from "../internal/errors.ts";
import { WAIT_OPTIONS, type WaitOptions } from "../runtime/options/wait_options.ts";
import { CONFIG, type Config, type ConfigOption } from "../runtime/config/config.ts";
import { configOf } from "../runtime/config/load.ts";
import type { LogLevel } from "../runtime/config/logging.ts";
import { BOOLEAN, either, oneOf, RECORD, type Validator, whole } from "../internal/options/validators.ts";
import type { Validators } from "../runtime/options/options.ts";
import { RESOURCES } from "../protocol/messages/types/name_validators.ts";
import { asksForTls, type Security } from "../security/security.ts";
import {
  EXECUTOR_OPTIONS,
  type ExecutorChoice,
  pickExecutorOptions,
} from "../worker/driver/executor_selection.ts";
import { MEMORY_LIMIT, TASKS_PER_THREAD, THREADS } from "../worker/driver/options.ts";

/** Options of {@linkcode LocalCluster.start}. */
export interface LocalClusterOptions extends WaitOptions, ExecutorChoice {
  /** Number of workers at the start. @default {navigator.hardwareConcurrency} */
  nWorkers?: number;
  /** Number of threads of each worker. @default {1} */
  threadsPerWorker?: number;
  /**
   * Maximum number of async tasks that a thread runs concurrently. Raise it for tasks that mostly wait, as
   * for `fetch`. Default: the setting `distributed.worker.tasks-per-thread`, 1.
   */
  tasksPerThread?: number;
  /**
   * Whether each worker runs in its own process, with a nanny that restarts it when it dies. Needs
   * `--allow-run`. The processes inherit this process's unrestricted permissions, except `--allow-run`.
   *
   * @default {false}
   */
  processes?: boolean;
  /**
   * Memory that each worker may use, as the `memoryLimit` of `Worker.start`. @default {"auto"}
   */
  memoryLimit?: number | string;
  /**
   * Abstract resources of each worker, such as `{ GPU: 1 }`, for tasks that need some. Default: the setting
   * `distributed.worker.resources`, none.
   */
  resources?: Readonly<Record<string, number>>;
  /**
   * Whether to serve a dashboard, at `cluster.dashboardLink`. With TLS, the link contains a secret token,
   * so that the browser needs no certificate.
   *
   * @default {false}
   */
  dashboard?: boolean;
  /**
   * Certificates. `true`: temporary certificates in memory. `false`: no TLS. `"inproc"` connections never
   * leave the process, and don't use TLS.
   *
   * @default {true} for `"tls"`
   */
  security?: Security | boolean;
  /**
   * Scheme of all addresses. `"inproc"` opens no port, so that other programs can't connect.
   *
   * @default {"tls"} if there are certificates
   */
  protocol?: "tls" | "tcp" | "inproc";
  /**
   * Lowest log level that this process prints while the cluster is open; `false` for no change. Levels in the
   * configuration take precedence. A failed task is logged as a warning. The `console` output of tasks is
   * printed at every level, as in Dask. @default {"warning"}
   */
  silenceLogs?: LogLevel | false;
  /**
   * Configuration. Its TLS settings are meant for other clusters, so they are ignored unless `security` is an
   * object. @default Dask's files and environment variables, as far as permissions allow
   */
  config?: ConfigOption;
}

/**
 * Validator for the number of local workers. The number is limited, because each worker has threads, and each
 * thread has its own heap.
 */
const WORKERS: Validator = whole(0, 1000);

/** Validator for `silenceLogs`: a log level, or false. */
export const SILENCE: Validator = either(
  oneOf("debug", "info", "warning", "error", "critical"),
  { wanted: "false", accepts: (value) => value === false },
);

/** Validators for {@linkcode LocalClusterOptions}. */
export const LOCAL_CLUSTER_OPTIONS: Validators<LocalClusterOptions> = {
  ...WAIT_OPTIONS,
  ...EXECUTOR_OPTIONS,
  nWorkers: WORKERS,
  threadsPerWorker: THREADS,
  tasksPerThread: TASKS_PER_THREAD,
  processes: BOOLEAN,
  memoryLimit: MEMORY_LIMIT,
  resources: RESOURCES,
  dashboard: BOOLEAN,
  security: either(BOOLEAN, RECORD),
  protocol: oneOf("tls", "tcp", "inproc"),
  silenceLogs: SILENCE,
  config: CONFIG,
};

/** Options with all defaults filled in. */
export interface LocalPlan {
  /** Scheme of every address. */
  readonly protocol: "tls" | "tcp" | "inproc";
  /**
   * Certificates of the scheduler and workers; undefined without TLS, or until temporary ones are generated.
   */
  readonly security: Security | undefined;
  /** Number of threads of each worker. */
  readonly nthreads: number;
  /** Number of concurrent async tasks per thread, if it is not that of the configuration. */
  readonly tasksPerThread: number | undefined;
  /** Whether each worker has a process of its own. */
  readonly processes: boolean;
  /** Memory that each worker may use. */
  readonly memoryLimit: number | string;
  /** Abstract resources of each worker, if they are not those of the configuration. */
  readonly resources: Readonly<Record<string, number>> | undefined;
  /** Whether there is a dashboard. */
  readonly dashboard: boolean;
  /** Where tasks run. */
  readonly executor: ExecutorChoice;
  /** Configuration of the scheduler and workers. */
  readonly config: Config;
}

/**
 * Fills in defaults.
 *
 * @throws {TypeError} If `protocol`, `security` and `processes` contradict each other.
 */
export function planOf(options: LocalClusterOptions): LocalPlan {
  const { security, threadsPerWorker: nthreads = 1, memoryLimit = "auto", processes = false } = options;
  const { resources, tasksPerThread, dashboard = false } = options;
  const record = typeof security === "object" ? withAbsoluteFiles(security) : undefined;
  const given = configOf(options.config);
  const config = record === undefined ? given.without("distributed.comm.tls") : given;
  const protocol = options.protocol ??
    (security === false || (record !== undefined && !asksForTls(record)) ? "tcp" : "tls");
  if (protocol === "tls" && security === false) {
    throw wrongArgument(
      'A LocalCluster over "tls" needs security: omit "security: false" to get temporary certificates',
    );
  }
  if (protocol !== "tls" && security === true) {
    throw wrongArgument(
      `A LocalCluster over "${protocol}" can't have "security: true": omit "protocol", or set it to "tls"`,
    );
  }
  if (protocol === "inproc" && processes) {
    throw wrongArgument(
      'The worker processes of a LocalCluster can\'t be reached over "inproc": omit "protocol"',
    );
  }
  return {
    protocol,
    security: record,
    nthreads,
    tasksPerThread,
    processes,
    memoryLimit,
    resources,
    dashboard,
    executor: pickExecutorOptions(options),
    config,
  };
}
