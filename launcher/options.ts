/**
 * Options of a cluster on one machine, and their meaning.
 *
 * @module
 */

import { wrongArgument } from "../internal/errors.ts";
import { WAIT_OPTIONS, type WaitOptions } from "../internal/options/wait_options.ts";
import { CONFIG, type Config } from "../runtime/config/config.ts";
import { currentConfig } from "../runtime/config/load.ts";
import type { LogLevel } from "../runtime/config/logging.ts";
import { BOOLEAN, either, oneOf, RECORD, type Validator, whole } from "../internal/options/kinds.ts";
import type { Validators } from "../internal/options/options.ts";
import { RESOURCES } from "../protocol/messages/types/names.ts";
import { asksForTls, type Security } from "../security/security.ts";
import { EXECUTOR_OPTIONS, type ExecutorChoice, executorWishes } from "../worker/driver/executors.ts";
import { MEMORY_LIMIT, THREADS } from "../worker/driver/options.ts";

/** Options of {@linkcode LocalCluster.start}. */
export interface LocalClusterOptions extends WaitOptions, ExecutorChoice {
  /** Number of workers at the start. @default {navigator.hardwareConcurrency} */
  nWorkers?: number;
  /** Tasks at once per worker. @default {1} */
  threadsPerWorker?: number;
  /**
   * Whether each worker has a process of its own, with a nanny that starts another one when it dies. Needs
   * `--allow-run`. The processes have the permissions that the program has as a whole, but that one.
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
   * Whether there is a dashboard, at `cluster.dashboardLink`. A browser can't have throw-away certificates,
   * so this needs certificates of yours, or `security: false`.
   *
   * @default {false}
   */
  dashboard?: boolean;
  /**
   * Certificates. `true`: throw-away certificates in memory. `false`: no TLS. Links over `"inproc"` never
   * leave the program, and use none.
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
   * Lowest level of log lines that this program prints while the cluster lives; `false` for no change. Levels
   * in the configuration count more. A task that fails is a warning. What tasks write by `console` is
   * printed at every level, as in Dask. @default {"warning"}
   */
  silenceLogs?: LogLevel | false;
  /**
   * Configuration. Its certificates and rules are for other clusters, so they are not used here unless
   * `security` is a record. @default What Dask's files and variables say, as far as permissions go
   */
  config?: Config;
}

/** Number of workers in one program; each has threads with a heap of their own. */
const WORKERS: Validator = whole(0, 1000);

/** Lowest level of log lines; false for no change. */
export const SILENCE: Validator = either(
  oneOf("debug", "info", "warning", "error", "critical"),
  { wanted: "false", accepts: (value) => value === false },
);

/** What {@linkcode LocalClusterOptions} must be. */
export const LOCAL_CLUSTER_OPTIONS: Validators<LocalClusterOptions> = {
  ...WAIT_OPTIONS,
  ...EXECUTOR_OPTIONS,
  nWorkers: WORKERS,
  threadsPerWorker: THREADS,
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
  /** Certificates of all roles; undefined without TLS, and until throw-away ones are made. */
  readonly security: Security | undefined;
  /** Number of tasks that a worker runs at once. */
  readonly nthreads: number;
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
  /** Configuration of all roles. */
  readonly config: Config;
}

/**
 * Fills in defaults.
 *
 * @throws {TypeError} If `protocol`, `security` and `processes` contradict each other.
 */
export function planOf(options: LocalClusterOptions): LocalPlan {
  const { security, threadsPerWorker: nthreads = 1, memoryLimit = "auto", processes = false } = options;
  const { resources, dashboard = false } = options;
  const record = typeof security === "object" ? security : undefined;
  const given = options.config ?? currentConfig();
  const config = record === undefined ? given.without("distributed.comm.tls") : given;
  const protocol = options.protocol ??
    (security === false || (record !== undefined && !asksForTls(record)) ? "tcp" : "tls");
  if (protocol === "tls" && security === false) {
    throw wrongArgument('A LocalCluster over "tls" needs security: leave it out for throw-away certificates');
  }
  if (protocol !== "tls" && security === true) {
    throw wrongArgument(
      `A LocalCluster over "${protocol}" has no security: leave the protocol out, or say "tls"`,
    );
  }
  if (protocol === "inproc" && processes) {
    throw wrongArgument(
      'Processes of a LocalCluster can\'t be reached over "inproc": leave the protocol out',
    );
  }
  if (dashboard && protocol === "tls" && record === undefined) {
    throw wrongArgument(
      "A browser can't have the throw-away certificates that a dashboard would ask for: add security: false, " +
        "or certificates of yours",
    );
  }
  return {
    protocol,
    security: record,
    nthreads,
    processes,
    memoryLimit,
    resources,
    dashboard,
    executor: executorWishes(options),
    config,
  };
}
