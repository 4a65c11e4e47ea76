/**
 * `ClusterView`, `Coordinator` and `ClusterControl`: three nested subsets of the methods of `Client`, for
 * code that needs only a part of a client. `Client` defines and documents all the methods. This module
 * derives the subsets from it, and makes every client an `instanceof` them.
 */

import { Client } from "./client.ts";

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
  /** Not for user code: use `Client.connect`. */
  protected constructor(_session: object) {}
}

/** Declares the methods of `ClusterView`. Their signatures and documentation come from {@linkcode Client}. */
export interface ClusterView extends
  Pick<
    Client,
    | "schedulerInfo"
    | "dashboardLink"
    | "links"
    | "whoHas"
    | "hasWhat"
    | "processing"
    | "nthreads"
    | "nbytes"
    | "callStack"
    | "getVersions"
    | "getSchedulerLogs"
    | "getWorkerLogs"
    | "getTaskStream"
    | "performanceMetrics"
    | "profile"
    | "benchmarkHardware"
    | "dumpClusterState"
    | "story"
    | "explain"
  > {}

/**
 * The methods of a {@linkcode Client} that coordinate with other clients through the scheduler, in addition
 * to those of {@linkcode ClusterView}.
 *
 * ```ts
 * import { Client, type Coordinator } from "jsr:@dask/distributed";
 *
 * const count = async (shared: Coordinator) => {
 *   const visits = shared.variable<number>("visits");
 *   await using _lock = await shared.lock("visits").acquire();
 *   await visits.set(1);
 *   return await visits.get();
 * };
 * await using client = await Client.connect();
 * console.log(await count(client)); // 1
 * ```
 */
export abstract class Coordinator extends ClusterView {}

/** Declares the methods of `Coordinator`. Their signatures and documentation come from {@linkcode Client}. */
export interface Coordinator extends
  Pick<
    Client,
    | "getActor"
    | "lock"
    | "semaphore"
    | "event"
    | "variable"
    | "multiLock"
    | "dataset"
    | "datasets"
    | "topic"
    | "consoleLines"
    | "metadata"
    | "queue"
  > {}

/**
 * The methods of a {@linkcode Client} that administer the cluster, in addition to those of
 * {@linkcode Coordinator}.
 *
 * ```ts
 * import { Client, type ClusterControl } from "jsr:@dask/distributed";
 *
 * const startAfresh = async (cluster: ClusterControl) => {
 *   await cluster.restart();
 *   await cluster.waitForWorkers(1);
 * };
 * await using client = await Client.connect();
 * await startAfresh(client);
 * ```
 */
export abstract class ClusterControl extends Coordinator {}

/**
 * Declares the methods of `ClusterControl`. Their signatures and documentation come from {@linkcode Client}.
 */
export interface ClusterControl extends
  Pick<
    Client,
    | "waitForWorkers"
    | "retireWorkers"
    | "restartWorkers"
    | "memoryManager"
    | "registerPlugin"
    | "unregisterPlugin"
    | "restart"
  > {}

/** Copies the methods `names` from `Client` to the prototype of a subset class, such as `ClusterView`. */
function borrowMethods<Subset>(prototype: Subset, names: readonly (keyof Subset & keyof Client)[]): void {
  for (const name of names) {
    Object.defineProperty(prototype, name, {
      value: Client.prototype[name],
      writable: true,
      configurable: true,
    });
  }
}

borrowMethods(ClusterView.prototype, [
  "schedulerInfo",
  "dashboardLink",
  "links",
  "whoHas",
  "hasWhat",
  "processing",
  "nthreads",
  "nbytes",
  "callStack",
  "getVersions",
  "getSchedulerLogs",
  "getWorkerLogs",
  "getTaskStream",
  "performanceMetrics",
  "profile",
  "benchmarkHardware",
  "dumpClusterState",
  "story",
  "explain",
]);
borrowMethods(Coordinator.prototype, [
  "getActor",
  "lock",
  "semaphore",
  "event",
  "variable",
  "multiLock",
  "dataset",
  "datasets",
  "topic",
  "consoleLines",
  "metadata",
  "queue",
]);
borrowMethods(ClusterControl.prototype, [
  "waitForWorkers",
  "retireWorkers",
  "restartWorkers",
  "memoryManager",
  "registerPlugin",
  "unregisterPlugin",
  "restart",
]);
Object.setPrototypeOf(Client.prototype, ClusterControl.prototype);
