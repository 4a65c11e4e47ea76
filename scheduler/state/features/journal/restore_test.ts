import { assert, assertEquals, assertMatch } from "@std/assert";
import * as fc from "fast-check";
import { JournalFixture } from "../../../../tests/support/journal/journal_fixture.ts";
import { testProperty } from "../../../../tests/support/properties.ts";
import { A, ALICE, B, BOB } from "../../../../tests/support/scheduler/scheduler_fixture.ts";
import { taskFinished, updateGraph } from "../../../../tests/support/scheduler/scheduler_simulation.ts";
import type { Fact } from "../../model/journal_facts.ts";
import { REJOIN_SECONDS } from "./absent_workers.ts";
import { machineOf } from "../../scheduler_state.ts";
import type { TaskFinished } from "../../../../protocol/messages/streams/worker_to_scheduler.ts";
import { rangeName } from "../../../../protocol/messages/types/part_ranges.ts";
import { inputBytes, type TaskState } from "../../model/records/task_state.ts";

function commitAndRestart(f: JournalFixture): void {
  f.commit();
  f.restart();
}

/** Returns a restarted scheduler whose worker A had finished `x`, and was running `y`. */
function interrupted(): JournalFixture {
  const f = new JournalFixture();
  f.send(updateGraph([["x"], ["y"]]));
  f.finish("x");
  commitAndRestart(f);
  f.resume();
  return f;
}

Deno.test("openJournal sends a rejoining worker its lists, and accepts the result of its old run", () => {
  const f = interrupted();
  assertEquals(f.orders(), []);
  assertEquals(f.addWorker(A, { isRejoining: true }), undefined);
  const [held, assigned] = f.take(A, "still-held", "still-assigned", "compute-task");
  assertEquals(held, { op: "still-held", keys: ["x"] });
  const [[key, runId]] = assigned?.["runs"] as [[string, number]];
  f.worker(A, taskFinished(key, runId));
  assertEquals([key, f.task("y")?.stateName], ["y", "memory"]);
});

Deno.test("openJournal restores the sizes of parts, and the range that a task takes", () => {
  const f = new JournalFixture();
  const graph = updateGraph([["x"], ["y", ["x"]]]);
  const ranged = graph.groups.map((group) => ({
    ...group,
    tasks: group.tasks.map((
      [key, args, inputs],
    ) => [key, args, inputs.map((one) => [...one, rangeName([1, 2])])]),
  }));
  f.send({ ...graph, groups: ranged });
  const finished = taskFinished("x", f.task("x")?.runId as number, 900) as TaskFinished;
  f.worker(A, { ...finished, checksum: 1, parts: [[1, 800, 800], [1, 100, 100]] });
  commitAndRestart(f);
  assertEquals(inputBytes(f.task("y") as TaskState), 100);
});

Deno.test("openJournal believes no result of a run that began after the last commit", () => {
  const f = new JournalFixture();
  f.send(updateGraph([["x"]]));
  const lostRun = f.task("x")?.runId as number;
  f.restart();
  f.resume();
  f.addWorker(A, { isRejoining: true });
  f.send(updateGraph([["x", [], "g"]]));
  f.worker(A, taskFinished("x", lostRun));
  assertEquals(f.task("x")?.stateName, "processing");
});

Deno.test("openJournal lets only the listed worker rejoin, and only in time", () => {
  const f = interrupted();
  f.addWorker(B);
  assertMatch(f.addWorker(A, { isRejoining: true, id: "Worker-2" }) ?? "", /does not expect/);
  assertEquals(f.orders(B), []);
  f.pass(REJOIN_SECONDS);
  assertEquals(f.orders(B).sort(), ["compute-task x", "compute-task y"]);
  assertEquals(f.task("y")?.suspicious, 0);
  assertEquals(f.events.filter(({ event }) => event === "worker-absent"), [
    { event: "worker-absent", worker: A, seconds: REJOIN_SECONDS },
  ]);
  assertMatch(f.addWorker(A, { isRejoining: true }) ?? "", /does not expect/);
});

Deno.test("openJournal computes an absent worker's results again when a new one takes its address", () => {
  const f = interrupted();
  f.addWorker(A, { id: "Worker-2" });
  assertEquals(f.orders().sort(), ["compute-task x", "compute-task y"]);
});

Deno.test("openJournal restores the options, retries and errors of tasks", () => {
  const f = new JournalFixture();
  const retry_policy = { delay: 100, factor: 2, max_delay: 500, jitter: 0, errors: ["Error"] };
  const limit = { rate: [5, 1], concurrency: 2 } as const;
  const placement = { workers: [B], allow_other_workers: true, resources: { GPU: 1 } };
  f.send(updateGraph([["options"]], { retry_policy, limit, priority: 3, ...placement }));
  f.send(updateGraph([["named"]], { limit: { name: "api", concurrency: 1 } }));
  f.send(updateGraph([["bad"], ["after", ["bad"]]], { retries: 1 }));
  f.finish("bad", true);
  f.finish("bad", true);
  const describe = () =>
    ["options", "named", "bad", "after"].map((key) => {
      const ts = f.task(key);
      assert(ts !== undefined);
      const { annotations, retries, retryPolicy, limit, restrictions, looseRestrictions, resources } = ts;
      return [
        annotations,
        retries,
        retryPolicy,
        limit,
        restrictions,
        looseRestrictions,
        resources,
        ts.failure,
      ];
    });
  const before = describe();
  commitAndRestart(f);
  assertEquals(describe(), before);
  assertEquals(f.task("after")?.failure?.culprit, "bad");
});

Deno.test("openJournal keeps the error of a task whose other input, a scattered value, is lost", () => {
  const f = new JournalFixture();
  f.addWorker(B);
  f.send({ op: "update-data", who_has: { data: [B] }, nbytes: { data: 8 }, client: ALICE });
  f.send(updateGraph([["bad"], ["after", ["bad", "data"]]]));
  f.finish("bad", true);
  f.handle({ op: "remove-worker", worker: B, stimulusId: "lost" });
  commitAndRestart(f);
  assertEquals(f.task("after")?.failure?.culprit, "bad");
});

Deno.test("openJournal keeps only the fire-and-forget work of a client that can't return", () => {
  const f = new JournalFixture();
  f.addClient(BOB, false);
  f.send(updateGraph([["input"], ["kept", ["input"]], ["dropped", [], "g"]]), BOB);
  f.send({ op: "client-desires-keys", client: "fire-and-forget", keys: ["kept"] }, BOB);
  commitAndRestart(f);
  assertEquals(f.state.view.snapshot().tasks.map(({ key }) => key).sort(), ["input", "kept"]);
  assertEquals(f.facts.filter(({ kind }) => kind === "function").map(({ id }) => id), [["f"]]);
});

Deno.test("openJournal forgets a task of a lost client whose input has failed", () => {
  const f = new JournalFixture();
  f.addClient(BOB, false);
  f.send(updateGraph([["bad"]]));
  f.finish("bad", true);
  f.send(updateGraph([["shared", ["bad"]]]));
  f.send(updateGraph([["dropped", ["shared"]]]), BOB);
  commitAndRestart(f);
  assertEquals([f.task("shared")?.stateName, f.task("dropped")], ["erred", undefined]);
});

Deno.test("openJournal keeps locks for their holders, until these have been away for too long", () => {
  const f = new JournalFixture();
  f.ask("semaphore_register", { name: "s", max_leases: 1, lease_timeout: 30 });
  f.ask("semaphore_acquire", { name: "s", lease_id: `${ALICE}/1` });
  f.ask("multi_lock_acquire", { locks: ["a", "b"], id: `${ALICE}/2`, num_locks: 2 });
  commitAndRestart(f);
  const lease = f.ask("semaphore_acquire", { name: "s", lease_id: "other" });
  const lock = f.ask("multi_lock_acquire", { locks: ["b"], id: "other", num_locks: 1 });
  f.pass(20);
  assertEquals([lease(), lock()], [undefined, undefined]);
  f.pass(300);
  assertEquals([lease(), lock()], [true, true]);
});

/** Returns the names of the semaphores in the journal, after a commit. */
function storedSemaphores(f: JournalFixture): unknown[] {
  f.commit();
  return f.facts.filter(({ kind }) => kind === "semaphore").map(({ id }) => id[0]);
}

Deno.test("A journal has a semaphore only while it is held", () => {
  const f = new JournalFixture();
  const acquire = (name: string, max_leases: number) =>
    f.answer("semaphore_acquire", { name, lease_id: `${ALICE}/${name}`, max_leases, lease_timeout: 30 });
  assertEquals([acquire("held", 2), acquire("idle", 2)], [true, true]);
  assertEquals(storedSemaphores(f), ["held", "idle"]);
  f.ask("semaphore_release", { name: "idle", lease_id: `${ALICE}/idle` });
  assertEquals(storedSemaphores(f), ["held"]);
  f.restart();
  assertMatch(String(acquire("held", 5)), /Inconsistent max leases/);
  assertEquals(acquire("idle", 5), true);
  f.pass(301);
  assertEquals(storedSemaphores(f), []);
});

Deno.test("A journal keeps an idle semaphore for Python clients, which register it only once", () => {
  const f = new JournalFixture();
  f.addClientWithoutSession(BOB);
  f.ask("semaphore_register", { name: "s", max_leases: 2, lease_timeout: 30 });
  commitAndRestart(f);
  f.handle({ op: "remove-client", client: ALICE });
  commitAndRestart(f);
  f.addClientWithoutSession(BOB);
  assertEquals(f.answer("semaphore_acquire", { name: "s", lease_id: "1" }), true);
  f.ask("semaphore_release", { name: "s", lease_id: "1" });
  f.pass(301);
  assertEquals(storedSemaphores(f), ["s"]);
  f.handle({ op: "remove-client", client: BOB });
  assertEquals(storedSemaphores(f), []);
});

Deno.test("openJournal drops the idle semaphores that earlier releases stored", () => {
  const f = new JournalFixture();
  f.store({ kind: "semaphore", id: ["s"], value: { maxLeases: 2, leaseSeconds: 30 } } as Fact);
  f.restart();
  assertEquals(storedSemaphores(f), []);
});

Deno.test("openJournal ends a lease without a timeout if its client can't return", () => {
  const f = new JournalFixture();
  f.addClient(BOB, false);
  f.ask("semaphore_register", { name: "s", max_leases: 3, lease_timeout: 0 });
  for (const lease_id of [`${ALICE}/1`, `${BOB}/1`, "of Python"]) {
    f.ask("semaphore_acquire", { name: "s", lease_id });
  }
  commitAndRestart(f);
  assertEquals(f.answer("semaphore_value", { name: "s" }), 2);
  assertEquals(f.facts.filter(({ kind }) => kind === "lease").length, 2);
});

Deno.test("openJournal returns an unacknowledged item to its place when its client does not return", () => {
  const f = new JournalFixture();
  f.ask("queue_create", { name: "q" });
  for (let data = 0; data < 12; data++) f.ask("queue_put", { name: "q", data });
  f.ask("queue_get", { name: "q", token: `${ALICE}/1` });
  commitAndRestart(f);
  assertEquals(f.answer("queue_qsize", { name: "q" }), 11);
  f.pass(301);
  f.ask("queue_put", { name: "q", data: 12 });
  commitAndRestart(f);
  const items = f.answer("queue_get", { name: "q", batch: true }) as { value: number }[];
  assertEquals(items.map(({ value }) => value), Array.from({ length: 13 }, (_, i) => i));
});

Deno.test("openJournal restores a queue that has items and no handle", () => {
  const f = new JournalFixture();
  f.ask("queue_create", { name: "q" });
  f.ask("queue_put", { name: "q", data: 1 });
  f.send({ op: "queue_release", name: "q" });
  commitAndRestart(f);
  assertEquals(f.answer("queue_get", { name: "q" }), { type: "msgpack", value: 1 });
  commitAndRestart(f);
  assertEquals(f.answer("queue_qsize", { name: "q" }), "KeyError: q");
});

const KEYS = ["a", "b", "c", "d", "e"];
const ACTIONS = [
  ...["submit", "submit", "submit", "finish", "finish", "finish", "fail", "release", "release", "cancel"],
  ...["scatter", "forget", "retry", "set", "unset", "put", "take", "publish", "unpublish", "metadata"],
  ...["lose worker", "pass", "end commit", "fail commit", "commit", "crash", "compare"],
] as const;

type Step = readonly [action: typeof ACTIONS[number], n: number, choice: number];

/**
 * Applies one action to the task `KEYS[n]`. Tasks depend only on earlier keys, so there are no cycles.
 * `shared` collects the keys that were given to a variable, queue or dataset.
 */
function act(f: JournalFixture, shared: Set<string>, [action, n, choice]: Step): void {
  const key = KEYS[n] as string;
  const known = f.task(key) !== undefined;
  const running = KEYS.filter((one) => f.task(one)?.stateName === "processing");
  const inputs = KEYS.slice(0, n).filter((one, i) => (choice >> i & 1) === 1 && f.task(one) !== undefined);
  // A restart lets a shared value hold a new task under the key of its cancelled one. That is harmless.
  if (!known && (action === "submit" || action === "scatter") && shared.has(key)) return;
  if (action === "publish") { for (const input of inputs) shared.add(input); }
  if (known && (action === "set" || action === "put")) shared.add(key);
  switch (action) {
    case "submit":
      return f.send(updateGraph([[key, inputs, `f${choice % 2}`]], choice % 3 === 0 ? { retries: 1 } : {}));
    case "finish":
    case "fail":
      return running.length > 0
        ? f.finish(running[n % running.length] as string, action === "fail")
        : undefined;
    case "release":
      return f.send({ op: "client-releases-keys", keys: [key] });
    case "cancel":
      return f.send({ op: "cancel-keys", keys: [key], force: choice % 2 === 0, reason: "r" });
    case "scatter":
      return f.send({ op: "update-data", who_has: { [key]: [B] }, nbytes: { [key]: 8 }, client: ALICE });
    case "forget":
      return f.send({ op: "client-desires-keys", client: "fire-and-forget", keys: [key] });
    case "retry":
      return f.handle({ op: "retry", ask: -1, keys: [key as never] });
    case "set":
      return void f.ask("variable_set", known ? { name: "v", key } : { name: "v", data: choice });
    case "unset":
      return f.send({ op: "variable_delete", name: "v" });
    case "put":
      return void f.ask("queue_put", known ? { name: "q", key } : { name: "q", data: choice });
    case "take": {
      const items = f.answer("queue_get", { name: "q", batch: true });
      for (const { type, value } of Array.isArray(items) ? items : []) {
        if (type === "Future") f.send({ op: "queue-future-release", name: "q", key: value });
      }
      return;
    }
    case "publish":
      return void f.ask("publish_put", { name: "d", keys: inputs, data: choice, override: true });
    case "unpublish":
      return void f.ask("publish_delete", { name: "d" });
    case "metadata":
      return void f.ask("set_metadata", { keys: ["m", key], value: choice });
    case "lose worker":
      f.handle({ op: "remove-worker", worker: n % 2 === 0 ? A : B, stimulusId: "lost" });
      return void f.addWorker(n % 2 === 0 ? A : B);
    case "pass":
      return f.pass(1);
    case "end commit":
    case "fail commit":
      return f.isCommitting ? f.endCommit(action === "fail commit" ? "full" : undefined) : undefined;
    case "commit":
      return f.commit();
    case "crash":
      f.restart();
      return reconnect(f);
    case "compare":
      return compareAcrossRestart(f);
  }
}

function reconnect(f: JournalFixture): void {
  f.resume();
  for (const worker of [A, B]) {
    if (f.addWorker(worker, { isRejoining: true }) !== undefined) f.addWorker(worker);
  }
}

/** Returns what a restart must preserve. Where an unfinished task waits or runs may change. */
function describe(f: JournalFixture): unknown {
  const tasks = f.state.view.snapshot().tasks.map((task) => {
    const { key, priority, dependencies, whoWants, whoHas, retries, suspicious } = task;
    const state = ["memory", "erred", "released"].includes(task.state) ? task.state : "pending";
    const [inputs, wanters] = [dependencies.toSorted(), whoWants.toSorted()];
    return [key, { state, priority, inputs, wanters, whoHas, retries, suspicious }];
  });
  return {
    tasks: Object.fromEntries(tasks),
    jobs: Array.from(machineOf(f.state).features.jobs.values(), (job) => job.record()),
    items: f.answer("queue_qsize", { name: "q" }),
    dataset: f.answer("publish_get", { name: "d" }),
    metadata: f.answer("get_metadata", { keys: ["m"], default: null }),
  };
}

function compareAcrossRestart(f: JournalFixture): void {
  f.commit();
  const before = describe(f);
  f.restart();
  reconnect(f);
  assertEquals(describe(f), before);
}

testProperty(
  "openJournal restores the committed state of any history, and the journal empties with the state",
  300,
  fc.property(
    fc.array(fc.tuple(fc.constantFrom(...ACTIONS), fc.nat(KEYS.length - 1), fc.nat(15)), {
      maxLength: 60,
      size: "max",
    }),
    (steps) => {
      const f = new JournalFixture();
      f.addWorker(B);
      f.ask("queue_create", { name: "q" });
      f.commit();
      const shared = new Set<string>();
      for (const step of steps) act(f, shared, step);
      compareAcrossRestart(f);

      f.send({ op: "cancel-keys", keys: KEYS, force: true, reason: "r" });
      f.send({ op: "variable_delete", name: "v" });
      f.send({ op: "queue_release", name: "q" });
      act(f, shared, ["take", 0, 0]);
      f.ask("publish_delete", { name: "d" });
      f.handle({ op: "remove-client", client: ALICE });
      f.commit();
      const kinds = new Set(f.facts.map(({ kind }) => kind));
      assertEquals(
        kinds.difference(new Set(["scheduler", "worker", "metadata", "job", "job-failures"])),
        new Set(),
      );
    },
  ),
);
