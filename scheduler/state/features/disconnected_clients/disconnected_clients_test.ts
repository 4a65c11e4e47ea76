import { assert, assertEquals } from "@std/assert";
import type { ClientId, Key } from "../../../../protocol/messages/types/field_validators.ts";
import type { ClientReport } from "../../../../protocol/messages/streams/scheduler_to_client.ts";
import { A, ALICE, SchedulerFixture } from "../../../../tests/support/scheduler/scheduler_fixture.ts";
import { updateGraph } from "../../../../tests/support/scheduler/scheduler_simulation.ts";
import type { SchedulerStateOptions } from "../../scheduler_state.ts";

const CAROL = "carol" as ClientId;
const SESSION = { proof: "hash of a secret", owner: "her certificate", host: "10.0.0.9", seconds: 30 };

/** A client that may come back, of a scheduler with one worker. */
class Carol extends SchedulerFixture {
  constructor(options?: SchedulerStateOptions) {
    super(options);
    this.addWorker(A, 9);
    this.join(CAROL);
  }

  join(client: ClientId, session = SESSION): void {
    this.state.handle([{ op: "add-client", ask: this.state.nextAsk(), client, session }], this.now++);
  }

  leave(client = CAROL): void {
    this.state.handle([{ op: "client-disconnected", client }], this.now++);
    this.flush();
  }

  /** Returns the number of the last message that was handled, or why she is refused. */
  back({ proof, owner }: { proof: string; owner: string | null } = SESSION): number | string {
    const ask = this.state.nextAsk();
    this.state.handle([{ op: "resume-client", ask, client: CAROL, proof, owner }], this.now++);
    const answer = this.state.answers.get(ask);
    return answer?.op === "resume-client" ? answer.refusal ?? answer.lastHandled : "no answer";
  }

  /** What Carol is told now. */
  sent(): readonly ClientReport[] {
    this.state.validateState();
    return this.state.takeOutbox().toClient.get(CAROL) ?? [];
  }

  submit(number: number, ...names: string[]): void {
    this.client(CAROL, { ...updateGraph(names.map((name) => [name])), number });
  }
}

Deno.test("A reconnected client gets the status of exactly the keys that it wants, including new results", () => {
  const carol = new Carol();
  carol.submit(1, "done", "failed", "slow", "cancelled");
  carol.leave();
  carol.finish("done");
  carol.fail("failed");
  carol.client(ALICE, {
    op: "cancel-keys",
    keys: ["cancelled" as Key],
    force: true,
    reason: "by Alice",
    msg: null,
  });
  assertEquals(carol.sent(), []);
  assertEquals(carol.back(), 1);
  assertEquals(carol.sent(), [
    { op: "still-wanted", status: "finished", keys: ["done"] as Key[] },
    { op: "still-wanted", status: "error", keys: ["failed"] as Key[] },
    { op: "still-wanted", status: "pending", keys: ["slow"] as Key[] },
    { op: "resumed" },
  ]);
  carol.finish("slow");
  assertEquals(carol.state.view.clients.has(CAROL), true);
});

Deno.test("A reconnected client keeps the keys of a Python graph that still waits for a worker", () => {
  const carol = new Carol();
  const waiting = ["shared", "submitted", "other"] as Key[];
  carol.state.handle([{ op: "graphs-wait", client: ALICE, count: 1, keys: waiting }], carol.now++);
  carol.client(CAROL, { op: "client-desires-keys", keys: ["shared", "submitted"] as Key[], number: 1 });
  carol.submit(2, "submitted");
  carol.finish("submitted");
  carol.leave();
  assertEquals(carol.back(), 2);
  assertEquals(carol.sent(), [
    { op: "still-wanted", status: "finished", keys: ["submitted"] as Key[] },
    { op: "still-wanted", status: "pending", keys: ["shared"] as Key[] },
    { op: "resumed" },
  ]);
});

Deno.test("Resuming a session needs its secret and certificate, and the refusal does not say which is wrong", () => {
  const carol = new Carol();
  carol.submit(1, "x");
  const refusal = 'Cannot resume the session of client "carol": it is unknown, or has expired';
  const wrong = [
    { ...SESSION, proof: "guessed" },
    { ...SESSION, owner: "another" },
    { ...SESSION, owner: null },
  ];
  for (const connected of [true, false]) {
    for (const stranger of wrong) assertEquals(carol.back(stranger), refusal);
    assertEquals(carol.sent(), []);
    if (connected) carol.leave();
  }
  carol.state.removeClient(CAROL, carol.now++);
  assertEquals(carol.back(), refusal);
  const plain = carol.state.machine.clients.get(ALICE);
  assertEquals(plain?.session, null, "who registered without a secret can't be taken up");
});

Deno.test("A client can reconnect before its old connection was seen to break", () => {
  const carol = new Carol();
  carol.submit(1, "x");
  assertEquals(carol.back(), 1);
  assertEquals(carol.finish("x").at(-1), "carol key-in-memory x");
});

Deno.test("The keys of a client that does not reconnect in time are released in batches", () => {
  const carol = new Carol();
  carol.submit(1, ...Array.from({ length: 2500 }, (_, i) => `x${i}`));
  carol.leave();
  const end = carol.now - 1 + SESSION.seconds;
  assertEquals(carol.state.nextDeadline !== null && carol.state.nextDeadline <= end, true);
  carol.state.tick(end - 0.1);
  assertEquals(carol.state.tasks.size, 2500);
  const left = [1, 2, 3].map(() => {
    carol.state.tick(end);
    carol.state.validateState();
    return carol.state.tasks.size;
  });
  assertEquals(left, [1500, 500, 0]);
  assertEquals(carol.state.view.clients.has(CAROL), false);
  assertEquals(typeof carol.back(), "string");
});

Deno.test("A client can't reconnect once some of its keys were released", () => {
  const carol = new Carol();
  carol.submit(1, ...Array.from({ length: 1500 }, (_, i) => `x${i}`));
  carol.leave();
  carol.state.tick(carol.now + SESSION.seconds);
  assertEquals(typeof carol.back(), "string");
});

Deno.test("A host can have no more disconnected clients than its connection limit", () => {
  const carol = new Carol({ disconnectedPerHost: 2 });
  const [dan, eve, far] = ["dan", "eve", "far"] as ClientId[] as [ClientId, ClientId, ClientId];
  for (const client of [dan, eve]) carol.join(client);
  carol.join(far, { ...SESSION, host: "10.0.0.10" });
  for (const client of [CAROL, far, dan, eve]) carol.leave(client);
  carol.state.tick(carol.now);
  assertEquals([CAROL, far, dan, eve].map((client) => carol.state.view.clients.has(client)), [
    false,
    true,
    true,
    true,
  ]);
});

Deno.test("A client's message counts as handled only when all its parts were", () => {
  const carol = new Carol();
  carol.submit(1, "x");
  carol.client(CAROL, { ...updateGraph([["y"]]), number: 2, more: true });
  assertEquals(carol.back(), 1, "the rest of message 2 was lost");
  carol.sent();
  carol.submit(2, "y", "z");
  assertEquals(carol.finish("z").slice(-2), ["carol heard", "carol key-in-memory z"]);
  assertEquals(carol.back(), 2);
  carol.client(CAROL, { op: "cancel-keys", keys: [], force: false, reason: "", msg: null, number: 3 });
  assertEquals(carol.back(), 3);
});

Deno.test("A client's grace period ends on time although the clock was set back", () => {
  const carol = new Carol();
  carol.leave();
  const left = carol.now - 1 + SESSION.seconds - carol.now;
  carol.state.tick(500);
  carol.state.tick(500 + left);
  assertEquals(carol.state.view.clients.has(CAROL), true);
  carol.state.tick(500 + left + 2);
  assertEquals(carol.state.view.clients.has(CAROL), false);
});

Deno.test("Disconnected clients don't slow down the others", () => {
  const carol = new Carol();
  carol.leave();
  const { disconnectedClients } = carol.state.machine.features;
  disconnectedClients[Symbol.iterator] = () => {
    throw new Error("Somebody looks through all of them");
  };
  carol.state.tick(carol.now);
  Reflect.deleteProperty(disconnectedClients, Symbol.iterator);
  carol.state.tick(carol.now + SESSION.seconds);
  assertEquals(carol.state.view.clients.has(CAROL), false);
});

Deno.test("A client disconnects, reconnects or expires without a scan of all disconnected clients", () => {
  const carol = new Carol({ workerTtl: Infinity }); // the worker sends no heartbeats for 1,500 s
  const others = Array.from({ length: 500 }, (_, i) => `client-${i}` as ClientId);
  let looks = 0;
  for (const [i, client] of others.entries()) {
    carol.join(client, { ...SESSION, seconds: 1000 - 2 * i });
    let reconnectDeadline: number | null = null;
    Object.defineProperty(carol.state.clients.get(client), "reconnectDeadline", {
      get: () => (looks++, reconnectDeadline),
      set: (time) => reconnectDeadline = time,
    });
  }
  for (const client of others) carol.state.handle([{ op: "client-disconnected", client }], carol.now);
  const start = carol.now;
  for (const [i, client] of others.toReversed().entries()) {
    carol.state.handle([{ op: "client-disconnected", client: CAROL }], carol.now);
    carol.back();
    assertEquals(carol.state.view.clients.has(client), true);
    carol.state.tick(carol.now = start + 2 * (i + 1));
    assertEquals(carol.state.view.clients.has(client), false);
  }
  assert(looks < 200 * others.length, `${looks} looks`);
});

Deno.test("Reconnected and expired clients don't count towards their host's limit", () => {
  const carol = new Carol({ disconnectedPerHost: 2 });
  const [dan, eve, fay] = ["dan", "eve", "fay"] as ClientId[] as [ClientId, ClientId, ClientId];
  for (const client of [dan, fay]) carol.join(client);
  carol.join(eve, { ...SESSION, seconds: 1 });
  for (const client of [dan, CAROL]) carol.leave(client);
  carol.back();
  carol.leave(eve);
  carol.state.tick(carol.now);
  carol.leave(fay);
  assertEquals([CAROL, dan, eve, fay].filter((client) => !carol.state.view.clients.has(client)), [eve]);
});

Deno.test("A client's reconnects are counted, so that extensions know it may have missed messages", () => {
  const carol = new Carol();
  const reconnects = [1, 2].map(() => {
    carol.leave();
    carol.back();
    return carol.state.clients.get(CAROL)?.reconnects;
  });
  assertEquals(reconnects, [1, 2]);
});
