/** Waits that are aborted at any moment of their round trip lose nothing; in virtual time. */

import { assert, assertEquals } from "@std/assert";
import { TestCluster } from "../../testing.ts";

/** Repeats a wait, each time with a signal of two and a half round trips, until it succeeds. */
async function poll<T>(wait: (options: { signal: AbortSignal }) => Promise<T>): Promise<T> {
  for (let tries = 0;; tries++) {
    assert(tries < 200, "The wait never succeeds");
    const controller = new AbortController();
    const timer = setTimeout(() => controller.abort(), 100);
    try {
      return await wait({ signal: controller.signal });
    } catch (error) {
      if (!controller.signal.aborted) throw error;
    } finally {
      clearTimeout(timer);
    }
  }
}

const sleep = (milliseconds: number) => new Promise((resolve) => setTimeout(resolve, milliseconds));

Deno.test("Queue.get with a short signal gets every item once and in order, whenever it is put", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 0, latency: "20ms" });
  const other = await cluster.connectClient();
  await cluster.run(async () => {
    const [queue, source] = [await cluster.client.queue<number>("q"), await other.queue<number>("q")];
    const items = Array.from({ length: 30 }, (_, i) => i);
    const putting = (async () => {
      for (const item of items) await sleep(500 + 7 * item).then(() => source.put(item));
    })();
    for (const item of items) assertEquals(await poll((options) => queue.get(options)), item);
    await putting;
    assertEquals(await source.size(), 0);
  });
});

Deno.test("Aborted waits for a lock, an event or a variable succeed later, and keep no lock", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 0, latency: "20ms" });
  const [client, other] = [cluster.client, await cluster.connectClient()];
  await cluster.run(async () => {
    for (let delay = 500; delay < 600; delay += 10) {
      const held = await other.lock("l").acquire({ timeout: "1s" });
      const name = `n${delay}`;
      const lock = client.lock("l");
      await Promise.all([
        poll((options) => lock.acquire(options)).then((lease) => lease.release()),
        poll((options) => client.event(name).wait(options)),
        poll((options) => client.variable(name).get(options)).then((value) => assertEquals(value, delay)),
        sleep(delay).then(() =>
          Promise.all([held.release(), other.event(name).set(), other.variable(name).set(delay)])
        ),
      ]);
    }
  });
});
