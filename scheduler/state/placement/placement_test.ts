import { assert, assertEquals } from "@std/assert";
import type { Address, Key } from "../../../protocol/messages/types/field_validators.ts";
import type { UpdateGraph } from "../../../protocol/messages/streams/client_to_scheduler.ts";
import { splitMap } from "../../../protocol/messages/streams/split_message.ts";
import {
  A,
  ALICE,
  B,
  keys,
  METRICS,
  SchedulerFixture,
  status,
} from "../../../tests/support/scheduler/scheduler_fixture.ts";
import {
  type GraphRowSpec,
  taskFinished,
  updateGraph,
} from "../../../tests/support/scheduler/scheduler_simulation.ts";
import { MANY_WORKERS } from "./candidates.ts";

Deno.test("SchedulerState looks up default durations by key prefix", () => {
  const fixture = new SchedulerFixture({ defaultTaskDurations: { load: 7 } });
  fixture.addWorker(A);
  fixture.client(ALICE, updateGraph([["load-1", [], "f"], ["other-1", [], "g"]]));
  assertEquals(fixture.state.view.workers.totalOccupancy, 7.5);
});

Deno.test("SchedulerState does not ask for a result that no client wants", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A, 1, "paused");
  fixture.client(ALICE, updateGraph([["x"], ["y", ["x"]]]));
  fixture.client(ALICE, { op: "client-releases-keys", keys: keys("x") });
  fixture.state.handleWorkerMessage(A, status("running"), fixture.now++);
  const compute = fixture.state.takeOutbox().toWorker.get(A)?.find(({ op }) => op === "compute-task");
  assert(compute?.op === "compute-task" && compute.inline_result === false);
});

Deno.test("SchedulerState tells a worker where the dependencies of a task are, and how large", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A);
  fixture.addWorker(B);
  fixture.client(ALICE, updateGraph([["x"], ["__proto__"]]));
  fixture.finish("x", 1000);
  fixture.finish("__proto__", 9);
  fixture.state.handleClientMessage(ALICE, updateGraph([["z", ["x", "__proto__"]]]), fixture.now++);
  const { toWorker } = fixture.state.takeOutbox();
  const compute = toWorker.get(A)?.find((message) => message.op === "compute-task");
  assert(compute?.op === "compute-task", "z goes where the larger one is");
  assertEquals<unknown>(compute.inputs, [["x", 1000, [A]], ["__proto__", 9, [B]]]);
});

function manyTasks(count: number): ReturnType<typeof updateGraph> {
  return updateGraph(Array.from({ length: count }, (_, i) => [`t-${i}`] as const));
}

Deno.test("SchedulerState sends tasks of unknown duration by Dask's rule, and many once they are known to be short", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A, 2);
  fixture.client(ALICE, manyTasks(1000));
  const worker = fixture.state.workers.get(A);
  assertEquals(worker?.processing.size, 3, "ceil(1.1 * 2)");
  fixture.finish("t-0", 8, 0.01);
  assertEquals(worker?.processing.size, 20, "2 threads * 0.1 s / 10 ms");
  fixture.finish("t-1", 8, 0);
  fixture.finish("t-2", 8, 0);
  assertEquals(worker?.processing.size, 80, "the average is 2.5 ms");
  for (let i = 3; i < 20; i++) fixture.finish(`t-${i}`, 8, 0);
  assertEquals(worker?.processing.size, 512, "never more than 256 a thread");
});

Deno.test("SchedulerState sends only a few MiB of short tasks ahead, from the queue or as they arrive", () => {
  const sentOf = (bytes: number, isKnown: boolean) => {
    const fixture = new SchedulerFixture();
    fixture.addWorker(A, 1);
    fixture.client(ALICE, updateGraph([["t-first"]]));
    if (isKnown) fixture.finish("t-first", 8, 0);
    const [graph, args] = [manyTasks(300), new Uint8Array(bytes)];
    const groups = graph.groups.map((group) => ({
      ...group,
      tasks: group.tasks.map(([key]) => [key, args, []] as const),
    }));
    fixture.client(ALICE, { ...graph, groups });
    if (!isKnown) fixture.finish("t-first", 8, 0);
    return fixture.state.workers.get(A)?.processing.size;
  };
  for (const isKnown of [false, true]) {
    assertEquals([2 ** 10, 2 ** 18, 2 ** 23].map((bytes) => sentOf(bytes, isKnown)), [256, 16, 2]);
  }
});

Deno.test("SchedulerState sends long tasks one by one, and short ones beside a long one for the other threads", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A, 2);
  fixture.client(ALICE, manyTasks(100));
  fixture.finish("t-0", 8, 5);
  assertEquals(fixture.state.workers.get(A)?.processing.size, 3);
  assertEquals(fixture.state.view.tasks.queuedCount, 96);

  const mixed = new SchedulerFixture({ defaultTaskDurations: { short: 0.01, long: 10 } });
  mixed.addWorker(A, 2);
  mixed.client(ALICE, updateGraph([["long-1", [], "long"]]));
  mixed.client(
    ALICE,
    updateGraph(Array.from({ length: 100 }, (_, i) => [`short-${i}`, [], "short"] as const)),
  );
  assertEquals(mixed.state.workers.get(A)?.processing.size, 11, "one, and 0.1 s for the other thread");
});

Deno.test("SchedulerState sends nothing to a paused worker, and sends the waiting tasks when it resumes", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A, 1, "init");
  fixture.client(ALICE, updateGraph([["x"]]));
  assertEquals(fixture.stateOf("x"), "no-worker");
  assertEquals(fixture.worker(A, status("running")), [`${A} register-functions f`, `${A} compute-task x`]);
  fixture.worker(A, status("paused"));
  assertEquals(fixture.client(ALICE, updateGraph([["y"]])).filter((line) => line.startsWith(A)), []);
  assertEquals(fixture.worker(A, status("running")), [`${A} compute-task y`]);
});

Deno.test("SchedulerState runs restricted tasks by address, name, host, host and port, or waits for such a worker", () => {
  for (const wanted of [B, "bee", "10.0.0.2", "10.0.0.2:1002"]) {
    const fixture = new SchedulerFixture();
    fixture.addWorker(A);
    fixture.client(ALICE, updateGraph([["x"]], { workers: [wanted] }));
    assertEquals(fixture.stateOf("x"), "no-worker", wanted);
    fixture.client(ALICE, updateGraph([["y"]], { workers: [wanted], allow_other_workers: true }));
    assertEquals(fixture.state.tasks.get("y" as Key)?.processingOn?.address, A, wanted);
    fixture.addWorker(B, 1, "running", "bee");
    assertEquals(fixture.state.tasks.get("x" as Key)?.processingOn?.address, B, wanted);
  }
});

Deno.test("SchedulerState treats a task that runs longer than expected as long", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A);
  fixture.client(ALICE, updateGraph([["x"]]));
  fixture.state.heartbeat(A, METRICS, { x: 30, unknown: 1 }, 5);
  assertEquals(fixture.state.view.workers.totalOccupancy, 60);
});

Deno.test("SchedulerState sends no more to a worker whose short tasks turn out to be long", () => {
  const fixture = new SchedulerFixture({ defaultTaskDurations: { t: 0.001 } });
  fixture.addWorker(A);
  fixture.addWorker(B);
  fixture.client(ALICE, manyTasks(150));
  const loads = () => [A, B].map((address) => fixture.state.workers.get(address)?.processing.size);
  assertEquals([...loads(), fixture.state.view.tasks.queuedCount], [75, 75, 0]);
  fixture.finish("t-0", 8, 10);
  fixture.client(ALICE, updateGraph(Array.from({ length: 10 }, (_, i) => [`more-${i}`] as const)));
  assertEquals([...loads(), fixture.state.view.tasks.queuedCount], [74, 75, 10]);
});

Deno.test("SchedulerState looks through a long list of workers once, and not with each task, nor sends it along", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A, 1, "running", "first");
  let reads = 0;
  const names = new Proxy(Array.from({ length: 5000 }, (_, i) => `w${i}`).concat("first"), {
    get(target, name): unknown {
      if (/^\d+$/.test(String(name))) reads++;
      return Reflect.get(target, name);
    },
  });
  const graph = { ...manyTasks(50), annotations: { workers: names, priority: 3 } };
  fixture.state.handleClientMessage(ALICE, graph, fixture.now++);
  const sent = fixture.state.takeOutbox().toWorker.get(A)?.filter((message) => message.op === "compute-task");
  assertEquals(sent?.map(({ annotations }) => annotations), Array(50).fill({ priority: 3 }));
  assert(reads <= 2 * names.length, `${reads} names were read`);
});

Deno.test("SchedulerState passes over a worker without threads when many busy ones take turns", () => {
  const fixture = new SchedulerFixture({ validate: false });
  fixture.addWorker(A);
  fixture.worker(A, { op: "worker-threads", nthreads: 0, stimulus_id: "held" });
  for (let i = 0; i < MANY_WORKERS; i++) fixture.addWorker(`tls://10.0.1.${i}:1` as Address);
  const count = 3 * MANY_WORKERS;
  fixture.client(ALICE, updateGraph(Array.from({ length: count }, (_, i) => [`x${i}`, [], `f${i}`])));
  const given = fixture.state.view.workers.processing();
  assertEquals([given.get(A), [...given.values()].flat().length], [[], count]);
});

Deno.test("Slots freed by a batch of results go to urgent queued tasks before newly ready ones", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A, 8);
  const many = (name: string, inputs: string[]) =>
    Array.from({ length: 500 }, (_, i): GraphRowSpec => [`${name}-${i}`, inputs, name]);
  const given = (name: string) =>
    fixture.state.view.workers.processing().get(A)?.filter((key) => key.startsWith(name)) ?? [];
  fixture.client(ALICE, updateGraph([["input"], ...many("low", ["input"])], { priority: -10 }));
  fixture.client(ALICE, updateGraph(many("high", []), { priority: 10 }));
  fixture.finish(given("high")[0] ?? "", 8, 0.01);
  const messages = [...given("high"), "input"].map((key) =>
    taskFinished(key, fixture.state.tasks.get(key as Key)?.runId ?? -1, 8, 0.01)
  );
  fixture.state.handle([{ op: "worker-messages", worker: A, messages }], fixture.now++);
  assertEquals(given("low"), []);
  assert(given("high").length >= messages.length - 1);
});

Deno.test("SchedulerState does not ask all workers for their resources with each task", () => {
  const fixture = new SchedulerFixture({ validate: false });
  fixture.state.validateState = () => {}; // it reads them, too
  let reads = 0;
  const join = (i: number, given: Record<string, number>) => {
    const resources = new Proxy(given, {
      getOwnPropertyDescriptor(target, name) {
        reads++;
        return Reflect.getOwnPropertyDescriptor(target, name);
      },
    });
    const address = `tls://10.0.1.${i}:1` as Address;
    const info = { address, status: "running", nthreads: 1, name: address, memory_limit: null } as const;
    fixture.state.addWorker({ ...info, resources }, fixture.now++);
    return address;
  };
  for (let i = 0; i < 100; i++) join(i, {});
  for (let i = 0; i < 100; i++) fixture.client(ALICE, updateGraph([[`x${i}`]], { resources: { GPU: 1 } }));
  join(100, {});
  const able = join(101, { GPU: 1 });
  assertEquals(fixture.state.view.workers.processing().get(able)?.length, 100);
  assert(reads < 1000, `Resources were read ${reads} times`);
});

Deno.test("SchedulerState queues the first parts of a map as it would the whole, also with many threads", () => {
  const graph = manyTasks(3000);
  const queuedBy = (messages: readonly UpdateGraph[]) => {
    const fixture = new SchedulerFixture({ validate: false });
    fixture.addWorker(A, 1000);
    for (const message of messages) fixture.client(ALICE, message);
    return [...fixture.state.tasks.values()].filter(({ processingOn }) => processingOn === null).length;
  };
  assertEquals(queuedBy(splitMap({ ...graph, number: 1 }) as UpdateGraph[]), queuedBy([graph]));
});
