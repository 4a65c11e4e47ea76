/** Back-pressure when streams read large elements. */

import { assert, assertEquals } from "@std/assert";
import { sharedCluster } from "../support/clusters/shared_cluster.ts";

const MIB = 2 ** 20;

for (const method of ["map", "mapStream"] as const) {
  Deno.test(`Client.${method} reads large elements no faster than the scheduler accepts them`, async () => {
    await using cluster = await sharedCluster({ nWorkers: 1 });
    const { client } = cluster;
    let read = 0;
    // Nothing passes a socket before the next turn.
    const inFirstTurn = new Promise<number>((resolve) => setTimeout(() => resolve(read)));
    async function* chunks() {
      while (read < 12) yield new Uint8Array(8 * MIB).fill(read++);
    }
    const first = (bytes: Uint8Array) => bytes[0];
    const values = method === "map"
      ? await client.gather(client.map(first, chunks()))
      : await Array.fromAsync(client.mapStream(first, chunks()));
    assertEquals(values, Array.from({ length: 12 }, (_, i) => i));
    assert(await inFirstTurn <= 8, `${await inFirstTurn} elements`);
  });
}
