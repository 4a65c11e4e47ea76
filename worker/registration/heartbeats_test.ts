import { assertEquals } from "@std/assert";
import { AsyncTaskGroup } from "../../internal/async/async_task_group.ts";
import type { HeartbeatWorkerReply } from "../../protocol/messages/requests/membership.ts";
import { ManualClock } from "../../tests/support/manual_clock.ts";
import { Heartbeats } from "./heartbeats.ts";

/** Whether a worker counts as lost after these replies, the last of which says that it is unknown. */
async function isLostAfter(
  ...answers: (HeartbeatWorkerReply["status"] | "fails" | "retired")[]
): Promise<boolean> {
  const clock = new ManualClock();
  const scope = new AsyncTaskGroup();
  const reported = Promise.withResolvers<boolean>();
  const heartbeats = new Heartbeats({
    clock,
    scope,
    maxIntervalMs: 1000,
    onUnknown: reported.resolve,
    send() {
      const status = answers.shift() ?? "missing";
      if (status === "retired") return Promise.resolve({ status: "missing", lost: false });
      return status === "fails" ? Promise.reject(new Error("No sign of life")) : Promise.resolve({ status });
    },
  });
  heartbeats.start();
  while (answers.length > 0) {
    clock.expire();
    await new Promise((resolve) => setTimeout(resolve, 0)); // the answer is handled
  }
  heartbeats.stop();
  await scope.close();
  return await reported.promise;
}

Deno.test("Heartbeats: a worker that is unknown after a failed heartbeat is lost, not retired", async () => {
  assertEquals(await isLostAfter("OK", "fails", "missing"), true);
  assertEquals(await isLostAfter("OK", "missing"), false);
  assertEquals(await isLostAfter("fails", "OK", "missing"), false);
});

Deno.test('Heartbeats: an explicit "retired" reply takes precedence over an earlier failed heartbeat', async () => {
  assertEquals(await isLostAfter("OK", "fails", "retired"), false);
});

Deno.test("Heartbeats estimate the scheduler's clock offset, unaffected by slow replies", async () => {
  const clock = new ManualClock(); // its time stays 0
  await using scope = new AsyncTaskGroup();
  let answer = { time: 0, milliseconds: 0 };
  const heartbeats = new Heartbeats({
    clock,
    scope,
    maxIntervalMs: 1000,
    onUnknown() {},
    send() {
      clock.milliseconds += answer.milliseconds;
      return Promise.resolve({ status: "OK", time: answer.time });
    },
  });
  heartbeats.start({ time: 120 });
  const delays = [heartbeats.delay];
  for (const [time, milliseconds] of [[115, 9000], [-60, 0], [NaN, 0], [-60.001, 0]] as const) {
    answer = { time, milliseconds };
    clock.expire();
    clock.timers.clear();
    await scope.idle();
    delays.push(heartbeats.delay);
  }
  heartbeats.stop();
  assertEquals(delays, [120, 120, -60, -60, -60]);
});
