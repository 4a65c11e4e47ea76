/** Where urgent tasks run, while tasks of a lower priority keep all workers busy. */

import { assertEquals } from "@std/assert";
import type { Address, Key } from "../../../protocol/messages/types/field_validators.ts";
import { A, ALICE, B, SchedulerFixture, status } from "../../../tests/support/scheduler/scheduler_fixture.ts";
import { type GraphRowSpec, updateGraph } from "../../../tests/support/scheduler/scheduler_simulation.ts";
import type { SchedulerStateOptions } from "../scheduler_state.ts";

const C = "tls://10.0.0.3:1003" as Address;
const NAMES = new Map([[A, "A"], [B, "B"], [C, "C"]]);

/** What differs between cases. */
interface Case {
  /** Size of the input, which is on A. */
  readonly inputBytes?: number;
  readonly options?: SchedulerStateOptions;
}

/** Three workers with one thread, which have just begun a long queue of tasks of 1,000 s. */
class Batch extends SchedulerFixture {
  constructor({ inputBytes = 8, options }: Case = {}) {
    super({ stealingInterval: 0.1, workerTtl: Infinity, ...options });
    this.addWorker(A);
    this.client(ALICE, updateGraph([["input"], ["urgent-0", [], "urgent"], ["batch-0", [], "batch"]]));
    this.finish("input", inputBytes);
    this.finish("urgent-0", 8, 10);
    this.finish("batch-0", 8, 1000);
    this.addWorker(B);
    this.addWorker(C);
    this.client(ALICE, updateGraph(Array.from({ length: 50 }, (_, i) => [`batch-${i + 1}`, [], "batch"])));
  }

  /** Submits urgent tasks that take the input, and one that takes their results. Returns their workers. */
  fork(count: number, annotations = {}): string {
    const keys = Array.from({ length: count }, (_, i) => `urgent-${i + 1}`);
    const rows = keys.map((key): GraphRowSpec => [key, ["input"], "urgent"]);
    this.client(ALICE, updateGraph([...rows, ["join", keys]], { priority: 1, ...annotations }));
    return keys.map((key) => this.workerOf(key)).sort().join("");
  }

  workerOf(key: string): string | undefined {
    return NAMES.get(this.state.tasks.get(key as Key)?.processingOn?.address as Address);
  }

  /** After `seconds`, each of some workers ends its oldest task. Returns the tasks that are recalled then. */
  progress(seconds: number, ...workers: readonly Address[]): string[] {
    this.now += seconds;
    const sent = workers.flatMap((worker) =>
      this.finish(this.state.view.workers.processing().get(worker)?.[0] ?? "", 8, 1000)
    );
    for (const name of ["x", "y"]) sent.push(...this.give(A, name)); // a scan follows a stimulus
    return sent.filter((line) => line.includes("recall-tasks")).flatMap((line) => line.split(" ").slice(2));
  }

  /** Its worker gives a task back. Returns the new one. */
  giveBack(key: string): string | undefined {
    const ts = this.state.tasks.get(key as Key);
    const message = {
      op: "reschedule",
      key: key as Key,
      run_id: ts?.runId ?? NaN,
      stimulus_id: "s",
    } as const;
    this.worker(ts?.processingOn?.address as Address, message);
    return this.workerOf(key);
  }
}

Deno.test("Urgent branches spread over busy workers, and others don't", () => {
  assertEquals(new Batch().fork(3), "ABC");
  assertEquals(new Batch().fork(3, { priority: 0 }), "AAA");
});

Deno.test("Urgent branches stay with their input if that is large", () => {
  const batch = new Batch({ inputBytes: 1e10 });
  assertEquals(batch.fork(2), "AA");
  assertEquals(batch.progress(10), []);
});

Deno.test("Urgent tasks go to the worker whose task is nearly done, unless that is long overdue", () => {
  for (const [seconds, expected] of [[900, "CCC"], [5000, "AAB"]] as const) {
    const batch = new Batch();
    batch.progress(seconds, A, B);
    assertEquals(batch.fork(3), expected);
  }
});

Deno.test("An urgent task stays on the worker where urgent tasks already have a thread", () => {
  const batch = new Batch();
  batch.client(ALICE, updateGraph([["other"]], { priority: 1, workers: [A] }));
  batch.progress(900, A);
  assertEquals(batch.fork(2), "AA");
});

Deno.test("Urgent tasks never move if they name their worker, or without work stealing", () => {
  for (
    const [options, annotations] of [[{}, { workers: [A] }], [{ stealingInterval: Infinity }, {}]] as const
  ) {
    const batch = new Batch({ options });
    assertEquals(batch.fork(3, annotations), "AAA");
    assertEquals(batch.progress(10_000, B, C), []);
  }
});

Deno.test("An urgent task behind a straggler is recalled, but only once", () => {
  const batch = new Batch();
  assertEquals(batch.fork(1), "A");
  assertEquals(batch.progress(500, B, C), []);
  assertEquals(batch.progress(2500, B, C), ["urgent-1"]);
  assertEquals(batch.progress(10_000, B, C), []);
});

Deno.test("A recalled task goes to the worker whose task is nearly done, unless that has paused since", () => {
  for (const isPaused of [false, true]) {
    const batch = new Batch();
    batch.fork(1);
    batch.progress(1500, C);
    assertEquals(batch.progress(900, B), ["urgent-1"]);
    if (isPaused) batch.worker(C, status("paused"));
    assertEquals(batch.giveBack("urgent-1"), isPaused ? "B" : "C");
  }
});

Deno.test("An urgent task gets a thread although all running tasks take ten times as long as expected", () => {
  const batch = new Batch({ options: { validate: false } });
  const { runs } = batch.state.tasks.get("batch-1" as Key)?.group.prefix ?? {};
  for (let i = 0; i < 10_000; i++) runs?.add(100); // so the mean stays far too low
  batch.fork(1);
  // The workers end their tasks in turn. So there is always one that seems to be nearly done.
  for (let turn = 0; turn < 12; turn++) {
    const worker = [B, C, A][turn % 3] as Address;
    for (let i = 0; i < 10; i++) for (const key of batch.progress(33)) batch.giveBack(key);
    if (batch.workerOf("urgent-1") === NAMES.get(worker)) return;
    for (const key of batch.progress(0, worker)) batch.giveBack(key);
  }
  throw new Error("The task left each worker before its thread was free");
});

Deno.test("A busy worker gets the steps of an urgent chain ahead, as long as their priority is the same", () => {
  const batch = new Batch({ options: { pipelineDepth: 8 } });
  batch.client(ALICE, updateGraph([["a"], ["b", ["a"]], ["c", ["b"]]], { priority: 1 }));
  batch.client(ALICE, updateGraph([["d", ["c"]]]));
  batch.finish("a");
  assertEquals(["c", "d"].map((key) => batch.state.tasks.get(key as Key)?.sentAheadTo !== null), [
    true,
    false,
  ]);
});
