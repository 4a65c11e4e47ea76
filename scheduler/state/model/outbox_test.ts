import { assertEquals } from "@std/assert";
import type { Address, ClientId, Key } from "../../../protocol/messages/types/field_validators.ts";
import { ClientState } from "./records/client_state.ts";
import { Outbox } from "./outbox.ts";
import { WorkerPool } from "./records/worker_pool.ts";
import { WorkerState } from "./records/worker_state.ts";

const pool = new WorkerPool("deno");
const worker = (address: string): WorkerState =>
  new WorkerState(
    { address: address as Address, status: "running", nthreads: 1, name: address, memory_limit: null },
    pool,
    0,
  );
const key = (name: string): Key => name as Key;

Deno.test("Outbox keeps the order of messages per recipient, and is empty after take", () => {
  const outbox = new Outbox();
  const [a, b] = [worker("tcp://h:1"), worker("tcp://h:2")];
  const close = { op: "close", reason: "r" } as const;
  outbox.sendToWorker(a, close);
  outbox.freeKey(b, key("x"), "s");
  outbox.freeKey(a, key("x"), "s");
  outbox.sendToWorker(b, close);
  const { toWorker, toClient } = outbox.take();
  const free = { op: "free-keys", keys: [key("x")], stimulus_id: "s" } as const;
  assertEquals(toWorker, [[a.address, [close, free]], [b.address, [free, close]]]);
  assertEquals(toClient, []);
  assertEquals(outbox.take().toWorker, []);
  outbox.sendToWorker(a, close);
  assertEquals(outbox.take().toWorker, [[a.address, [close]]]);
});

Deno.test("Outbox merges consecutive frees of one stimulus, and cancellations with one reason", () => {
  const outbox = new Outbox();
  const a = worker("tcp://h:1");
  const client = new ClientState("c" as ClientId, 0);
  for (const [name, stimulus] of [["x", "s"], ["y", "s"], ["z", "t"], ["w", "s"]] as const) {
    outbox.freeKey(a, key(name), stimulus);
  }
  outbox.sendToWorker(a, { op: "close", reason: "r" });
  outbox.freeKey(a, key("v"), "s");
  for (const [name, reason] of [["x", "r"], ["y", "r"], ["z", "q"], ["w", "r"]] as const) {
    outbox.cancelKey(client, key(name), reason);
  }
  outbox.sendToClient(client, { op: "lost-data", key: key("u") });
  outbox.cancelKey(client, key("v"), "r");
  const { toWorker, toClient } = outbox.take();
  const texts = ([to, messages]: readonly [string, readonly object[]]): unknown => [
    to,
    messages.map((one) => "keys" in one ? (one.keys as string[]).join() : "-").join(" "),
  ];
  assertEquals(toWorker.map(texts), [[a.address, "x,y z w - v"]]);
  assertEquals(toClient.map(texts), [[client.id, "x,y z w - v"]]);
});

Deno.test("Outbox puts messages to a removed peer before those to a new one with its address or name", () => {
  const outbox = new Outbox();
  const [old, young] = [worker("tcp://h:1"), worker("tcp://h:1")];
  const [left, joined] = [new ClientState("c" as ClientId, 0), new ClientState("c" as ClientId, 1)];
  outbox.sendToWorker(old, { op: "close", reason: "old" });
  outbox.sendToWorker(young, { op: "close", reason: "young" });
  outbox.cancelKey(left, key("x"), "old");
  outbox.cancelKey(joined, key("x"), "young");
  const { toWorker, toClient } = outbox.take();
  const reasons = ([to, messages]: readonly [string, readonly object[]]): unknown => [
    to,
    ...messages.map((one) => "reason" in one ? one.reason : ""),
  ];
  assertEquals(toWorker.map(reasons), [[old.address, "old"], [old.address, "young"]]);
  assertEquals(toClient.map(reasons), [[left.id, "old"], [left.id, "young"]]);
});
