import { assertEquals, assertStringIncludes } from "@std/assert";
import type { Key } from "../../../../protocol/messages/types/field_validators.ts";
import { ExtensionFixture } from "../../../../tests/support/scheduler/extension_fixture.ts";
import { ALICE } from "../../../../tests/support/scheduler/scheduler_fixture.ts";
import { pythonGraph } from "../../../../tests/support/scheduler/scheduler_simulation.ts";

Deno.test("PythonRefusal fails the tasks that wait for a Python worker, until the refusal ends", () => {
  const fixture = new ExtensionFixture();
  const task = (key: string) => fixture.machine.tasks.get(key as Key);
  const submit = (key: string) =>
    fixture.handle({ op: "client-messages", client: ALICE, messages: [pythonGraph([[key]], [key])] });
  submit("before");
  fixture.handle({ op: "python-refused", refusal: { reason: "Replace the CA", until: fixture.now + 10 } });
  submit("during");
  fixture.pass(11);
  submit("after");
  assertEquals(["before", "during", "after"].map((key) => task(key)?.stateName === "erred"), [
    true,
    true,
    false,
  ]);
  assertStringIncludes(String(task("during")?.failure?.exception), "Replace the CA");
});
