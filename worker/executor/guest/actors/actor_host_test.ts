import { assertEquals, assertRejects } from "@std/assert";
import { ActorHost } from "./actor_host.ts";

Deno.test("ActorHost forgets a dropped actor, and starts none of its queued calls", async () => {
  const place = new ActorHost();
  const door = Promise.withResolvers<string>();
  await place.makerOf("a", () => ({ wait: () => door.promise }))();
  const call = place.callerOf("a");
  const [first, second] = [call("wait"), call("wait")];
  place.drop("a");
  assertEquals(call(null), false);
  door.resolve("open");
  await assertRejects(() => Promise.resolve(second), Error, "The actor has ended");
  assertEquals(await first, "open");
});
