import { assert, assertEquals, assertMatch } from "@std/assert";
import type { Address, Key } from "../../../protocol/messages/types/field_validators.ts";
import type {
  Moment,
  Present,
  TaskGraph,
  TaskList,
  TaskPage,
  TaskSearch,
} from "../../../protocol/messages/monitoring/dashboard_data.ts";
import { canonicalKey } from "../../../protocol/msgpack/canonical_keys.ts";
import type { RemoteErrorInfo } from "../../../protocol/values/errors/remote_error.ts";
import { ExtensionFixture } from "../../../tests/support/scheduler/extension_fixture.ts";
import { A, ALICE, B, BOB } from "../../../tests/support/scheduler/scheduler_fixture.ts";
import {
  namedGraph,
  taskErred,
  taskFinished,
  updateGraph,
} from "../../../tests/support/scheduler/scheduler_simulation.ts";
import { TaskStreamBlocks } from "./task_stream_blocks.ts";
import type { ClientAccess } from "../../../protocol/messages/types/access_grant.ts";
import { ADMINISTRATOR } from "../../state/model/ownership.ts";

const picture = (fixture: ExtensionFixture) => ({
  moment: fixture.askItself({ op: "picture" }) as Moment,
  present: fixture.askItself({ op: "cluster_summary" }) as Present,
});

/** Alice submits tasks for the first worker. Keys with the same prefix share a function. */
function submit(
  fixture: ExtensionFixture,
  ...rows: (readonly [key: string, dependencies?: string[]])[]
): void {
  fixture.handle({ op: "client-messages", client: ALICE, messages: [namedGraph(rows, { workers: [A] })] });
}

/** The first worker finishes a task after some seconds of work. Its clock may be `ahead`. */
function end(fixture: ExtensionFixture, key: string, seconds = 1, fails = false, ahead = 0): void {
  const runId = fixture.machine.tasks.get(key as Key)?.runId ?? -1;
  const message = fails ? taskErred(key, runId) : taskFinished(key, runId, 100);
  const stop = fixture.now + ahead;
  const startstops = [{ action: "compute", start: stop - seconds, stop }] as const;
  fixture.handle({ op: "worker-messages", worker: A, messages: [{ ...message, startstops } as never] });
}

function search(fixture: ExtensionFixture, given: Partial<TaskSearch>, caller = ADMINISTRATOR): TaskList {
  const any = { text: "", state: "", job: "", function: "", worker: "", neededBy: "", needs: "" };
  const search = { ...any, offset: 0, limit: 100, ...given };
  return fixture.askItself({ op: "task_list", search, caller }) as TaskList;
}

Deno.test("Dashboard records the runs since the last snapshot, from the first snapshot on", () => {
  const fixture = new ExtensionFixture();
  fixture.compute("before");
  const first = picture(fixture).moment;
  assertEquals([first.finished, first.seconds, first.runs.count], [0, 0, []]);
  submit(fixture, ["load-1"], ["load-2"]);
  end(fixture, "load-1");
  end(fixture, "load-2", 2, true);
  fixture.now += 1;
  const { finished, failed, seconds, runs } = picture(fixture).moment;
  assertEquals([finished, failed, seconds], [1, 1, 1]);
  assertEquals(runs.name.map((i) => runs.names[i]), ["load", "!load"]);
  assertEquals(
    [runs.start, runs.length, runs.lanes],
    [[-2000, -3000], [1000, 2000], [`${A} · 1`, `${B} · 1`]],
  );
  assertEquals(picture(fixture).moment.runs.count, []);
  fixture.now += 100;
  fixture.compute("later");
  assertEquals(picture(fixture).moment.finished, 1, "a late snapshot loses nothing");
});

Deno.test("Dashboard places runs correctly after a worker's clock was set back", () => {
  const fixture = new ExtensionFixture();
  picture(fixture);
  submit(fixture, ["load-1"], ["load-2"]);
  end(fixture, "load-1", 1, false, 3600);
  end(fixture, "load-2");
  assertEquals(picture(fixture).moment.runs.start, [-1000, -1000]);
});

Deno.test("Dashboard merges short runs into one block, in the colour of the longest", () => {
  const fixture = new ExtensionFixture();
  picture(fixture);
  submit(fixture, ...Array.from({ length: 100 }, (_, i) => [`${i === 50 ? "long" : "short"}-${i}`] as const));
  for (let i = 0; i < 100; i++) {
    end(fixture, `${i === 50 ? "long" : "short"}-${i}`, i === 50 ? 0.0002 : 0.0001);
    fixture.now += 0.00001;
  }
  const { runs } = picture(fixture).moment;
  assertEquals([runs.count.reduce((sum, count) => sum + count), runs.hidden], [100, 0]);
  assert(runs.count.length < 10, "there are as few blocks as pixels");
  assert(runs.name.some((i) => runs.names[i] === "long"));
});

Deno.test("Dashboard reports the current state of workers and tasks", () => {
  const fixture = new ExtensionFixture();
  submit(fixture, ["load-1"], ["load-2"], ["sum-1", ["load-1", "load-2"]]);
  end(fixture, "load-1");
  const metrics = { bandwidth: { total: 1, workers: {}, types: {} } } as never;
  fixture.handle({ op: "heartbeat", ask: -1, worker: A, metrics, executing: { "load-2": 0.1 } });
  const { present, moment: { totals } } = picture(fixture);
  const { functions, workers } = present;
  assertEquals([present.tasks, present.clients, functions.name], [3, 2, ["load", "sum"]]);
  assertEquals([functions.done, functions.running, functions.pending], [[1, 0], [1, 0], [1, 1]]);
  assertEquals([workers.address, workers.processing, workers.results], [[A, B], [1, 0], [1, 0]]);
  assertEquals([totals.workers, totals.threads, totals.processing, totals.limit], [2, 2, 1, 2000]);
});

Deno.test("Dashboard marks and counts a failed attempt that is retried, however short it is", () => {
  const fixture = new ExtensionFixture();
  picture(fixture);
  const graph = namedGraph([["get-1"], ["get-2"]], { workers: [A], retries: 1 });
  fixture.handle({ op: "client-messages", client: ALICE, messages: [graph] });
  for (const [key, fails] of [["get-1", false], ["get-2", true], ["get-2", false]] as const) {
    fixture.now += 0.0002;
    end(fixture, key, 0.0001, fails);
  }
  const { moment: { runs, failed }, present: { functions } } = picture(fixture);
  assertEquals([runs.name.map((i) => runs.names[i]), runs.count, failed], [["get", "!get"], [2, 1], 1]);
  assertEquals([functions.retried, functions.failed, functions.done], [[1], [0], [2]]);
});

Deno.test("Dashboard gives runs that overlap a lane each, also in one thread", () => {
  const fixture = new ExtensionFixture();
  const ws = fixture.machine.workers.get(A);
  assert(ws !== undefined);
  ws.nthreads = 3;
  const blocks = new TaskStreamBlocks();
  for (const [start, stop] of [[1, 2], [0, 3], [2, 4], [3, 5], [0.5, 6]] as const) {
    blocks.add(ws, "get", false, { action: "compute", start, stop }, [], stop);
  }
  assertEquals(blocks.take([ws], 6).lane, [0, 1, 0, 1, 2]);
});

Deno.test("Dashboard counts the same tasks as running in all panels, and lists the slowest", () => {
  const fixture = new ExtensionFixture();
  picture(fixture);
  submit(fixture, ["load-1"], ["load-2"], ["load-3"], ["sum-1"]);
  end(fixture, "load-1", 1);
  end(fixture, "load-2", 7);
  const metrics = { bandwidth: { total: 1, workers: {}, types: {} } } as never;
  fixture.handle({ op: "heartbeat", ask: -1, worker: A, metrics, executing: { "sum-1": 2, "load-2": 6 } });
  fixture.now += 1;
  const { running, functions, workers, openRuns, slowest } = picture(fixture).present;
  assertEquals([running, workers.running, workers.processing], [1, [1, 0], [2, 0]]);
  assertEquals([functions.name, functions.running], [["load", "sum"], [0, 1]]);
  assertEquals([functions.seconds, functions.runs], [[8, 0], [2, 0]]);
  assertEquals(openRuns, [{ lane: `${A} · 1`, name: "sum", length: 3000 }]);
  assertEquals(slowest.map(({ text, seconds, isRunning }) => [text, seconds, isRunning]), [
    ["load-2", 7, false],
    ["sum-1", 3, true],
    ["load-1", 1, false],
  ]);
});

Deno.test("Dashboard does not count a task as running while its worker fetches the input", () => {
  const fixture = new ExtensionFixture();
  submit(fixture, ["load-1"]);
  end(fixture, "load-1");
  const graph = updateGraph([["sum-1", ["load-1"]]], { workers: [B] });
  fixture.handle({ op: "client-messages", client: ALICE, messages: [graph] });
  const { workers } = picture(fixture).present;
  assertEquals([workers.processing, workers.running], [[0, 1], [0, 0]]);
});

Deno.test("Dashboard estimates the time left from each function's duration and the pace of work", () => {
  const fixture = new ExtensionFixture();
  const left = () => picture(fixture).moment.left;
  left();
  fixture.now += 1000; // idle time is not part of the pace
  assertEquals(left(), { tasks: 0, seconds: null, isLowerBound: false });
  fixture.now += 3; // nor is that since the last snapshot
  submit(fixture, ["short-1"], ["short-2"], ["long-1"], ["long-2"], ["long-3"]);
  assertEquals(left().seconds, null);
  // The worker works half of the time, as under a rate limit.
  fixture.now += 4;
  end(fixture, "short-1", 2);
  assertEquals(left(), { tasks: 4, seconds: 4, isLowerBound: true });
  fixture.now += 20;
  end(fixture, "long-1", 10);
  assertEquals(left(), { tasks: 3, seconds: 2 * (2 + 10 + 10), isLowerBound: false });
});

Deno.test("Dashboard gives no time left while a task is overdue by more than that", () => {
  const fixture = new ExtensionFixture();
  const metrics = { bandwidth: { total: 1, workers: {}, types: {} } } as never;
  const leftAfter = (seconds: number) => {
    fixture.handle({ op: "heartbeat", ask: -1, worker: A, metrics, executing: { "load-2": seconds } });
    return picture(fixture).moment.left.seconds;
  };
  submit(fixture, ["load-1"], ["load-2"], ["load-3"]);
  picture(fixture);
  fixture.now += 5;
  end(fixture, "load-1", 5);
  fixture.now += 6;
  assertEquals(leftAfter(6), 5);
  fixture.now += 6;
  assertEquals(leftAfter(12), null);
});

Deno.test("Dashboard gives no time left while some tasks can't run", () => {
  const stoppers: Record<string, (fixture: ExtensionFixture) => void> = {
    "a missing resource": (fixture) => {
      const graph = namedGraph([["load-9"]], { resources: { GPU: 1 } });
      fixture.handle({ op: "client-messages", client: ALICE, messages: [graph] });
    },
    "a paused worker": (fixture) => {
      const paused = { op: "worker-status-change", status: "paused", stimulus_id: "full" } as const;
      fixture.handle({ op: "worker-messages", worker: A, messages: [paused] });
    },
    "no workers": (fixture) => {
      for (const worker of [A, B]) fixture.handle({ op: "remove-worker", worker, stimulusId: "died" });
    },
  };
  for (const [cause, stop] of Object.entries(stoppers)) {
    const fixture = new ExtensionFixture();
    submit(fixture, ["load-1"], ["load-2"], ["load-3"]);
    picture(fixture);
    fixture.now += 5;
    end(fixture, "load-1", 5);
    assertEquals(picture(fixture).moment.left.seconds, 10, cause);
    stop(fixture);
    fixture.now += 5;
    assertEquals(picture(fixture).moment.left.seconds, null, cause);
  }
});

Deno.test("Dashboard keeps the last job with its failed runs, until another starts", () => {
  const fixture = new ExtensionFixture();
  submit(fixture, ["load-1"], ["load-2"], ["load-3"]);
  end(fixture, "load-1", 4);
  end(fixture, "load-2", 6, true);
  fixture.handle({ op: "remove-client", client: ALICE, closedGracefully: true });
  const { jobs, functions, slowest } = picture(fixture).present;
  assertEquals([jobs.map(({ state }) => state), functions.job], [["failed"], [jobs[0]?.id]]);
  assertEquals([functions.done, functions.failed, functions.cancelled], [[1], [1], [1]]);
  assertEquals(slowest.map(({ text, hasFailed }) => [text, hasFailed]), [
    ["load-2", true],
    ["load-1", false],
  ]);
  fixture.now += 1;
  fixture.handle({ op: "client-messages", client: BOB, messages: [updateGraph([["sum-1"]])] });
  assertEquals(picture(fixture).present.jobs.map(({ state }) => state), ["running"]);
});

Deno.test("Dashboard finds tasks, and has a page for each", () => {
  const fixture = new ExtensionFixture();
  submit(fixture, ["load-1"], ["load-2"], ["sum-1", ["load-1", "load-2"]]);
  end(fixture, "load-1");
  const find = (given: Partial<TaskSearch>) => search(fixture, given).tasks.map(({ key }) => key).join(" ");
  assertEquals(
    [find({ text: "SUM" }), find({ offset: 1, limit: 1 }), find({ job: "none" })],
    ["sum-1", "load-2", ""],
  );
  assertEquals([find({ neededBy: "sum-1" }), find({ needs: "load-1" })], ["load-1 load-2", "sum-1"]);
  assertEquals(
    [find({}), find({ text: "load" }), find({ state: "waiting" })],
    ["load-1 load-2 sum-1", "load-1 load-2", "sum-1"],
  );
  assertEquals([find({ worker: A }), find({ worker: B })], ["load-2 load-1", ""]);
  const page = fixture.askItself({ op: "task_page", key: "sum-1" as Key }) as TaskPage;
  assertEquals(page.explanation.reason, "it needs 1 result that is not there yet");
  assertEquals(
    [page.dependencies.count, page.dependencies.first[0], page.dependents.count],
    [2, ["load-1", "load-1", "done"], 0],
  );
  const error = () => fixture.askItself({ op: "task_error", key: "load-2" as Key }) as RemoteErrorInfo | null;
  assertEquals(error(), null);
  end(fixture, "load-2", 1, true);
  assertEquals(error()?.name, "Error");
  const carol = "tls://10.0.0.3:1003" as Address;
  fixture.addWorker(carol, { name: "carol" });
  const graph = updateGraph([["train"]], { resources: { GPU: 1 } });
  fixture.handle({ op: "client-messages", client: ALICE, messages: [graph] });
  const { explanation } = fixture.askItself({ op: "task_page", key: "train" as Key }) as TaskPage;
  assertEquals(Object.keys(explanation.workers), [A, B, `carol (${carol})`]);
  const unknown = fixture.askItself({ op: "task_page", key: "?" as Key }) as TaskPage;
  assertEquals([unknown.explanation.state, unknown.story], [null, []]);
});

Deno.test("Dashboard shows a failure before and after its task is forgotten, and the error only if allowed", () => {
  const fixture = new ExtensionFixture();
  picture(fixture);
  submit(fixture, ["load-1"]);
  end(fixture, "load-1", 6, true);
  const key = "load-1" as Key;
  for (const state of ["erred", null]) {
    const rows = (access: ClientAccess) =>
      search(fixture, { state: "failed" }, { identity: "", access }).tasks.map(({ key, worker, error }) => {
        return [key, worker, error.split(":")[0]];
      });
    assertEquals([rows("administer"), rows("observe")], [[[key, A, "Error"]], [[key, A, ""]]]);
    const { explanation, hasFailed, run, jobs } = fixture.askItself({ op: "task_page", key }) as TaskPage;
    assertEquals(
      [explanation.state, hasFailed, run, jobs.length],
      [state, true, { worker: A, seconds: 6 }, 1],
    );
    fixture.handle({
      op: "client-messages",
      client: ALICE,
      messages: [{ op: "client-releases-keys", keys: [key] }],
    });
  }
  assertMatch(fixture.askItself({ op: "task_error", key }) as string, /^Error: /);
});

Deno.test("Dashboard lists the workers that left, and keeps a death among many ordinary departures", () => {
  const fixture = new ExtensionFixture();
  fixture.handle({ op: "remove-worker", worker: A, stimulusId: "s" });
  for (let port = 1; port <= 30; port++) {
    const worker = `tls://10.0.0.9:${port}` as Address;
    fixture.addWorker(worker);
    fixture.handle({ op: "remove-worker", worker, expected: true, stimulusId: "s" });
  }
  const { departed } = picture(fixture).present;
  assertEquals(
    [departed.length, departed[0]?.address, departed[0]?.reason],
    [20, "tls://10.0.0.9:30", "it was closed"],
  );
  assertEquals(departed.filter(({ hasDied }) => hasDied).map(({ address }) => address), [A]);
});

Deno.test("Dashboard draws the graph of tasks, or of their groups if there are too many", () => {
  const fixture = new ExtensionFixture({ validate: false });
  submit(fixture, ["load-1"], ["sum-1", ["load-1"]]);
  const graph = () => fixture.askItself({ op: "task_graph" }) as TaskGraph;
  assertEquals([graph().nodes, graph().keys, graph().edges], ["tasks", ["load-1", "sum-1"], [[0, 1]]]);
  assertEquals(graph().pending, [1, 1]);
  end(fixture, "load-1");
  submit(fixture, ...Array.from({ length: 5000 }, (_, i) => [`more-${i}`] as const));
  end(fixture, "more-0");
  const larger = new ExtensionFixture({ graphItems: 1 });
  submit(larger, ["load-1"]);
  const nodesOf = () => (larger.askItself({ op: "task_graph" }) as TaskGraph).nodes;
  assertEquals(nodesOf(), "tasks");
  submit(larger, ["load-2"]);
  assertEquals(nodesOf(), "groups", "the configuration allows one task");
  const { nodes, total, keys, counts, pending } = graph();
  assertEquals([nodes, total], ["groups", 5002]);
  assertEquals(Object.fromEntries(keys.map((key, i) => [key, counts[i]])), { load: 1, sum: 1, more: 5000 });
  assertEquals(Object.fromEntries(keys.map((key, i) => [key, pending[i]])), { load: 0, sum: 1, more: 4999 });
});

Deno.test("Dashboard finds the page of a tuple key by its label in the graph", () => {
  const fixture = new ExtensionFixture();
  const tuple = canonicalKey(["x", 0]) as Key;
  const graph = updateGraph([[tuple], ["sum", [tuple]]], { workers: [A] });
  fixture.handle({ op: "client-messages", client: ALICE, messages: [graph] });
  const [key] = (fixture.askItself({ op: "task_graph" }) as TaskGraph).keys as [Key];
  const pageOf = (key: string) => fixture.askItself({ op: "task_page", key: key as Key }) as TaskPage;
  assertEquals([key, pageOf(key).explanation.state], ["('x', 0)", "processing"]);
  assertEquals([pageOf(tuple).text, pageOf("sum").blockers.map(([, text]) => text)], [key, [key]]);
  end(fixture, tuple, 1, true);
  assertEquals((fixture.askItself({ op: "task_error", key }) as RemoteErrorInfo | null)?.name, "Error");
});

Deno.test("Dashboard finds a task by state beyond the limit on scanned keys", () => {
  const fixture = new ExtensionFixture({ validate: false });
  const rows = Array.from({ length: 100_001 }, (_, i) => [`load-${i}`] as const);
  for (const graph of [updateGraph(rows), updateGraph([["sum", ["load-0"]]])]) {
    fixture.handle({ op: "client-messages", client: ALICE, messages: [graph] });
  }
  const find = (text: string, state: string) => {
    const { tasks, isPart } = search(fixture, { text, state });
    return [tasks.map(({ key }) => key), isPart];
  };
  assertEquals([find("", "waiting"), find("", "failed")], [[["sum"], false], [[], false]]);
  assertEquals(
    [find("sum", ""), find("su", "")],
    [[["sum"], true], [[], true]],
    "a whole key needs no search",
  );
});

Deno.test("Dashboard counts all tasks that can't run, and gives a few of the reasons", () => {
  const fixture = new ExtensionFixture({ validate: false });
  const need = (GPU: number, length: number) => {
    const graph = updateGraph(Array.from({ length }, (_, i) => [`f-${GPU}-${i}`]), { resources: { GPU } });
    fixture.handle({ op: "client-messages", client: ALICE, messages: [graph] });
  };
  const counts = () => picture(fixture).present.waiting.map(({ tasks }) => tasks);
  for (let i = 1; i <= 30; i++) need(i, 1);
  assertEquals(counts(), [1, 1, 1, 1, 1, 25]);
  need(100, 12_000);
  assertEquals(counts(), [9970, 1, 1, 1, 1, 2056]);
});

Deno.test("Dashboard says why the tasks of a paused worker can't run, and whose they are", () => {
  for (
    const [expired, reason] of [[false, /memory is nearly full/], [true, /certificates .* expired/]] as const
  ) {
    const fixture = new ExtensionFixture();
    submit(fixture, ["load-1"], ["load-2"], ["load-3"]);
    const metrics = { bandwidth: { total: 1, workers: {}, types: {} } } as never;
    fixture.handle({ op: "heartbeat", ask: -1, worker: A, metrics, executing: { "load-1": 1 } });
    const paused = { op: "worker-status-change", status: "paused", stimulus_id: "s" } as const;
    const messages = [{ ...paused, certificate: { expiry: 0, expired } }];
    fixture.handle({ op: "worker-messages", worker: A, messages });
    if (!expired) {
      assertEquals(picture(fixture).present.waiting, [], "a brief pause is a part of spilling");
      fixture.now += 4;
    }
    const { waiting, jobs } = picture(fixture).present;
    assertEquals(waiting.map((one) => [one.tasks, one.jobs.map(({ id }) => id)]), [[2, [jobs[0]?.id]]]);
    assertMatch(waiting[0]?.reason ?? "", reason);
  }
});

Deno.test("Dashboard counts as many tasks of each function as running as the worker has reported", () => {
  const fixture = new ExtensionFixture();
  const metrics = { bandwidth: { total: 1, workers: {}, types: {} } } as never;
  const report = (executing: Record<string, number>) =>
    fixture.handle({ op: "heartbeat", ask: -1, worker: A, metrics, executing });
  const running = () => picture(fixture).present.running;
  submit(fixture, ["train-1"], ["load-1"], ["load-2"]);
  assertEquals(running(), 0, "assigned tasks may wait for a resource");
  report({ "load-1": 0.01 });
  assertEquals(running(), 1);
  end(fixture, "load-1");
  assertEquals(running(), 1, "the next short task has taken its place");
  end(fixture, "load-2");
  assertEquals(running(), 0, "a task of another function has not");
});
