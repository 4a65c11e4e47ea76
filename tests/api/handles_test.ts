import { assertEquals, assertThrows } from "@std/assert";
import { closure, SerializationError, workerClient } from "../../mod.ts";
import { startCluster } from "../support/clusters/cluster.ts";
import { sharedCluster } from "../support/clusters/shared_cluster.ts";

Deno.test("Handles that only Python's Dask can pass to tasks are rejected, and the error suggests an alternative", async () => {
  await using cluster = await startCluster({ nWorkers: 1 });
  const { client } = cluster;
  await using queue = await client.queue("q");
  const refusals: [object, string][] = [
    [client, "await workerClient()"],
    [queue, "send its name"],
    [client.variable("v"), "send its name"],
    [client.event("e"), "send its name"],
    [client.lock("l"), "send its name"],
    [client.semaphore("s", 2), "send its name"],
    [client.multiLock(["a", "b"]), "send its name"],
    [client.topic("t"), "send its name"],
    [client.dataset("d"), "send its name"],
  ];
  for (const [handle, way] of refusals) {
    const error = assertThrows(() => client.submit((_: object) => 1, { handle }), SerializationError, way);
    assertEquals(error.message.includes('"args[0].handle"'), true);
  }
});

Deno.test("A task can look up an actor by its key", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { client } = cluster;
  class Counter {
    count = 0;
    add() {
      return ++this.count;
    }
  }
  using counter = await client.with({ key: "counter" }).actor(Counter);
  await counter.add();
  const added = client.submit(
    closure({ Counter }, async (key: string) => {
      await using inner = await workerClient();
      using same = await inner.with({ key }).actor(Counter);
      return await same.add();
    }),
    "counter",
  );
  assertEquals([await added.result(), await counter.add()], [2, 3]);
});
