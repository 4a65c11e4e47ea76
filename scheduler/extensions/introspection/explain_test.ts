import { assert, assertEquals } from "@std/assert";
import type { Address, Key } from "../../../protocol/messages/types/field_validators.ts";
import type { TaskExplanation } from "../../../protocol/messages/monitoring/cluster_info.ts";
import { ExtensionFixture } from "../../../tests/support/scheduler/extension_fixture.ts";
import { A, ALICE, B, METRICS } from "../../../tests/support/scheduler/scheduler_fixture.ts";
import { updateGraph } from "../../../tests/support/scheduler/scheduler_simulation.ts";

function explained(fixture: ExtensionFixture, key: string): TaskExplanation {
  return (fixture.answer("explain", { keys: [key] }) as TaskExplanation[])[0] as TaskExplanation;
}

Deno.test("explain follows a task's dependencies to the tasks that block it", () => {
  const fixture = new ExtensionFixture();
  const graph = updateGraph([["x"], ["y", ["x"]], ["z", ["y"]]]);
  fixture.handle({ op: "client-messages", client: ALICE, messages: [graph] });
  const { state, reason, blockers, workers } = explained(fixture, "z");
  assertEquals([state, reason], ["waiting", "it needs 1 result that is not there yet"]);
  const where = fixture.machine.tasks.get("x" as Key)?.processingOn?.address;
  assertEquals(blockers, [{
    key: "x" as Key,
    state: "processing",
    reason: `worker ${where} is about to run it`,
  }]);
  assertEquals(workers, {});
});

Deno.test("explain reports whether a worker is running a task, fetching its inputs, or busy", () => {
  const fixture = new ExtensionFixture();
  const carol = "tls://10.0.0.3:1003" as Address;
  fixture.addWorker(carol, { name: "carol" });
  const only = (rows: Parameters<typeof updateGraph>[0], workers: Address[]) => {
    const graph = updateGraph(rows, { workers });
    fixture.handle({ op: "client-messages", client: ALICE, messages: [graph] });
  };
  const reasonOf = (key: string) => explained(fixture, key).reason;
  fixture.compute("input-1");
  const [holder] = fixture.machine.tasks.get("input-1" as Key)?.whoHas ?? [];
  assert(holder !== undefined);
  only([["x"]], [carol]);
  fixture.handle({ op: "heartbeat", ask: 101, worker: carol, metrics: METRICS, executing: { x: 12 } });
  fixture.now += 3;
  assertEquals(reasonOf("x"), `worker carol (${carol}) has run it for 15.0 s`);
  only([["y", ["input-1"]]], [carol]);
  assertEquals(
    reasonOf("y"),
    `worker carol (${carol}) must first fetch 1 input from other workers`,
  );
  only([["z"]], [carol]);
  assertEquals(reasonOf("z"), `it is assigned to worker carol (${carol}), with 2 other tasks for 1 thread`);
  const run_id = fixture.machine.tasks.get("x" as Key)?.runId ?? 0;
  const secedes = {
    op: "long-running",
    key: "x" as Key,
    run_id,
    compute_duration: 1,
    stimulus_id: "s",
  } as const;
  fixture.handle({ op: "worker-messages", worker: carol, messages: [secedes] });
  fixture.now += 2;
  assertEquals(reasonOf("x"), `worker carol (${carol}) has run it for 17.0 s (seceded)`);
});

Deno.test("explain reports why each worker can't run a task", () => {
  const fixture = new ExtensionFixture();
  const graph = updateGraph([["x"]], { workers: [B], resources: { GPU: 1 } });
  fixture.handle({ op: "client-messages", client: ALICE, messages: [graph] });
  const lacks = 'lacks resources: it has {}, but the task needs {"GPU":1}';
  assertEquals(
    { ...explained(fixture, "x").workers },
    { [A]: `is excluded by the task's worker restrictions; ${lacks}`, [B]: lacks },
  );
});

Deno.test("explain handles finished and unknown tasks", () => {
  const fixture = new ExtensionFixture();
  fixture.compute("x-1");
  const { state, reason } = explained(fixture, "x-1");
  const [holder] = fixture.machine.tasks.get("x-1" as Key)?.whoHas ?? [];
  assertEquals([state, reason], ["memory", `it is done; its result is on ${holder?.address}`]);
  assertEquals(explained(fixture, "gone").state, null);
  const many = "ValueError: Cannot explain 11 tasks at once: ask for 10 at most";
  assertEquals(fixture.answer("explain", { keys: Array(11).fill("gone") }), many);
});
