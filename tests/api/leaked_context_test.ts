/** Deno makes the context of an `import()` that of later tests. So these two tests must run in this order. */

import { assertEquals, assertThrows } from "@std/assert";
import { from } from "../../bag.ts";
import { currentTask } from "../../mod.ts";
import { TestCluster } from "../../testing.ts";

Deno.test("A task of a TestCluster can import a module", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 1 });
  const client = await cluster.connectClient();
  assertEquals(await from(client, [1]).map((x) => x + 1).toArray(), [2]); // its tasks import their code
});

Deno.test("A test is in no task after a TestCluster whose task has imported a module", () => {
  assertThrows(() => currentTask(), Error, "task");
});
