import { assert, assertEquals } from "@std/assert";
import type { GraphAnnotations } from "../../../protocol/messages/streams/client_to_scheduler.ts";
import type { TaskFinished } from "../../../protocol/messages/streams/worker_to_scheduler.ts";
import { CACHED_GRAPH } from "../../../protocol/messages/functions/cached_tasks.ts";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import { JournalFixture } from "../../../tests/support/journal/journal_fixture.ts";
import { A, ALICE, keys } from "../../../tests/support/scheduler/scheduler_fixture.ts";
import { taskFinished, updateGraph } from "../../../tests/support/scheduler/scheduler_simulation.ts";

/** Returns a scheduler on which "d" runs: it takes the end of the chain "a", "b", "c", and also "plain". */
function running(annotations: GraphAnnotations = { pure: true }): JournalFixture {
  const f = new JournalFixture();
  f.send(updateGraph([
    ["a", [], CACHED_GRAPH],
    ["b", ["a"], CACHED_GRAPH],
    ["c", ["b"], CACHED_GRAPH],
    ["plain"],
    ["d", ["c", "plain"], CACHED_GRAPH],
  ], annotations));
  f.send({ op: "client-releases-keys", keys: keys("a", "b", "c", "plain"), client: ALICE });
  finish(f, 1, "a", "b", "c", "plain");
  sent(f);
  return f;
}

function finish(f: JournalFixture, checksum: number, ...names: string[]): void {
  for (const key of names) {
    f.worker(A, { ...taskFinished(key, f.task(key)?.runId ?? -1) as TaskFinished, checksum });
  }
}

function report(f: JournalFixture, key: string, skipped: number[], run_id = f.task(key)?.runId ?? -1): void {
  f.worker(A, { op: "reschedule", key: key as Key, run_id, skipped, stimulus_id: "skipped" });
}

/** Returns the tasks that the worker has got since the last call, each with its rule. */
function sent(f: JournalFixture): Record<string, unknown> {
  return Object.fromEntries(
    f.take(A, "compute-task").map(({ key, skip_rule: rule = "any", attempt }) => {
      assertEquals(attempt, undefined);
      return [key, typeof rule === "number" ? "look again" : rule];
    }),
  );
}

Deno.test("computeSkippedInputs forbids skipping the inputs, and next time all earlier tasks", () => {
  const f = running();
  report(f, "d", [0]);
  finish(f, 1, "a", "b");
  assertEquals(sent(f), { a: "look again", b: "look again", c: "never", d: "any" });
  report(f, "c", [0]);
  finish(f, 2, "a", "b", "c", "d");
  assertEquals(sent(f), { a: "never", b: "never", c: "never", d: "any" });
  assertEquals(f.task("d")?.stateName, "memory");
});

Deno.test("computeSkippedInputs ignores other tasks, unknown inputs, and reports of earlier runs", () => {
  const f = running();
  const earlier = f.task("d")?.runId;
  report(f, "d", [1, 2]);
  assertEquals(sent(f), { d: "any" });
  report(f, "d", [0], earlier);
  assertEquals(sent(f), { d: "any" });
});

// The tasks in a journal of 0.2 are not marked as pure, so their results are compared.
for (const [kind, annotations] of [["pure", { pure: true }], ["unmarked", {}]] as const) {
  for (const isCommitted of [false, true]) {
    const when = isCommitted ? "after" : "before";
    Deno.test(`computeSkippedInputs recovers ${kind} tasks after a restart ${when} its commit`, () => {
      const f = running(annotations);
      f.commit();
      report(f, "d", [0]);
      if (isCommitted) f.commit();
      f.restart();
      f.resume();
      f.addWorker(A, { isRejoining: true });
      if (f.task("d")?.processingOn === null) finish(f, 1, "a", "b", "c"); // skipped again
      report(f, "d", [0]);
      finish(f, 2, "a", "b", "c", "d");
      f.commit();
      assertEquals(sent(f)["c"], "never");
      assert(f.take(ALICE, "key-in-memory").some(({ key }) => key === "d"));
    });
  }
}
