import { assertEquals, assertNotEquals, assertRejects } from "@std/assert";
import { startCluster } from "./cluster.ts";
import { assertEmpty, sharedCluster } from "./shared_cluster.ts";

const seen: [scheduler: string, client: string][] = [];

for (const turn of ["first", "second"]) {
  Deno.test(`sharedCluster gives the ${turn} test a client of its own`, async () => {
    await using cluster = await sharedCluster();
    assertEquals(await cluster.client.with({ key: "same" }).submit((x: string) => x, turn).result(), turn);
    seen.push([cluster.scheduler.id, cluster.client.id]);
    for (const [scheduler, client] of seen.slice(0, -1)) {
      assertEquals(scheduler, cluster.scheduler.id);
      assertNotEquals(client, cluster.client.id);
    }
  });
}

Deno.test("assertEmpty names a result that outlives its client", async () => {
  await using cluster = await startCluster({ nWorkers: 1 });
  const { client } = cluster;
  const future = client.with({ key: "left-behind" }).submit(() => 1);
  await future.result();
  await client.dataset("kept").publish(future);
  await client.close();
  await assertRejects(() => assertEmpty(cluster, 0), Error, "left-behind");
});
