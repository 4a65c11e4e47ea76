import { assert, assertEquals } from "@std/assert";
import type { ClientId, Key } from "../../../protocol/messages/types/field_validators.ts";
import type { PythonGraph } from "../../../protocol/messages/types/python_graph.ts";
import { ExtensionFixture } from "../../../tests/support/scheduler/extension_fixture.ts";
import { A, ALICE, B, BOB, keys } from "../../../tests/support/scheduler/scheduler_fixture.ts";
import { updateGraph } from "../../../tests/support/scheduler/scheduler_simulation.ts";

const GRAPH: PythonGraph = {
  op: "python-graph",
  keys: keys("x"),
  rows: [{ key: "x" as Key, dependencies: [], order: 0, task: new Uint8Array(1), annotations: null }],
  functions: {},
  submittingTask: null,
  fifoTimeout: 0,
  actors: false,
};

/** Returns a scheduler where Alice's graph with the key `x` waits, and Bob and a variable want that key. */
function shared(): ExtensionFixture {
  const fixture = new ExtensionFixture();
  const set = fixture.ask("variable_set", { name: "v", key: "x", timeout: 30 }); // overtakes the graph
  fixture.handle({ op: "graphs-wait", client: ALICE, count: 1, keys: keys("x") });
  assertEquals(fixture.answers.get(set), null);
  fixture.send(BOB, { op: "client-desires-keys", keys: ["x"], client: BOB });
  assertEquals(fixture.reports.get(BOB), undefined);
  assert(fixture.state.view.clients.hasSharedPromises(ALICE));
  return fixture;
}

const reportsToBob = (fixture: ExtensionFixture) => fixture.reports.get(BOB)?.map(({ op }) => op);

Deno.test("Futures of a graph that waits for a worker can be shared, and get its tasks later", () => {
  const fixture = shared();
  fixture.handle({ op: "client-messages", client: ALICE, messages: [GRAPH] });
  assertEquals(fixture.wanters("x").sort(), [ALICE, BOB, "variable-v"]);
  assertEquals(fixture.machine.promised.size, 0);
});

Deno.test("Shared Futures of a waiting graph fail if the graph fails, and are cancelled if it is dropped", () => {
  const failed = shared();
  const failure = { op: "failed-graph", keys: keys("x"), exception: "no", traceback: null } as const;
  failed.handle({ op: "client-messages", client: ALICE, messages: [failure] });
  assertEquals(reportsToBob(failed), ["task-erred"]);
  const dropped = shared();
  dropped.handle({ op: "remove-client", client: ALICE });
  assertEquals(reportsToBob(dropped), ["cancelled-keys"]);
});

const RELEASE = { op: "client-releases-keys", keys: keys("x") } as const;
const CANCEL = { op: "cancel-keys", keys: keys("x"), force: false, reason: "by Bob", msg: null } as const;

for (
  const [what, messages] of [
    ["releases it", [RELEASE]],
    ["cancels it", [CANCEL]],
    ["submits and releases it", [updateGraph([["x"]]), RELEASE]],
    ["submits and cancels it", [updateGraph([["x"]]), CANCEL]],
  ] as const
) {
  Deno.test(`A client does not get the task of a waiting graph if it ${what} first`, () => {
    const fixture = shared();
    fixture.handle({ op: "client-messages", client: BOB, messages });
    fixture.handle({ op: "client-messages", client: ALICE, messages: [GRAPH] });
    assertEquals(fixture.wanters("x").sort(), [ALICE, "variable-v"]);
  });
}

Deno.test("A client can release a key of a waiting graph after another client has created its task", () => {
  const fixture = shared();
  const carol = "carol" as ClientId;
  fixture.handle({ op: "add-client", ask: 1000, client: carol });
  fixture.handle({ op: "client-messages", client: carol, messages: [updateGraph([["x"]])] });
  fixture.handle({ op: "client-messages", client: BOB, messages: [RELEASE] });
  fixture.handle({ op: "client-messages", client: ALICE, messages: [GRAPH] });
  assertEquals(fixture.wanters("x").sort(), [ALICE, carol, "variable-v"]);
});

Deno.test("adaptive_target counts the keys of graphs that wait for the first worker, as Dask counts tasks", () => {
  const fixture = new ExtensionFixture();
  for (const worker of [A, B]) fixture.handle({ op: "remove-worker", worker, stimulusId: "s" });
  const waiting = keys(...Array.from({ length: 1000 }, (_, i) => `abs-${i}`));
  fixture.handle({ op: "graphs-wait", client: ALICE, count: 1, keys: waiting });
  assertEquals(fixture.answer("adaptive_target"), 100);
});
