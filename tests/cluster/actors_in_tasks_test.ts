/** Tasks and actors that call actors, on real threads and in a `TestCluster`. */

import { assertEquals, assertRejects } from "@std/assert";
import { type Client, Config, TaskTimeoutError, workerClient } from "../../mod.ts";
import { TestCluster } from "../../testing.ts";
import { startCluster } from "../support/clusters/cluster.ts";

const SHARING = new Config().with({ "distributed.worker.actor-threads": 0 }, "a test");

/** Each has one worker with one thread. */
const CLUSTERS: Readonly<Record<string, () => Promise<AsyncDisposable & { readonly client: Client }>>> = {
  "threads": () => startCluster({ nWorkers: 1 }),
  "shared threads": async () => {
    const cluster = await startCluster({ nWorkers: 0 });
    await cluster.addWorker({ config: SHARING });
    return cluster;
  },
  "TestCluster": () => TestCluster.start({ nWorkers: 1, threadsPerWorker: 1 }),
};

for (const [name, start] of Object.entries(CLUSTERS)) {
  Deno.test(`workerClient keeps a task's slot occupied until the task secedes (${name})`, async () => {
    await using cluster = await start();
    const { client } = cluster;
    using _room = await client.with({ key: "room" }).actor(
      (n: number) => ({ add: (by: number) => n += by }),
      0,
    );
    const visit = async (_: number) => {
      await using own = await workerClient({ secede: false });
      using room = await own.getActor<{ add(by: number): number }>("room");
      const present = await room.add(1);
      await room.add(-1);
      return present;
    };
    assertEquals(await client.gather(client.map(visit, Array(8).keys())), Array(8).fill(1));
    await assertRejects(() => client.getActor("rom"), Error, 'No worker has an actor "rom"');
    using _rom = await client.with({ key: "rom" }).actor(class {}); // the vain look has left nothing
    const late = client.submit(async () => {
      await using first = await workerClient({ secede: false });
      await using _second = await workerClient();
      return await first.submit(() => 7).result();
    });
    assertEquals(await late.result(), 7);
    const stuck = client.with({ timeout: "100ms" }).submit(async () => {
      await (await workerClient({ secede: false })).event("never").wait();
    });
    await assertRejects(() => stuck.result(), TaskTimeoutError);
  });

  Deno.test(`Client.getActor rejects the key of an ordinary result (${name})`, async () => {
    await using cluster = await start();
    const { client } = cluster;
    using result = client.with({ key: "seven" }).submit(() => 7);
    await result.result();
    using none = await client.getActor<{ get(): number }>("seven");
    for (const _ of [1, 2]) await assertRejects(() => none.get(), Error, '"seven" is the key of a result');
    assertEquals(await result.result(), 7);
  });

  Deno.test(`An actor keeps only the client that it opened during construction (${name})`, async () => {
    await using cluster = await start();
    const { client } = cluster;
    using _neighbour = await client.actor(class {}); // so a shared thread stays
    const outer = await client.actor(
      class {
        #inner = workerClient().then((own) =>
          own.with({ key: "inner" }).actor((n: number) => ({ next: () => ++n }), 0)
        );
        #late: Client | undefined;
        async next() {
          return await (await this.#inner).next();
        }
        async useLate() {
          await (this.#late ??= await workerClient()).nthreads();
        }
      },
    );
    assertEquals([await outer.next(), await outer.next()], [1, 2]);
    await outer.useLate();
    await assertRejects(() => outer.useLate(), Error, "while it is being constructed");
    outer[Symbol.dispose]();
    while (Object.values(await client.hasWhat()).flat().some((key) => key === "inner"));
  });
}

Deno.test("workerClient frees its task's slot only once the client has connected", async () => {
  await using cluster = await startCluster({ nWorkers: 1 });
  const open = async (_: number) => {
    const thread = globalThis as { opening?: number };
    const count = thread.opening = (thread.opening ?? 0) + 1;
    await workerClient();
    thread.opening--;
    return count;
  };
  assertEquals(await cluster.client.gather(cluster.client.map(open, Array(10).keys())), Array(10).fill(1));
});
