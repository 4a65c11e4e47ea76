import { assertEquals } from "@std/assert";
import { PATIENCE_MS } from "../../comm/rpc/batched.ts";
import { systemClock } from "../../internal/async/clock.ts";
import { PROMPT_BATCHES, ReportPatience } from "./report_patience.ts";

const RESULT = { op: "key-in-memory" };

/** Returns a patience after the prompt batches of a flood. */
function flooded() {
  const time = { ms: 0 };
  const patience = new ReportPatience({ ...systemClock, now: () => time.ms });
  for (; time.ms < PROMPT_BATCHES; time.ms++) assertEquals(patience.isPatient(RESULT), false);
  return { patience, time };
}

Deno.test("ReportPatience lets results of a flood wait, but no errors", () => {
  const { patience } = flooded();
  patience.hear([{ op: "client-releases-keys" }, { op: "heartbeat-client" }]);
  assertEquals([RESULT, { op: "task-erred" }].map((report) => patience.isPatient(report)), [true, false]);
});

Deno.test("ReportPatience ends with a pause between results", () => {
  const { patience, time } = flooded();
  time.ms += PATIENCE_MS;
  assertEquals(patience.isPatient(RESULT), false);
});

Deno.test("ReportPatience ends when the client submits", () => {
  const { patience } = flooded();
  patience.hear([{ op: "pickled-graph" }]);
  assertEquals(patience.isPatient(RESULT), false);
});
