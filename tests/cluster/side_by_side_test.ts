/**
 * Small programs run side by side on one cluster, in an order that a seed chooses. Each checks its own
 * results, while others cancel, time out and fail. The simulation does that without real threads.
 */

import { assertEquals, assertRejects } from "@std/assert";
import { Random } from "../../internal/random.ts";
import { type Client, type Future, TaskTimeoutError, workerClient } from "../../mod.ts";
import { startCluster } from "../support/clusters/cluster.ts";
import { LogWatch } from "../support/logs.ts";

/** Programs that run at a time, and how many follow each other. */
const [WIDTH, LENGTH] = [6, 25];

interface Given {
  readonly client: Client;
  readonly other: Client;
  readonly random: Random;
  /** No other program has this number, nor the hundred after it. */
  readonly x: number;
}

/** Has a loop and a callback, where a stop that is meant for another task would hit it. */
const inc = (x: number) => {
  for (let i = 0; i < 1000; i++);
  return [x].map((y) => y + 1)[0] as number;
};
const endless = (_x: number) => {
  for (;;);
};
const filled = (x: number, length: number) => new Float64Array(length).fill(x);

/** Varies what happens between two steps. */
const dawdle = (random: Random) => new Promise((resolve) => setTimeout(resolve, random.below(20)));

const PROGRAMS: Readonly<Record<string, (given: Given) => Promise<void>>> = {
  async map({ client, random, x }) {
    const xs = Array.from({ length: 1 + random.below(100) }, (_, i) => x + i);
    assertEquals(await Array.fromAsync(client.mapStream(inc, xs)), xs.map(inc));
  },
  async cutChain({ client, random, x }) {
    using futures = new DisposableStack();
    const chain = [futures.use(client.submit(inc, x))];
    while (chain.length < 10) chain.push(futures.use(client.submit(inc, chain.at(-1) as Future<number>)));
    const kept = 1 + random.below(9);
    await dawdle(random);
    await chain[kept]?.cancel();
    assertEquals(await chain[kept - 1]?.result(), x + kept);
  },
  async submitAgain({ client, other, random, x }) {
    for (const one of [client, other]) {
      using _dropped = one.submit(inc, x);
      await dawdle(random);
    }
    using future = client.submit(inc, x);
    assertEquals(await future.result(), x + 1);
  },
  async cancel({ client, random, x }) {
    using future = client.submit(endless, x);
    await dawdle(random);
    await future.cancel();
  },
  async timeOut({ client, x }) {
    using future = client.with({ timeout: 10 }).submit(endless, x);
    using behind = client.submit(inc, x);
    await assertRejects(() => future.result(), TaskTimeoutError);
    assertEquals(await behind.result(), x + 1);
  },
  async changeInput({ client, random, x }) {
    using array = client.submit(filled, x, random.pick([1, 100, 100_000]));
    using changed = client.submit((own: Float64Array) => own.fill(0)[0], array);
    using read = client.submit((own: Float64Array, _after: unknown) => own[0], array, changed);
    assertEquals([await read.result(), (await array.result())[0]], [x, x]);
  },
  async submitInTask({ client, x }) {
    using future = client.submit(async (x: number) => {
      await using own = await workerClient();
      const sum = await own.submit((x: number) => x + 1, x).result();
      return [sum].map((y) => y + 1)[0];
    }, x);
    assertEquals(await future.result(), x + 2);
  },
  async handOver({ client, other, x }) {
    {
      using future = client.submit(inc, x);
      await client.variable(`v-${x}`).set(future);
    }
    using taken = await other.variable<Future<number>>(`v-${x}`).get();
    client.variable(`v-${x}`).delete();
    assertEquals(await taken.result(), x + 1);
  },
};

for (const executor of ["threads", "processes"] as const) {
  for (const tasksPerThread of [1, 3]) {
    Deno.test(`Concurrent client programs do not interfere with each other (${executor}, ${tasksPerThread} at a time)`, async () => {
      using _log = new LogWatch();
      await using cluster = await startCluster({ nWorkers: 0, protocol: "tcp" });
      for (let i = 0; i < 2; i++) await cluster.addWorker({ executor, tasksPerThread });
      const clients = { client: cluster.client, other: await cluster.connect() };
      const failures: string[] = [];
      await Promise.all(Array.from({ length: WIDTH }, async (_, seed) => {
        const random = new Random(seed);
        for (let i = 0; i < LENGTH; i++) {
          const [name, program] = random.pick(Object.entries(PROGRAMS));
          const x = 1000 * (seed * LENGTH + i);
          await program({ ...clients, random, x }).catch((error) => failures.push(`${name}: ${error}`));
        }
      }));
      assertEquals(failures, []);
    });
  }
}
