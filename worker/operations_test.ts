import { assert, assertEquals, assertThrows } from "@std/assert";
import { call } from "../comm/rpc/send_recv.ts";
import { getDataInParts } from "../comm/rpc/gather_from_workers.ts";
import { serve } from "../comm/rpc/handlers.ts";
import { Server } from "../comm/rpc/server.ts";
import { WORKER_OPERATIONS } from "../protocol/messages/requests/worker_operations.ts";
import type { Address, Key } from "../protocol/messages/types/field_validators.ts";
import { MessageError } from "../protocol/messages/types/field_validators.ts";
import { deserializeValue, serializeValue } from "../protocol/values/serialize.ts";
import type { GetDataReply } from "../protocol/messages/requests/data_transfer.ts";
import type { Comm } from "../comm/core/comm.ts";
import { connect } from "../comm/core/connect.ts";
import { type ServedWorker, workerOperations } from "./operations.ts";
import { OutgoingTransfers } from "./driver/outgoing_transfers.ts";
import { LaterStore } from "../tests/support/worker/later_store.ts";
import { ManualClock } from "../tests/support/manual_clock.ts";
import { MemoryStore } from "./memory/memory_store.ts";
import type { Store } from "./memory/store.ts";

const FIELDS = { keys: ["x" as Key], who: null };
const GET = { op: "get_data", ...FIELDS } as const;

Deno.test("workerOperations: get_data serves others again when peers that never say OK are overdue", async () => {
  const store = new MemoryStore();
  store.set("x" as Key, serializeValue("value"));
  const clock = new ManualClock();
  await using server = new Server({
    name: "Worker",
    operations: serve(
      WORKER_OPERATIONS,
      workerOperations(store, () => undefined, () => ({ nbytes: {} }), 1, new OutgoingTransfers(clock)),
    ),
  });
  const { contactAddress } = await server.listen("tcp://127.0.0.1:0");
  await using stack = new AsyncDisposableStack();
  const dial = async () => {
    const comm = await connect(contactAddress, {});
    stack.defer(() => comm.abort());
    return comm;
  };
  const silent = [await dial(), await dial()]; // the limit is doubled on the same host
  for (const comm of silent) {
    await comm.write(GET);
    await comm.read();
  }
  const asker = await dial();
  assertEquals((await call(asker, WORKER_OPERATIONS.get_data, FIELDS)).status, "busy");
  assertEquals([...clock.timers.values()].every((milliseconds) => milliseconds >= 10_000), true);
  clock.expire();
  assertEquals((await call(asker, WORKER_OPERATIONS.get_data, FIELDS)).status, "OK");
  // A late confirmation does not free another peer's slot.
  for (const comm of silent) await comm.write("OK");
  for (const comm of silent) await call(comm, WORKER_OPERATIONS.ping, {});
  for (const comm of silent) {
    await comm.write(GET);
    await comm.read();
  }
  assertEquals((await call(await dial(), WORKER_OPERATIONS.get_data, FIELDS)).status, "busy");
});

Deno.test("workerOperations: get_data gives a large result to few workers at once, unless they are slow", async () => {
  const store = new MemoryStore();
  const sized = (nbytes: number) =>
    Object.defineProperty(serializeValue(new Uint8Array(9999)), "nbytes", { value: nbytes });
  for (const key of ["x", "y"]) store.set(key as Key, sized(2 ** 26));
  store.set("smaller" as Key, sized(2 ** 26 - 1));
  const clock = new ManualClock();
  const operations = workerOperations(
    store,
    () => undefined,
    () => ({ nbytes: {} }),
    50,
    new OutgoingTransfers(clock),
  );
  await using server = new Server({ name: "Worker", operations: serve(WORKER_OPERATIONS, operations) });
  const { contactAddress } = await server.listen("tcp://127.0.0.1:0");
  await using stack = new AsyncDisposableStack();
  const readers: Comm[] = [];
  /** Returns how many of five peers are served. They never confirm. */
  const served = async (key: string, who: string | null = "tcp://10.0.0.1:1") => {
    const before = readers.length;
    for (let i = 0; i < 5; i++) {
      const comm = await connect(contactAddress, {});
      stack.defer(() => comm.abort());
      await comm.write({ op: "get_data", keys: [key], who });
      if ((await comm.read() as GetDataReply).status === "OK") readers.push(comm);
    }
    return readers.length - before;
  };
  const finish = async (comm?: Comm) => {
    assert(comm !== undefined);
    await comm.write("OK");
    await call(comm, WORKER_OPERATIONS.ping, {});
  };
  assertEquals([await served("x"), await served("y"), await served("smaller")], [2, 2, 5]);
  assertEquals(await served("x", null), 5, "clients don't pass it on");
  await finish(readers[0]);
  assertEquals(await served("x"), 1);
  clock.expire();
  assertEquals(await served("x"), 2, "those that are overdue no longer count");
  await finish(readers[1]);
  assertEquals(await served("x"), 0, "nor do they free the place of another");
});

Deno.test("workerOperations: get_data reads nothing from disk for a worker that has to wait", async () => {
  const store = new LaterStore();
  store.set("x" as Key, serializeValue("value"));
  const transfers = new OutgoingTransfers(new ManualClock());
  for (const _ of [1, 2]) transfers.admit("x" as Key, 2 ** 26);
  const { get_data } = workerOperations(store, () => undefined, () => ({ nbytes: {} }), 50, transfers);
  const who = "tcp://10.0.0.1:1" as Address;
  const comm = { localAddress: who, peerAddress: who } as Comm;
  const reply = get_data({ ...GET, who }, comm, new AbortController().signal);
  assertEquals(store.waiting, 0);
  assertEquals(await reply, { status: "busy" });
});

Deno.test("workerOperations: get_data serves more peers at once if all transfers are small and from memory", async () => {
  async function served(store: Store, nbytes: number): Promise<number> {
    store.set("x" as Key, serializeValue(new Uint8Array(nbytes)));
    const transfers = new OutgoingTransfers(new ManualClock());
    const operations = workerOperations(store, () => undefined, () => ({ nbytes: {} }), 3, transfers);
    await using server = new Server({ name: "Worker", operations: serve(WORKER_OPERATIONS, operations) });
    const { contactAddress } = await server.listen("tcp://127.0.0.1:0");
    using stack = new DisposableStack();
    const busy = Promise.withResolvers<void>();
    for (let i = 0; i < 20; i++) {
      const comm = stack.adopt(await connect(contactAddress, {}), (comm) => comm.abort());
      await comm.write(GET);
      comm.read().then((reply) => (reply as GetDataReply).status === "busy" && busy.resolve(), () => {});
    }
    await busy.promise;
    const { count } = transfers;
    if (store instanceof LaterStore) store.read();
    return count;
  }
  assertEquals(await served(new MemoryStore(), 8), 18);
  assertEquals(await served(new MemoryStore(), 2 * 2 ** 20), 8);
  assertEquals(await served(new MemoryStore(), 4 * 2 ** 20), 6);
  assertEquals(await served(new LaterStore(), 8), 6);
});

Deno.test("workerOperations: update_data fails while the worker starts, and keeps nothing", () => {
  const taken: unknown[] = [];
  const { update_data: updateData } = workerOperations(new MemoryStore(), () => undefined, (data) => {
    taken.push(data);
    return { nbytes: {} };
  }, 1);
  const request = { op: "update_data", data: { x: serializeValue(1) } } as const;
  assertThrows(
    () => updateData(request, undefined as never, new AbortController().signal),
    MessageError,
    "still starting",
  );
  assertEquals(taken, []);
});

for (const [memoryLimit, nbytes] of [[null, 20e6], [1e12, 20e6], [500e6, 2e6]] as const) {
  Deno.test(`workerOperations: get_data bounds each disk read (limit: ${memoryLimit}), and peers ask for the rest`, async () => {
    const store = Object.assign(new MemoryStore(), {
      unread: (keys: readonly Key[]) => keys.length * nbytes,
    });
    const keys = ["a", "b", "c", "d", "e"] as Key[];
    for (const key of keys) store.set(key, serializeValue(key));
    const operations = serve(
      WORKER_OPERATIONS,
      workerOperations(store, () => ({ memoryLimit } as ServedWorker), () => ({ nbytes: {} }), 1),
    );
    await using server = new Server({ name: "Worker", operations });
    const { contactAddress } = await server.listen("tcp://127.0.0.1:0");
    const comm = await connect(contactAddress, {});
    await using _comm = { [Symbol.asyncDispose]: () => comm.close() };
    const asked: string[] = [];
    const reply = await getDataInParts(keys, (some) => {
      asked.push(some.join(""));
      return call(comm, WORKER_OPERATIONS.get_data, { keys: some, who: null });
    });
    assertEquals(asked, ["abcde", "ab", "cde", "c", "de"]);
    assertEquals(reply !== "busy" && [...reply.keys()], keys);
  });
}

Deno.test("workerOperations: get_data waits for spilled results, and holds them until the peer confirms", async () => {
  const store = new LaterStore();
  store.set("x" as Key, serializeValue("value"));
  const operations = serve(
    WORKER_OPERATIONS,
    workerOperations(
      store,
      () => undefined,
      () => ({ nbytes: {} }),
      1,
      new OutgoingTransfers(new ManualClock()),
    ),
  );
  await using server = new Server({ name: "Worker", operations });
  const { contactAddress } = await server.listen("tcp://127.0.0.1:0");
  await using stack = new AsyncDisposableStack();
  const comms = await Promise.all([1, 2, 3].map(async () => {
    const comm = await connect(contactAddress, {});
    stack.defer(() => comm.abort());
    return comm;
  }));
  const replies = comms.map((comm) => call(comm, WORKER_OPERATIONS.get_data, FIELDS));
  assertEquals((await Promise.race(replies)).status, "busy", "two may be served, and both are waited for");
  assertEquals([store.waiting, store.held], [2, 0]);
  store.read();
  const statuses = (await Promise.all(replies)).map(({ status }) => status);
  assertEquals(statuses.sort(), ["OK", "OK", "busy"]);
  for (const comm of comms) await call(comm, WORKER_OPERATIONS.ping, {});
  assertEquals(store.held, 0);
});

Deno.test("workerOperations: a peer that can't read a result asks for the next one on the same connection", async () => {
  const store = new MemoryStore();
  store.set("x" as Key, serializeValue("value"));
  const operations = workerOperations(store, () => undefined, () => ({ nbytes: {} }), 1);
  await using server = new Server({ name: "Worker", operations: serve(WORKER_OPERATIONS, operations) });
  const { contactAddress } = await server.listen("tcp://127.0.0.1:0");
  await using comm = await connect(contactAddress, {});
  await comm.write(GET);
  await comm.read(); // and no "OK", as Python's workers do then
  assertEquals((await call(comm, WORKER_OPERATIONS.get_data, FIELDS)).status, "OK");
  await call(comm, WORKER_OPERATIONS.ping, {});
});

Deno.test("workerOperations: get_data inlines small results for workers, up to a size limit", async () => {
  const values = { small: 1, bytes: Uint8Array.of(1), long: "x".repeat(2000), full: "x".repeat(1000) };
  const store = new MemoryStore();
  for (const [key, value] of Object.entries(values)) store.set(key as Key, serializeValue(value));
  const operations = serve(
    WORKER_OPERATIONS,
    workerOperations(store, () => undefined, () => ({ nbytes: {} }), 1),
  );
  await using server = new Server({ name: "Worker", operations });
  const { contactAddress } = await server.listen("tcp://127.0.0.1:0");
  await using comm = await connect(contactAddress, {});
  const ask = async (keys: readonly string[], who: Address | null = contactAddress) => {
    const reply = await call(comm, WORKER_OPERATIONS.get_data, { keys: keys as Key[], who });
    assert(reply.status === "OK");
    return reply;
  };
  const keys = ["absent", "bytes", "small", "long", "full"] as Key[];
  const { inline, data } = await ask(keys);
  assertEquals(inline?.map((frame) => frame !== null), [false, true, true, false, true]);
  assertEquals(Object.keys(data), ["long"]);
  const results = await getDataInParts(keys, ask);
  assert(results !== "busy");
  assertEquals(
    Object.fromEntries([...results].map(([key, value]) => [key, deserializeValue(value)])),
    values,
  );
  assertEquals((await ask(keys, null)).inline, undefined, "a client gets payloads");
  const again = await ask(new Array(5000).fill("full"));
  assertEquals(again.inline?.filter((frame) => frame !== null).length, Math.floor(2 ** 20 / 1003));
});

Deno.test("workerOperations: update_data keeps values at once, and answers when the disk has caught up", async () => {
  const events: string[] = [];
  const catchUp = (nbytes: number) =>
    new Promise((resolve) => setTimeout(resolve)).then(() => void events.push(`wrote ${nbytes}`));
  const store = Object.assign(new MemoryStore(), { catchUp });
  const { update_data: updateData } = workerOperations(store, () => ({}) as never, () => {
    events.push("kept");
    return { nbytes: { x: 100 }, frees: 0 };
  }, 1);
  const request = { op: "update_data", data: { x: serializeValue(new Uint8Array(100)) } } as const;
  await updateData(request as never, { peerInfo: {} } as never, new AbortController().signal);
  assertEquals(events, ["kept", "wrote 100"]);
});
