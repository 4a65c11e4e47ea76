import { setImmediate } from "node:timers";
import { assertEquals } from "@std/assert";
import type { Comm } from "../../comm/core/comm.ts";
import { connectInproc, listenInproc } from "../../comm/core/inproc.ts";
import { Config } from "../../runtime/config/config.ts";
import type {
  Address,
  FunctionHash,
  Key,
  RawMessage,
} from "../../protocol/messages/types/field_validators.ts";
import { encodeMessage } from "../../protocol/framing/message.ts";
import { serializeValue } from "../../protocol/values/serialize.ts";
import { LogWatch } from "../../tests/support/logs.ts";
import { Client } from "../client.ts";
import { Session } from "./session.ts";

/** Accepted comms, indexed by their first request, which has already been read. */
function listenFor(...ops: readonly string[]): {
  readonly address: Address;
  readonly comms: readonly Promise<{ readonly comm: Comm; readonly request: RawMessage }>[];
  close(): Promise<void>;
} {
  const slots = ops.map(() => Promise.withResolvers<{ comm: Comm; request: RawMessage }>());
  const { listenAddress, close } = listenInproc("inproc://" as Address, async (comm) => {
    const request = await comm.read() as RawMessage;
    slots[ops.indexOf(String(request["op"]))]?.resolve({ comm, request });
  });
  return { address: listenAddress, comms: slots.map(({ promise }) => promise), close };
}

Deno.test("Session waits again for an inlined result that is lost while another is fetched", async () => {
  const scheduler = listenFor("register-client");
  const worker = listenFor("get_data");
  const opening = Session.open(scheduler.address, { config: new Config() });
  const registered = await scheduler.comms[0];
  const stream = registered?.comm ?? connectInproc(scheduler.address);
  await stream.write([{ op: "stream-start", warning: "", error: "" }]);
  const session = await opening;
  const body = { hash: "f" as FunctionHash, body: new Uint8Array() };
  const [first, second] = ["first", "second"].map((key) =>
    session.tasks.submit(body, [key as Key, new Uint8Array(), []], {})
  );
  if (first === undefined || second === undefined) throw new Error("Two tasks were submitted");
  await stream.read(); // the graph
  const inMemory = { op: "key-in-memory", key: "first", workers: [worker.address] };
  const [result] = serializeValue(1).frames;
  await stream.write([{ ...inMemory, result }, { ...inMemory, key: "second" }]);
  const fetching = session.tasks.fetch([first, second], undefined);
  const asked = await worker.comms[0];
  await stream.write([{ op: "lost-data", key: "first" }]);
  while (first.status !== "lost") await Promise.resolve();
  await asked?.comm.write({ status: "OK", data: { second: serializeValue(2) } });
  await new Promise((resolve) => setImmediate(resolve)); // in-process connections need only one turn
  await stream.write([{ ...inMemory, result }]);
  assertEquals(await fetching, [1, 2]);
  const closing = session.close();
  stream.abort();
  await closing;
  await scheduler.close();
  await worker.close();
});

Deno.test("Session logs the scheduler's warnings, and no other events", async () => {
  const scheduler = listenFor("register-client");
  const opening = Session.open(scheduler.address, { config: new Config() });
  const stream = (await scheduler.comms[0])?.comm ?? connectInproc(scheduler.address);
  await stream.write([{ op: "stream-start", warning: "", error: "" }]);
  const session = await opening;
  using log = new LogWatch();
  const event = (topic: string, msg: unknown) => ({ op: "event", topic, event: [1000, msg] });
  await stream.write([
    event("other", "no"),
    event("warn", { message: "no" }),
    event("warn", "There is no worker"),
  ]);
  await log.line(/There is no worker/);
  assertEquals(log.lines.length, 1);
  const closing = session.close();
  stream.abort();
  await closing;
  await scheduler.close();
});

Deno.test("Session immediately disposes of resources that are added after the scheduler was lost", async () => {
  const scheduler = listenFor("register-client");
  const opening = Session.open(scheduler.address, { config: new Config() });
  const registered = await scheduler.comms[0];
  await registered?.comm.write([{ op: "stream-start", warning: "", error: "" }]);
  const session = await opening;
  let disposed = 0;
  const resource = { [Symbol.dispose]: () => void disposed++ };
  session.lifecycle.own(resource);
  registered?.comm.abort();
  while (disposed === 0) await new Promise((resolve) => setImmediate(resolve));
  session.lifecycle.own(resource)(); // such as renewals of a lease that was granted on another connection
  assertEquals(disposed, 2);
  await session.close();
  await scheduler.close();
});

Deno.test("Session sends large plain arguments in a separate frame", async () => {
  const scheduler = listenFor("register-client");
  const opening = Client.connect(scheduler.address, { config: new Config() });
  const stream = (await scheduler.comms[0])?.comm ?? connectInproc(scheduler.address);
  await stream.write([{ op: "stream-start", warning: "", error: "" }]);
  const client = await opening;
  client.map((text: string) => text.length, ["a".repeat(100_000), "b".repeat(100_000), "c".repeat(2000)]);
  const frames = encodeMessage(await stream.read(), { compression: null });
  const closing = client.close({ cancel: true });
  stream.abort();
  await closing;
  await scheduler.close();
  assertEquals(frames.map(({ length }) => Math.floor(length / 100_000)), [0, 0, 1, 0, 1]);
});

Deno.test("Session also sends large plain arguments of run and of actors in a separate frame", async () => {
  const scheduler = listenFor("register-client", "broadcast");
  const worker = listenFor("actor_execute");
  const opening = Client.connect(scheduler.address, { config: new Config() });
  const stream = (await scheduler.comms[0])?.comm ?? connectInproc(scheduler.address);
  await stream.write([{ op: "stream-start", warning: "", error: "" }]);
  const client = await opening;
  const making = client.with({ key: "a" }).actor(() => ({ count: (text: string) => text.length }));
  await stream.read(); // the graph
  await stream.write([{ op: "key-in-memory", key: "a", workers: [worker.address] }]);
  const text = "a".repeat(100_000);
  const calls = Promise.allSettled([client.run((_: string) => 0, text), (await making).count(text)]);
  const asked = await Promise.all([scheduler.comms[1], worker.comms[0]]);
  const closing = client.close();
  stream.abort();
  await Promise.all([closing, calls]);
  await Promise.all([scheduler.close(), worker.close()]);
  for (const one of asked) {
    const frames = encodeMessage(one?.request, { compression: null });
    assertEquals(frames.map(({ length }) => Math.floor(length / 100_000)), [0, 0, 1]);
  }
});

Deno.test("Session retries registration under a new id, as the scheduler may not have seen the disconnect", async () => {
  const names = new Set<unknown>();
  const last = Promise.withResolvers<Comm>();
  const scheduler = listenInproc("inproc://" as Address, async (comm) => {
    const { client } = await comm.read() as RawMessage;
    const error = names.has(client) ? "it is connected" : "";
    if (names.add(client).size === 1 && error === "") return comm.abort();
    await comm.write([{ op: "stream-start", warning: "", error }]);
    last.resolve(comm);
  });
  const session = await Session.open(scheduler.listenAddress, { config: new Config() });
  assertEquals(session.scheduler.clientId, [...names][1]);
  const closing = session.close();
  (await last.promise).abort();
  await closing;
  await scheduler.close();
});
