import { assert, assertEquals } from "@std/assert";
import type { GraphAnnotations } from "../../../../protocol/messages/streams/client_to_scheduler.ts";
import type { Key } from "../../../../protocol/messages/types/field_validators.ts";
import type { RetryPolicy } from "../../../../protocol/messages/types/retry_policy.ts";
import { A, ALICE, B, SchedulerFixture } from "../../../../tests/support/scheduler/scheduler_fixture.ts";
import { updateGraph } from "../../../../tests/support/scheduler/scheduler_simulation.ts";
import { retryDelayOf } from "../../../../protocol/messages/types/retry_policy.ts";

const POLICY: RetryPolicy = { delay: 10, factor: 2, max_delay: 30, jitter: 0 };

/** A scheduler with a worker and the task `x`, which `y` needs. */
function fixtureWith(policy: Partial<RetryPolicy>, retries = 3): SchedulerFixture {
  const fixture = new SchedulerFixture({ idleTimeout: 1 });
  fixture.addWorker(A);
  const annotations: GraphAnnotations = { retries, retry_policy: { ...POLICY, ...policy } };
  fixture.client(ALICE, { ...updateGraph([["x"], ["y", ["x"]]]), annotations });
  fixture.state.takeEvents();
  return fixture;
}

function passTime(fixture: SchedulerFixture, seconds: number): void {
  fixture.state.tick(fixture.now += seconds);
  fixture.flush();
}

Deno.test("A failed task with a policy backs off for longer each time, and the scheduler is not idle meanwhile", () => {
  const fixture = fixtureWith({});
  for (const seconds of [10, 20, 30]) {
    fixture.fail("x", 'TypeError("no")');
    const end = fixture.now - 1 + seconds;
    assertEquals([fixture.stateOf("x"), fixture.stateOf("y")], ["waiting", "waiting"]);
    passTime(fixture, end - fixture.now - 0.5);
    assertEquals(fixture.stateOf("x"), "waiting");
    assertEquals(fixture.state.nextDeadline, end);
    passTime(fixture, 0.5);
    assertEquals(fixture.stateOf("x"), "processing");
  }
  assertEquals(fixture.state.takeEvents().some(({ event }) => event === "idle"), false);
  fixture.fail("x", 'TypeError("no")');
  assertEquals([fixture.stateOf("x"), fixture.stateOf("y")], ["erred", "erred"]);
});

Deno.test("A failed task runs again only after the errors that its policy names", () => {
  const fixture = fixtureWith({ delay: 0, errors: ["TypeError", "ValueError"] });
  fixture.fail("x", 'TypeError("RangeError")');
  assertEquals(fixture.stateOf("x"), "processing");
  fixture.fail("x", "ValueError('of Python')");
  assertEquals(fixture.stateOf("x"), "processing");
  fixture.fail("x", 'RangeError("TypeError(")');
  assertEquals(fixture.stateOf("x"), "erred");
});

Deno.test("A task that waits to run again can be cancelled, and submitted anew", () => {
  const fixture = fixtureWith({});
  fixture.fail("x");
  fixture.client(ALICE, { op: "client-releases-keys", keys: ["x", "y"] as Key[] });
  assertEquals([fixture.stateOf("x"), fixture.state.machine.features.retries.size], ["unknown", 0]);
  fixture.client(ALICE, updateGraph([["x"]]));
  assertEquals(fixture.stateOf("x"), "processing");
});

Deno.test("A task that waits to run again waits for its inputs, too, if these are lost meanwhile", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A);
  fixture.client(ALICE, {
    ...updateGraph([["x"], ["y", ["x"]]]),
    annotations: { retries: 1, retry_policy: POLICY },
  });
  fixture.finish("x");
  fixture.fail("y");
  fixture.removeWorker(A);
  fixture.addWorker(B);
  passTime(fixture, 20);
  assertEquals([fixture.stateOf("x"), fixture.stateOf("y")], ["processing", "waiting"]);
  fixture.finish("x");
  assertEquals(fixture.stateOf("y"), "processing");
});

Deno.test("A task runs again in time although the clock was set back", () => {
  const fixture = fixtureWith({});
  fixture.fail("x");
  const left = 10 - 1;
  fixture.state.tick(fixture.now);
  fixture.state.tick(500);
  fixture.state.tick(500 + left - 0.5);
  assertEquals(fixture.stateOf("x"), "waiting");
  fixture.state.tick(500 + left);
  assertEquals(fixture.stateOf("x"), "processing");
});

Deno.test("retryDelayOf spreads retry delays over the jitter range", () => {
  const policy = { ...POLICY, jitter: 0.5 };
  const delays = Array.from({ length: 1000 }, (_, i) => retryDelayOf(policy, `task-${i}` as Key, 1));
  assert(delays.every((delay) => delay > 5 && delay <= 10));
  const tenths = new Set(delays.map((delay) => Math.floor(delay * 2)));
  assertEquals(tenths.size, 10);
  assertEquals(retryDelayOf(policy, "x" as Key, 2) === 2 * retryDelayOf(policy, "x" as Key, 1), false);
  assertEquals(retryDelayOf({ ...POLICY, delay: 0 }, "x" as Key, 5), 0);
});
