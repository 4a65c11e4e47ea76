import { assert, assertEquals } from "@std/assert";
import type { UpdateGraph } from "../../../protocol/messages/streams/client_to_scheduler.ts";
import type { FunctionHash, Key } from "../../../protocol/messages/types/field_validators.ts";
import {
  A,
  ALICE,
  B,
  keys,
  METRICS,
  SchedulerFixture,
  status,
  toClients,
} from "../../../tests/support/scheduler/scheduler_fixture.ts";
import {
  taskErred,
  taskFinished,
  updateGraph,
} from "../../../tests/support/scheduler/scheduler_simulation.ts";

/** Says what was sent ahead, such as `"b c"`. */
function ahead({ state }: SchedulerFixture): string {
  return [...state.machine.tasks.values()].filter((ts) => ts.sentAheadTo !== null).map(({ key }) => key).join(
    " ",
  );
}

const GRAPH = updateGraph([["a"], ["b", ["a"]], ["c", ["b"]], ["d", ["c"]]]);
const HASH = "f" as FunctionHash;

/** A chain a → b → c → d on worker A. */
function chain(): SchedulerFixture {
  const fixture = new SchedulerFixture({ pipelineDepth: 2 });
  fixture.addWorker(A);
  const sent = fixture.client(ALICE, GRAPH);
  assertEquals(sent.filter((line) => line.includes("compute")), [
    `${A} compute-task a`,
    `${A} compute-task b`,
    `${A} compute-task c`,
  ]);
  return fixture;
}

Deno.test("A worker gets the next tasks of a chain before their input is ready", () => {
  const fixture = chain();
  assertEquals(fixture.finish("a"), [`${A} compute-task d`, `${ALICE} key-in-memory a`]);
  assertEquals(
    [fixture.stateOf("b"), fixture.stateOf("c"), ahead(fixture)],
    ["processing", "waiting", "c d"],
  );
  for (const key of ["b", "c", "d"]) assertEquals(fixture.finish(key), [`${ALICE} key-in-memory ${key}`]);
  assertEquals(ahead(fixture), "");
});

Deno.test("A task sent ahead is taken back if its predecessor fails, before it can miss its input", () => {
  const fixture = chain();
  const sent = fixture.fail("a");
  assertEquals(sent[0], `${A} free-keys c b`);
  assertEquals([fixture.stateOf("d"), ahead(fixture)], ["erred", ""]);
});

Deno.test("A task sent ahead is taken back if it or its predecessor is cancelled", () => {
  const fixture = chain();
  const cancel = (key: string) =>
    fixture.client(ALICE, { op: "cancel-keys", keys: keys(key), force: true, reason: "test", msg: null });
  assertEquals(cancel("c")[0], `${A} free-keys c`);
  assertEquals(ahead(fixture), "b");
  assertEquals(cancel("a")[0], `${A} free-keys b a`);
  assertEquals(ahead(fixture), "");
});

Deno.test("A task sent ahead moves if its worker is lost, or stops taking tasks", () => {
  const fixture = chain();
  fixture.addWorker(B);
  fixture.worker(A, status("paused"));
  assertEquals(fixture.finish("a").slice(0, 4), [
    `${A} free-keys c b`,
    `${B} register-functions f`,
    `${B} compute-task b`,
    `${B} compute-task c`,
  ]);
  assertEquals(fixture.removeWorker(B), [`${B} close`, `${A} remove-worker ${B}`]);
  assertEquals(ahead(fixture), "");
});

Deno.test("Nothing is sent ahead if several tasks need a result, or if pipelining is off", () => {
  for (const pipelineDepth of [0, 2]) {
    const fixture = new SchedulerFixture({ pipelineDepth });
    fixture.addWorker(A);
    const graph = updateGraph(
      pipelineDepth === 0 ? [["a"], ["b", ["a"]]] : [["a"], ["b", ["a"]], ["c", ["a"]]],
    );
    fixture.client(ALICE, graph);
    assertEquals(ahead(fixture), "");
  }
});

Deno.test("A task sent ahead is sent again if its worker reports an earlier run of it", () => {
  for (const report of ["finished", "erred"]) {
    const fixture = chain();
    fixture.finish("a");
    const runId = fixture.state.tasks.get("b" as Key)?.runId ?? NaN; // it runs, and goes on for a while
    const all = keys("a", "b", "c", "d");
    fixture.client(ALICE, { op: "client-releases-keys", keys: all });
    fixture.client(ALICE, GRAPH);
    assertEquals(ahead(fixture), "b c");
    const message = report === "finished" ? taskFinished("b", runId) : taskErred("b", runId);
    assertEquals(fixture.worker(A, message), [`${A} free-keys c b`]);
    assertEquals(fixture.finish("a").filter((line) => line.includes("compute")), [
      `${A} compute-task b`,
      `${A} compute-task c`,
      `${A} compute-task d`,
    ]);
  }
});

Deno.test("A task that can't be sent ahead is refused when it is to run", () => {
  const fixture = chain();
  const runId = fixture.state.tasks.get("b" as Key)?.runId ?? NaN;
  const refuse = (runId: number) =>
    fixture.state.handle(
      [{ op: "unsendable", worker: A, key: "b" as Key, runId, reason: "too large" }],
      5000,
    );
  refuse(runId);
  fixture.flush();
  assertEquals([ahead(fixture), fixture.stateOf("b")], ["", "waiting"]);
  fixture.finish("a");
  refuse(fixture.state.tasks.get("b" as Key)?.runId ?? NaN);
  assertEquals(fixture.stateOf("b"), "erred");
});

Deno.test("Nothing is sent ahead with large arguments, or behind a task whose worker died", () => {
  const fixture = new SchedulerFixture({ pipelineDepth: 2 });
  fixture.addWorker(A);
  const graph = updateGraph([["a"], ["b", ["a"]]]) as UpdateGraph;
  const [group] = graph.groups;
  const tasks = group?.tasks.map(([key, , references]) =>
    [key, new Uint8Array(100_000), references] as const
  );
  fixture.client(ALICE, { ...graph, groups: [{ function: group?.function ?? HASH, tasks: tasks ?? [] }] });
  assertEquals([fixture.stateOf("a"), ahead(fixture)], ["processing", ""]);
  const other = chain();
  other.addWorker(B);
  other.removeWorker(A);
  assertEquals([other.stateOf("a"), ahead(other)], ["processing", ""]);
});

Deno.test("A chain is sent ahead only as far as it does not fork", () => {
  const fixture = new SchedulerFixture({ pipelineDepth: 2 });
  fixture.addWorker(A);
  fixture.client(ALICE, updateGraph([["a"], ["b", ["a"]], ["c", ["b"]], ["d", ["b"]]]));
  assertEquals(ahead(fixture), "b");
});

Deno.test("A task that only some workers may run is not sent ahead", () => {
  for (const annotations of [{ workers: [B] }, { resources: { GPU: 1 } }]) {
    const fixture = new SchedulerFixture({ pipelineDepth: 2 });
    fixture.client(ALICE, updateGraph([["a"]]));
    fixture.client(ALICE, updateGraph([["b", ["a"]]], annotations));
    fixture.addWorker(A);
    assertEquals([fixture.stateOf("a"), ahead(fixture)], ["processing", ""]);
  }
});

/** a → b → c on worker A, where b also takes x, and c takes y. Worker B has made these two. */
function fold(nbytes = 8): SchedulerFixture {
  const fixture = new SchedulerFixture({ pipelineDepth: 2 });
  fixture.addWorker(B);
  fixture.client(ALICE, updateGraph([["x"], ["y"]]));
  fixture.finish("x");
  fixture.finish("y", nbytes);
  fixture.addWorker(A);
  fixture.give(A, "start");
  fixture.client(ALICE, updateGraph([["a", ["start"]], ["b", ["a", "x"]], ["c", ["b", "y"]]]));
  return fixture;
}

Deno.test("Tasks of a chain are sent ahead with further inputs, which their worker may fetch at once", () => {
  const fixture = fold();
  assertEquals(ahead(fixture), "b c");
  assertEquals(fixture.worker(A, { op: "add-keys", keys: keys("y"), stimulus_id: "fetched" }), []);
  for (const key of ["a", "b", "c"]) {
    const sent = fixture.finish(key);
    assertEquals(toClients(sent), [`${ALICE} key-in-memory ${key}`]);
    assertEquals(sent.filter((line) => line.startsWith(A)), [], "the worker needs no further message");
  }
});

Deno.test("A task with a large further input is sent ahead only to a worker that has it", () => {
  const fixture = fold(2 ** 20);
  assertEquals(ahead(fixture), "b");
  fixture.copy(A, "y");
  fixture.finish("a");
  assertEquals(ahead(fixture), "c");
});

Deno.test("A task that lacks two inputs is not sent ahead", () => {
  const fixture = new SchedulerFixture({ pipelineDepth: 2 });
  fixture.addWorker(A);
  fixture.addWorker(B);
  fixture.client(ALICE, updateGraph([["a"], ["b"], ["c", ["a", "b"]]]));
  assertEquals(ahead(fixture), "");
});

Deno.test("A task sent ahead is taken back if another of its inputs is lost", () => {
  const fixture = fold();
  const sent = fixture.worker(B, { op: "release-worker-data", key: "y" as Key, stimulus_id: "lost" });
  assertEquals([sent[0], ahead(fixture)], [`${A} free-keys c`, "b"]);
});

Deno.test("A task sent ahead is taken back if its worker can't reach another of its inputs", () => {
  const fixture = fold();
  fixture.state.heartbeat(B, METRICS, {}, fixture.now); // else B counts as late, and not as out of reach
  const failed = { worker: B, keys: keys("y"), reason: "no route", stimulus_id: "failed" };
  const sent = fixture.worker(A, { op: "fetch-failed", ...failed });
  assertEquals([sent[0], ahead(fixture)], [`${A} free-keys c y`, "b"]);
});

Deno.test("Tasks that are known to be short are sent further ahead than long ones", () => {
  const sentAhead = (seconds: number) => {
    const fixture = new SchedulerFixture({ pipelineDepth: 2 });
    fixture.addWorker(A);
    const step = (i: number) => `step-${i}`;
    const rest = Array.from({ length: 20 }, (_, i): [string, string[]] => [step(i + 1), [step(i)]]);
    fixture.client(ALICE, updateGraph([[step(0)], ...rest]));
    assertEquals(fixture.state.machine.followerCount, 2);
    fixture.finish(step(0), 8, seconds);
    return fixture.state.machine.followerCount;
  };
  assertEquals(sentAhead(0.01), 2);
  assert(sentAhead(0.0001) > 2);
});
