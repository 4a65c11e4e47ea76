import { assertEquals, assertNotStrictEquals, assertStrictEquals, assertThrows } from "@std/assert";
import type { ClientStreamMessage, TaskRow } from "../../protocol/messages/streams/client_to_scheduler.ts";
import type { ClientReport } from "../../protocol/messages/streams/scheduler_to_client.ts";
import type { Address, ClientId, FunctionHash, Key } from "../../protocol/messages/types/field_validators.ts";
import { AssertionError } from "../../internal/assert.ts";
import { ClientState } from "./client_state.ts";
import type { ClientEffects } from "./effects.ts";
import type { KeyState } from "./key_state.ts";
import type { ClientStimulus, FunctionBody } from "./stimulus.ts";

const INC: FunctionBody = { hash: "aa" as FunctionHash, body: new Uint8Array([1]) };
const ADD: FunctionBody = { hash: "bb" as FunctionHash, body: new Uint8Array([2]) };
const WORKER = "tls://127.0.0.1:1" as Address;
const CLIENT = "client" as ClientId;
const NO_ANNOTATIONS = {};
const HEARTBEAT = 5;

/** A machine with a stopped clock. */
class Client {
  readonly state = new ClientState({ client: CLIENT, heartbeat: HEARTBEAT, now: 0, validate: true });
  now = 0;
  #last = 0;

  do(...stimuli: ClientStimulus[]): ClientEffects {
    const effects = this.state.handle(stimuli, this.now);
    this.#last = effects.last;
    return effects;
  }

  /** Reports of a scheduler that has handled all messages. */
  told(...reports: ClientReport[]): ClientEffects {
    return this.do({ op: "heard", number: this.#last }, ...reports);
  }

  submit(fn: FunctionBody, key: string, annotations = NO_ANNOTATIONS, ...inputs: KeyState[]): KeyState {
    return wantedBy(this.do({ op: "submit", fn, row: row(key), annotations, inputs }));
  }

  release(...keyRefs: KeyState[]): ClientEffects {
    return this.do({ op: "release", keyRefs });
  }

  cancel(...keyRefs: KeyState[]): ClientEffects {
    return this.do({ op: "cancel", keyRefs, force: false, reason: "enough" });
  }

  flush(): readonly ClientStreamMessage[] {
    return this.do({ op: "flush" }).messages;
  }

  flushed(): string[] {
    return this.flush().map((message) => message.op);
  }

  /** Returns the messages of the next heartbeat. */
  beat(): readonly ClientStreamMessage[] {
    this.now += HEARTBEAT;
    return this.do({ op: "tick" }, { op: "flush" }).messages;
  }
}

function wantedBy({ wanted }: ClientEffects): KeyState {
  if (wanted === undefined) throw new TypeError("Nothing new is wanted");
  return wanted;
}

function row(key: string): TaskRow {
  return [key as Key, new Uint8Array([0x90]), []];
}

function bodiesIn([message]: readonly ClientStreamMessage[]): unknown {
  return message?.op === "update-graph" ? message.functions : undefined;
}

Deno.test("ClientState sends the tasks of one turn as one graph, grouped by function, each body once", () => {
  const client = new Client();
  for (const key of ["a", "b"]) client.submit(INC, key);
  client.submit(ADD, "c");
  client.submit(INC, "d");
  assertEquals(client.flush(), [{
    op: "update-graph",
    groups: [
      { function: INC.hash, tasks: [row("a"), row("b")] },
      { function: ADD.hash, tasks: [row("c")] },
      { function: INC.hash, tasks: [row("d")] },
    ],
    functions: [[INC.hash, INC.body], [ADD.hash, ADD.body]],
    annotations: NO_ANNOTATIONS,
    fifo_timeout: 0.1,
    number: 1,
  }]);
  client.submit(INC, "e");
  assertEquals(bodiesIn(client.flush()), []);
});

Deno.test("ClientState sends tasks with other annotations as another group, with equal ones as the same", () => {
  const client = new Client();
  client.submit(INC, "a", { priority: 1, workers: ["x"] });
  client.submit(INC, "b", { priority: 1, workers: ["x"] });
  client.submit(INC, "c", { priority: 1, workers: ["y"] });
  client.submit(INC, "d", { priority: 1 });
  client.submit(INC, "e", { priority: 1, retries: 2 });
  const graphs = client.flush();
  assertEquals(
    graphs.map((graph) => graph.op === "update-graph" ? graph.groups.map(({ tasks }) => tasks.length) : []),
    [[2, 1, 1, 1]],
  );
  const groupsSent = () => client.flush().flatMap((sent) => "groups" in sent ? sent.groups : []).length;
  client.submit(INC, "f", { workers: ["x"], allow_other_workers: true });
  client.submit(INC, "g", { workers: ["x"] });
  client.submit(INC, "h", {});
  client.submit(INC, "i", { priority: 2 });
  client.submit(INC, "j", { priority: 2 });
  assertEquals(groupsSent(), 4);
  client.submit(INC, "k", { workers: ["x", "y"] });
  client.submit(INC, "l", { workers: ["x", "z"] });
  client.submit(INC, "m", { workers: ["x"] });
  assertEquals(groupsSent(), 3);
});

Deno.test("ClientState sends nothing before the end of the turn, and requests a flush", () => {
  const client = new Client();
  const effects = client.do({ op: "submit", fn: INC, row: row("a"), annotations: NO_ANNOTATIONS });
  assertEquals([effects.messages, effects.isFlushDue], [[], true]);
  const flushed = client.do({ op: "flush" });
  assertEquals([flushed.messages.length, flushed.isFlushDue], [1, false]);
  assertEquals(client.flush(), []);
});

Deno.test("ClientState does not add tasks to a graph that another message follows", () => {
  const client = new Client();
  const a = client.submit(INC, "a");
  client.release(a);
  client.submit(INC, "b");
  assertEquals(client.flushed(), ["update-graph", "client-releases-keys", "update-graph"]);
});

Deno.test("ClientState releases the keys of one turn by one message", () => {
  const client = new Client();
  const [a, b, c] = [client.submit(INC, "a"), client.submit(INC, "b"), client.submit(INC, "c")];
  client.flush();
  client.release(a);
  client.release(b, c);
  assertEquals(client.flush(), [{ op: "client-releases-keys", keys: ["a", "b", "c"] as Key[] }]);
});

Deno.test("ClientState shares the state of a key and releases it with its last Future", () => {
  const client = new Client();
  const first = client.submit(INC, "a");
  const second = client.submit(INC, "a");
  assertStrictEquals(first, second);
  client.flush();
  client.release(first);
  assertEquals(client.flush(), []);
  assertEquals(client.release(second).ended, [first]);
  assertEquals(client.flush(), [{ op: "client-releases-keys", keys: ["a" as Key] }]);
  assertEquals(client.state.snapshot().keys, []);
});

Deno.test("ClientState releases unused functions at a heartbeat, and sends them again later", () => {
  const client = new Client();
  const a = client.submit(INC, "a");
  client.submit(ADD, "b");
  client.release(a);
  client.flush();
  assertEquals(client.beat(), [
    { op: "client-releases-functions", functions: [INC.hash] },
    { op: "heartbeat-client" },
  ]);
  assertEquals(client.state.snapshot().functions, new Map([[ADD.hash, 1]]));
  client.submit(INC, "c");
  assertEquals(bodiesIn(client.flush()), [[INC.hash, INC.body]]);
});

Deno.test("ClientState reports when its next heartbeat is due, and sends none before", () => {
  const client = new Client();
  assertEquals(client.do().nextDeadline, HEARTBEAT);
  client.now = HEARTBEAT - 1;
  assertEquals(client.do({ op: "tick" }, { op: "flush" }).messages, []);
  client.now = HEARTBEAT + 2; // late
  const effects = client.do({ op: "tick" }, { op: "flush" });
  assertEquals([effects.messages, effects.nextDeadline], [[{ op: "heartbeat-client" }], 2 * HEARTBEAT + 2]);
  client.do({ op: "disconnect", reason: "gone" });
  assertEquals(client.do({ op: "tick" }).nextDeadline, Infinity);
});

Deno.test("ClientState follows a task to its result, its loss and its end", () => {
  const client = new Client();
  const a = client.submit(INC, "a");
  const { ended } = client.told({
    op: "key-in-memory",
    key: a.key,
    workers: [WORKER],
    result: new Uint8Array([7]),
  });
  assertStrictEquals(ended[0], a);
  assertEquals([a.status, a.workers, a.result], ["finished", [WORKER], new Uint8Array([7])]);
  client.told({ op: "key-in-memory", key: a.key }); // Python's scheduler names no workers
  assertEquals([a.workers, a.result], [[WORKER], new Uint8Array([7])]);
  assertEquals(client.told({ op: "lost-data", key: a.key }).ended, []);
  assertEquals([a.status, a.workers, a.result, a.ended], ["lost", [], undefined, false]);
  const erred = client.told({ op: "task-erred", key: a.key, exception: "boom", traceback: null });
  assertEquals([a.status, a.exception, erred.ended.length], ["error", "boom", 1]);
  client.told({ op: "task-retried", key: a.key });
  assertEquals([a.status, a.exception], ["pending", undefined]);
});

Deno.test("ClientState requests a new report for a result that could not be fetched", () => {
  const client = new Client();
  const a = client.submit(INC, "a");
  client.told({ op: "key-in-memory", key: a.key, workers: [WORKER] });
  client.flush();
  client.do({ op: "lacking", keyRefs: [a] });
  assertEquals([a.status, a.workers], ["lost", []]);
  assertEquals(client.flush(), [{ op: "report-key", key: a.key }]);
});

Deno.test("ClientState requests no report for an unfetchable result that was released", () => {
  const client = new Client();
  const a = client.submit(INC, "a");
  client.told({ op: "key-in-memory", key: a.key, workers: [WORKER] });
  client.release(a);
  client.flush();
  client.do({ op: "lacking", keyRefs: [a] });
  assertEquals(client.flush(), []);
});

Deno.test("ClientState freezes an ended, released reference, even if its key has others", () => {
  const client = new Client();
  const a = client.submit(INC, "a");
  client.flush();
  const again = client.submit(INC, "a");
  client.flush();
  client.told({ op: "key-in-memory", key: a.key, workers: [WORKER] });
  client.release(a);
  client.told({ op: "lost-data", key: a.key });
  assertEquals([a.status, again.status], ["finished", "lost"]); // `a` receives no more updates
});

Deno.test("ClientState requests no report for an unfetchable result if a newer report has arrived", () => {
  const client = new Client();
  const a = client.submit(INC, "a");
  client.told({ op: "key-in-memory", key: a.key, workers: [WORKER] });
  client.flush();
  client.told({ op: "cancelled-keys", keys: [a.key], reason: "lost" });
  client.do({ op: "lacking", keyRefs: [a] });
  assertEquals([a.status, client.flush()], ["cancelled", []]);
});

Deno.test("ClientState ignores late reports about keys that are no longer wanted", () => {
  const client = new Client();
  const a = client.submit(INC, "a");
  client.release(a);
  client.told(
    { op: "key-in-memory", key: a.key, workers: [WORKER] },
    { op: "cancelled-keys", keys: [a.key] },
  );
  assertEquals([a.status, a.workers], ["cancelled", []]);
});

Deno.test("ClientState ends a cancelled task with the reason, and keeps it ended", () => {
  const client = new Client();
  const a = client.submit(INC, "a");
  client.told({ op: "cancelled-keys", keys: [a.key], reason: "lost dependencies", msg: "x" });
  assertEquals([a.status, a.reason], ["cancelled", "lost dependencies: x"]);
  client.told({ op: "key-in-memory", key: a.key, workers: [WORKER], result: new Uint8Array(1) });
  for (const op of ["lost-data", "task-retried"] as const) client.told({ op, key: a.key });
  assertEquals([a.status, a.result], ["cancelled", undefined]);
});

Deno.test("ClientState cancels what an unsendable message asked for, and nothing else", () => {
  const client = new Client();
  const old = client.submit(INC, "a");
  client.flush();
  client.told();
  const [again, b] = [client.submit(INC, "a"), client.submit(INC, "b")];
  const [message] = client.flush();
  if (message === undefined) throw new TypeError("Nothing was sent");
  const { ended } = client.do({ op: "unsendable", message, reason: "too large" });
  assertEquals(
    [old.status, again.status, b.status, b.reason],
    ["pending", "cancelled", "cancelled", "too large"],
  );
  assertEquals(ended, [again, b]);
  assertEquals(client.flush(), [
    { op: "client-releases-keys", keys: [b.key] },
    { op: "client-desires-keys", keys: [], number: 3 },
  ]);
});

Deno.test("ClientState cancels everything when the scheduler is gone", () => {
  const client = new Client();
  const a = client.submit(INC, "a");
  const effects = client.do({ op: "disconnect", reason: "gone" });
  assertEquals(
    [a.status, a.reason, effects.ended.length, effects.isFlushDue],
    ["cancelled", "gone", 1, false],
  );
  assertEquals(client.state.snapshot(), { keys: [], functions: new Map(), waiting: 0 });
});

Deno.test("ClientState cancels at once what is wanted after the scheduler is gone", () => {
  const client = new Client();
  client.do({ op: "disconnect", reason: "gone" });
  const states = [client.submit(INC, "a")];
  states.push(wantedBy(client.do({ op: "desire", key: "theirs" as Key })));
  states.push(wantedBy(client.do({ op: "announce", key: "data" as Key, workers: [WORKER], nbytes: 1 })));
  assertEquals(states.map(({ status, reason }) => [status, reason]), states.map(() => ["cancelled", "gone"]));
  client.release(...states);
  assertEquals([client.flush(), client.state.snapshot().keys], [[], []]);
});

Deno.test("ClientState cancels immediately, informs the scheduler, and can resubmit afterwards", () => {
  const client = new Client();
  const a = client.submit(INC, "a");
  client.flush();
  assertEquals(client.cancel(a, a).ended, []);
  assertEquals([a.status, a.reason], ["cancelled", "enough"]);
  const again = client.submit(INC, "a");
  assertNotStrictEquals(again, a);
  const messages = client.flush();
  assertEquals(messages.map(({ op }) => op), ["cancel-keys", "update-graph"]);
  assertEquals(messages.map((message) => "number" in message && message.number), [2, 3]);
  // Reports before the third message is acknowledged are about the first task.
  const { key } = a;
  client.do({ op: "heard", number: 1 }, { op: "key-in-memory", key, workers: [WORKER] });
  client.do({ op: "heard", number: 2 }, { op: "cancelled-keys", keys: [key], reason: "enough" });
  assertEquals(again.status, "pending");
  client.do({ op: "heard", number: 3 }, { op: "key-in-memory", key, workers: [WORKER] });
  assertEquals([again.status, a.status], ["finished", "cancelled"]);
  client.release(a);
  assertEquals([client.flush(), client.state.snapshot().keys.length], [[], 1]);
});

Deno.test("ClientState distinguishes reports about a released task from those about its resubmission", () => {
  const client = new Client();
  const a = client.submit(INC, "a");
  client.release(a);
  const again = client.submit(ADD, "a");
  client.flush();
  client.do(
    { op: "heard", number: 1 },
    { op: "key-in-memory", key: a.key, workers: [WORKER], result: new Uint8Array(1) },
    { op: "task-erred", key: a.key, exception: "boom", traceback: null },
    { op: "cancelled-keys", keys: [a.key], reason: "lost" },
  );
  assertEquals(again.status, "pending");
});

Deno.test("ClientState sends a known task again in each turn, and keeps what it knows of it", () => {
  const client = new Client();
  const a = client.submit(INC, "a");
  client.flush();
  client.told({ op: "key-in-memory", key: a.key, workers: [WORKER], result: new Uint8Array([7]) });
  const again = client.submit(INC, "a");
  assertStrictEquals(client.submit(INC, "a"), again);
  assertEquals([again.status, again.result], ["finished", new Uint8Array([7])]);
  const [graph, ...others] = client.flush();
  assertEquals(
    [graph?.op === "update-graph" && graph.groups, others],
    [[{ function: INC.hash, tasks: [row("a")] }], []],
  );
  client.release(a);
  client.release(again);
  assertEquals([client.flush(), client.state.snapshot().keys[0]?.futures], [[], 1]);
  client.release(again);
  assertEquals(client.flushed(), ["client-releases-keys"]);
});

Deno.test("ClientState cancels only the key references that the scheduler had acknowledged", () => {
  const client = new Client();
  const b = client.submit(INC, "b");
  client.flush();
  client.told({ op: "key-in-memory", key: b.key, workers: [WORKER] });
  const again = client.submit(INC, "b");
  client.flush();
  // Another client cancelled an input of "b" before the scheduler received the second request for "b".
  const { ended } = client.do({ op: "cancelled-keys", keys: [b.key], reason: "enough" });
  assertEquals([b.status, again.status, ended], ["cancelled", "pending", []]);
  client.told({ op: "key-in-memory", key: b.key, workers: [WORKER] });
  assertEquals([b.status, again.status], ["cancelled", "finished"]);
  client.release(b, again);
  assertEquals(client.flush(), [{ op: "client-releases-keys", keys: [b.key] }]);
});

Deno.test("ClientState releases a key that it requested again before the cancellation report arrived", () => {
  const client = new Client();
  const a = client.submit(INC, "a");
  client.flush();
  client.told();
  const again = client.submit(INC, "a");
  client.release(again);
  assertEquals(client.flushed(), ["update-graph"]);
  client.do({ op: "cancelled-keys", keys: [a.key], reason: "enough" });
  assertEquals(client.flush(), [{ op: "client-releases-keys", keys: [a.key] }]);
});

Deno.test("ClientState distrusts a task's known state while a cancellation is in flight", () => {
  const client = new Client();
  const [a, b] = [client.submit(INC, "a"), client.submit(INC, "b")];
  client.flush();
  client.told({ op: "task-erred", key: b.key, exception: "boom", traceback: null });
  client.cancel(a);
  assertEquals(client.submit(INC, "b").status, "pending"); // it may depend on "a", and start over
});

Deno.test("ClientState cancels the current task of a key, whichever of its references is named", () => {
  const client = new Client();
  const a = client.submit(INC, "a");
  client.cancel(a);
  const again = client.submit(INC, "a");
  client.flush();
  client.cancel(a);
  assertEquals([again.status, client.flushed()], ["cancelled", ["cancel-keys"]]);
});

Deno.test("ClientState immediately cancels a task with a cancelled input, and does not send it", () => {
  const client = new Client();
  const a = client.submit(INC, "a");
  client.cancel(a);
  client.flush();
  const b = client.submit(INC, "b", NO_ANNOTATIONS, a);
  assertEquals(
    [b.status, b.reason, client.flush()],
    ["cancelled", `it takes "a", which was cancelled: enough`, []],
  );
});

Deno.test("ClientState cancels a task whose input later turns out to be cancelled", () => {
  const client = new Client();
  const [a, b] = [client.submit(INC, "a"), client.submit(INC, "b")]; // "b" takes "a"
  client.flush();
  client.told({ op: "key-in-memory", key: b.key, workers: [WORKER] });
  client.cancel(a);
  const again = client.submit(INC, "b");
  const wrong = client.submit(INC, "c", NO_ANNOTATIONS, b);
  const right = client.submit(INC, "c", NO_ANNOTATIONS, again);
  const after = client.submit(INC, "d", NO_ANNOTATIONS, wrong);
  const apart = client.submit(INC, "e", NO_ANNOTATIONS, again);
  client.flush();
  client.do({ op: "cancelled-keys", keys: [a.key, b.key], reason: "enough" }, { op: "heard", number: 2 });
  assertEquals([b, again, wrong, right, after, apart].map(({ status }) => status), [
    "cancelled",
    "pending",
    "cancelled",
    "pending",
    "cancelled",
    "pending",
  ]);
  assertEquals(client.flush(), [{ op: "client-releases-keys", keys: [after.key] }]);
});

Deno.test("ClientState ends the waits for a cancelled task when the scheduler confirms it", () => {
  const client = new Client();
  const [a, b] = [client.submit(INC, "a"), client.submit(INC, "b")];
  client.flush();
  const first = client.cancel(a);
  const second = client.cancel(b);
  assertEquals([a.status, first.ended, first.acked < first.last], ["cancelled", [], true]);
  assertEquals(client.do({ op: "heard", number: first.last }).ended, [a]);
  assertEquals(client.do({ op: "heard", number: second.last }).ended, [b]);
});

Deno.test("ClientState without acknowledgements applies every report to the current task", () => {
  const state = new ClientState({
    client: CLIENT,
    heartbeat: HEARTBEAT,
    now: 0,
    sendsAcks: false,
    validate: true,
  });
  const key = "theirs" as Key;
  const keyRef = wantedBy(state.handle([{ op: "desire", key }], 0));
  assertEquals(state.handle([{ op: "flush" }], 0).messages, [
    { op: "client-desires-keys", keys: [key] },
    { op: "report-key", key: "theirs" as Key },
    { op: "heartbeat-client" },
  ]);
  state.handle([{ op: "key-in-memory", key }], 0);
  assertEquals(keyRef.status, "finished");
  // The report may be about an earlier request for the key, and the last request recreates the task.
  state.handle([{ op: "cancelled-keys", keys: [key] }], 0);
  const release = { op: "client-releases-keys" as const, keys: [key] };
  assertEquals(state.handle([{ op: "flush" }], 0).messages, [release]);
});

Deno.test("ClientState submits a key anew that the scheduler cancelled", () => {
  const client = new Client();
  const a = client.submit(INC, "a");
  client.flush();
  client.told({ op: "cancelled-keys", keys: [a.key], reason: "lost" });
  const again = client.submit(INC, "a");
  assertEquals([a.status, again.status], ["cancelled", "pending"]);
  assertEquals(client.flushed(), ["update-graph"]);
  client.release(a, again);
  client.beat();
  assertEquals(client.state.snapshot().functions.size, 0);
});

Deno.test("ClientState marks failed tasks as pending during a retry", () => {
  const client = new Client();
  const [a, b, c] = [client.submit(INC, "a"), client.submit(INC, "b"), client.submit(INC, "c")];
  client.flush();
  for (const { key } of [a, b]) client.told({ op: "task-erred", key, exception: "x", traceback: null });
  const { retrying } = client.do({ op: "retry", keyRefs: [a, b, c, a] });
  assertEquals(retrying.map((state) => state.key), [a.key, b.key]);
  assertEquals([a.status, b.status, c.status], ["pending", "pending", "pending"]);
  client.do({ op: "retry-answer", keyRefs: retrying, running: [a.key] });
  assertEquals(client.flush(), [{ op: "report-key", key: b.key }]);
});

Deno.test("ClientState references keys of other clients, and values that it scattered", () => {
  const client = new Client();
  const [theirs, mine] = ["theirs", "mine"] as Key[] as [Key, Key];
  const desired = wantedBy(client.do({ op: "desire", key: theirs }));
  assertStrictEquals(wantedBy(client.do({ op: "desire", key: theirs })), desired);
  assertEquals(client.flush(), [{ op: "client-desires-keys", keys: [theirs], number: 1 }]);
  client.do({ op: "announce", key: mine, workers: [WORKER], nbytes: 9 });
  const whoHas = { [mine]: [WORKER] } as Record<Key, Address[]>;
  const nbytes = { [mine]: 9 } as Record<Key, number>;
  assertEquals(client.flush(), [{ op: "update-data", who_has: whoHas, nbytes, client: CLIENT, number: 2 }]);
  client.release(desired, desired);
  assertEquals(client.flush(), [{ op: "client-releases-keys", keys: [theirs] }]);
});

Deno.test("ClientState accepts stimuli that went through JSON, as references are identified by number", () => {
  const client = new Client();
  const a = client.submit(INC, "a");
  client.flush();
  const { key, want } = a;
  const stimulus = JSON.parse(
    JSON.stringify({ op: "release", keyRefs: [{ key, want }] }),
  ) as ClientStimulus;
  client.do(stimulus);
  assertEquals(client.state.snapshot().keys, []);
});

Deno.test("ClientState throws if time goes backwards, or a stimulus names an unknown reference", () => {
  const client = new Client();
  client.now = 1;
  client.do();
  client.now = 0;
  assertThrows(() => client.do(), AssertionError, "went back");
  const a = new Client().submit(INC, "a");
  assertThrows(() => new Client().release(a), AssertionError, "never created");
});

Deno.test("A key that is submitted twice during a pending cancellation gets two messages", () => {
  const client = new Client();
  const first = client.submit(INC, "x");
  client.do({ op: "flush" });
  client.cancel(first);
  for (const fn of [INC, ADD]) client.submit(fn, "y"); // the first may be refused, and the second not
  client.submit(INC, "z");
  const graphs = client.do({ op: "flush" }).messages.filter(({ op }) => op === "update-graph");
  const keys = graphs.map((graph) =>
    "groups" in graph && graph.groups.flatMap(({ tasks }) => tasks.map(([key]) => key))
  );
  assertEquals<unknown>(keys, [["y"], ["y", "z"]]);
});

Deno.test("ClientState reports a change when a result is lost or moves, but not when it arrives", () => {
  const key = "a" as Key;
  const inMemory: ClientReport = { op: "key-in-memory", key, workers: [WORKER] };
  const changes: ((client: Client, a: KeyState) => ClientEffects)[] = [
    (client) => client.told({ ...inMemory, workers: [] }),
    (client) => client.told({ op: "lost-data", key }),
    (client) => client.told({ op: "task-retried", key }),
    (client) => client.told({ op: "task-erred", key, exception: "lost", traceback: null }),
    (client) => client.told({ op: "cancelled-keys", keys: [key], reason: "lost" }),
    (client, a) => client.cancel(a),
    (client, a) => client.do({ op: "lacking", keyRefs: [a] }),
    (client) => client.do({ op: "disconnect", reason: "closed" }),
  ];
  for (const change of changes) {
    const client = new Client();
    const a = client.submit(INC, key);
    client.flush();
    assertEquals(client.told(inMemory, inMemory).changed, []);
    assertEquals(change(client, a).changed.map(({ want }) => want), [a.want], String(change));
    assertEquals(client.do().changed, []);
  }
});

Deno.test("ClientState does not run a failed task again that was released", () => {
  const client = new Client();
  const a = client.submit(INC, "a");
  client.flush();
  client.told({ op: "task-erred", key: a.key, exception: "x", traceback: null });
  client.release(a);
  assertEquals(client.do({ op: "retry", keyRefs: [a] }).retrying, []);
});
