import { assertEquals, assertRejects } from "@std/assert";
import { ActorPlace } from "./actor.ts";

Deno.test("ActorPlace forgets an actor that is dropped, and begins none of its calls that wait", async () => {
  const place = new ActorPlace();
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
