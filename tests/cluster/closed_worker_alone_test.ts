import { startCluster } from "../support/clusters/cluster.ts";
import { LogWatch } from "../support/logs.ts";
import { pollUntil } from "../support/poll.ts";

const BYTES = 300e6;

Deno.test("A closed worker frees its memory, including the inputs of a task that ran", async () => {
  await using cluster = await startCluster({ nWorkers: 0 });
  const worker = await cluster.addWorker({ memoryLimit: 0 });
  const before = Deno.memoryUsage().rss;
  using log = new LogWatch();
  using large = cluster.client.submit((nbytes: number) => new Uint8Array(nbytes).fill(1), BYTES);
  using _running = cluster.client.submit(async (bytes: Uint8Array) => {
    // deno-lint-ignore no-console
    console.error("has its input", bytes.length);
    await new Promise(() => {});
  }, large);
  await log.line(/has its input/);
  await worker.close();
  await pollUntil(() => Deno.memoryUsage().rss < before + BYTES / 2);
});
