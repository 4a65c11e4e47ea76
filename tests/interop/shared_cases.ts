/** Checks of coordination primitives, for test clusters with Dask's own scheduler. */

import { assertEquals, assertRejects } from "@std/assert";
import { Session } from "../../client/session/session.ts";
import { Dataset } from "../../client/shared/dataset.ts";
import { Queue } from "../../client/shared/variable_and_queue.ts";
import { type Client, type Future, TimeoutError } from "../../mod.ts";

const LONG = { timeout: "60s" } as const;

/** Returns when an expression about the scheduler's extensions `e` is true. */
const UNTIL = `
def until(condition):
    from distributed import get_client
    while not get_client().run_on_scheduler(
        lambda dask_scheduler: bool(eval(condition, {"e": dask_scheduler.extensions}))
    ):
        pass
`;

/** Aborts a wait once the scheduler has it, which `condition` tells. */
async function abort(
  client: Client,
  wait: (options: { signal: AbortSignal }) => Promise<unknown>,
  condition: string,
): Promise<void> {
  const controller = new AbortController();
  const ended = assertRejects(() => wait({ signal: controller.signal }), Error, "enough");
  await client.with({ pure: false }).python(UNTIL)(condition).result(LONG);
  controller.abort(new Error("enough"));
  await ended;
}

/** An aborted `Queue.get` takes no item. No request of it times out, which Dask would log as an error. */
export async function keepsItems(client: Client, address: string): Promise<void> {
  await using queue = await client.queue<number | Future<number>>("kept");
  await using stack = new AsyncDisposableStack();
  const session = stack.adopt(await Session.open(address, {}), (opened) => opened.close());
  const ask = session.scheduler.ask.bind(session.scheduler);
  /** Aborts a `get` during its second request. Returns the operations of all. */
  const abortGet = async () => {
    const controller = new AbortController();
    const asked: string[] = [];
    session.scheduler.ask = (...args) => {
      const reply = ask(...args);
      if (asked.push(args[0].op) === 2) controller.abort(new Error("enough"));
      return reply;
    };
    await assertRejects(() => new Queue(session, "kept").get({ signal: controller.signal }), Error, "enough");
    return asked;
  };
  assertEquals(await abortGet(), ["queue_qsize", "queue_qsize"]);
  await queue.put(1);
  assertEquals(await queue.get(LONG), 1);
  {
    using item = client.submit(() => 2);
    await queue.put(item);
  }
  assertEquals((await abortGet())[1], "queue_get");
  const { signal } = new AbortController();
  assertEquals(await client.gather([await queue.get({ ...LONG, signal })], LONG), [2]);
  await assertRejects(() => queue.get({ signal, timeout: 10 }), TimeoutError, "after 10 ms");
}

/** Closing the last handle keeps the items of a queue, and deletes an empty one. */
export async function keepsClosedQueue(client: Client): Promise<void> {
  const open = (name: string, maxSize?: number) => client.queue<number | Future<number>>(name, maxSize);
  {
    await using queue = await open("closed");
    using item = client.submit(() => 2);
    await queue.put(1);
    await queue.put(item);
  }
  const hasty = await open("hasty");
  await Promise.all([hasty.put(3), hasty.close()]);
  await using closed = await open("closed");
  await using reopened = await open("hasty");
  assertEquals([await closed.size(), await reopened.size()], [2, 1]);
  const items = [await closed.get(LONG), await closed.get(LONG), await reopened.get(LONG)];
  assertEquals(await client.gather(items, LONG), [1, 2, 3]);

  await (await open("empty", 1)).close();
  await using unlimited = await open("empty"); // the old queue would have kept its limit
  for (const item of [1, 2]) await unlimited.put(item, LONG);
}

/** An aborted `acquire` keeps no lock. The client's leases must outlast the test. */
export async function keepsNoLock(client: Client): Promise<void> {
  const locks = [
    [client.lock("kept"), "e['semaphores'].metrics['pending']['kept']"],
    [client.multiLock(["kept"]), "e['multi_locks'].events"],
  ] as const;
  for (const [lock, condition] of locks) {
    const first = await lock.acquire(LONG);
    await abort(client, (options) => lock.acquire(options), condition);
    await first.release();
    await using _next = await lock.acquire(LONG);
  }
}

/** `Dataset.get` returns usable Futures if the dataset is replaced just after it was read. */
export async function readsReplacedDataset(client: Client, address: string): Promise<void> {
  const publish = async (value: number) => {
    using future = client.submit((x: number) => x, value);
    await client.dataset("replaced").publish(future, { override: true });
  };
  await publish(-1);
  await using stack = new AsyncDisposableStack();
  const session = stack.adopt(await Session.open(address, {}), (opened) => opened.close());
  const ask = session.scheduler.ask.bind(session.scheduler);
  session.scheduler.ask = async (...args) => {
    session.scheduler.ask = ask;
    const reply = await ask(...args);
    await publish(-2);
    return reply;
  };
  const future = await new Dataset<Future<number>>(session, "replaced").get(LONG);
  assertEquals(await future.result(LONG), -2);
}

/** A subscription has the first event that is logged after it. */
export async function subscribes(client: Client): Promise<void> {
  const topic = client.topic("news");
  const news = await topic.subscribe(LONG);
  await topic.log(1);
  assertEquals((await news.next()).value?.message, 1);
  await news.return?.();
}
