import { assert, assertEquals, assertThrows } from "@std/assert";
import type { Address, Key } from "../../../protocol/messages/types/field_validators.ts";
import { A, ALICE, B, SchedulerFixture, status } from "../../../tests/support/scheduler/scheduler_fixture.ts";
import { type GraphRowSpec, updateGraph } from "../../../tests/support/scheduler/scheduler_simulation.ts";
import { exitProcessing } from "../dispatch/worker_accounting.ts";
import { place } from "../transitions/assign_and_finish.ts";

/** Worker A holds an input of 1,000 bytes, which exceeds its memory limit. B has the limit `limitOfB`. */
function withLargeInput(limitOfB: number): SchedulerFixture {
  const fixture = new SchedulerFixture();
  const add = (address: Address, memory_limit: number) =>
    fixture.state.addWorker({ address, name: address, status: "running", nthreads: 1, memory_limit }, 1002);
  add(A, 500);
  fixture.client(ALICE, updateGraph([["input"]]));
  add(B, limitOfB);
  return fixture;
}

const users = (length: number) => Array.from({ length }, (_, i): GraphRowSpec => [`g-${i}`, ["input"], "g"]);

Deno.test("mayRun keeps placed, queued and pipelined tasks off a worker with too little memory", () => {
  for (const count of [1, 3, 20]) { // one task is sent ahead, and twenty are queued
    const fixture = withLargeInput(2000);
    fixture.client(ALICE, updateGraph(users(count)));
    fixture.finish("input", 1000);
    for (const [key] of users(count)) {
      assertEquals(fixture.state.view.tasks.runnerOf(key as Key), B);
      fixture.finish(key);
    }
  }
});

Deno.test("largestIfTooSmall fails a task that fits no worker, but lets it wait for a paused one", () => {
  for (const [limit, expected] of [[800, "erred"], [2000, "no-worker"]] as const) {
    const fixture = withLargeInput(limit);
    fixture.finish("input", 1000);
    fixture.worker(B, status("paused"));
    fixture.client(ALICE, updateGraph(users(1)));
    assertEquals(fixture.stateOf("g-0"), expected);
  }
});

Deno.test("validatePlacement rejects a placement that breaks a constraint", () => {
  const fixture = withLargeInput(2000);
  fixture.client(ALICE, updateGraph([["x"]], { workers: [A] }));
  const { machine, tasks, workers } = fixture.state;
  const [ts, ws] = [tasks.get("x" as Key), workers.get(B)];
  assert(ts !== undefined && ws !== undefined);
  exitProcessing(machine, ts);
  assertThrows(() => place(machine, ts, ws), Error, 'against the constraint "restrictions"');
});
