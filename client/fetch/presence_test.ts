import { assertEquals } from "@std/assert";
import { systemClock } from "../../internal/async/clock.ts";
import { whilePresent } from "./presence.ts";

Deno.test("whilePresent aborts nothing after a quick call: that would build an error each time", async () => {
  const look = () => Promise.resolve(undefined);
  const signal = await whilePresent((given) => Promise.resolve(given), look, undefined, systemClock);
  assertEquals(signal.aborted, false);
});
