/**
 * A cluster whose scheduler and workers are started by user-supplied functions. Source:
 * `distributed/deploy/spec.py`.
 */

import { SECURITY } from "../security/absolute_files.ts";
import { CONFIG, type ConfigOption } from "../runtime/config/config.ts";
import { configOf } from "../runtime/config/load.ts";
import { wrongArgument } from "../internal/errors.ts";
import { FUNCTION, RECORD, type Validator } from "../internal/options/validators.ts";
import { checkOptions, type Validators, withAbsolutePaths } from "../runtime/options/options.ts";
import { WAIT_OPTIONS, type WaitOptions } from "../runtime/options/wait_options.ts";
import type { Security } from "../security/security.ts";
import { Cluster, SIZE } from "./cluster.ts";
import { ClusterLifecycle } from "../launcher/cluster_lifecycle.ts";
import type { StartScheduler, StartWorker } from "../launcher/spec.ts";

/** Options of {@linkcode SpecCluster.start}. */
export interface SpecClusterOptions extends WaitOptions {
  /** Starts the scheduler. */
  scheduler: StartScheduler;
  /** Starts one more worker whenever the cluster grows. Default: the cluster can't grow. */
  worker?: StartWorker;
  /** Additional initial workers by name, each with its own start function. Default: none. */
  workers?: Readonly<Record<string, StartWorker>>;
  /** Initial number of workers started by `worker`. Default: 0. */
  nWorkers?: number;
  /**
   * Certificates with which the cluster and its clients connect to the scheduler. With `authorization`, the
   * client's certificate needs `administer` access. Default for each field: its setting in
   * `distributed.comm.tls`.
   */
  security?: Security;
  /** Configuration of the cluster and its clients. Default: Dask's files and environment variables. */
  config?: ConfigOption;
}

const WORKERS: Validator = {
  wanted: "an object with a function for each name",
  accepts: (value) => RECORD.accepts(value) && Object.values(value as object).every(FUNCTION.accepts),
};

/** Validators for {@linkcode SpecClusterOptions}. */
const SPEC_CLUSTER_OPTIONS: Validators<SpecClusterOptions> = {
  ...WAIT_OPTIONS,
  scheduler: FUNCTION,
  worker: FUNCTION,
  workers: WORKERS,
  nWorkers: SIZE,
  security: SECURITY,
  config: CONFIG,
};

/**
 * A cluster whose scheduler and workers are started by your functions: in this process, as batch jobs, or as
 * containers. The cluster does the rest: it scales, adapts, moves results before closing a worker, and shuts
 * everything down. Source: https://distributed.dask.org/en/stable/api.html#distributed.SpecCluster
 *
 * ```ts
 * import { Scheduler, Security, SpecCluster, Worker } from "jsr:@dask/distributed";
 *
 * const security = await Security.temporary();
 * await using cluster = await SpecCluster.start({
 *   scheduler: () => Scheduler.start({ host: "127.0.0.1", port: 0, security }),
 *   worker: (address, { name, signal }) => Worker.start(address, { name, signal, nthreads: 1, security }),
 *   nWorkers: 1,
 *   security,
 * });
 * await cluster.scale(2);
 * console.log([...cluster.workers.keys()]); // [ "0", "1" ]
 * ```
 */
export class SpecCluster extends Cluster {
  /**
   * Starts the scheduler and the initial workers, and waits until they are running. If any of them fails to
   * start, the others are closed again.
   *
   * @throws {TimeoutError} If `timeout` passes first.
   */
  static async start(options: SpecClusterOptions): Promise<SpecCluster> {
    checkOptions("SpecCluster.start", options, SPEC_CLUSTER_OPTIONS);
    const { scheduler, worker, workers = {}, nWorkers = 0, security } = withAbsolutePaths(
      options,
      SPEC_CLUSTER_OPTIONS,
    );
    const config = configOf(options.config);
    if (scheduler === undefined) {
      throw wrongArgument("SpecCluster.start needs a function that starts a scheduler");
    }
    const plan = {
      name: "SpecCluster",
      scheduler,
      worker,
      workers,
      nWorkers,
      maximum: Infinity,
      security,
      config,
      isNameAsked: true,
    };
    return new SpecCluster(await ClusterLifecycle.start(plan, options));
  }
}
