import { assertEquals } from "@std/assert";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import { ExtensionFixture } from "../../../tests/support/scheduler/extension_fixture.ts";
import { A, ALICE } from "../../../tests/support/scheduler/scheduler_fixture.ts";
import {
  taskErred,
  taskFinished,
  updateGraph,
} from "../../../tests/support/scheduler/scheduler_simulation.ts";

/** Alice submits tasks, marks them as fire-and-forget, and releases them. */
function leave(fixture: ExtensionFixture, ...keys: string[]): void {
  const graph = updateGraph(keys.map((key) => [key]), { workers: [A] });
  fixture.handle({ op: "client-messages", client: ALICE, messages: [graph] });
  fixture.send(
    ALICE,
    { op: "client-desires-keys", keys, client: "fire-and-forget" },
    { op: "client-releases-keys", keys },
  );
}

const runOf = (fixture: ExtensionFixture, key: string) => fixture.machine.tasks.get(key as Key)?.runId ?? -1;

Deno.test("Fire-and-forget tasks are kept until they finish or fail", () => {
  const fixture = new ExtensionFixture();
  leave(fixture, "a", "b");
  assertEquals([fixture.wanters("a"), fixture.wanters("b")], [["fire-and-forget"], ["fire-and-forget"]]);
  const messages = [taskFinished("a", runOf(fixture, "a")), taskErred("b", runOf(fixture, "b"))];
  fixture.handle({ op: "worker-messages", worker: A, messages });
  assertEquals([fixture.machine.tasks.size, fixture.machine.extensions.watched.size], [0, 0]);
});

Deno.test("Fire-and-forget outlives the client, and keeps no finished or unknown task", () => {
  const fixture = new ExtensionFixture();
  fixture.compute("done");
  fixture.send(ALICE, { op: "client-desires-keys", keys: ["done", "unknown"], client: "fire-and-forget" });
  leave(fixture, "runs");
  fixture.handle({ op: "remove-client", client: ALICE });
  assertEquals([...fixture.machine.tasks.keys()] as string[], ["runs"]);
  fixture.handle({ op: "remove-worker", worker: A, expected: false, stimulusId: "lost" });
  assertEquals(fixture.wanters("runs"), ["fire-and-forget"]);
  fixture.handle({ op: "cancel-all", stimulusId: "restart" });
  assertEquals([fixture.machine.tasks.size, fixture.machine.extensions.watched.size], [0, 0]);
});
