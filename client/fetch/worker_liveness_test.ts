import { assertEquals } from "@std/assert";
import { systemClock } from "../../internal/async/clock.ts";
import { whileWorkerAlive } from "./worker_liveness.ts";

Deno.test("whileWorkerAlive aborts nothing after a quick call: that would build an error each time", async () => {
  const look = () => Promise.resolve(undefined);
  const signal = await whileWorkerAlive((given) => Promise.resolve(given), look, undefined, systemClock);
  assertEquals(signal.aborted, false);
});
