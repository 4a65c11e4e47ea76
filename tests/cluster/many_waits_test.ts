/** Waits that get no connection, because a client has more than 512 of one kind. Time is virtual. */

import { assertEquals, assertRejects } from "@std/assert";
import { type Client, TimeoutError } from "../../mod.ts";
import { TestCluster } from "../../testing.ts";

const WAITS: Record<string, (client: Client, timeout: number) => Promise<unknown>> = {
  "Variable.get": (client, timeout) => client.variable("v").get({ timeout }),
  "Queue.get": async (client, timeout) => (await client.queue("q")).get({ timeout }),
  "SharedEvent.wait": (client, timeout) => client.event("e").wait({ timeout }),
  "MultiLock.acquire": (client, timeout) => client.multiLock(["taken"]).acquire({ timeout }),
};

for (const [name, wait] of Object.entries(WAITS)) {
  Deno.test(`${name} counts the wait for a connection towards its time-out`, async () => {
    await using cluster = await TestCluster.start({ nWorkers: 0 });
    const { client } = cluster;
    await using _locks = await client.multiLock(["taken"]).acquire();
    await using _lock = await client.lock("taken").acquire();
    const ended: string[] = [];
    const fail = (ms: number) => assertRejects(() => wait(client, ms), TimeoutError, `after ${ms} ms`);
    const mark = (timeout: string) =>
      assertRejects(() => client.lock("taken").acquire({ timeout })).then(() => ended.push(timeout));
    await Promise.all([
      ...Array.from({ length: 512 }, () => fail(20_000)),
      fail(10_000).then(() => ended.push("no link")),
      mark("11s"),
      fail(25_000).then(() => ended.push("late link")),
      mark("26s"),
    ]);
    assertEquals(ended, ["no link", "11s", "late link", "26s"]);
  });
}
