import { assertEquals, assertRejects } from "@std/assert";
import { systemPlatform } from "../../comm/core/injected_dependencies.ts";
import { Deadline, type DeadlineOptions, orAborted } from "../../internal/async/deadline.ts";
import { TimeoutError } from "../../internal/errors.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { RpcError } from "../../comm/rpc/errors.ts";
import { ManualClock } from "../../tests/support/manual_clock.ts";
import type { SharedHost } from "./requests.ts";
import { Queue, Variable } from "./variable_and_queue.ts";

Deno.test("Queue and Variable reject with a TimeoutError if the scheduler times out first", async () => {
  const ask = () =>
    Promise.reject(new RpcError("tcp://a:1" as Address, "ask", { name: "TimeoutError", message: "" }));
  const host = { scheduler: { ask, isPython: true }, platform: systemPlatform } as unknown as SharedHost;
  const gaveUp = 'Gave up waiting for queue "q" after 20 ms';
  await assertRejects(() => new Queue<number>(host, "q").put(1, { timeout: 20 }), TimeoutError, gaveUp);
  await assertRejects(() => new Queue<number>(host, "q").get({ timeout: 20 }), TimeoutError, gaveUp);
  await assertRejects(() => new Variable<number>(host, "v").set(1, { timeout: 20 }), TimeoutError);
});

/** Starts a `get` on Dask's scheduler. Returns when the item has left the queue, but has not arrived. */
async function itemOnItsWay() {
  const clock = new ManualClock();
  const taken = Promise.withResolvers<void>();
  const answer = Promise.withResolvers<unknown>();
  const returned = Promise.withResolvers<unknown>();
  const received: string[] = [];
  const send = ({ op }: { op: string }) => received.push(op);
  const ask = async ({ op }: { op: string }, { data }: { data: unknown }, limits?: DeadlineOptions) => {
    send({ op });
    if (op === "queue_qsize") return 1;
    if (op === "queue_put") return returned.resolve(data);
    using deadline = new Deadline(limits, () => new TimeoutError("No answer"), clock);
    taken.resolve();
    return { type: "msgpack", value: await orAborted(answer.promise, deadline.signal) };
  };
  const host = { scheduler: { ask, send, sendAhead: send, isPython: true }, platform: { clock } };
  const queue = new Queue(host as unknown as SharedHost, "q");
  const failure = assertRejects(
    () => queue.get({ signal: new AbortController().signal, timeout: 10 }),
    Error,
  );
  await taken.promise;
  return { queue, clock, received, failure, arrive: answer.resolve, returned: returned.promise };
}

Deno.test("Queue.close puts an item back at Dask's scheduler, and keeps the queue for it", async () => {
  const { queue, received, failure, arrive } = await itemOnItsWay();
  void queue.close();
  arrive(7);
  await queue.close();
  assertEquals(received, ["queue_qsize", "queue_get", "queue_put", "queue_qsize"]);
  await failure;
});

Deno.test("Queue.get puts back an item that Dask's scheduler sends very late", async () => {
  const { clock, received, failure, arrive, returned } = await itemOnItsWay();
  clock.expire();
  arrive(7);
  assertEquals([(await failure).name, received.at(-1)], ["TimeoutError", "queue_put"]);
  assertEquals(await returned, 7);
});

Deno.test("Queue.get puts back a Python item that Queue.put would refuse", async () => {
  const { queue, received, failure, arrive, returned } = await itemOnItsWay();
  const closing = queue.close();
  arrive(new Set([1]));
  await Promise.all([closing, failure]);
  assertEquals(received.includes("queue_put"), true);
  assertEquals(await returned, new Set([1]));
});

Deno.test("Queue.get holds back later requests only after an aborted wait", async () => {
  const sent: string[] = [];
  for (const isAborted of [false, true]) {
    const abort = new AbortController();
    const ask = () => {
      if (isAborted) abort.abort();
      return Promise.reject(new Error("no item"));
    };
    const [send, sendAhead] = ["send", "sendAhead"].map((name) => () => sent.push(name));
    const queue = new Queue(
      { scheduler: { ask, send, sendAhead }, platform: systemPlatform } as unknown as SharedHost,
      "q",
    );
    await assertRejects(() => queue.get({ signal: abort.signal }));
  }
  assertEquals(sent, ["send", "sendAhead"]);
});

Deno.test("Queue.close waits until a get has claimed the Future that it received", async () => {
  const sent: string[] = [];
  const [acknowledged, committed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const send = ({ op }: { op: string }) => sent.push(op);
  const host = {
    scheduler: {
      ask: () => Promise.resolve({ type: "Future", value: "x" }),
      send,
      sendAhead: send,
      sendDurably: () => (acknowledged.resolve(), committed.promise),
    },
    tasks: { desire: () => {}, future: () => {} },
    platform: systemPlatform,
  };
  const queue = new Queue(host as unknown as SharedHost, "q");
  const getting = queue.get();
  await acknowledged.promise;
  const closing = queue.close();
  committed.resolve();
  await Promise.all([getting, closing]);
  assertEquals(sent, ["queue-future-release", "queue_release"]);
});
