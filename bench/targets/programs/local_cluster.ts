/**
 * Starts a `LocalCluster`, and prints the result of one task: `local_cluster.ts tls|tcp`.
 *
 * @module
 */

import { LocalCluster } from "../../../mod.ts";
import { say } from "../../../tools/run.ts";

const protocol = Deno.args[0] === "tcp" ? "tcp" : "tls";
await using cluster = await LocalCluster.start({
  nWorkers: 2,
  threadsPerWorker: 1,
  processes: true,
  protocol,
});
await using client = await cluster.connectClient();
say(`result ${await client.submit((x: number) => x + 1, 1).result()}`);
