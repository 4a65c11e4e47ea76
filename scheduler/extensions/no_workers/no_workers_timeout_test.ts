import { assertEquals, assertStringIncludes } from "@std/assert";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import { ExtensionFixture } from "../../../tests/support/scheduler/extension_fixture.ts";
import { A, ALICE, B } from "../../../tests/support/scheduler/scheduler_fixture.ts";
import { updateGraph } from "../../../tests/support/scheduler/scheduler_simulation.ts";

function submit(fixture: ExtensionFixture, key: string, workers?: readonly string[]): void {
  const graph = updateGraph([[key], [`${key}-next`, [key]]], workers === undefined ? {} : { workers });
  fixture.handle({ op: "client-messages", client: ALICE, messages: [graph] });
}

function outcomes(fixture: ExtensionFixture, ...names: readonly string[]): (string | undefined)[] {
  return names.map((key) => fixture.machine.tasks.get(key as Key)?.stateName);
}

Deno.test("NoWorkersTimeout fails tasks that no worker may run, and what depends on them", () => {
  const fixture = new ExtensionFixture({ noWorkersTimeout: 10 });
  submit(fixture, "x", ["elsewhere"]);
  for (let i = 0; i < 9; i++) fixture.pass(1);
  assertEquals(outcomes(fixture, "x", "x-next"), ["no-worker", "waiting"]);
  fixture.pass(2);
  assertEquals(outcomes(fixture, "x", "x-next"), ["erred", "erred"]);
  const failure = String(fixture.machine.tasks.get("x" as Key)?.failure?.exception);
  assertStringIncludes(
    failure,
    "within 10 s: no worker meets its constraints. It needs one of the workers elsewhere",
  );
});

Deno.test("NoWorkersTimeout fails tasks without any worker, unless one comes in time", () => {
  const fixture = new ExtensionFixture({ noWorkersTimeout: 10 });
  for (const worker of [A, B]) fixture.handle({ op: "remove-worker", worker, stimulusId: "gone" });
  submit(fixture, "x");
  fixture.pass(1);
  fixture.pass(8);
  const worker = { address: A, status: "running", nthreads: 1, name: A, memory_limit: null } as const;
  fixture.handle({ op: "add-worker", ask: 1000, worker });
  fixture.pass(20);
  assertEquals(outcomes(fixture, "x"), ["processing"]);
  fixture.handle({ op: "remove-worker", worker: A, stimulusId: "gone" });
  fixture.pass(1);
  fixture.pass(10);
  assertEquals(outcomes(fixture, "x"), ["erred"]);
});

Deno.test("NoWorkersTimeout lets tasks wait for ever by default", () => {
  const fixture = new ExtensionFixture();
  submit(fixture, "x", ["elsewhere"]);
  fixture.pass(1e6);
  assertEquals(outcomes(fixture, "x"), ["no-worker"]);
});
