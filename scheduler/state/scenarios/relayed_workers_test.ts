import { assert, assertEquals, assertMatch } from "@std/assert";
import { SCHEDULER_OPERATIONS } from "../../../protocol/messages/requests/scheduler_operations.ts";
import { VIA_SCHEDULER } from "../../../protocol/messages/types/address.ts";
import type { Address, Key } from "../../../protocol/messages/types/field_validators.ts";
import type { WorkerStreamMessage } from "../../../protocol/messages/streams/worker_to_scheduler.ts";
import { A, ALICE, B, keys, SchedulerFixture } from "../../../tests/support/scheduler/scheduler_fixture.ts";
import { pythonGraph, updateGraph } from "../../../tests/support/scheduler/scheduler_simulation.ts";
import type { ExtensionRequest } from "../model/extension_requests.ts";

const RELAYED = "tls://10-0-0-7.aaaaaaaaaaaa.relay.invalid:1007" as Address;
const PYTHON = "tls://10.0.0.9:1009" as Address;
const JOINED = "tls://10.0.0.8:1008" as Address;
/** Where the Python worker dials the scheduler. */
const SCHEDULER = "tls://10.0.0.100:8786" as Address;
const MB = 1e6;

/** A scheduler with the given workers. */
class Fixture extends SchedulerFixture {
  #asks = 10_000;

  constructor(...workers: readonly Address[]) {
    super({ encodeError: ({ message }) => message });
    for (const address of workers) {
      const kind = address === PYTHON
        ? { runtime: "python", schedulerAddress: SCHEDULER } as const
        : { owner: address === JOINED ? "issuer-0a/worker/worker-0b-0c" : null };
      const worker = { address, name: address, status: "running", nthreads: 1, memory_limit: null } as const;
      this.state.addWorker({ ...worker, ...kind }, this.now++);
    }
  }

  /** Scatters a value of `nbytes` bytes to workers. */
  put(key: string, nbytes: number, ...workers: Address[]): void {
    this.client(ALICE, {
      op: "update-data",
      who_has: { [key]: workers },
      nbytes: { [key]: nbytes },
      client: ALICE,
    });
  }

  /** Submits the Python task y, which takes x. */
  submitPython(): void {
    const messages = [pythonGraph([["y", ["x"]]], ["y"])];
    this.state.handle([{ op: "client-messages", client: ALICE, messages }], this.now++);
  }

  /** Like `worker`, but leaves the scheduler's messages for {@linkcode fetches}. */
  hear(worker: Address, message: WorkerStreamMessage): void {
    this.state.handleWorkerMessage(worker, message, this.now);
  }

  ask(op: "replicate" | "rebalance" | "amm_handler", fields: object): void {
    const request = SCHEDULER_OPERATIONS[op].request({ op, ...fields }) as ExtensionRequest;
    this.state.handle([{ op: "request", ask: this.#asks++, request }], this.now);
  }

  /** Returns what workers were told to fetch since the last call, as `[worker, op, ...sources of x]`. */
  fetches(): string[][] {
    this.state.validateState();
    return [...this.state.takeOutbox().toWorker].flatMap(([to, messages]) =>
      messages.flatMap((message) => {
        if (!("who_has" in message)) return [];
        const listed = "inputs" in message ? message.inputs?.[0]?.[2] : message.who_has["x"];
        return listed === undefined ? [] : [[to, message.op, ...listed]];
      })
    );
  }

  task(key: string) {
    const ts = this.state.tasks.get(key as Key);
    assert(ts !== undefined);
    return ts;
  }
}

const FETCHED_X = { op: "add-keys", keys: keys("x"), stimulus_id: "fetched" } as const;
const FAILED_X = { op: "fetch-failed", keys: keys("x"), reason: "no route", stimulus_id: "failed" } as const;

Deno.test("A task goes to a relayed worker rather than fetch a somewhat smaller input from it", () => {
  const placed = [[B, 20], [RELAYED, 20], [RELAYED, 40]].map(([holder, megabytes]) => {
    const fixture = new Fixture(A, holder as Address);
    fixture.put("large", Number(megabytes) * MB, A);
    fixture.put("small", 10 * MB, holder as Address);
    fixture.client(ALICE, updateGraph([["y", ["large", "small"]]]));
    return fixture.task("y").processingOn?.address;
  });
  assertEquals(placed, [A, RELAYED, A]);
});

Deno.test("Work stealing leaves tasks on a relayed worker that it would take from another one", () => {
  const recalled = [B, RELAYED].map((holder) => {
    const fixture = new Fixture(holder);
    fixture.put("x", 30 * MB, holder);
    fixture.client(ALICE, updateGraph([["first", ["x"]]]));
    fixture.finish("first", 8, 1);
    fixture.client(ALICE, updateGraph([["y1", ["x"]], ["y2", ["x"]]]));
    fixture.now -= 1;
    fixture.addWorker(A);
    fixture.now -= 1;
    fixture.advance(0.3);
    return fixture.flush().some((line) => line.includes("recall-tasks"));
  });
  assertEquals(recalled, [true, false]);
});

Deno.test("A worker is told of a relayed holder only if it gets nothing from the direct one", () => {
  const fixture = new Fixture(A, B, RELAYED);
  fixture.put("x", MB, RELAYED, A);
  fixture.state.handleClientMessage(ALICE, updateGraph([["y", ["x"]]], { workers: [B] }), fixture.now);
  assertEquals(fixture.fetches(), [[B, "compute-task", A]]);
  fixture.hear(B, { op: "request-refresh-who-has", keys: keys("x"), stimulus_id: "missing" });
  assertEquals(fixture.fetches(), [[B, "refresh-who-has", RELAYED, A]]);
});

Deno.test("The memory manager keeps the direct replica, even on the fuller worker", () => {
  const fixture = new Fixture(A, RELAYED);
  fixture.put("ballast", 100 * MB, A);
  fixture.put("x", MB, RELAYED, A);
  fixture.ask("amm_handler", { method: "run_once" });
  assertEquals(fixture.state.view.tasks.holdersOf("x" as Key), [A]);
});

Deno.test("replicate copies a relayed result to a direct worker first, even to a fuller one", () => {
  const fixture = new Fixture(A, RELAYED, RELAYED.replace("aaaa", "bbbb") as Address);
  fixture.put("ballast", 100 * MB, A);
  fixture.put("x", MB, RELAYED);
  fixture.ask("replicate", { keys: ["x"], n: 2 });
  assertEquals(fixture.fetches(), [[A, "acquire-replicas", RELAYED]]);
});

for (const [kind, hidden] of [["relayed", RELAYED], ["joined", JOINED]] as const) {
  Deno.test(`replicate gives a Python worker the result of a ${kind} worker`, () => {
    const fixture = new Fixture(hidden, PYTHON);
    fixture.put("x", MB, hidden);
    fixture.ask("replicate", { keys: ["x"] });
    assertEquals(fixture.fetches(), [[PYTHON, "acquire-replicas", SCHEDULER]]);
  });

  Deno.test(`A Python task waits until an ordinary worker has copied its input from a ${kind} one`, () => {
    const fixture = new Fixture(hidden, A, PYTHON);
    fixture.put("x", MB, hidden);
    fixture.submitPython();
    assertEquals([fixture.stateOf("y"), fixture.fetches()], ["waiting", [[A, "acquire-replicas", hidden]]]);
    fixture.hear(A, FETCHED_X);
    assertEquals(fixture.fetches(), [[PYTHON, "compute-task", A]]);
  });

  Deno.test(`A Python task fails with the reason if the scheduler can't fetch from a ${kind} worker`, () => {
    const fixture = new Fixture(hidden, PYTHON);
    fixture.put("x", MB, hidden);
    fixture.submitPython();
    fixture.hear(hidden, { op: "keep-alive" });
    fixture.hear(PYTHON, { ...FAILED_X, worker: hidden });
    assertMatch(String(fixture.task("y").failure?.exception), /input "x" .*no route/);
  });
}

Deno.test("A joined worker fetches from an ordinary worker or the scheduler, never from Python", () => {
  const told = [[PYTHON], [PYTHON, A]].map((holders) => {
    const fixture = new Fixture(A, JOINED, PYTHON);
    fixture.put("x", MB, ...holders);
    fixture.state.handleClientMessage(ALICE, updateGraph([["y", ["x"]]], { workers: [JOINED] }), fixture.now);
    fixture.hear(JOINED, { op: "request-refresh-who-has", keys: keys("x"), stimulus_id: "missing" });
    return fixture.fetches().map((fetch) => fetch.slice(2));
  });
  assertEquals(told, [[[VIA_SCHEDULER], [VIA_SCHEDULER]], [[A], [A]]]);
});

Deno.test("A task fails with the reason if its joined worker gets no input from the scheduler", () => {
  const fixture = new Fixture(JOINED, PYTHON);
  fixture.put("x", MB, PYTHON);
  fixture.client(ALICE, updateGraph([["y", ["x"]]]));
  fixture.hear(PYTHON, { op: "keep-alive" });
  fixture.hear(JOINED, { ...FAILED_X, worker: VIA_SCHEDULER });
  assertMatch(String(fixture.task("y").failure?.exception), /input "x" .*no route/);
});

Deno.test("A Python worker asks the scheduler if the direct holder of its input leaves", () => {
  const fixture = new Fixture(A, RELAYED, PYTHON);
  fixture.put("x", MB, RELAYED, A);
  fixture.submitPython();
  fixture.removeWorker(A);
  fixture.hear(PYTHON, { op: "request-refresh-who-has", keys: keys("x"), stimulus_id: "missing" });
  assertEquals(fixture.fetches(), [[PYTHON, "refresh-who-has", SCHEDULER]]);
});

Deno.test("A Python task stops waiting for a copy if no worker is left to take one", () => {
  const fixture = new Fixture(A, RELAYED, PYTHON);
  fixture.put("x", MB, RELAYED);
  fixture.submitPython();
  fixture.removeWorker(A);
  fixture.state.handle([{ op: "tick" }], fixture.now += 2);
  assertEquals(fixture.fetches(), [[PYTHON, "compute-task", SCHEDULER]]);
});

Deno.test("A copy for a Python task is requested again, until the task is released", () => {
  const fixture = new Fixture(A, RELAYED, PYTHON);
  fixture.put("x", MB, RELAYED);
  fixture.submitPython();
  fixture.fetches();
  fixture.advance(2);
  assertEquals(fixture.fetches(), [[A, "acquire-replicas", RELAYED]]);
  fixture.client(ALICE, { op: "client-releases-keys", keys: keys("y") });
  fixture.advance(5);
  assertEquals([fixture.fetches(), fixture.state.workers.get(A)?.incomingBytes], [[], 0]);
});
