/**
 * Rate and concurrency limits across a restart. `tests/support/simulation/limited_tasks.ts` has random cases.
 */

import { assertEquals } from "@std/assert";
import type { Key } from "../../../../protocol/messages/types/field_validators.ts";
import type { TaskLimit } from "../../../../protocol/messages/types/task_limit.ts";
import { JournalFixture } from "../../../../tests/support/journal/journal_fixture.ts";
import { A, B, METRICS } from "../../../../tests/support/scheduler/scheduler_fixture.ts";
import { updateGraph } from "../../../../tests/support/scheduler/scheduler_simulation.ts";

const KEYS = ["a", "b", "c", "d"];

function limited(limit: TaskLimit): JournalFixture {
  const f = new JournalFixture();
  f.send(updateGraph(KEYS.map((key) => [key]), { limit }));
  return f;
}

function restart(f: JournalFixture): void {
  f.commit();
  f.restart();
  f.resume();
  f.addWorker(A, { isRejoining: true });
}

/** Reports for how many seconds A has been running these tasks. */
function heartbeat(f: JournalFixture, executing: Record<string, number>): void {
  f.handle({ op: "heartbeat", ask: -1, worker: A, metrics: METRICS, executing });
}

/** Returns the tasks that have a permit at a time, in seconds after their submission. */
function placedAt(f: JournalFixture, seconds: number): string {
  f.pass(1000 + 1 + seconds - f.now);
  return KEYS.filter((key) => ["processing", "queued"].includes(f.task(key)?.stateName ?? "")).join(" ");
}

Deno.test("A task with a limit is sent after its assignment is committed, or that has failed", () => {
  const f = limited({ concurrency: 1 });
  assertEquals(f.orders(), []);
  f.endCommit();
  assertEquals(f.orders(), ["compute-task a"]);
  f.finish("a");
  assertEquals(f.orders(), []);
  f.endCommit("full");
  assertEquals(f.orders(), ["compute-task b"]);
});

for (const when of ["before", "after"]) {
  Deno.test(`A rate goes on beside a task whose start is reported ${when} a restart, and counts it once`, () => {
    const f = limited({ rate: [1, 20] });
    f.pass(1);
    if (when === "before") heartbeat(f, { a: 1 });
    restart(f);
    heartbeat(f, { a: f.now - 1001 });
    restart(f);
    assertEquals([placedAt(f, 19), placedAt(f, 21)], ["a", "a b"]);
  });
}

Deno.test("A rate counts delayed tasks that started together before a restart", () => {
  const f = limited({ rate: [2, 20] });
  assertEquals(placedAt(f, 50), "a b");
  heartbeat(f, { a: 0, b: 0 });
  f.finish("a");
  f.finish("b");
  restart(f);
  assertEquals([placedAt(f, 69), placedAt(f, 71)], ["", "c"]);
});

Deno.test("A rate counts a run that failed during an outage, and the next run too", () => {
  const f = limited({ rate: [1, 20] });
  restart(f);
  f.addWorker(B);
  assertEquals(placedAt(f, 10), "a");
  f.worker(A, { op: "reschedule", key: "a" as Key, run_id: f.task("a")?.runId ?? -1, stimulus_id: "rejoin" });
  assertEquals([placedAt(f, 29), placedAt(f, 31)], ["", "a"]);
});

Deno.test("A limit stays paused across a restart, also if it has no rate", () => {
  const f = limited({ concurrency: 1 });
  f.pass(1);
  f.worker(A, { op: "retry-after", key: "a" as Key, seconds: 60 });
  f.finish("a");
  restart(f);
  assertEquals([placedAt(f, 58), placedAt(f, 64)], ["", "b"]);
});
