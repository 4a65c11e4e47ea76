import { assert, assertEquals } from "@std/assert";
import type { Address, Key } from "../../../protocol/messages/types/common.ts";
import type { TaskExplanation } from "../../../protocol/messages/types/facts.ts";
import { ExtensionFixture } from "../../../tests/support/extension_fixture.ts";
import { A, ALICE, B, METRICS } from "../../../tests/support/scheduler_fixture.ts";
import { updateGraph } from "../../../tests/support/scheduler_simulation.ts";

function explained(fixture: ExtensionFixture, key: string): TaskExplanation {
  return (fixture.answer("explain", { keys: [key] }) as TaskExplanation[])[0] as TaskExplanation;
}

Deno.test("explain follows what a task waits for to where it can be helped", () => {
  const fixture = new ExtensionFixture();
  const graph = updateGraph([["x"], ["y", ["x"]], ["z", ["y"]]]);
  fixture.handle({ op: "client-messages", client: ALICE, messages: [graph] });
  const { state, reason, blockers, workers } = explained(fixture, "z");
  assertEquals([state, reason], ["waiting", "it needs 1 result that is not there yet"]);
  const where = fixture.machine.tasks.get("x" as Key)?.processingOn?.address;
  assertEquals(blockers, [{
    key: "x" as Key,
    state: "processing",
    reason: `worker ${where} has it, and is about to run it`,
  }]);
  assertEquals(workers, {});
});

Deno.test("explain tells what a worker does with a task: it runs it, fetches its inputs, or is busy", () => {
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
    `worker carol (${carol}) has it, and needs 1 result from other workers first`,
  );
  only([["z"]], [carol]);
  assertEquals(reasonOf("z"), `worker carol (${carol}) has it, with 2 other tasks for 1 thread`);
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
  assertEquals(reasonOf("x"), `worker carol (${carol}) has run it for 17.0 s, beside its threads`);
});

Deno.test("explain says of each worker what is in the way", () => {
  const fixture = new ExtensionFixture();
  const graph = updateGraph([["x"]], { workers: [B], resources: { GPU: 1 } });
  fixture.handle({ op: "client-messages", client: ALICE, messages: [graph] });
  const lacks = 'lacks resources: it has {}, and not {"GPU":1}';
  assertEquals({ ...explained(fixture, "x").workers }, {
    [A]: `is none of the workers that the task may run on; ${lacks}`,
    [B]: lacks,
  });
});

Deno.test("explain tells of tasks that are done, and of such that nobody knows", () => {
  const fixture = new ExtensionFixture();
  fixture.compute("x-1");
  const { state, reason } = explained(fixture, "x-1");
  const [holder] = fixture.machine.tasks.get("x-1" as Key)?.whoHas ?? [];
  assertEquals([state, reason], ["memory", `it is done; its result is on ${holder?.address}`]);
  assertEquals(explained(fixture, "gone").state, null);
  const many = "ValueError: Cannot explain 11 tasks at once: ask for 10 at most";
  assertEquals(fixture.answer("explain", { keys: Array(11).fill("gone") }), many);
});
