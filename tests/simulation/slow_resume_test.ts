/** A reconnect whose answer is late, as when the scheduler has many keys to resume. */

import { assertEquals } from "@std/assert";
import { Config } from "../../mod.ts";
import { TestCluster } from "../../testing.ts";
import { Traffic } from "./traffic.ts";

Deno.test("A reconnecting client with many keys waits longer for the answer, instead of starting over", async () => {
  const config = new Config().with({ "distributed.scheduler.client-ttl": "10 minutes" }, "the test");
  await using cluster = await TestCluster.start({ nWorkers: 0, config });
  const client = await cluster.connectClient({ reconnect: "10 minutes" });
  const futures = client.map((x: number) => x, Array(5000).keys());
  await cluster.advance("1s");
  cluster.partition("client-2");
  await cluster.advance("5 minutes");
  cluster.heal();
  using _slow = new Traffic(() => 1.025); // a client without keys waits 2 s for a round trip
  await cluster.advance("2 minutes");
  const registrations = cluster.log.filter((line) => /client-2 > scheduler: asks register-client/.test(line));
  assertEquals(registrations.length, 2, registrations.join("\n"));
  assertEquals(futures.at(-1)?.status, "pending");
  await client.close({ cancel: true });
});
