import { assertEquals } from "@std/assert";
import { LINGER_MS } from "../../comm/rpc/batched.ts";
import { systemClock } from "../../internal/async/clock.ts";
import { PROMPT_BATCHES, ReportPatience } from "./report_batching.ts";

const RESULT = { op: "key-in-memory" };

/** Returns a `ReportPatience` that has already sent a burst's undelayed batches. */
function flooded() {
  const time = { ms: 0 };
  const patience = new ReportPatience({ ...systemClock, now: () => time.ms });
  for (; time.ms < PROMPT_BATCHES; time.ms++) assertEquals(patience.isPatient(RESULT), false);
  return { patience, time };
}

Deno.test("ReportPatience delays results during a burst, but not errors", () => {
  const { patience } = flooded();
  patience.onClientMessages([{ op: "client-releases-keys" }, { op: "heartbeat-client" }]);
  assertEquals([RESULT, { op: "task-erred" }].map((report) => patience.isPatient(report)), [true, false]);
});

Deno.test("ReportPatience stops delaying after a pause between results", () => {
  const { patience, time } = flooded();
  time.ms += LINGER_MS;
  assertEquals(patience.isPatient(RESULT), false);
});

Deno.test("ReportPatience stops delaying when the client submits", () => {
  const { patience } = flooded();
  patience.onClientMessages([{ op: "pickled-graph" }]);
  assertEquals(patience.isPatient(RESULT), false);
});
