import { assertEquals } from "@std/assert";
import { ManualClock } from "../../tests/support/manual_clock.ts";
import { Driver } from "./driver.ts";
import { SchedulerState } from "../state/scheduler_state.ts";

/** A clock whose wall-clock time can be set. */
class SetClock extends ManualClock {
  ahead = 0;

  override time(): number {
    return this.milliseconds / 1000 + this.ahead;
  }
}

Deno.test("Driver does not count a forward clock jump as elapsed time", () => {
  const clock = new SetClock();
  const events: unknown[] = [];
  const driver = new Driver({
    state: new SchedulerState({ idleTimeout: 60 }, []),
    clock,
    peers: { sendToWorker() {}, sendToClient() {} },
    recorder: undefined,
    onEvent: ({ event }) => events.push(event),
    onFailure: (error) => events.push(error),
  });
  const tickAt = (seconds: number) => {
    clock.milliseconds = 1000 * seconds;
    driver.handle([{ op: "tick" }]);
  };
  tickAt(0);
  clock.ahead = 3600;
  tickAt(30);
  tickAt(59);
  assertEquals(events, []);
  tickAt(61);
  assertEquals(events, ["idle"]);
});
