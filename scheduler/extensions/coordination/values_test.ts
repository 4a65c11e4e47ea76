import { assert, assertEquals } from "@std/assert";
import { Fifo } from "../../../internal/collections/fifo.ts";
import type { Address, ClientId } from "../../../protocol/messages/types/field_validators.ts";
import { EnumMember } from "../../../protocol/msgpack/serialized.ts";
import { A, ALICE, B, BOB } from "../../../tests/support/scheduler/scheduler_fixture.ts";
import { ExtensionFixture } from "../../../tests/support/scheduler/extension_fixture.ts";

const name = "v";

Deno.test("Variables returns its value to readers, including those that were already waiting", () => {
  const fixture = new ExtensionFixture();
  const early = fixture.ask("variable_get", { name, client: BOB, timeout: null });
  const hasty = fixture.ask("variable_get", { name, client: BOB, timeout: 1 });
  fixture.pass(1);
  assertEquals(fixture.answers.get(hasty), "TimeoutError: ");
  fixture.ask("variable_set", { name, data: { a: 1 } });
  assertEquals(fixture.answers.get(early), { type: "msgpack", value: { a: 1 } });
  assertEquals(fixture.answer("variable_get", { name, client: BOB }), { type: "msgpack", value: { a: 1 } });
});

Deno.test("Variables keeps a task alive until its reader claims it or leaves", () => {
  const fixture = new ExtensionFixture();
  fixture.compute("x", "y");
  fixture.ask("variable_set", { name, key: "x" });
  fixture.send(ALICE, { op: "client-releases-keys", keys: ["x", "y"] });
  assertEquals([fixture.wanters("x"), fixture.wanters("y")], [["variable-v"], []]);
  const read = fixture.answer("variable_get", { name, client: BOB }) as { token: string; state: string };
  assertEquals(read.state, "memory");
  fixture.ask("variable_get", { name, client: ALICE }); // and never claims it
  fixture.ask("variable_set", { name, data: 1 });
  assertEquals(fixture.wanters("x"), ["variable-v"], "two readers have not taken it yet");
  fixture.send(BOB, { op: "variable-future-received-confirm", name, key: "x", token: read.token });
  assertEquals(fixture.wanters("x"), ["variable-v", BOB]);
  fixture.handle({ op: "remove-client", client: ALICE });
  assertEquals(fixture.wanters("x"), [BOB]);
});

Deno.test("Variables keeps a task for its reader also if the variable is deleted meanwhile", () => {
  const fixture = new ExtensionFixture();
  fixture.compute("x");
  fixture.ask("variable_set", { name, key: "x" });
  fixture.send(ALICE, { op: "client-releases-keys", keys: ["x"] });
  const { token } = fixture.answer("variable_get", { name, client: BOB }) as { token: string };
  fixture.send(ALICE, { op: "variable_delete", name });
  fixture.send(BOB, { op: "variable-future-received-confirm", name, key: "x", token });
  assertEquals(fixture.wanters("x"), [BOB]);
  assertEquals([...fixture.machine.clients.keys()], [ALICE, BOB]);
});

Deno.test("Variables keeps no task for a reader that cancelled, whichever message arrives first", () => {
  const fixture = new ExtensionFixture();
  const get = (token: string) => fixture.ask("variable_get", { name, client: BOB, token, timeout: null });
  const ended = (token: string) => fixture.send(BOB, { op: "variable-get-ended", name, token });
  fixture.compute("x");
  get("waiting");
  ended("waiting");
  fixture.ask("variable_set", { name, key: "x" });
  ended("overtaken");
  get("overtaken");
  get("answered");
  fixture.send(ALICE, { op: "variable_delete", name });
  assertEquals(fixture.wanters("x"), [ALICE, "variable-v"]);
  ended("answered");
  assertEquals(fixture.wanters("x"), [ALICE]);
});

Deno.test("Variables waits for a task whose graph comes later", () => {
  const fixture = new ExtensionFixture();
  const set = fixture.ask("variable_set", { name, key: "x", timeout: "30 s" });
  const never = fixture.ask("variable_set", { name, key: "never", timeout: 1 });
  fixture.pass(1);
  assertEquals(fixture.answers.get(never), "TimeoutError: Task never unknown to scheduler.");
  assertEquals(fixture.answers.has(set), false);
  fixture.compute("x");
  assertEquals(fixture.answers.get(set), null);
  assertEquals(fixture.wanters("x"), [ALICE, "variable-v"]);
  fixture.send(ALICE, { op: "variable_delete", name });
  assertEquals(fixture.wanters("x"), [ALICE]);
  assertEquals(fixture.machine.extensions.awaitedKeys.size, 0);
});

Deno.test("Queues returns items in order, and blocks get when empty and put when full", () => {
  const fixture = new ExtensionFixture();
  const put = (data: unknown, timeout: number | null = null) =>
    fixture.ask("queue_put", { name, data, timeout });
  const get = (more = {}) => fixture.ask("queue_get", { name, timeout: null, ...more });
  const values = (ask: number) => fixture.answers.get(ask) as { value: unknown } | undefined;
  assertEquals(fixture.answers.get(put(1)), "KeyError: v");
  fixture.ask("queue_create", { name, maxsize: 2 });
  const first = get();
  put(1);
  assertEquals(values(first)?.value, 1);
  put(2);
  put(3);
  const waits = put(4);
  const hasty = put(5, 1);
  assertEquals([fixture.answer("queue_qsize", { name }), fixture.answers.has(waits)], [2, false]);
  fixture.pass(1);
  assertEquals(fixture.answers.get(hasty), "TimeoutError: ");
  assertEquals(values(get())?.value, 2);
  assertEquals(fixture.answers.get(waits), null);
  const several = get({ batch: 3 });
  assertEquals(fixture.answers.has(several), false);
  put(6);
  assertEquals((fixture.answers.get(several) as { value: unknown }[]).map(({ value }) => value), [3, 4, 6]);
  put(7);
  assertEquals((fixture.answer("queue_get", { name, batch: true }) as unknown[]).length, 1);
});

Deno.test("Queues keeps its tasks alive until they are taken out, also without a handle", () => {
  const fixture = new ExtensionFixture();
  fixture.compute("x", "y");
  for (let i = 0; i < 2; i++) fixture.ask("queue_create", { name });
  for (const key of ["x", "x", "y"]) fixture.ask("queue_put", { name, key });
  fixture.send(ALICE, { op: "client-releases-keys", keys: ["x", "y"] });
  fixture.ask("queue_get", { name });
  fixture.send(BOB, { op: "queue-future-release", name, key: "x" });
  assertEquals(fixture.wanters("x"), ["queue-v", BOB], "it is in the queue once more");
  const waiting = fixture.ask("queue_get", { name, batch: 3 });
  fixture.send(ALICE, { op: "queue_release", name });
  assertEquals(fixture.wanters("y"), ["queue-v"]);
  fixture.send(BOB, { op: "queue_release", name });
  assertEquals(fixture.answers.get(waiting), "RuntimeError: Queue v was closed");
  assertEquals((fixture.answer("queue_get", { name, batch: true }) as unknown[]).length, 2);
  fixture.send(BOB, { op: "queue-future-release", name, key: "x" });
  assertEquals([fixture.wanters("x"), fixture.wanters("y")], [[BOB], ["queue-v"]]);
  fixture.send(BOB, { op: "queue-future-release", name, key: "y" });
  assertEquals([fixture.wanters("y"), fixture.answer("queue_qsize", { name })], [[BOB], "KeyError: v"]);
});

Deno.test("Queues keeps items and pending puts for the next handle, and deletes only an empty queue", () => {
  const fixture = new ExtensionFixture();
  const close = () => fixture.send(ALICE, { op: "queue_release", name });
  fixture.ask("queue_create", { name, maxsize: 1 });
  const puts = [1, 2].map((data) => fixture.ask("queue_put", { name, data }));
  close();
  close(); // Python's `Queue.close` is not idempotent
  fixture.ask("queue_create", { name });
  const items = fixture.answer("queue_get", { name, batch: 2 }) as { value: number }[];
  assertEquals(items.map(({ value }) => value), [1, 2]);
  assertEquals(puts.map((ask) => fixture.answers.get(ask)), [null, null]);
  assertEquals(fixture.answer("queue_qsize", { name }), 0);
  close();
  assertEquals(fixture.answer("queue_qsize", { name }), "KeyError: v");
});

Deno.test("Queues releases a task that nobody claimed when its empty queue is closed", () => {
  const fixture = new ExtensionFixture();
  fixture.compute("x");
  fixture.ask("queue_create", { name });
  fixture.ask("queue_put", { name, key: "x" });
  fixture.ask("queue_get", { name });
  fixture.send(ALICE, { op: "queue_release", name });
  assertEquals([fixture.wanters("x"), fixture.answer("queue_qsize", { name })], [[ALICE], "KeyError: v"]);
});

Deno.test("Queues keeps a queue without handles until its last item is acknowledged", () => {
  const fixture = new ExtensionFixture();
  const size = () => fixture.answer("queue_qsize", { name });
  fixture.ask("queue_create", { name });
  fixture.ask("queue_put", { name, data: 1 });
  fixture.ask("queue_get", { name, token: `${BOB}/1` });
  fixture.send(BOB, { op: "queue_release", name });
  fixture.handle({ op: "remove-client", client: BOB });
  assertEquals(size(), 1);
  fixture.ask("queue_get", { name, token: `${ALICE}/1` });
  assertEquals(size(), 0);
  fixture.send(ALICE, { op: "queue-get-ended", name, token: `${ALICE}/1`, got: true });
  assertEquals(size(), "KeyError: v");
});

Deno.test("Queues requeues undelivered items in their original order", () => {
  const fixture = new ExtensionFixture();
  fixture.ask("queue_create", { name });
  const get = (token?: string) => fixture.ask("queue_get", { name, ...token !== undefined && { token } });
  const ended = (token: string, got: boolean) =>
    fixture.send(ALICE, { op: "queue-get-ended", name, token, got });
  const values = (...asks: number[]) =>
    asks.map((ask) => (fixture.answers.get(ask) as { readonly value?: unknown } | undefined)?.value);
  for (const data of [1, 2, 3, 4, 5]) fixture.ask("queue_put", { name, data });
  for (const token of [`${ALICE}/a`, `${ALICE}/b`, `${ALICE}/c`, `${BOB}/d`]) get(token);
  ended(`${ALICE}/b`, true);
  ended(`${ALICE}/b`, false); // sent twice
  ended(`${ALICE}/a`, false);
  ended(`${ALICE}/c`, false);
  fixture.handle({ op: "remove-client", client: BOB });
  assertEquals(values(get(), get(), get(), get()), [1, 3, 4, 5]);
});

Deno.test("Queues requeues an item without scanning the items requeued earlier", () => {
  const fixture = new ExtensionFixture();
  fixture.ask("queue_create", { name });
  const numbers = Array.from({ length: 1000 }, (_, i) => i);
  for (const data of [...numbers, "fresh"]) fixture.ask("queue_put", { name, data });
  for (const i of numbers) fixture.ask("queue_get", { name, token: `${ALICE}/${i}` });
  const { at } = Fifo.prototype;
  let looks = 0;
  Fifo.prototype.at = function (index) {
    looks++;
    return at.call(this, index);
  };
  try {
    for (const i of numbers) {
      fixture.send(ALICE, { op: "queue-get-ended", name, token: `${ALICE}/${7 * i % 1000}`, got: false });
    }
  } finally {
    Fifo.prototype.at = at;
  }
  assert(looks <= numbers.length, `${looks} looks`);
  const records = fixture.answer("queue_get", { name, batch: true }) as { readonly value: unknown }[];
  assertEquals(records.map(({ value }) => value), [...numbers, "fresh"]);
});

Deno.test("Queues gives no item to a request that was cancelled, or whose client has left", () => {
  const fixture = new ExtensionFixture();
  fixture.ask("queue_create", { name });
  const get = (token: string) => fixture.ask("queue_get", { name, token });
  const ended = (token: string) => fixture.send(ALICE, { op: "queue-get-ended", name, token, got: false });
  const waiting = get(`${ALICE}/a`);
  ended(`${ALICE}/a`);
  ended(`${ALICE}/b`); // overtakes its request
  const late = get(`${ALICE}/b`);
  const bobs = get(`${BOB}/c`);
  fixture.handle({ op: "remove-client", client: BOB });
  assertEquals([waiting, late, bobs].map((ask) => fixture.answers.get(ask)), [null, null, null]);
  fixture.ask("queue_put", { name, data: 5 });
  assertEquals(fixture.answer("queue_qsize", { name }), 1);
});

Deno.test("Queues releases a task whose put timed out", () => {
  const fixture = new ExtensionFixture();
  fixture.compute("x");
  fixture.ask("queue_create", { name, maxsize: 1 });
  fixture.ask("queue_put", { name, data: 1 });
  const late = fixture.ask("queue_put", { name, key: "x", timeout: 1 });
  fixture.pass(1);
  assertEquals(fixture.answers.get(late), "TimeoutError: ");
  assertEquals(fixture.wanters("x"), [ALICE]);
});

Deno.test("Datasets are published after their client's graphs have arrived", () => {
  const fixture = new ExtensionFixture();
  fixture.compute("x");
  const uid = Uint8Array.of(1);
  const put = { names: ["d"], keys: [["x"]], data: [Uint8Array.of(7)], override: false, client: ALICE, uid };
  const early = fixture.ask("publish_put", put);
  assertEquals([fixture.answers.has(early), fixture.answer("publish_list")], [false, []]);
  fixture.send(ALICE, { op: "publish_flush_batched_send", uid });
  assertEquals([fixture.answers.get(early), fixture.answer("publish_list")], [null, ["d"]]);
  assertEquals(fixture.answer("publish_get", { names: ["d", "e"] }), [
    { data: Uint8Array.of(7), keys: ["x"] },
    null,
  ]);
  fixture.send(ALICE, { op: "publish_flush_batched_send", uid }, { op: "client-releases-keys", keys: ["x"] });
  assertEquals(fixture.answer("publish_put", put), "KeyError: Dataset d already exists");
  fixture.send(ALICE, { op: "publish_flush_batched_send", uid });
  assertEquals(fixture.answer("publish_put", { ...put, override: true }), null);
  assertEquals(fixture.wanters("x"), ["published-d"]);
  const late = fixture.ask("publish_delete", { names: ["d"], client: ALICE, uid: "another" });
  fixture.handle({ op: "remove-client", client: ALICE });
  assertEquals(
    fixture.answers.get(late),
    `TimeoutError: Client ${ALICE} left before its dataset request could be completed`,
  );
  assertEquals(fixture.wanters("x"), ["published-d"]);
});

Deno.test("Datasets: clients of Dask 2025.4 wait with a separate request, and name one dataset at a time", () => {
  const fixture = new ExtensionFixture();
  fixture.compute("x");
  const uid = Uint8Array.of(1);
  const flush = { op: "publish_flush_batched_send", uid };
  const waiting = [1, 2].map(() => fixture.ask("publish_wait_flush", { uid }));
  assertEquals(waiting.map((ask) => fixture.answers.has(ask)), [false, false]);
  fixture.send(ALICE, flush);
  assertEquals(waiting.map((ask) => fixture.answers.get(ask)), [null, null]);
  for (const _ of [1, 2]) {
    assertEquals(fixture.answer("publish_wait_flush", { uid }), null, "one for each dataset");
  }
  const put = { name: "d", keys: ["x"], data: Uint8Array.of(7), override: false, client: ALICE };
  assertEquals(fixture.answer("publish_put", put), null);
  assertEquals(fixture.answer("publish_put", put), "KeyError: Dataset d already exists");
  assertEquals(fixture.answer("publish_get", { name: "d", client: ALICE }), {
    data: Uint8Array.of(7),
    keys: ["x"],
  });
  assertEquals(fixture.answer("publish_get", { name: "e", client: ALICE }), null);
  assertEquals(fixture.answer("publish_delete", { name: "d" }), null);
  assertEquals(fixture.answer("publish_list"), []);
});

Deno.test("Metadata is looked up by key path", () => {
  const fixture = new ExtensionFixture();
  fixture.ask("set_metadata", { keys: ["a", "b"], value: { c: 1 } });
  fixture.ask("set_metadata", { keys: ["a", "d"], value: [2] });
  const get = (keys: unknown[], more = {}) => fixture.answer("get_metadata", { keys, ...more });
  assertEquals([get(["a"]), get(["a", "b", "c"])], [{ b: { c: 1 }, d: [2] }, 1]);
  assertEquals([get(["x"]), get(["a", "x"], { default: 5 })], ["KeyError: x", 5]);
  assertEquals(
    get(["a", "d", "e"], { default: 5 }),
    "TypeError: Cannot look up e in a metadata value that is not a map",
    "as in Python",
  );
  assertEquals(get(["x"]), "KeyError: x");
  const none = new EnumMember("dask.typing", "NoDefault", "no_default");
  assertEquals(get(["x"], { default: none }), "KeyError: x");
});

Deno.test("Topics allows 100 subscriptions per client, read-only clients included", () => {
  const fixture = new ExtensionFixture();
  const sent = () => (fixture.reports.get(BOB) ?? []).filter(({ op }) => op === "event");
  const topics = Array.from({ length: 101 }, (_, i) => `t${i}`);
  fixture.send(BOB, ...topics.map((topic) => ({ op: "subscribe-topic", topic })));
  assertEquals(sent(), [
    {
      op: "event",
      topic: "t100",
      event: [1000, "Not subscribed: a client can subscribe to at most 100 topics"],
    },
  ]);
  fixture.send(BOB, { op: "unsubscribe-topic", topic: "t0" }, { op: "subscribe-topic", topic: "t100" });
  fixture.ask("log_event", { topic: ["t0", "t100"], msg: 1 });
  assertEquals(sent().length, 2);
  fixture.handle({ op: "remove-client", client: BOB });
  fixture.ask("log_event", { topic: "t100", msg: 2 });
  assertEquals(sent().length, 2);
});

Deno.test("Topics turns console forwarding on once per worker, and off when no subscriber is left", () => {
  const fixture = new ExtensionFixture();
  const sent = () => fixture.commands.splice(0).filter((line) => line.includes("tell-console")).length;
  fixture.send(BOB, { op: "subscribe-topic", topic: "console" });
  assertEquals(sent(), 2);
  fixture.send(ALICE, { op: "subscribe-topic", topic: "console" });
  fixture.compute("x");
  assertEquals(sent(), 0);
  fixture.send(BOB, { op: "unsubscribe-topic", topic: "console" });
  assertEquals(sent(), 0);
  fixture.handle({ op: "remove-client", client: ALICE });
  assertEquals(sent(), 2);
});

Deno.test("Metadata under a task's key is deleted with the task", () => {
  const fixture = new ExtensionFixture();
  fixture.compute("x-1");
  fixture.ask("set_metadata", { keys: ["x-1"], value: 1 });
  fixture.ask("set_metadata", { keys: ["x-1", "a"], value: 2 });
  assertEquals(fixture.answer("get_metadata", { keys: ["x-1"] }), { a: 2 });
  fixture.send(ALICE, { op: "client-releases-keys", keys: ["x-1"], client: ALICE });
  assertEquals(fixture.answer("get_metadata", { keys: ["x-1"] }), "KeyError: x-1");
  assertEquals(fixture.machine.extensions.watched.size, 0);
});

Deno.test("Datasets answers a request, however many flush ids have overtaken it", () => {
  const fixture = new ExtensionFixture();
  const uids = Array.from({ length: 2000 }, (_, i) => new TextEncoder().encode(`id-${i}`));
  fixture.send(ALICE, ...uids.map((uid) => ({ op: "publish_flush_batched_send", uid })));
  const answers = uids.map((uid) => fixture.answer("publish_delete", { names: [name], client: ALICE, uid }));
  assertEquals(new Set(answers), new Set([null]));
  const again = [uids[0], uids.at(-1)].map((uid) => fixture.answer("publish_wait_flush", { uid }));
  assertEquals(again, [undefined, null], "of those that were used, only the latest are kept");
});

Deno.test("Topics stores events, and sends them to subscribers until they unsubscribe", () => {
  const fixture = new ExtensionFixture();
  const received = () => (fixture.reports.get(BOB) ?? []).filter(({ op }) => op === "event").length;
  fixture.send(BOB, { op: "subscribe-topic", topic: "t" });
  fixture.ask("log_event", { topic: ["t", "u"], msg: "one" });
  assertEquals([fixture.answer("events", { topic: "t" }), received()], [[[1000, "one"]], 1]);
  fixture.send(BOB, { op: "unsubscribe-topic", topic: "t" });
  for (let i = 0; i < 1001; i++) fixture.ask("log_event", { topic: "t", msg: i });
  const events = fixture.answer("events", { topic: "t" }) as [number, unknown][];
  assertEquals([events.length, events[0]?.[1], received()], [1000, 1, 1]);
  const all = fixture.answer("events") as Record<string, [number, Record<string, unknown>][]>;
  assertEquals(all["all"]?.map(([, { action }]) => action), [
    "add-client",
    "add-client",
    "add-worker",
    "add-worker",
  ]);
});

Deno.test("Deleting a dataset, queue or variable is not reported as a client leaving", () => {
  const fixture = new ExtensionFixture();
  fixture.compute("x");
  fixture.ask("log_event", { topic: "queue-v", msg: "of a program" });
  const before = structuredClone(fixture.answer("events"));
  const flushed = { client: ALICE, uid: "u" };
  fixture.send(ALICE, { op: "publish_flush_batched_send", uid: "u" });
  fixture.ask("publish_put", { names: [name], keys: [["x"]], data: [1], ...flushed });
  fixture.ask("variable_set", { name, key: "x" });
  fixture.ask("queue_create", { name });
  fixture.ask("queue_put", { name, key: "x" });
  assertEquals(fixture.wanters("x").length, 4);
  fixture.ask("publish_delete", { names: [name], ...flushed });
  fixture.ask("queue_get", { name });
  fixture.send(ALICE, { op: "queue-future-release", name, key: "x" });
  fixture.send(ALICE, { op: "variable_delete", name }, { op: "queue_release", name });
  assertEquals([fixture.wanters("x"), fixture.answer("events")], [[ALICE], before]);
  fixture.pass(7200); // the topic of a client that left is forgotten by then
  assertEquals(fixture.answer("events", { topic: "queue-v" }), [[1000, "of a program"]]);
});

Deno.test("Topics limits the bytes that it stores, but still sends larger events to subscribers", () => {
  const fixture = new ExtensionFixture();
  const kept = (topic: string) => (fixture.answer("events", { topic }) as unknown[]).length;
  fixture.send(BOB, { op: "subscribe-topic", topic: "t" });
  for (let i = 0; i < 4; i++) fixture.ask("log_event", { topic: "t", msg: "x".repeat(2e6) });
  assertEquals(kept("t"), 2);
  fixture.ask("log_event", { topic: "t", msg: { deep: [new Uint8Array(6e6)] } });
  assertEquals([kept("t"), fixture.reports.get(BOB)?.length], [3, 5]);
  for (let i = 0; i < 30; i++) fixture.ask("log_event", { topic: `t${i}`, msg: new Uint8Array(4.9e6) });
  assertEquals(Array.from({ length: 30 }, (_, i) => kept(`t${i}`)), [
    ...Array<number>(10).fill(0),
    ...Array<number>(20).fill(1),
  ]);
});

Deno.test("Topics forgets the events of clients and workers some time after they left for good", () => {
  const fixture = new ExtensionFixture({ eventsCleanupDelay: 60 });
  const count = (topic: string) => (fixture.answer("events", { topic }) as unknown[]).length;
  const leave = (worker: Address) => fixture.handle({ op: "remove-worker", worker, stimulusId: "s" });
  leave(A);
  fixture.pass(10);
  leave(B);
  fixture.handle({ op: "remove-client", client: BOB });
  assertEquals([count(A), count(B), count(BOB)], [2, 2, 2]);
  fixture.addWorker(B);
  fixture.pass(49);
  assertEquals(count(A), 2);
  fixture.pass(1);
  assertEquals([count(A), count(B), count(BOB)], [0, 3, 2]);
  fixture.pass(10);
  assertEquals([count(B), count(BOB), count(ALICE)], [3, 0, 1], "who is back keeps them");
});

Deno.test("Topics keeps a quiet topic while departed clients' topics overflow the log", () => {
  const fixture = new ExtensionFixture();
  fixture.ask("log_event", { topic: "quiet", msg: 1 });
  const stimuli = Array.from({ length: 10_001 }, (_, i) => `client-${i}` as ClientId).flatMap((client) => [
    { op: "add-client", ask: -1, client } as const,
    { op: "remove-client", client } as const,
  ]);
  for (const stimulus of stimuli) fixture.handle(stimulus);
  const count = (topic: string) => (fixture.answer("events", { topic }) as unknown[]).length;
  assertEquals(["quiet", ALICE, "client-0", "client-10000"].map(count), [1, 1, 0, 2]);
});

Deno.test("Queues refuses a task that becomes known after the queue was closed", () => {
  const fixture = new ExtensionFixture();
  fixture.ask("queue_create", { name, maxsize: 0 });
  const ask = fixture.ask("queue_put", { name, key: "late", timeout: null });
  fixture.send(ALICE, { op: "queue_release", name });
  fixture.compute("late");
  assertEquals([fixture.answers.get(ask), fixture.machine.requests.size], ["KeyError: v", 0]);
});

Deno.test("Metadata refuses key paths that are deeper than a reply can be", () => {
  const fixture = new ExtensionFixture();
  const keys = Array.from({ length: 100_000 }, () => "a");
  assertEquals(
    fixture.answer("set_metadata", { keys, value: 1 }),
    "ValueError: A metadata key path can have at most 100 keys, not 100000",
  );
  assertEquals(fixture.answer("get_metadata", { keys: ["a"], default: "none" }), "none");
});

Deno.test("Variables releases a task whose only reader has left", () => {
  const fixture = new ExtensionFixture();
  fixture.compute("x");
  fixture.ask("variable_set", { name, key: "x" });
  fixture.ask("variable_get", { name, client: BOB });
  fixture.ask("variable_set", { name, data: 1 });
  fixture.send(ALICE, { op: "client-releases-keys", keys: ["x"] });
  assertEquals(fixture.wanters("x"), ["variable-v"]);
  fixture.handle({ op: "remove-client", client: BOB });
  assertEquals(fixture.machine.tasks.size, 0);
});

Deno.test("A queue can close although a subscribed client has the name of its pseudo-client", () => {
  const fixture = new ExtensionFixture();
  const client = "queue-v" as ClientId;
  fixture.handle({ op: "add-client", ask: 1000, client });
  fixture.send(client, { op: "subscribe-topic", topic: "t" });
  fixture.ask("queue_create", { name, maxsize: 0 });
  fixture.send(ALICE, { op: "queue_release", name });
  assertEquals(fixture.answer("log_event", { topic: "t", msg: 1 }), null);
});

Deno.test("Topics replays lost events at most once per reconnect", () => {
  const fixture = new ExtensionFixture();
  const received = () => (fixture.reports.get(BOB) ?? []).filter(({ op }) => op === "event").length;
  fixture.send(BOB, { op: "subscribe-topic", topic: "t" });
  for (let i = 0; i < 10; i++) fixture.ask("log_event", { topic: "t", msg: i });
  for (let i = 0; i < 5; i++) fixture.send(BOB, { op: "subscribe-topic", topic: "t", heard: -1_000_000 });
  assertEquals(received(), 10);
});

Deno.test("Queues keeps its item from a request that comes after its client has left", () => {
  const fixture = new ExtensionFixture();
  fixture.ask("queue_create", { name });
  fixture.ask("queue_put", { name, data: 1 });
  fixture.handle({ op: "remove-client", client: BOB });
  const answer = fixture.answer("queue_get", { name, token: `${BOB}/a` });
  assertEquals(fixture.answer("queue_qsize", { name }), 1);
  assertEquals(
    answer,
    `CancelledError: Client ${BOB} has disconnected from the scheduler: create a new client`,
  );
});

Deno.test("Queues limits the wait for an unknown task by `arrival`, and not the wait for room", () => {
  const fixture = new ExtensionFixture();
  fixture.compute("x");
  fixture.ask("queue_create", { name, maxsize: 1 });
  fixture.ask("queue_put", { name, data: 1 });
  const asks = ["x", "never"].map((key) => fixture.ask("queue_put", { name, key, arrival: 30 }));
  const answers = () => asks.map((ask) => fixture.answers.get(ask));
  fixture.pass(1000);
  assertEquals(answers(), [undefined, "TimeoutError: Task never unknown to scheduler."]);
  fixture.ask("queue_get", { name });
  assertEquals(answers()[0], null);
});

Deno.test("Variables keeps no task for a request that comes after its client has left", () => {
  const fixture = new ExtensionFixture();
  fixture.compute("x");
  fixture.ask("variable_set", { name, key: "x" });
  fixture.handle({ op: "remove-client", client: BOB });
  fixture.ask("variable_get", { name, client: BOB, token: `${BOB}/a` });
  fixture.send(ALICE, { op: "variable_delete", name });
  assertEquals(fixture.wanters("x"), [ALICE]);
});

Deno.test("Queues serves the requests behind a batch request when that one is cancelled", () => {
  const fixture = new ExtensionFixture();
  fixture.ask("queue_create", { name, maxsize: 0 });
  const [batch = -1, one = -1] = [2, false].map((batch) => fixture.ask("queue_get", { name, batch }));
  fixture.ask("queue_put", { name, data: 1 });
  fixture.handle({ op: "forget", ask: batch });
  assertEquals(fixture.answers.get(one), { type: "msgpack", value: 1 });
});

Deno.test("A client with the name of a variable's pseudo-client is not waited for after the variable is deleted", () => {
  const fixture = new ExtensionFixture();
  const [reader, namesake] = ["reader", `variable-${name}`] as [ClientId, ClientId];
  for (const [seconds, client] of [[1, reader], [2, namesake]] as const) {
    fixture.handle({
      op: "add-client",
      ask: -1,
      client,
      session: { proof: "", owner: null, host: "h", seconds },
    });
  }
  fixture.compute("x");
  fixture.ask("variable_set", { name, key: "x" });
  fixture.ask("variable_get", { name, client: reader });
  fixture.send(ALICE, { op: "variable_delete", name });
  fixture.handle(
    { op: "client-disconnected", client: reader },
    { op: "client-disconnected", client: namesake },
  );
  fixture.pass(2);
  assertEquals(fixture.machine.features.disconnectedClients.size, 0);
});
