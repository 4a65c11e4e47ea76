import { assertEquals } from "@std/assert";
import type { Address, Key } from "../../../protocol/messages/types/field_validators.ts";
import { A, ALICE, B, SchedulerFixture, status } from "../../../tests/support/scheduler_fixture.ts";
import { type GraphRowSpec, updateGraph } from "../../../tests/support/scheduler_simulation.ts";
import type { SchedulerStateOptions } from "../model/state_machine_data.ts";

const C = "tls://10.0.0.3:1003" as Address;
const NAMES = new Map([[A, "A"], [B, "B"], [C, "C"]]);

/** What differs between cases. */
interface Case {
  /** Size of the input, which is on A. */
  readonly inputBytes?: number;
  /** What is known of urgent tasks. */
  readonly resultBytes?: number;
  readonly seconds?: number;
  readonly options?: SchedulerStateOptions;
}

/** Three workers with one thread, which have just begun a long queue of tasks of 1,000 s. */
class Batch extends SchedulerFixture {
  constructor({ inputBytes = 8, resultBytes = 8, seconds = 10, options }: Case = {}) {
    super({ stealingInterval: 0.1, workerTtl: Infinity, ...options });
    this.addWorker(A);
    this.client(ALICE, updateGraph([["input"], ["urgent-0", [], "urgent"], ["batch-0", [], "batch"]]));
    this.finish("input", inputBytes);
    this.finish("urgent-0", resultBytes, seconds);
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
      this.finish(this.state.processing().get(worker)?.[0] ?? "", 8, 1000)
    );
    for (const name of ["x", "y"]) sent.push(...this.give(A, name)); // a look follows a stimulus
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

Deno.test("Urgent branches stay with their input if that or their results are large", () => {
  assertEquals(new Batch({ inputBytes: 2.2e7 }).fork(2), "AA");
  assertEquals(new Batch({ inputBytes: 2.2e7 }).fork(3), "AAB", "more tasks share the cost");
  assertEquals(new Batch({ resultBytes: 2e7 }).fork(2), "AA");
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

Deno.test("An urgent task is recalled once, when it would wait less than half as long elsewhere", () => {
  const batch = new Batch();
  assertEquals(batch.fork(1), "A");
  assertEquals(batch.progress(2500, B, C), []);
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

Deno.test("Tasks that are recalled together go to several workers", () => {
  const batch = new Batch({ resultBytes: 2e7 });
  batch.fork(2);
  batch.progress(2000, B);
  batch.progress(0, C);
  assertEquals(batch.progress(900).map((key) => batch.giveBack(key)).sort(), ["B", "C"]);
});

Deno.test("A task that has moved stays as long as it has waited, as estimates may be wrong", () => {
  const batch = new Batch();
  batch.fork(1);
  assertEquals(batch.progress(10_000, B), ["urgent-1"]);
  assertEquals(batch.giveBack("urgent-1"), "B");
  assertEquals(batch.progress(9000, A), []);
  assertEquals(batch.progress(2000, A), ["urgent-1"]);
});

Deno.test("A busy worker gets the steps of an urgent chain ahead, as long as their priority is the same", () => {
  const batch = new Batch({ options: { followersMax: 8 } });
  batch.client(ALICE, updateGraph([["a"], ["b", ["a"]], ["c", ["b"]]], { priority: 1 }));
  batch.client(ALICE, updateGraph([["d", ["c"]]]));
  batch.finish("a");
  assertEquals(["c", "d"].map((key) => batch.state.tasks.get(key as Key)?.sentAheadTo !== null), [
    true,
    false,
  ]);
});
