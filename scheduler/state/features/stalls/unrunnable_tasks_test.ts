import { assert, assertEquals } from "@std/assert";
import type { ClientId, Key } from "../../../../protocol/messages/types/field_validators.ts";
import { A, ALICE, B, BOB, SchedulerFixture } from "../../../../tests/support/scheduler/scheduler_fixture.ts";
import { updateGraph } from "../../../../tests/support/scheduler/scheduler_simulation.ts";

class Fixture extends SchedulerFixture {
  /** Lets three seconds pass. Returns what clients were told. */
  pass(): [client: ClientId, text: unknown][] {
    this.state.handle([{ op: "tick" }], this.now += 3);
    return [...this.state.takeOutbox().toClient].flatMap(([client, reports]) =>
      reports.flatMap((report): [ClientId, unknown][] =>
        report.op === "event" ? [[client, report.event[1]]] : []
      )
    );
  }

  get waiting() {
    return this.state.view.tasks.unrunnable;
  }
}

Deno.test("A client is warned once, after three seconds, that no worker can run its tasks", () => {
  const fixture = new Fixture();
  assertEquals([fixture.waiting, fixture.state.nextDeadline], [[], null]);
  fixture.client(ALICE, updateGraph([["x"], ["y", ["x"]], ["z"]]));
  assertEquals(fixture.waiting, [{ reason: "there is no worker", tasks: 2, graphs: 0 }]);
  assertEquals(fixture.state.nextDeadline, fixture.now - 1 + 3);
  const text =
    `Waiting for a worker: task "x" can't run, as there is no worker. Start one, unless one is starting or waits in a batch queue`;
  assertEquals(fixture.pass(), [[ALICE, text]]);
  assertEquals([fixture.pass(), fixture.state.nextDeadline], [[], null]);
  fixture.client(BOB, updateGraph([["late"]]));
  assertEquals([fixture.pass(), fixture.pass()], [[[BOB, text.replace("x", "late")]], []]);
  fixture.addWorker(A);
  assertEquals([fixture.waiting, fixture.pass()], [[], []]);
  assert(fixture.advance(10) <= 1, "The scheduler still polls");
});

Deno.test("No client is warned of tasks that found a worker in time", () => {
  const fixture = new Fixture();
  fixture.client(ALICE, updateGraph([["x"]]));
  fixture.addWorker(A);
  assertEquals(fixture.pass(), []);
  fixture.removeWorker(A, true);
  fixture.addWorker(B);
  assertEquals(fixture.pass(), []);
});

Deno.test("A client that waits for a dependent of an unrunnable task is told the reason", () => {
  const fixture = new Fixture();
  fixture.addWorker(A);
  fixture.client(ALICE, updateGraph([["x"]], { workers: ["typo", "other"] }));
  fixture.client(ALICE, updateGraph([["y", ["x"]]]));
  fixture.client(ALICE, { op: "client-releases-keys", keys: ["x" as Key] });
  const task = fixture.state.tasks.get("x" as Key);
  assertEquals(fixture.pass(), [[
    ALICE,
    `Waiting for a worker: task "x" can't run, as none of the workers typo, other takes tasks. ` +
    `Start such a worker, or change the task's "workers" or "resources"`,
  ]]);
  if (task !== undefined) task.resources = { GPU: 1 };
  assertEquals(fixture.waiting[0]?.reason, 'none of the workers typo, other has the resources {"GPU":1}');
});

Deno.test("A client is also warned if no worker can turn its graph into tasks", () => {
  const fixture = new Fixture();
  const wait = (count: number) =>
    fixture.state.handle([{ op: "graphs-wait", client: ALICE, count }], fixture.now++);
  wait(2);
  assertEquals(fixture.waiting, [{ reason: "there is no Python worker", tasks: 0, graphs: 2 }]);
  assertEquals(fixture.pass(), [[
    ALICE,
    "Waiting for a worker: 2 graphs have no tasks yet, as there is no Python worker. Start one, unless one is starting or waits in a batch queue",
  ]]);
  wait(0);
  assertEquals([fixture.waiting, fixture.pass()], [[], []]);
  wait(1);
  fixture.state.handle([{ op: "remove-client", client: ALICE }], fixture.now++);
  assertEquals([fixture.waiting, fixture.pass()], [[], []]);
});

Deno.test("The reason why a task can't run names what it asks for, and at most five workers", () => {
  const fixture = new Fixture();
  fixture.addWorker(A, 1, "init");
  fixture.client(ALICE, updateGraph([["x"]]));
  const ts = fixture.state.tasks.get("x" as Key);
  const reason = (restrictions: readonly string[] | null, resources: Record<string, number> | null) => {
    if (ts !== undefined) Object.assign(ts, { restrictions, resources });
    return fixture.waiting[0]?.reason;
  };
  assertEquals(reason(null, null), "no worker takes tasks");
  assertEquals(reason(null, { GPU: 1 }), 'no worker has the resources {"GPU":1}');
  assertEquals(reason([..."abcdef"], null), "none of the workers a, b, c, d, e takes tasks");
  if (ts !== undefined) ts.looseRestrictions = true;
  assertEquals(reason([..."ab"], null), "no worker takes tasks");
});

Deno.test("The reason says if a task is restricted to workers of the other language", () => {
  const fixture = new Fixture();
  const python = { address: B, name: "bob", status: "running", nthreads: 1, memory_limit: null } as const;
  fixture.state.addWorker({ ...python, runtime: "python" }, fixture.now++);
  fixture.addWorker(A);
  fixture.client(ALICE, updateGraph([["x"]], { workers: ["bob"] }));
  assertEquals(fixture.waiting[0]?.reason, "the worker bob does not run TypeScript");
});

Deno.test("A client is warned again if the reason changes, and a single graph is named in the singular", () => {
  const fixture = new Fixture();
  const { state } = fixture;
  state.handle([{ op: "graphs-wait", client: BOB, count: 1 }], fixture.now++);
  const graph =
    "Waiting for a worker: a graph has no tasks yet, as there is no Python worker. Start one, unless one is starting or waits in a batch queue";
  assertEquals(fixture.pass(), [[BOB, graph]]);
  fixture.client(ALICE, updateGraph([["x"]]));
  assertEquals(fixture.pass().length, 1);
  fixture.addWorker(A, 1, "paused");
  fixture.client(ALICE, updateGraph([["y"]]));
  assertEquals(fixture.pass().map(([client]) => client), [ALICE]);
  fixture.client(ALICE, updateGraph([["z", [], "g"]]));
  fixture.client(ALICE, updateGraph([["late", [], "h"]]));
  assertEquals(fixture.pass(), [], "the reason is known");
  assertEquals(state.nextDeadline, fixture.now + 3, "the last one has not waited for long");
});
