import { assert, assertEquals } from "@std/assert";
import type { Address, Key } from "../../../protocol/messages/types/field_validators.ts";
import { A, ALICE, B, SchedulerFixture } from "../../../tests/support/scheduler/scheduler_fixture.ts";
import { type GraphRowSpec, updateGraph } from "../../../tests/support/scheduler/scheduler_simulation.ts";

/**
 * Runs a graph to its end on workers that are replaced when they die. A worker dies as soon as it has a
 * killer, so that its other tasks never finish first. Returns the keys that failed.
 */
function failures(
  rows: readonly GraphRowSpec[],
  killers: readonly string[],
  workers: number,
  threads: number,
) {
  const fixture = new SchedulerFixture({ workerTtl: Infinity });
  let joined = 0;
  const join = () => fixture.addWorker(`tls://10.0.0.9:${++joined}` as Address, threads);
  for (let i = 0; i < workers; i++) join();
  fixture.client(ALICE, updateGraph(rows));
  for (;;) {
    const ws = fixture.state.workers.values().find(({ processing }) => processing.size > 0);
    if (ws === undefined) break;
    const keys = Array.from(ws.processing, ({ key }) => key as string);
    if (keys.some((key) => killers.includes(key))) {
      fixture.removeWorker(ws.address);
      join();
    } else fixture.finish(keys[0] as string);
  }
  const unfinished = rows.map(([key]) => key).filter((key) => fixture.stateOf(key) !== "memory");
  assert(unfinished.every((key) => fixture.stateOf(key) === "erred"), "A task is left waiting");
  return unfinished;
}

Deno.test("SchedulerState fails only the tasks that kill their workers, not the tasks next to them", () => {
  const map = Array.from({ length: 24 }, (_, i): GraphRowSpec => [`x-${i}`]);
  const chains = map.flatMap(([key], i): GraphRowSpec[] => [[key], [`y-${i}`, [key], "g"]]);
  for (const [workers, threads] of [[1, 1], [1, 4], [3, 2], [1, 32]] as const) {
    assertEquals(failures(map, ["x-12"], workers, threads), ["x-12"]);
    assertEquals(failures(map, ["x-3", "x-4", "x-20"], workers, threads), ["x-3", "x-4", "x-20"]);
    assertEquals(failures(chains, ["x-5", "y-6"], workers, threads), ["x-5", "y-5", "y-6"]);
  }
});

/** Returns a scheduler whose only worker, `B`, runs the suspect `x`, while the new task `y` waits. */
function isolated(): SchedulerFixture {
  const fixture = new SchedulerFixture({ allowedFailures: 1, noWorkersTimeout: 10, workerTtl: Infinity });
  fixture.addWorker(A, 4);
  fixture.client(ALICE, updateGraph([["x"]]));
  fixture.removeWorker(A);
  fixture.addWorker(B, 4);
  fixture.client(ALICE, updateGraph([["y"]]));
  assertEquals([fixture.stateOf("x"), fixture.stateOf("y")], ["processing", "no-worker"]);
  return fixture;
}

Deno.test("SchedulerState does not apply no-workers-timeout to a task that waits for a suspect", () => {
  const fixture = isolated();
  fixture.advance(60);
  fixture.finish("x");
  assertEquals(fixture.stateOf("y"), "processing");
});

Deno.test("SchedulerState lets other tasks run next to a suspect that has seceded", () => {
  const fixture = isolated();
  const run_id = fixture.state.tasks.get("x" as Key)?.runId ?? 0;
  fixture.worker(B, { op: "long-running", key: "x" as Key, run_id, compute_duration: 1, stimulus_id: "s" });
  assertEquals(fixture.stateOf("y"), "processing");
});

Deno.test("SchedulerState lets no long task keep a suspect, or the queue behind it, waiting", () => {
  for (const count of [1, 40]) { // a single task is not queued
    const fixture = new SchedulerFixture({ allowedFailures: 1, workerTtl: Infinity });
    fixture.addWorker(B, 4);
    fixture.client(ALICE, updateGraph([["long"]]));
    fixture.addWorker(A, 4);
    const rows = Array.from({ length: count }, (_, i): GraphRowSpec => [`x-${i}`]);
    fixture.client(ALICE, updateGraph(rows));
    fixture.removeWorker(A);
    const finishShortTasks = () => {
      const running = () => rows.map(([key]) => key).filter((key) => fixture.stateOf(key) === "processing");
      for (let [key] = running(); key !== undefined; [key] = running()) {
        const suspects = running().filter((key) => fixture.state.tasks.get(key as Key)?.suspicious === 1);
        assert(suspects.length <= 1, "Two suspects share a worker");
        fixture.finish(key);
      }
      return rows.every(([key]) => fixture.stateOf(key) === "memory");
    };
    assertEquals(finishShortTasks(), false);
    fixture.advance(60);
    assertEquals([finishShortTasks(), fixture.stateOf("long")], [true, "processing"]);
  }
});
