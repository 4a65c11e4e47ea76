/** What programs share, when values change, waits pile up, and clients or queues are closed. */

import { assertEquals, assertRejects } from "@std/assert";
import { DistributedError, SchedulerClosed, TimeoutError } from "../../mod.ts";
import { startCluster } from "../../testing/clusters/cluster.ts";

Deno.test("Queue, Variable, Topic, Metadata and Dataset share a value as it is at the call", async () => {
  await using cluster = await startCluster({ nWorkers: 0 });
  const { client } = cluster;
  const made = () => ({ rows: [{ n: 1 }], bytes: Uint8Array.of(1) });
  const value = made();
  await using queue = await client.queue<typeof value>("q");
  const [variable, topic] = [client.variable<typeof value>("v"), client.topic<typeof value>("t")];
  const [metadata, dataset] = [client.metadata<typeof value>("m"), client.dataset<typeof value>("d")];
  const calls = [queue.put(value), variable.set(value), topic.log(value), metadata.set(value)];
  calls.push(dataset.publish(value));
  for (const row of value.rows) row.n = 2;
  value.bytes.fill(2);
  await Promise.all(calls);
  const logged = (await topic.events())[0]?.message;
  const read = [await queue.get(), await variable.get(), logged, await metadata.get(), await dataset.get()];
  assertEquals(read, read.map(made));
});
