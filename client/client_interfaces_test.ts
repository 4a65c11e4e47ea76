import { assert, assertEquals, assertFalse } from "@std/assert";
import { Client, ClusterControl, ClusterView, Coordinator, Scheduler } from "../mod.ts";

Deno.test("A Client is a ClusterControl, a Coordinator and a ClusterView, as a type and at run time", async () => {
  await using scheduler = await Scheduler.start({ protocol: "inproc" });
  await using client = await Client.connect(scheduler.address);
  const control: ClusterControl = client;
  const coordinator: Coordinator = control;
  const view: ClusterView = coordinator;
  for (const subset of [ClusterView, Coordinator, ClusterControl]) {
    assert(view instanceof subset);
    assertFalse({} instanceof subset);
  }
  assertEquals(await view.nthreads(), {});
  assertEquals(await ClusterControl.prototype.datasets.call(client), []);
  assertFalse("lock" in ClusterView.prototype);
  assertFalse("submit" in ClusterControl.prototype);
});
