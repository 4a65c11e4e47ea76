import { assertEquals } from "@std/assert";
import type { Address, Key } from "../../../../protocol/messages/types/field_validators.ts";
import {
  A,
  ALICE,
  B,
  METRICS,
  SchedulerFixture,
  status,
} from "../../../../tests/support/scheduler/scheduler_fixture.ts";

/** Begins to wait. Returns what is answered so far: nothing yet, addresses, or null when the time is up. */
function wait(
  { state, now }: SchedulerFixture,
  count: number,
  among: readonly string[] | null = null,
  timeout: number | null = null,
): () => readonly Address[] | null | undefined {
  const ask = state.nextAsk();
  state.handle([{ op: "wait-for-workers", ask, count, among, timeout }], now);
  return () => {
    const answer = state.answers.get(ask);
    return answer?.op === "wait-for-workers" ? answer.workers : undefined;
  };
}

Deno.test("A wait for workers is answered when enough matching workers are running", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(B, 1, "running", "b");
  const waits = [
    wait(fixture, 0, []),
    wait(fixture, 1),
    wait(fixture, 2),
    wait(fixture, 1, ["a"]),
    wait(fixture, 1, ["10.0.0.1", "nobody"]),
    wait(fixture, 1, ["nobody"]),
  ];
  assertEquals(waits.map((answer) => answer()), [[], [B], undefined, undefined, undefined, undefined]);
  fixture.addWorker(A, 1, "init", "a");
  assertEquals(waits.map((answer) => answer()), [[], [B], undefined, undefined, undefined, undefined]);
  fixture.worker(A, status("running"));
  assertEquals(waits.map((answer) => answer()), [[], [B], [A, B], [A], [A], undefined]);
});

Deno.test("A wait for workers ends at its timeout, or immediately if that is zero", () => {
  const fixture = new SchedulerFixture();
  const { state, now } = fixture;
  assertEquals([wait(fixture, 1, null, 0)(), wait(fixture, 1, null, -1)()], [null, null]);
  const [short, long] = [wait(fixture, 1, null, 3), wait(fixture, 1, null, 5)];
  assertEquals(state.nextDeadline, now + 3);
  state.tick(now + 3);
  assertEquals([short(), long(), state.nextDeadline], [null, undefined, now + 5]);
  state.tick(now + 5);
  assertEquals([long(), state.nextDeadline], [null, null]);
});

Deno.test("Waits for workers are checked only when a worker starts running", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A);
  wait(fixture, 2, Array.from({ length: 1000 }, (_, i) => `w-${i}`));
  const { running } = fixture.state.machine.pools[0] ?? {};
  let looks = 0;
  const has = running?.has.bind(running);
  if (running !== undefined) running.has = (ws) => (looks++, has?.(ws) ?? false);
  for (let i = 0; i < 10; i++) fixture.state.heartbeat(A, METRICS, {}, fixture.now++);
  assertEquals(looks, 0);
  fixture.addWorker(B);
  assertEquals(looks > 0, true);
});

Deno.test("A wait until values are freed ends when the worker confirms all of them, leaves, or is silent", () => {
  const fixture = new SchedulerFixture();
  for (const worker of [A, B]) fixture.addWorker(worker);
  const { state } = fixture;
  const [v, w] = ["v", "w"] as [Key, Key];
  const untilFreed = (worker: Address): () => boolean => {
    const ask = state.nextAsk();
    state.handle([{ op: "wait-until-freed", ask, worker, keys: [v, w] }], fixture.now);
    return () => state.answers.has(ask);
  };
  const free = (worker: Address) => {
    fixture.give(worker, v, w);
    fixture.client(ALICE, { op: "client-releases-keys", keys: [v, w] });
  };
  const confirm = (key: Key) => {
    const [order = ""] = state.workers.get(A)?.freeing.get(key)?.unconfirmed ?? [];
    fixture.worker(A, { op: "release-worker-data", key, stimulus_id: order });
  };
  fixture.give(A, v, w);
  assertEquals(untilFreed(A)(), true);
  fixture.client(ALICE, { op: "client-releases-keys", keys: [v, w] });
  const confirmed = untilFreed(A);
  confirm(v);
  assertEquals(confirmed(), false);
  confirm(w);
  assertEquals(confirmed(), true);

  free(B);
  const left = untilFreed(B);
  fixture.removeWorker(B);
  free(A);
  const silent = untilFreed(A);
  assertEquals([left(), silent()], [true, false]);
  fixture.advance(29);
  assertEquals(silent(), false);
  fixture.advance(1);
  assertEquals(silent(), true);
});
