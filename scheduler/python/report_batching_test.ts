import { assertEquals } from "@std/assert";
import { LINGER_MS } from "../../comm/rpc/batched.ts";
import { systemClock } from "../../internal/async/clock.ts";
import { PROMPT_BATCHES, ReportBatching } from "./report_batching.ts";

const RESULT = { op: "key-in-memory" };

/** Returns a `ReportBatching` that has already sent a burst's undelayed batches. */
function flooded() {
  const time = { ms: 0 };
  const patience = new ReportBatching({ ...systemClock, now: () => time.ms });
  for (; time.ms < PROMPT_BATCHES; time.ms++) assertEquals(patience.mayLinger(RESULT), false);
  return { patience, time };
}

Deno.test("ReportBatching delays results during a burst, but not errors", () => {
  const { patience } = flooded();
  patience.onClientMessages([{ op: "client-releases-keys" }, { op: "heartbeat-client" }]);
  assertEquals([RESULT, { op: "task-erred" }].map((report) => patience.mayLinger(report)), [true, false]);
});

Deno.test("ReportBatching stops delaying after a pause between results", () => {
  const { patience, time } = flooded();
  time.ms += LINGER_MS;
  assertEquals(patience.mayLinger(RESULT), false);
});

Deno.test("ReportBatching stops delaying when the client submits", () => {
  const { patience } = flooded();
  patience.onClientMessages([{ op: "pickled-graph" }]);
  assertEquals(patience.mayLinger(RESULT), false);
});
