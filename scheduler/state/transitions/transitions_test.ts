import { assertEquals, assertThrows } from "@std/assert";
import { InvalidTransition } from "../../../runtime/machine/story.ts";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import { NO_DETAILS } from "../model/records/task_details.ts";
import { State } from "../model/records/task_state.ts";
import { transition } from "./transitions.ts";
import { machineOf, SchedulerState } from "../scheduler_state.ts";

Deno.test("transition refuses a pair of states that is neither in the table nor reachable through released", () => {
  const m = machineOf(new SchedulerState({}, []));
  m.begin("mistake-1", 12);
  const ts = m.addTask("x" as Key, null, m.groups.ofName("x" as Key), [0, 0, 0], NO_DETAILS);
  const error = assertThrows(() => transition(m, ts, State.QUEUED), InvalidTransition);
  assertEquals(
    error.message,
    `Cannot move task "x" from "released" to "queued": there is no such transition (mistake-1). Story:\n`,
  );
  assertEquals(ts.state, State.RELEASED);
});
