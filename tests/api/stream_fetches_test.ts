/** How `mapStream` fetches results that are too large to come with their reports. */

import { assert, assertEquals } from "@std/assert";
import { wait } from "../../mod.ts";
import { startCluster } from "../support/clusters/cluster.ts";
import { sessionOf } from "../../client/client.ts";

/** Streams results that are ready. Counts the requests, and the most results that were fetched and unread. */
async function stream(count: number, nbytes: number, ordered: boolean) {
  await using cluster = await startCluster({ nWorkers: 1, protocol: "tcp" });
  const { client } = cluster;
  const make = ({ i, length }: { i: number; length: number }) => new Uint32Array(length).fill(i);
  const elements = Array.from({ length: count }, (_, i) => ({ i, length: nbytes / 4 }));
  const pure = client.with({ pure: true }); // so that the stream shares the finished tasks
  const ready = pure.map(make, elements);
  await wait(ready);
  const { pool } = sessionOf(client);
  const call = pool.call.bind(pool);
  let [requests, asked, read, ahead] = [0, 0, 0, 0];
  pool.call = (address, operation, request, ...rest) => {
    if (operation.op === "get_data") {
      requests++;
      asked += (request as unknown as { keys: string[] }).keys.length;
      ahead = Math.max(ahead, asked - read);
    }
    return call(address, operation, request, ...rest);
  };
  for await (const value of pure.mapStream(make, elements, { ordered })) assertEquals(value[0], read++);
  assertEquals([read, asked], [ready.length, ready.length]);
  return { requests, ahead };
}

Deno.test("Client.mapStream fetches small results in batches", async () => {
  for (const ordered of [true, false]) {
    const { requests } = await stream(500, 4000, ordered);
    assert(requests <= 50, `${requests} requests`);
  }
});

Deno.test("Client.mapStream fetches large results one by one, and prefetches only a few", async () => {
  const { requests, ahead } = await stream(30, 1_000_000, true);
  assertEquals(requests, 30);
  assert(ahead <= 8 + 1, `${ahead} results, with the one that the loop is about to get`);
});
