/**
 * Clusters that the tests of a process share, because a new client costs a tenth of a new cluster. They are
 * for tests that kill and configure nothing, and depend on no counters, logs or named objects of the cluster.
 */

import { assertEquals } from "@std/assert";
import { loadCommOptions } from "../../../comm/core/options_from_config.ts";
import { ConnectionPool } from "../../../comm/rpc/pool.ts";
import type { Client } from "../../../mod.ts";
import { SCHEDULER_OPERATIONS } from "../../../protocol/messages/requests/scheduler_operations.ts";
import { WORKER_OPERATIONS } from "../../../protocol/messages/requests/worker_operations.ts";
import { Config } from "../../../runtime/config/config.ts";
import { startCluster, type TestCluster } from "./cluster.ts";

/** Milliseconds that a cluster may take to become empty after a test. A busy machine is many times slower. */
const EMPTYING_MS = 60_000;

/** The size of a shared cluster. */
export interface ClusterSize {
  /** Default: 2. */
  readonly nWorkers?: number;
  /** Threads of each worker. Default: 1. */
  readonly nthreads?: number;
}

/** One test's view of a shared cluster. Its clients are its own. */
export type SharedCluster = Omit<TestCluster, "addWorker" | "addNanny">;

/** What a cluster has. Between tests, it has only its workers. */
interface Contents {
  readonly workers: readonly string[];
  readonly clients: readonly string[];
  readonly tasks: readonly string[];
  readonly results: readonly unknown[];
}

/** The clusters that wait for their next test, by size. */
const idle = new Map<string, TestCluster>();

Deno.test.afterAll(async () => {
  for (const cluster of idle.values()) await cluster[Symbol.asyncDispose]();
});

async function contentsOf({ scheduler, workers }: TestCluster, pool: ConnectionPool): Promise<Contents> {
  const exclude = ["events", "transition_log"];
  const dump = await pool.call(scheduler.address, SCHEDULER_OPERATIONS.dump_state, { exclude });
  const names = (part: string) => Object.keys((dump as Record<string, object>)[part] ?? {});
  const stored = workers.map(({ address }) => pool.call(address, WORKER_OPERATIONS.keys, {}));
  return {
    workers: names("workers").sort(),
    clients: names("clients").filter((id) => id !== "fire-and-forget"),
    tasks: names("tasks"),
    results: (await Promise.all(stored)).flat(),
  };
}

/** Waits until a cluster has all its workers, and nothing else. Throws if it keeps more for `limitMs`. */
export async function assertEmpty(cluster: TestCluster, limitMs = EMPTYING_MS): Promise<void> {
  await using pool = new ConnectionPool(await loadCommOptions(cluster.security, "client", new Config()));
  const workers = cluster.workers.map(({ address }): string => address).sort();
  const deadline = performance.now() + limitMs;
  for (;;) {
    const contents = await contentsOf(cluster, pool);
    try {
      const empty = { workers, clients: [], tasks: [], results: [] };
      return assertEquals(contents, empty, "The test has left something in the shared cluster");
    } catch (error) {
      if (performance.now() > deadline) throw error;
    }
    await new Promise((resolve) => setTimeout(resolve, 10));
  }
}

/**
 * Returns a new client of a shared cluster, over mutual TLS. Disposing closes the test's clients, and throws
 * if the cluster is not empty afterwards.
 *
 * Call it in the test's own text. The cluster outlives the test, so the runner looks for the call, and runs
 * such tests last, without leak checks.
 */
export async function sharedCluster(
  { nWorkers = 2, nthreads = 1 }: ClusterSize = {},
): Promise<SharedCluster> {
  const key = `${nWorkers} ${nthreads}`;
  const cluster = idle.get(key) ?? await startCluster({ nWorkers, nthreads });
  const clients = [idle.delete(key) ? await cluster.connect() : cluster.client];
  return {
    ...cluster,
    client: clients[0] as Client,
    async connect(options) {
      const client = await cluster.connect(options);
      clients.push(client);
      return client;
    },
    async [Symbol.asyncDispose]() {
      await using unlessReused = new AsyncDisposableStack();
      unlessReused.use(cluster);
      for (const client of clients) await client.close({ cancel: true });
      await assertEmpty(cluster);
      if (idle.has(key)) return; // the test had two clusters of this size
      unlessReused.move();
      idle.set(key, cluster);
    },
  };
}
