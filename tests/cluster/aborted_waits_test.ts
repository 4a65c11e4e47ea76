/** Replies that arrive just after their wait was aborted: the locks and items in them must not be lost. */

import { assertEquals, assertRejects } from "@std/assert";
import { Session } from "../../client/session/session.ts";
import type { SharedHost } from "../../client/shared/requests.ts";
import { MultiLock } from "../../client/shared/multi_lock.ts";
import { Semaphore } from "../../client/shared/semaphore.ts";
import { Queue } from "../../client/shared/variable_and_queue.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { Config, Scheduler } from "../../mod.ts";

/** Only a wait for what got lost takes so long. */
const PATIENCE = { timeout: 60_000 };

/** A scheduler, a client, and the same client as it is if each answer to `op` comes too late. */
async function impatient(op: string) {
  const scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, protocol: "tcp" });
  // A lease that was not given back must not end by itself while a test waits for it.
  const config = new Config().with({ "distributed.scheduler.locks.lease-timeout": "1h" });
  const session = await Session.open(scheduler.address, { config });
  const late: SharedHost = {
    answered: (options) => session.answered(options),
    id: session.id,
    isPython: session.isPython,
    schedulerAddress: session.schedulerAddress,
    config: session.config,
    platform: session.platform,
    use: session.use,
    ask: async (operation, request, options, what) => {
      const reply = await session.ask(operation, request, options, what);
      if (operation.op === op) throw new DOMException("Given up just now", "AbortError");
      return reply;
    },
    say: (message) => session.say(message),
    sayAhead: (message) => session.sayAhead(message),
    desire: (key) => session.desire(key),
    future: (state) => session.future(state),
    listen: (topic, listener) => session.listen(topic, listener),
    checkOpen: () => session.checkOpen(),
    own: (resource) => session.own(resource),
  };
  return {
    session,
    late,
    async [Symbol.asyncDispose]() {
      await session.close();
      await scheduler.close();
    },
  };
}

Deno.test("MultiLock.acquire releases locks that are granted after the wait was aborted", async () => {
  await using client = await impatient("multi_lock_acquire");
  await assertRejects(() => new MultiLock(client.late, ["a"]).acquire(), DOMException, "Given up");
  await using _lease = await new MultiLock(client.session, ["a"]).acquire(PATIENCE);
});

Deno.test("Semaphore.acquire releases a lease that is granted after the wait was aborted", async () => {
  await using client = await impatient("semaphore_acquire");
  await assertRejects(() => new Semaphore(client.late, "a", 1).acquire(), DOMException, "Given up");
  await using _lease = await new Semaphore(client.session, "a", 1).acquire(PATIENCE);
});

Deno.test("Queue.get leaves an item for other consumers if it arrives after the wait was aborted", async () => {
  await using client = await impatient("queue_get");
  const { session } = client;
  await session.ask(SCHEDULER_OPERATIONS.queue_create, { name: "q" as Key, maxsize: 0 }, undefined, "q");
  const queue = new Queue<number>(session, "q");
  for (const item of [1, 2]) await queue.put(item);
  await assertRejects(() => new Queue(client.late, "q").get(), DOMException, "Given up");
  // What is said about the item goes by another link than the next request, which may get the second one.
  const items = [await queue.get(PATIENCE), await queue.get(PATIENCE)];
  assertEquals(items.sort(), [1, 2]);
});
