/** Where the branches of a graph run, if they all take a result of one worker. */

import { assert, assertEquals } from "@std/assert";
import type { Address, Key } from "../../../protocol/messages/types/field_validators.ts";
import { A, ALICE, B, SchedulerFixture, status } from "../../../tests/support/scheduler/scheduler_fixture.ts";
import { updateGraph } from "../../../tests/support/scheduler/scheduler_simulation.ts";
import type { SchedulerStateOptions } from "../scheduler_state.ts";

/** What differs between cases. */
interface Fork {
  /** Duration of the branches; absent if it is not known. */
  readonly seconds?: number;
  /** Size of their input. */
  readonly nbytes?: number;
  readonly options?: SchedulerStateOptions;
  readonly annotations?: Readonly<Record<string, unknown>>;
  /** Called before the branches are submitted. */
  readonly before?: (fixture: SchedulerFixture) => void;
}

const BRANCHES = ["b-1", "b-2", "b-3", "b-4"];

/** Lets each message take only a millisecond, so that a test sees no periodic scans. */
function withSlowClock(fixture: SchedulerFixture): SchedulerFixture {
  let { now } = fixture;
  return Object.defineProperty(fixture, "now", { get: () => now, set: () => void (now += 0.001) });
}

/** Four tasks take a result of worker A. B is idle, and each has one thread. */
function fork({ seconds, nbytes = 8, options, annotations = {}, before }: Fork): SchedulerFixture {
  const fixture = withSlowClock(new SchedulerFixture(options));
  fixture.addWorker(A);
  const root = seconds === undefined ? "root" : "b-0";
  fixture.client(ALICE, updateGraph([[root, [], seconds === undefined ? "other" : "f"]]));
  fixture.finish(root, nbytes, seconds);
  fixture.addWorker(B);
  before?.(fixture);
  giveBack(fixture, fixture.client(ALICE, updateGraph(BRANCHES.map((key) => [key, [root]]), annotations)));
  return fixture;
}

/** Lets A give back the tasks that the messages `sent` recall. */
function giveBack(fixture: SchedulerFixture, sent: readonly string[]): void {
  for (const line of sent.filter((line) => line.startsWith(`${A} recall-tasks`))) {
    for (const key of line.split(" ").slice(2) as Key[]) {
      const run_id = fixture.state.tasks.get(key)?.runId ?? NaN;
      fixture.worker(A, { op: "reschedule", key, run_id, stimulus_id: "recalled" });
    }
  }
}

/** Returns how many tasks A and B have. */
function loads({ state }: SchedulerFixture): number[] {
  return [A, B].map((address) => state.view.workers.processing().get(address)?.length ?? 0);
}

Deno.test("Branches of a graph go to other workers than the one with their input", () => {
  assertEquals(loads(fork({ seconds: 0.02 })), [2, 2]);
  assertEquals(loads(fork({ seconds: 1, nbytes: 1e7 })), [2, 2]);
});

Deno.test("Branches of unknown duration only fill free threads, and only if their input is small", () => {
  assertEquals(loads(fork({})), [3, 1]);
  assertEquals(loads(fork({ nbytes: 1e7 })), [4, 0]);
});

Deno.test("Branches stay with their input if they are short, or if it is large", () => {
  assertEquals(loads(fork({ seconds: 0.0001 })), [4, 0]);
  assertEquals(loads(fork({ seconds: 0.02, nbytes: 5e6 })), [4, 0]);
  assertEquals(loads(fork({ seconds: 60, nbytes: 1e11 })), [4, 0]);
});

Deno.test("Branches stay without work stealing, and if the other worker may not run them", () => {
  const seconds = 0.02;
  assertEquals(loads(fork({ seconds, options: { stealingInterval: Infinity } })), [4, 0]);
  assertEquals(loads(fork({ seconds, annotations: { workers: [A] } })), [4, 0]);
  assertEquals(loads(fork({ seconds, before: (fixture) => fixture.worker(B, status("paused")) })), [4, 0]);
});

Deno.test("No branch goes to a worker that has too little memory for its input", () => {
  const before = (fixture: SchedulerFixture) => {
    fixture.removeWorker(B);
    const small = { address: B, status: "running", nthreads: 1, name: B, memory_limit: 1e6 } as const;
    fixture.state.addWorker(small, fixture.now++);
  };
  assertEquals(loads(fork({ seconds: 1, nbytes: 2e6, before })), [4, 0]);
});

/** Lets B end its tasks. Returns what A is told after each. */
function drain(fixture: SchedulerFixture, seconds: number): string[][] {
  const tasks = fixture.state.view.workers.processing().get(B) ?? [];
  return tasks.map((key) => fixture.finish(key, 8, seconds).filter((line) => line.startsWith(A)));
}

Deno.test("A thread that runs out of work gets a task that waits elsewhere, without a periodic scan", () => {
  const fixture = fork({ seconds: 0.02 });
  assertEquals(drain(fixture, 0.02), [[], [`${A} recall-tasks b-3`]]);
  const key = "b-3" as Key;
  const run_id = fixture.state.tasks.get(key)?.runId ?? NaN;
  const sent = fixture.worker(A, { op: "reschedule", key, run_id, stimulus_id: "recalled" });
  assertEquals(sent, [`${B} compute-task b-3`]);
  assertEquals(drain(fixture, 0.02), [[]], "the last task of A runs");
});

Deno.test("A short task is not asked back for a free thread", () => {
  assertEquals(drain(fork({ seconds: 0.003 }), 0.003), [[], []]);
});

Deno.test("An input is not copied to more workers than its holder can serve in the time of the tasks", () => {
  const fixture = withSlowClock(new SchedulerFixture());
  fixture.addWorker(A);
  fixture.client(ALICE, updateGraph([["b-0"]]));
  fixture.finish("b-0", 2e6, 0.002);
  for (let i = 0; i < 16; i++) fixture.addWorker(`tls://10.0.1.${i}:1` as Address);
  const branches = Array.from({ length: 30 }, (_, i) => [`b-${i + 1}`, ["b-0"]] as const);
  giveBack(fixture, fixture.client(ALICE, updateGraph(branches)));
  // A copy takes 20 ms, and all tasks together 60.
  const copies = fixture.state.workers.values().filter((ws) => ws.needsWhat.size > 0).toArray().length;
  assert(copies >= 1 && copies <= 3, `${copies} workers fetch the input`);
});

/** A and B have two threads, and those `occupied` a task of 10 s. Six short tasks take a result of A. */
function besideLongTasks(occupied: readonly Address[]): number[] {
  const fixture = new SchedulerFixture({ stealingInterval: 1000 });
  for (const address of [A, B]) fixture.addWorker(address, 2);
  fixture.client(ALICE, updateGraph([["long-0", [], "long"], ["b-0", [], "b"]], { workers: [A] }));
  fixture.finish("long-0", 8, 10);
  fixture.finish("b-0", 8, 0.02);
  const messages = [
    ...occupied.map((address, i) => updateGraph([[`long-${i + 1}`, [], "long"]], { workers: [address] })),
    updateGraph(Array.from({ length: 6 }, (_, i) => [`b-${i + 1}`, ["b-0"], "b"])),
  ];
  fixture.state.handle([{ op: "client-messages", client: ALICE, messages }], fixture.now);
  return loads(fixture);
}

Deno.test("Branches count on the thread that is free first, not on one that runs a long task", () => {
  for (const occupied of [[A], [A, B]]) {
    const [onA = 0, onB = 0] = besideLongTasks(occupied);
    assert(Math.abs(onA - onB) <= 1, `A has ${onA} tasks, and B has ${onB}`);
  }
});
