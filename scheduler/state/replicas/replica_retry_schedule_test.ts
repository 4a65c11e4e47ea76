import { assertEquals } from "@std/assert";
import { COPIES_PER_RENEWAL, ReplicaRetrySchedule } from "./replica_retry_schedule.ts";

/** Returns the seconds, up to 45, at which so many missing copies are asked for again. */
function requests(missing: number): number[] {
  const renewal = ReplicaRetrySchedule.after(0);
  const times: number[] = [];
  for (let now = renewal.at; now < 45; now = renewal.at) if (renewal.renew(now, missing)) times.push(now);
  return times;
}

Deno.test("ReplicaRetrySchedule waits longer for a longer list", () => {
  assertEquals(requests(COPIES_PER_RENEWAL).slice(0, 3), [2, 4, 6]);
  assertEquals(requests(3 * COPIES_PER_RENEWAL).slice(0, 3), [6, 12, 18]);
});

Deno.test("ReplicaRetrySchedule asks again for a million copies before replicate gives them up", () => {
  assertEquals(requests(1_000_000), [20, 40]);
});
