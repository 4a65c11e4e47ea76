import { assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import type { ClientId, Key } from "../../../../protocol/messages/types/field_validators.ts";
import {
  A,
  ALICE,
  B,
  BOB,
  keys,
  METRICS,
  SchedulerFixture,
} from "../../../../tests/support/scheduler/scheduler_fixture.ts";
import { updateGraph } from "../../../../tests/support/scheduler/scheduler_simulation.ts";
import { explain } from "../../../extensions/introspection/explain.ts";
import type { GraphAnnotations } from "../../../../protocol/messages/streams/client_to_scheduler.ts";

const CAROL = "carol" as ClientId;
const SESSION = { proof: "hash of a secret", owner: null, host: "10.0.0.9", seconds: 30 };

/** A scheduler with a third client, Carol, who can reconnect. */
class Fixture extends SchedulerFixture {
  constructor(nthreads: number) {
    super();
    this.addWorker(A, nthreads);
    this.state.handle(
      [{ op: "add-client", ask: this.state.nextAsk(), client: CAROL, session: SESSION }],
      this.now,
    );
  }

  submit(client: ClientId, names: string, annotations: GraphAnnotations = {}): string[] {
    return this.client(client, updateGraph(names.split(" ").map((name) => [name]), annotations));
  }

  disconnect(): string[] {
    this.state.handle([{ op: "client-disconnected", client: CAROL }], this.now++);
    return this.flush();
  }

  reconnect(): void {
    this.state.handle(
      [{ op: "resume-client", ask: this.state.nextAsk(), client: CAROL, ...SESSION }],
      this.now++,
    );
    this.flush();
  }

  /** Worker A gives back a task that it has not started. */
  giveBack(name: string): void {
    const run_id = this.state.tasks.get(name as Key)?.runId ?? -1;
    this.worker(A, { op: "reschedule", key: name as Key, run_id, stimulus_id: "recall" });
  }

  /** Keys of the tasks that workers have, including those that were sent ahead. */
  get sent(): string {
    this.flush();
    const sent = [...this.state.tasks.values()].filter((ts) => (ts.processingOn ?? ts.sentAheadTo) !== null);
    return sent.map(({ key }) => key).sort().join(" ");
  }

  why(name: string): string {
    return explain(this.state.machine, keys(name))[0]?.reason ?? "";
  }
}

Deno.test("holdBack stops a disconnected client's tasks, keeps its results, and resumes when it returns", () => {
  const f = new Fixture(1);
  f.submit(CAROL, "a b c d e");
  assertEquals(f.disconnect(), [`${A} recall-tasks a b`]);
  f.giveBack("b");
  f.finish("a", 8, 1);
  assertEquals([f.sent, f.stateOf("a"), f.state.machine.queuedCount], ["", "memory", 0]);
  assertStringIncludes(f.why("b"), "only disconnected clients need it");
  f.reconnect();
  assertEquals(f.sent, "b c");
});

Deno.test("holdBack recalls a chain that was sent ahead, including steps that no client wants itself", () => {
  const f = new Fixture(2);
  f.addWorker(B, 2);
  f.client(CAROL, updateGraph([["a"], ["b", ["a"]], ["c", ["b"]]]));
  f.client(CAROL, { op: "client-releases-keys", keys: keys("a", "b") });
  const worker = f.state.tasks.get("a" as Key)?.processingOn?.address ?? A;
  assertEquals([f.sent, f.disconnect()], ["a b c", [`${worker} recall-tasks c b a`]]);
  f.removeWorker(worker, true);
  assertEquals(f.sent, "");
  f.reconnect();
  assertEquals(f.sent, "a b c");
});

Deno.test("holdBack lets a task start while a connected client or fireAndForget needs it", () => {
  const f = new Fixture(4);
  f.submit(CAROL, "first shared input forgotten own", { limit: { concurrency: 1 } });
  f.client(CAROL, { op: "fire-and-forget", keys: keys("forgotten") });
  f.disconnect();
  f.finish("first");
  assertEquals(f.sent, "forgotten");
  f.finish("forgotten");
  assertEquals(f.sent, "");
  f.client(ALICE, { op: "client-desires-keys", keys: keys("shared") });
  assertEquals(f.sent, "shared");
  assertEquals(f.client(ALICE, { op: "client-releases-keys", keys: keys("shared") }), [
    `${A} recall-tasks shared`,
  ]);
  f.giveBack("shared");
  f.client(BOB, updateGraph([["total", ["input"]]]));
  assertEquals(f.sent, "input total");
  f.advance(30);
  assertEquals([f.stateOf("own"), f.stateOf("input")], ["unknown", "processing"]);
});

Deno.test("A concurrency limit frees its place when a task ends, is cancelled, or loses its worker", () => {
  const f = new Fixture(9);
  f.submit(ALICE, "a b c d e", { limit: { concurrency: 2 } });
  assertEquals([f.sent, f.why("c")], ["a b", "its limit allows 2 tasks at once, with 3 tasks waiting"]);
  f.fail("a");
  assertEquals(f.sent, "b c");
  f.client(ALICE, { op: "client-releases-keys", keys: keys("b", "d") });
  assertEquals(f.sent, "c e");
  f.submit(ALICE, "f", { limit: { concurrency: 2 }, priority: -1 });
  f.removeWorker(A, true);
  f.addWorker(B, 9);
  assertEquals(f.sent, "c e");
});

Deno.test("A limit is not used up by a task that no worker can run, or by one that waits to be retried", () => {
  const f = new Fixture(9);
  const limit = { concurrency: 1 };
  f.submit(ALICE, "pinned", { limit, workers: ["absent"] });
  const retry_policy = { delay: 10, factor: 1, max_delay: 10, jitter: 0 };
  f.submit(ALICE, "a b", { limit, retries: 1, retry_policy });
  f.fail("a");
  assertEquals([f.sent, f.why("a")], ["b", "it failed, and is waiting out its retry delay"]);
  f.advance(11);
  assertEquals(f.sent, "b");
  f.finish("b");
  assertEquals(f.sent, "a");
});

Deno.test("A named limit is shared by clients, and the strictest numbers apply while their tasks are there", () => {
  const f = new Fixture(9);
  f.submit(ALICE, "a", { limit: { name: "api", concurrency: 1 } });
  f.submit(BOB, "b c d e", { limit: { name: "api", concurrency: 3 } });
  f.submit(BOB, "other", { limit: { concurrency: 1 } });
  assertEquals(f.sent, "a other");
  f.finish("a");
  assertEquals(f.sent, "b c d other");
  assertMatch(f.submit(ALICE, "e", { limit: { concurrency: 1 } }).join(), /different rate or concurrency/);
});

Deno.test("A rate counts a task from its real start, not from when it was sent", () => {
  const f = new Fixture(9);
  f.submit(ALICE, "a b c d", { limit: { rate: [2, 20] } });
  assertEquals([f.sent, f.why("b")], ["a", "its limit allows 2 starts per 20 s, with 3 tasks waiting"]);
  f.advance(60);
  assertEquals(f.sent, "a b", "neither is known to have started");
  f.state.heartbeat(A, METRICS, { a: 5, b: 5 }, f.now);
  f.advance(14.9);
  assertEquals(f.sent, "a b");
  f.advance(0.2);
  assertEquals(f.sent, "a b c");
});

Deno.test("A rate counts retries, outlives its tasks for one period, and is then forgotten", () => {
  const f = new Fixture(9);
  const limit = { name: "api", rate: [1, 20] } as const;
  f.submit(ALICE, "a", { limit, retries: 1 });
  f.fail("a");
  assertEquals(f.sent, "");
  f.advance(20);
  f.finish("a");
  f.submit(BOB, "b", { limit });
  assertEquals(f.sent, "");
  f.advance(20);
  f.finish("b");
  f.advance(21);
  assertEquals([...f.state.machine.features.limiters], []);
});

Deno.test("A task with a limit is not sent ahead, and gives up its place in line when it loses an input", () => {
  const f = new Fixture(9);
  const limit = { concurrency: 1 };
  f.client(ALICE, updateGraph([["input"], ["a", ["input"]]], { limit }));
  f.submit(ALICE, "urgent", { limit, priority: 1 });
  assertEquals(f.sent, "input");
  f.finish("input");
  f.addWorker(B, 9);
  f.removeWorker(A, true);
  f.finish("urgent");
  assertEquals(f.sent, "input");
});
