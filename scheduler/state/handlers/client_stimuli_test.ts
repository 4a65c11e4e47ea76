import { assertEquals } from "@std/assert";
import type { ClientReport } from "../../../protocol/messages/streams/scheduler_to_client.ts";
import type { ClientId, Key } from "../../../protocol/messages/types/field_validators.ts";
import { canonicalKey } from "../../../protocol/msgpack/canonical_keys.ts";
import {
  A,
  ALICE,
  B,
  BOB,
  keys,
  SchedulerFixture,
} from "../../../tests/support/scheduler/scheduler_fixture.ts";
import { updateGraph } from "../../../tests/support/scheduler/scheduler_simulation.ts";

const desire = (...names: string[]) => ({ op: "client-desires-keys", keys: keys(...names) }) as const;
const release = (...names: string[]) => ({ op: "client-releases-keys", keys: keys(...names) }) as const;
const cancel = (names: readonly string[], force = false) =>
  ({ op: "cancel-keys", keys: keys(...names), force, reason: "enough", msg: "no more" }) as const;

function started(): SchedulerFixture {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A);
  return fixture;
}

/** What a client is told. */
function told(fixture: SchedulerFixture, client: ClientId): readonly ClientReport[] {
  return fixture.state.takeOutbox().toClient.get(client) ?? [];
}

Deno.test("A client that desires a key is sent its status, or told that it is unknown", () => {
  const fixture = started();
  fixture.client(ALICE, updateGraph([["done"], ["failed"], ["running"]]));
  fixture.finish("done");
  fixture.fail("failed");
  assertEquals(fixture.client(BOB, desire("done", "no", "failed", "running", "nor")), [
    "bob key-in-memory done",
    "bob cancelled-keys no: unknown key",
    "bob task-erred failed",
    "bob cancelled-keys nor: unknown key",
  ]);
  assertEquals([...fixture.state.clients.get(BOB)?.wantsWhat ?? []].map((ts) => ts.key), [
    ...keys("done", "failed", "running"),
  ]);
});

Deno.test("Asking for the status of a key does not make a client want it", () => {
  const fixture = started();
  fixture.client(ALICE, updateGraph([["x"]]));
  const ask = { op: "report-key", key: "x" as Key } as const;
  assertEquals(fixture.client(BOB, ask), []);
  fixture.finish("x");
  assertEquals(fixture.client(BOB, ask), ["bob key-in-memory x"]);
  assertEquals(fixture.state.clients.get(BOB)?.wantsWhat.size, 0);
  assertEquals(fixture.client(BOB, { ...ask, key: "no" as Key }), ["bob cancelled-keys no: unknown key"]);
});

Deno.test("A released key is kept as long as another client or a task needs it", () => {
  const fixture = started();
  fixture.client(ALICE, updateGraph([["x"], ["y", ["x"]]]));
  fixture.client(BOB, desire("x"));
  assertEquals(fixture.client(ALICE, release("x", "unknown")), []);
  assertEquals(fixture.client(BOB, release("y")), [], "it never wanted y");
  assertEquals(fixture.client(BOB, release("x")), []);
  assertEquals(fixture.stateOf("x"), "processing", "y needs it");
  fixture.finish("x");
  assertEquals(fixture.finish("y").includes(`${A} free-keys x`), true);
  assertEquals([fixture.stateOf("x"), fixture.stateOf("y")], ["released", "memory"]);
  assertEquals(fixture.client(ALICE, release("y")), [`${A} free-keys y`]);
  assertEquals(fixture.state.tasks.size, 0);
});

Deno.test("A released failed key is kept while its failed dependents are wanted", () => {
  const fixture = started();
  fixture.client(ALICE, updateGraph([["x"], ["y", ["x"]]]));
  fixture.fail("x");
  fixture.client(ALICE, release("x"));
  assertEquals([fixture.stateOf("x"), fixture.stateOf("y")], ["erred", "erred"]);
  fixture.client(ALICE, release("y"));
  assertEquals(fixture.state.tasks.size, 0);
});

Deno.test("A cancellation reaches the dependents of its keys, and every client that wanted one", () => {
  const fixture = started();
  fixture.client(ALICE, updateGraph([["x"], ["y", ["x"]], ["other"]]));
  fixture.client(BOB, desire("y"));
  fixture.client(ALICE, release("y"));
  fixture.state.handleClientMessage(ALICE, cancel(["x", "unknown"], true), fixture.now++);
  const { toClient } = fixture.state.takeOutbox();
  assertEquals(toClient.get(ALICE), [
    { op: "cancelled-keys", keys: keys("x"), reason: "enough", msg: "no more" },
  ]);
  assertEquals(toClient.get(BOB), [
    { op: "cancelled-keys", keys: keys("y"), reason: 'its input "x" was cancelled', msg: "enough: no more" },
  ]);
  assertEquals([...fixture.state.tasks.keys()], keys("other"));
});

Deno.test("A cancellation names an input as Python does", () => {
  const fixture = started();
  const key = canonicalKey(["x", 0]) as string;
  fixture.client(ALICE, updateGraph([[key], ["y", [key]]]));
  assertEquals(
    fixture.client(ALICE, cancel([key])).at(-1),
    `alice cancelled-keys y: its input "('x', 0)" was cancelled`,
  );
});

Deno.test("A cancellation cancels the dependents for its own client, but not for other clients", () => {
  const fixture = started();
  fixture.client(ALICE, updateGraph([["x"], ["between", ["x"]], ["end", ["between"]]]));
  fixture.client(ALICE, release("between"));
  fixture.client(BOB, desire("end"));
  fixture.state.handleClientMessage(ALICE, cancel(["x"]), fixture.now++);
  assertEquals(told(fixture, ALICE), [
    { op: "cancelled-keys", keys: keys("x"), reason: "enough", msg: "no more" },
    {
      op: "cancelled-keys",
      keys: keys("end"),
      reason: 'its input "x" was cancelled',
      msg: "enough: no more",
    },
  ]);
  assertEquals(told(fixture, BOB), []);
  assertEquals(["x", "between", "end"].map((key) => fixture.stateOf(key)), [
    "processing",
    "waiting",
    "waiting",
  ]);
  assertEquals(fixture.state.clients.get(ALICE)?.wantsWhat.size, 0);
});

Deno.test("Cancelling keys that are unknown, or wanted only by others, sends no report", () => {
  const fixture = started();
  fixture.client(ALICE, updateGraph([["x"]]));
  assertEquals(fixture.client(BOB, cancel(["x", "unknown"])), []);
  assertEquals(fixture.stateOf("x"), "processing");
});

Deno.test("A client's messages are acknowledged before their outcomes are reported", () => {
  const fixture = started();
  fixture.state.handle([{
    op: "client-messages",
    client: ALICE,
    messages: [
      { ...updateGraph([["x", ["gone"]]]), number: 1 },
      { ...updateGraph([["y", ["gone"]], ["z"]]), number: 2 },
    ],
  }], fixture.now++);
  const refusal = { op: "cancelled-keys", reason: "lost dependencies" } as const;
  assertEquals(told(fixture, ALICE), [
    { op: "heard", number: 1 },
    { ...refusal, keys: keys("x") },
    { op: "heard", number: 2 },
    { ...refusal, keys: keys("y") },
  ]);
  assertEquals(fixture.finish("z"), ["alice key-in-memory z"], "it knows already");
});

Deno.test("A cancellation is confirmed even if there is nothing to cancel", () => {
  const fixture = started();
  fixture.state.handleClientMessage(ALICE, { ...cancel(["unknown"]), number: 7 }, fixture.now++);
  assertEquals(told(fixture, ALICE), [{ op: "heard", number: 7 }]);
});

Deno.test("SchedulerState.retry starts with the tasks that caused the failures", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A);
  fixture.addWorker(B);
  fixture.client(ALICE, updateGraph([["a"], ["b"], ["c", ["a", "b"]], ["d", ["c"]]]));
  fixture.finish("a");
  fixture.fail("b");
  assertEquals(["a", "b", "c", "d"].map((key) => fixture.stateOf(key)), [
    "memory",
    "erred",
    "erred",
    "erred",
  ]);
  fixture.state.handle([{ op: "retry", ask: 99, keys: keys("d", "a", "unknown") }], fixture.now++);
  const answer = fixture.state.answers.get(99);
  assertEquals(answer?.op === "retry" && answer.keys.toSorted(), keys("b", "c", "d"));
  assertEquals(["b", "c", "d"].map((key) => fixture.stateOf(key)), ["processing", "waiting", "waiting"]);
  assertEquals(told(fixture, ALICE).map(({ op }) => op), ["task-retried", "task-retried", "task-retried"]);
  assertEquals(fixture.state.retry(keys("d"), fixture.now++), [], "it did not fail");
});

Deno.test("A client's message updates its last-seen time, and messages after close-client are ignored", () => {
  const fixture = started();
  fixture.state.handle([{
    op: "client-messages",
    client: ALICE,
    messages: [{ op: "heartbeat-client" }, { op: "close-client" }, updateGraph([["x"]])],
  }], 4000);
  assertEquals([fixture.state.view.clients.has(ALICE), fixture.state.tasks.size], [false, 0]);
  fixture.state.handleClientMessage(BOB, { op: "close-stream" }, 4001);
  assertEquals([fixture.state.view.clients.has(BOB), fixture.state.clients.get(BOB)?.lastSeen], [true, 4001]);
  fixture.client(BOB, updateGraph([["y"]]));
  assertEquals(fixture.state.view.tasks.story("y")[0]?.stimulusId.startsWith("update-graph-"), true);
});

Deno.test("A cancellation is acknowledged after all cancelled keys were reported", () => {
  const fixture = started();
  fixture.client(ALICE, updateGraph([["x"], ["y", ["x"]]]));
  fixture.state.handleClientMessage(ALICE, { ...cancel(["x"]), number: 7 }, fixture.now++);
  assertEquals(told(fixture, ALICE).map(({ op }) => op), ["cancelled-keys", "cancelled-keys", "heard"]);
});

Deno.test("Cancellations in a row walk the dependents once, though another client keeps them", () => {
  const fixture = new SchedulerFixture({ validate: false });
  const names = Array.from({ length: 50 }, (_, i) => `x${i}`);
  const chain = updateGraph(names.map((name, i) => [name, names.slice(Math.max(i - 1, 0), i)]));
  for (const client of [ALICE, BOB]) fixture.client(client, chain);
  const last = fixture.state.tasks.get("x49" as Key);
  const dependents = last?.dependents;
  let looks = 0;
  Object.defineProperty(last, "dependents", { get: () => (looks++, dependents) });
  const messages = names.map((name, i) => ({ ...cancel([name]), number: i + 1 }));
  fixture.state.handle([{ op: "client-messages", client: ALICE, messages }], fixture.now);
  assertEquals(looks, 1);
  assertEquals(told(fixture, ALICE), [
    { op: "cancelled-keys", keys: keys(...names), reason: "enough", msg: "no more", own: true },
    { op: "heard", number: 50 },
  ]);
  assertEquals(fixture.state.view.clients.wantedBy(BOB, Infinity), keys(...names));
});

Deno.test("Cancellations of one batch keep their own reasons, force, and place among other messages", () => {
  const fixture = new SchedulerFixture();
  const graph = updateGraph([["a"], ["b"], ["c"], ["d"], ["e"]]);
  for (const client of [ALICE, BOB]) fixture.client(client, graph);
  const messages = [
    { ...cancel(["a"]), reason: "first", msg: null },
    { ...cancel(["b"]), msg: null },
    cancel(["c"]),
    cancel(["d"], true),
    desire("a"),
    cancel(["a"], true),
  ];
  fixture.state.handle([{ op: "client-messages", client: ALICE, messages }], fixture.now);
  assertEquals(fixture.flush(), [
    "alice cancelled-keys a: first",
    ...["b", "c", "d", "a"].map((name) => `alice cancelled-keys ${name}: enough`),
    ...["d", "a"].map((name) => `bob cancelled-keys ${name}: enough`),
  ]);
  assertEquals(fixture.state.view.clients.wantedBy(ALICE, Infinity), keys("e"));
});
