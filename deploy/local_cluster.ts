/**
 * A cluster on one machine. Source: `distributed/deploy/local.py`. In Dask, workers are processes by default;
 * here they share the calling process, and each has its own threads.
 */

import { checkOptions } from "../runtime/options/options.ts";
import { needsDeno } from "../internal/js_runtime_compat.ts";
import { Cluster } from "./cluster.ts";
import { startLocal } from "../launcher/local.ts";
import { LOCAL_CLUSTER_OPTIONS, type LocalClusterOptions } from "../launcher/options.ts";

/**
 * A cluster on the loopback interface, with the scheduler in this process and workers in threads or child
 * processes. Source: https://distributed.dask.org/en/stable/api.html#distributed.LocalCluster
 *
 * ```ts
 * import { LocalCluster } from "jsr:@dask/distributed";
 *
 * await using cluster = await LocalCluster.start({ nWorkers: 2 });
 * await using client = await cluster.connectClient();
 * console.log(await client.submit((x: number) => x + 1, 1).result(), cluster.workers.size); // 2 2
 * ```
 */
export class LocalCluster extends Cluster {
  /**
   * Starts a scheduler and `nWorkers` workers, and waits until the workers run.
   *
   * @throws {RangeError} If a number is out of range.
   * @throws {TypeError} If options contradict each other.
   * @throws {DistributedError} If `processes` is set and they can't be started, usually because `--allow-run`
   * is missing.
   * @throws {TimeoutError} If `timeout` passes first.
   */
  static async start(options: LocalClusterOptions = {}): Promise<LocalCluster> {
    checkOptions("LocalCluster.start", options, LOCAL_CLUSTER_OPTIONS);
    needsDeno("LocalCluster.start");
    return new LocalCluster(await startLocal(options));
  }
}
