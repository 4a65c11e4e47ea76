/** Tasks with `rerun: false`. `tests/support/simulation/once_tasks.ts` has random cases. */

import { assertEquals, assertMatch } from "@std/assert";
import type { Key } from "../../../../protocol/messages/types/field_validators.ts";
import { decodeError } from "../../../../protocol/values/errors/remote_error.ts";
import { JournalFixture } from "../../../../tests/support/journal/journal_fixture.ts";
import { A, B } from "../../../../tests/support/scheduler/scheduler_fixture.ts";
import { updateGraph } from "../../../../tests/support/scheduler/scheduler_simulation.ts";

const ONCE = { rerun: false } as const;

/** Returns a scheduler that has sent the task "pay" to A. */
function sent(): JournalFixture {
  const f = new JournalFixture();
  f.send(updateGraph([["pay"]], ONCE));
  f.commit();
  assertEquals(f.orders(), ["compute-task pay"]);
  return f;
}

function giveBack(f: JournalFixture, fields: { recalled?: true } = {}): void {
  const run_id = f.task("pay")?.runId ?? -1;
  f.worker(A, { op: "reschedule", key: "pay" as Key, run_id, stimulus_id: "test", ...fields });
  f.commit();
}

function errorOf(f: JournalFixture): string {
  return decodeError(f.task("pay")?.failure?.exception ?? null).message;
}

Deno.test("A task that may not rerun is sent only after a commit of its start has succeeded", () => {
  const f = new JournalFixture();
  f.send(updateGraph([["pay"]], ONCE));
  f.endCommit("full");
  assertEquals(f.orders(), []);
  f.commit();
  assertEquals(f.orders(), ["compute-task pay"]);
});

Deno.test("A task that may not rerun waits while the disk is full, and lets other tasks run", () => {
  const f = new JournalFixture();
  f.send(updateGraph([["first"], ["other", ["first"]], ["more", ["first"]]]));
  f.send(updateGraph([["pay", ["first"]]], ONCE));
  f.commit();
  f.ask("event_set", { name: "e" });
  f.pass(1);
  f.endCommit("full");
  f.orders();
  f.finish("first");
  assertEquals(f.orders().toSorted(), ["compute-task more", "compute-task other"]);
  f.commit();
  assertEquals(f.orders(), ["compute-task pay"]);
});

Deno.test("A task that may not rerun moves to another worker if it was recalled before its start", () => {
  const f = sent();
  f.addWorker(B);
  giveBack(f, { recalled: true });
  assertEquals(f.orders(B), ["compute-task pay"]);
});

Deno.test("A task that may not rerun fails if its worker no longer has it after a restart", () => {
  const f = sent();
  f.restart();
  f.resume();
  f.addWorker(A, { isRejoining: true });
  f.addWorker(B);
  giveBack(f);
  assertMatch(errorOf(f), /not started again.*may have started/);
  assertEquals([...f.orders(A), ...f.orders(B)].filter((order) => order.startsWith("compute")), []);
});

Deno.test("A task that may not rerun stays failed through restarts if its worker does not rejoin", () => {
  const f = sent();
  for (let i = 0; i < 2; i++) {
    f.restart();
    f.resume();
    f.addWorker(B);
    f.pass(31);
    f.commit();
    assertMatch(errorOf(f), /may have started on worker/);
    assertEquals(f.orders(B), []);
  }
});
