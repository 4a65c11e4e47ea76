import { assert, assertEquals } from "@std/assert";
import type { TaskFinished } from "../../../../protocol/messages/streams/worker_to_scheduler.ts";
import { HINT, STEPS } from "../../../../protocol/messages/types/collection_tasks.ts";
import type { Address } from "../../../../protocol/messages/types/field_validators.ts";
import { JournalFixture } from "../../../../tests/support/journal/journal_fixture.ts";
import { A, ALICE, B, keys } from "../../../../tests/support/scheduler/scheduler_fixture.ts";
import { taskFinished, updateGraph } from "../../../../tests/support/scheduler/scheduler_simulation.ts";

const STEP = { [STEPS]: "deal" };

function finish(f: JournalFixture, worker: Address, key: string, checksum: number): void {
  f.worker(worker, { ...taskFinished(key, f.task(key)?.runId ?? -1) as TaskFinished, checksum });
}

/** Returns a scheduler on which "rows" has come out different on A, while B holds its consumer "early". */
function changed(ofEarly: Record<string, unknown>): JournalFixture {
  const f = new JournalFixture();
  f.addWorker(B);
  f.send(updateGraph([["rows"]], { own: STEP, workers: [A] }));
  f.send(updateGraph([["early", ["rows"]]], { own: ofEarly, workers: [B] }));
  f.send({ op: "client-releases-keys", keys: keys("rows"), client: ALICE });
  finish(f, A, "rows", 1);
  finish(f, B, "early", 1);
  f.send(updateGraph([["late", ["rows"]]], { own: STEP, workers: [A] }));
  f.commit();
  for (const worker of [A, B]) f.take(worker, "compute-task");
  finish(f, A, "rows", 2);
  return f;
}

function answer(f: JournalFixture, read: boolean): void {
  for (const { run_id, keys } of f.take(ALICE, "check-reads")) {
    f.send({ op: "reads-checked", run_id, keys, read });
  }
}

Deno.test("ChangedResults runs an unread consumer again, once the journal has dropped its old result", () => {
  const f = changed(STEP);
  assertEquals(f.task("early")?.whoHas.size, 0); // before the client answers
  answer(f, false);
  f.send({ op: "client-needs-keys", keys: keys("early") });
  assertEquals(f.take(B, "compute-task"), []);
  f.commit();
  // B may have a copy of "rows" that it has not reported.
  assert(f.take(B, "free-keys").flatMap(({ keys }) => keys).includes("rows"));
  assertEquals(f.task("early")?.processingOn?.address, B);
});

Deno.test("ChangedResults fails a step whose consumer was read or has written, unless that is a hint", () => {
  const outcomes = [[STEP, true], [{}, false], [{ ...STEP, [HINT]: true }, true]] as const;
  assertEquals(
    outcomes.map(([ofEarly, isRead]) => {
      const f = changed(ofEarly);
      answer(f, isRead);
      return f.task("late")?.stateName;
    }),
    ["erred", "erred", "processing"],
  );
});
