import { assertEquals } from "@std/assert";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import type { TaskRecord } from "../../../protocol/messages/requests/diagnostics.ts";
import type { WorkerStreamMessage } from "../../../protocol/messages/streams/worker_to_scheduler.ts";
import { ExtensionFixture } from "../../../tests/support/scheduler/extension_fixture.ts";
import { A, ALICE, B, BOB } from "../../../tests/support/scheduler/scheduler_fixture.ts";
import {
  taskErred,
  taskFinished,
  updateGraph,
} from "../../../tests/support/scheduler/scheduler_simulation.ts";
import { TaskState } from "../../state/model/records/task_state.ts";
import type { ProgressReport } from "./progress.ts";
import type { NewRuns } from "./task_stream.ts";

/** The first worker finishes tasks that were assigned to it. */
function finish(fixture: ExtensionFixture, ...keys: string[]): void {
  for (const key of keys) {
    const runId = fixture.machine.tasks.get(key as Key)?.runId ?? -1;
    fixture.handle({ op: "worker-messages", worker: A, messages: [taskFinished(key, runId, 100)] });
  }
}

/** Alice submits tasks for the first worker. */
function submit(fixture: ExtensionFixture, ...rows: Parameters<typeof updateGraph>[0]): void {
  fixture.handle({ op: "client-messages", client: ALICE, messages: [updateGraph(rows, { workers: [A] })] });
}

function fail(fixture: ExtensionFixture, key: string): void {
  const runId = fixture.machine.tasks.get(key as Key)?.runId ?? -1;
  fixture.handle({ op: "worker-messages", worker: A, messages: [taskErred(key, runId)] });
}

Deno.test("TaskStream keeps the latest runs, starting with the first request", () => {
  const fixture = new ExtensionFixture({ taskStreamLength: 3 });
  const stream = (fields = {}) => {
    return (fixture.answer("get_task_stream", fields) as TaskRecord[]).map(({ key }) => key);
  };
  fixture.compute("before");
  assertEquals([stream(), fixture.answer("get_task_stream_index")], [[], 0]);
  fixture.compute("a", "b");
  assertEquals(stream(), ["a", "b"]);
  fixture.compute("c", "d");
  assertEquals([stream(), fixture.answer("get_task_stream_index")], [["b", "c", "d"], 4]);
  assertEquals([stream({ start_index: 3 }), stream({ start_index: 4 })], [["d"], []]);
  assertEquals(stream({ start_index: 0, stop_index: 3 }), ["b", "c"]);
  assertEquals([stream({ count: 2 }), stream({ start: 0, count: 2 })], [["c", "d"], ["b", "c"]]);
});

Deno.test("TaskStream returns the new runs of a poll, and how many it left out", () => {
  const fixture = new ExtensionFixture({ taskStreamLength: 3 });
  const since = (from: number | null, most?: number) => {
    const request = { op: "runs_since", from, ...most !== undefined && { most } } as const;
    const { runs, missed, next } = fixture.askItself(request) as NewRuns;
    return [runs.map(({ key }) => key).join(" "), missed, next];
  };
  fixture.compute("before");
  assertEquals(since(null), ["", 0, 0]);
  fixture.compute("a", "b");
  assertEquals([since(0), since(2)], [["a b", 0, 2], ["", 0, 2]]);
  assertEquals(since(0, 1), ["b", 1, 2]);
  fixture.compute("c", "d");
  assertEquals([since(0), since(2)], [["b c d", 1, 4], ["c d", 0, 4]]);
});

Deno.test("TaskStream finds runs by time, and includes error messages", () => {
  const fixture = new ExtensionFixture();
  fixture.ask("get_task_stream_index");
  submit(fixture, ["a"], ["b"]);
  const runId = fixture.machine.tasks.get("a" as Key)?.runId ?? -1;
  const lateId = fixture.machine.tasks.get("b" as Key)?.runId ?? -1;
  const until = (stop: number) => ({ startstops: [{ action: "compute", start: 990, stop }] });
  const messages = [
    { ...taskFinished("a", runId), ...until(991) },
    { ...taskErred("b", lateId), ...until(999) },
  ] as WorkerStreamMessage[];
  fixture.handle({ op: "worker-messages", worker: A, messages });
  const stream = (fields: object) => fixture.answer("get_task_stream", { ...fields }) as TaskRecord[];
  assertEquals(stream({ start: "5 s" }).map(({ key, status }) => [key, status]), [["b", "error"]]);
  assertEquals(stream({ stop: 995 }).map(({ key, status }) => [key, status]), [["a", "OK"]]);
  assertEquals(stream({ start: 995, stop: 995, count: 1 }), []);
});

Deno.test("MetadataCollector collects the tasks submitted while it is open, with their final states", () => {
  const fixture = new ExtensionFixture();
  submit(fixture, ["old"]);
  fixture.ask("start_task_metadata", { name: "m" });
  finish(fixture, "old");
  submit(fixture, ["new"], ["bad"], ["after", ["bad"]]);
  const message = taskFinished("new", fixture.machine.tasks.get("new" as Key)?.runId ?? -1, 1);
  const messages = [{ ...message, metadata: { x: 1 } } as WorkerStreamMessage];
  fixture.handle({ op: "worker-messages", worker: A, messages });
  fail(fixture, "bad");
  const { metadata, state } = fixture.answer("stop_task_metadata", { name: "m" }) as Record<string, object>;
  assertEquals({ ...state }, { new: "memory", bad: "erred", after: "erred" });
  assertEquals({ ...metadata }, { new: { x: 1 }, bad: null, after: null });
  assertEquals(
    fixture.answer("stop_task_metadata", { name: "m" }),
    'ValueError: No task metadata collection is named "m"',
  );
});

Deno.test("MemorySampler samples periodically until its client leaves", () => {
  const fixture = new ExtensionFixture();
  const start = (fields: object) =>
    fixture.answer("memory_sampler_start", { client: ALICE, ...fields }) as string;
  const managed = start({ measure: "managed", interval: 1 });
  const process = start({});
  const beat = (memory: number) => {
    const metrics = { memory, bandwidth: { total: 1, workers: {}, types: {} } } as never;
    fixture.handle({ op: "heartbeat", ask: -1, worker: A, metrics, executing: {} });
  };
  beat(5000);
  fixture.compute("a");
  fixture.pass(1);
  assertEquals(fixture.answer("memory_sampler_stop", { key: managed }), [[1000, 0], [1001, 100]]);
  assertEquals(fixture.answer("memory_sampler_stop", { key: process }), [[1000, 0], [1001, 5000]]);
  assertEquals(fixture.answer("memory_sampler_stop", { key: process }), `KeyError: ${process}`);
  const left = start({ client: BOB });
  fixture.handle({ op: "remove-client", client: BOB });
  assertEquals(fixture.answer("memory_sampler_stop", { key: left }), `KeyError: ${left}`);
  assertEquals(start({ client: BOB }), `ValueError: Client ${BOB} is not connected`);
  // Unmanaged memory counts as old once it has been in use for a while.
  beat(2000);
  const [recent, old] = ["unmanaged_recent", "unmanaged_old"].map((measure) => start({ measure }));
  const samples = [recent, old].map((key) => fixture.answer("memory_sampler_stop", { key }));
  assertEquals(samples, [[[1001, 0]], [[1001, 1900]]]);
});

Deno.test("Progress counts tasks until all are done", () => {
  const fixture = new ExtensionFixture();
  const keys = ["y-1", "y-2"] as Key[];
  const early = { op: "progress_begin", keys, complete: true, by: null } as const;
  fixture.handle({ op: "request", ask: 100, request: early }, { op: "request", ask: 101, request: early });
  fixture.handle({ op: "forget", ask: 101 });
  assertEquals(fixture.answers.has(100), false, "its graph may come yet");
  submit(fixture, ["x-1"], ["y-1", ["x-1"], "g"], ["y-2", ["x-1"], "g"]);
  assertEquals([fixture.answers.get(100), fixture.answers.has(101)], [0, false]);
  fixture.askItself({ op: "progress_end", id: 0 });
  const [plain, byPrefix] = ([null, "prefix"] as const).map((by) =>
    fixture.askItself({ op: "progress_begin", keys, complete: true, by }) as number
  );
  const read = (id = -1) => {
    const { all, remaining, status } = fixture.askItself({ op: "progress_read", id }) as ProgressReport;
    const numbers = [all, remaining].map((count) => typeof count === "number" ? count : { ...count });
    return [...numbers, status];
  };
  assertEquals(read(plain), [3, 3, null]);
  finish(fixture, "x-1", "y-1");
  assertEquals(read(plain), [3, 1, null]);
  assertEquals(read(byPrefix), [{ x: 1, y: 2 }, { x: 0, y: 1 }, null]);
  const late = fixture.askItself({ op: "progress_begin", keys, complete: false, by: null }) as number;
  assertEquals(read(late), [2, 1, null]);
  finish(fixture, "y-2");
  assertEquals([read(plain), read(late)], [[3, 0, "finished"], [2, 0, "finished"]]);
  assertEquals(fixture.machine.extensions.watched.size, 0);
  fixture.askItself({ op: "progress_end", id: plain ?? -1 });
  assertEquals(fixture.askItself({ op: "progress_read", id: plain ?? -1 }), `KeyError: ${plain}`);
});

Deno.test("Progress counts by group as tasks finish, without scanning them for a report", () => {
  const fixture = new ExtensionFixture();
  submit(fixture, ["x-1"], ["x-2"], ["y", ["x-1", "x-2"], "g"]);
  finish(fixture, "x-1");
  const id = fixture.askItself({ op: "progress_begin", keys: ["y" as Key], complete: true, by: "prefix" });
  const read = () => fixture.askItself({ op: "progress_read", id: id as number }) as ProgressReport;
  const first = read();
  finish(fixture, "x-2");
  fixture.state.validateState = () => {};
  let looks = 0;
  const { has } = Set.prototype;
  Set.prototype.has = function (value) {
    if (value instanceof TaskState) looks++;
    return has.call(this, value);
  };
  try {
    const remaining = [first, read()].map((report) => ({ ...report.remaining as object }));
    assertEquals([remaining, looks], [[{ x: 1, y: 1 }, { x: 0, y: 1 }], 0]);
  } finally {
    Set.prototype.has = has;
  }
});

Deno.test("Progress ends with the first task that fails, or is cancelled", () => {
  const fixture = new ExtensionFixture();
  submit(fixture, ["x"], ["y", ["x"]], ["z"]);
  const begin = (key: string) =>
    fixture.askItself({ op: "progress_begin", keys: [key as Key], complete: false, by: "spans" }) as number;
  const read = (id: number) => fixture.askItself({ op: "progress_read", id }) as ProgressReport;
  const [y, z] = [begin("y"), begin("z")];
  fail(fixture, "x");
  assertEquals([read(y).status, read(y).key, read(z).status], ["error", "x", null]);
  fixture.send(ALICE, { op: "client-releases-keys", keys: ["z"], client: ALICE });
  const { status, key, exception } = read(z);
  assertEquals([status, key, exception], ["error", "z", null]);
  assertEquals(read(begin("y")).status, "error", "it had failed before");
  assertEquals(fixture.machine.extensions.watched.size, 0);
});

Deno.test("Progress counts as done what the job's record does, also if it begins after a failure", () => {
  const fixture = new ExtensionFixture();
  submit(fixture, ["x-1"], ["x-2"], ["x-3"], ["y", ["x-1", "x-2", "x-3"], "g"]);
  fixture.send(ALICE, { op: "client-releases-keys", keys: ["x-1", "x-2", "x-3"], client: ALICE });
  finish(fixture, "x-1");
  fail(fixture, "x-2");
  const id = fixture.askItself({
    op: "progress_begin",
    keys: ["y" as Key],
    complete: true,
    by: null,
  }) as number;
  const { all, remaining } = fixture.askItself({ op: "progress_read", id }) as ProgressReport;
  const [job] = fixture.machine.features.jobs.values();
  assertEquals([all, remaining, job?.summary().tasks.done], [4, 3, 1]);
});

Deno.test("SchedulerView.dump has the fields and descriptions of Dask's", () => {
  const fixture = new ExtensionFixture();
  submit(fixture, ["x-1"], ["y", ["x-1"], "g"]);
  finish(fixture, "x-1");
  const dump = fixture.state.view.dump(["metrics"]) as Record<
    string,
    Record<string, Record<string, unknown>>
  >;
  const { tasks, workers, task_groups: groups, clients } = dump;
  assertEquals(tasks?.["x-1"]?.["state"], "memory");
  assertEquals(tasks?.["y"]?.["dependencies"], ["<TaskState 'x-1' memory>"]);
  assertEquals(
    tasks?.["y"]?.["processing_on"],
    `<WorkerState '${A}', name: ${A}, status: running, memory: 1, processing: 1>`,
  );
  assertEquals([workers?.[B]?.["has_what"], workers?.[B]?.["metrics"]], [[], undefined]);
  assertEquals(Object.keys(groups ?? {}).length, 2);
  assertEquals(clients?.[ALICE]?.["wants_what"], ["<TaskState 'x-1' memory>", "<TaskState 'y' processing>"]);
  assertEquals(Object.keys(fixture.state.view.dump(["tasks", "workers", "transition_log"])), [
    "transition_counter",
    "task_groups",
    "clients",
    "memory",
  ]);
});

Deno.test("TaskStream accepts only strings in the string fields of a worker's report", () => {
  const fixture = new ExtensionFixture();
  fixture.answer("get_task_stream");
  submit(fixture, ["x"], ["y"]);
  const odd = { toString: 1, valueOf: 1 };
  for (const [key, make] of [["x", taskFinished], ["y", taskErred]] as const) {
    const runId = fixture.machine.tasks.get(key as Key)?.runId ?? -1;
    const message = { ...make(key, runId), stimulus_id: odd, exception_text: odd };
    fixture.handle({
      op: "worker-messages",
      worker: A,
      messages: [message as unknown as WorkerStreamMessage],
    });
  }
  const records = fixture.answer("get_task_stream") as TaskRecord[];
  assertEquals(records.map((record) => [record.stimulus_id, record.exception_text]), [
    ["task-finished", undefined],
    ["task-erred", ""],
  ]);
});

Deno.test("Progress counts the inputs of a task that has very many", () => {
  const fixture = new ExtensionFixture({ validate: false });
  const inputs = Array.from({ length: 200_000 }, (_, i) => `x-${i}`);
  const graph = updateGraph([...inputs.map((key) => [key] as const), ["sum", inputs]]);
  fixture.state.handle([{ op: "client-messages", client: ALICE, messages: [graph] }], fixture.now);
  const begin = { op: "progress_begin", keys: ["sum" as Key], complete: true, by: null } as const;
  const { answers } = fixture.state.handle([{ op: "request", ask: 1000, request: begin }], fixture.now);
  assertEquals(answers, [[1000, { op: "request", reply: 0 }]]);
});
