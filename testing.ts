/**
 * Test programs that use a cluster against lost workers, slow connections and restarts, without waiting. The
 * test cluster runs in memory, on virtual time, and is deterministic.
 *
 * ```ts
 * import { TestCluster } from "jsr:@dask/distributed/testing";
 *
 * await using cluster = await TestCluster.start({ nWorkers: 3 });
 * const task = cluster.client.submit((x: number) => x * 2, 21);
 * cluster.killWorker("w1");
 * console.log(await task.result({ timeout: "1h" })); // 42
 * ```
 *
 * @module
 */

export type { Fault, FaultKind, RandomFaults } from "./testing/faults.ts";
export { simulate, type SimulateOptions, SimulationError } from "./testing/simulate.ts";
export {
  type KillOptions,
  type SlowWay,
  TestCluster,
  type TestClusterOptions,
  type TestWorkerOptions,
} from "./testing/test_cluster.ts";
