/**
 * Requests use other connections than a client's stream, but stay in order with it, even behind a large
 * graph.
 */

import { assertEquals, assertRejects } from "@std/assert";
import { type Client, type Future, TimeoutError } from "../../mod.ts";
import { startCluster } from "../support/clusters/cluster.ts";

/** Keeps the scheduler reading the client's stream for a while. No worker gets these tasks. */
function fillStream(client: Client): Future<number>[] {
  return client.with({ pure: false, resources: { none: 1 } }).map((x: number) => x, Array(20_000).keys());
}

const CASES: Readonly<Record<string, (client: Client, other: Client) => Promise<void>>> = {
  async "a deleted variable is gone for the next get"(client) {
    await client.variable("v").set(1);
    fillStream(client);
    client.variable("v").delete();
    await assertRejects(() => client.variable("v").get({ timeout: 1 }), TimeoutError);
  },

  async "an earlier delete does not remove a variable that the next lock holder sets"(client, other) {
    const lease = await client.lock("l").acquire();
    const [first] = fillStream(client);
    client.variable("v").delete();
    await lease.release();
    await using _next = await other.lock("l").acquire();
    await other.variable("v").set(2);
    await first?.cancel(); // the scheduler has heard all
    assertEquals(await other.variable("v").get({ timeout: 1 }), 2);
  },

  async "a closed, empty queue is new for the next client that opens it"(client, other) {
    const queue = await client.queue<number>("q", 1);
    fillStream(client);
    await queue.close();
    await client.event("closed").set();
    await other.event("closed").wait();
    await using again = await other.queue("q");
    for (const item of [1, 2]) await again.put(item, { timeout: "20s" }); // the old limit is gone
    assertEquals(await again.size(), 2);
  },

  async "a variable and a queue get the new task of a key that was just released"(client) {
    const variable = client.variable<Future<string>>("v");
    await using queue = await client.queue<Future<string>>("q");
    const passes = {
      variable: (future: Future<string>) => variable.set(future).then(() => variable.get()),
      queue: (future: Future<string>) => queue.put(future).then(() => queue.get()),
    };
    for (const [key, pass] of Object.entries(passes)) {
      const submit = (text: string) => client.with({ key }).submit((text: string) => text, text);
      const old = submit("old");
      await old.result();
      const filling = fillStream(client);
      old.release();
      assertEquals(await (await pass(submit("new"))).result(), "new");
      await client.cancel(filling);
    }
  },

  async "retrying a task clears the error of its dependents"(client) {
    const failsOnce = () => {
      if (Reflect.has(globalThis, "hasFailed")) return 1;
      Object.assign(globalThis, { hasFailed: true });
      throw new Error("once");
    };
    const future = client.submit(failsOnce);
    const dependents = client.map(
      (x: number, i: number) => x + i,
      Array(2000).fill(future),
      Array(2000).keys(),
    );
    await client.gather(dependents, { errors: "skip" });
    fillStream(client);
    await future.retry();
    assertEquals(dependents.filter(({ status }) => status === "error").length, 0);
  },

  async "explain and story include a task that was just submitted"(client) {
    // Futures that are collected as garbage are released, and that pushes the story out of the log.
    using kept = new DisposableStack();
    const last = () => fillStream(client).map((future) => kept.use(future)).at(-1) as Future<number>;
    assertEquals((await client.explain(last())).state, "no-worker");
    assertEquals((await client.story(last())).at(-1)?.finish, "no-worker");
  },
};

for (const [name, check] of Object.entries(CASES)) {
  Deno.test(`Behind a large graph, ${name}`, async () => {
    await using cluster = await startCluster({ nWorkers: 1, protocol: "tcp" });
    await check(cluster.client, await cluster.connect());
  });
}
