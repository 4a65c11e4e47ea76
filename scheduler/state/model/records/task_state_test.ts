import { assert, assertEquals, assertThrows } from "@std/assert";
import { AssertionError } from "../../../../internal/assert.ts";
import type { ClientId, Key } from "../../../../protocol/messages/types/field_validators.ts";
import { A, ALICE, B, SchedulerFixture } from "../../../../tests/support/scheduler/scheduler_fixture.ts";
import { updateGraph } from "../../../../tests/support/scheduler/scheduler_simulation.ts";
import { ClientState } from "./client_state.ts";
import { NO_DETAILS } from "./task_details.ts";
import { TaskPrefix } from "../load/task_prefix.ts";
import {
  comparePriority,
  type Rank,
  runsBefore,
  State,
  STATE_NAMES,
  stateName,
  type TaskState,
} from "./task_state.ts";

/** A task with nothing but what decides its turn. */
function turn(sequence: number, ...[urgency, generation, order]: Rank): TaskState {
  return { urgency, generation, order, sequence } as TaskState;
}

Deno.test("runsBefore compares each part of the priority, then the creation order", () => {
  const inOrder = [
    turn(9, -1, 5, 5),
    turn(8, 0, 1, 0),
    turn(7, 0, 1, 2),
    turn(3, 0, 2, 0),
    turn(4, 0, 2, 0),
    turn(2, Infinity, 1, 0),
    turn(1, Infinity, 2, 0),
  ];
  for (const [i, left] of inOrder.entries()) {
    for (const [j, right] of inOrder.entries()) {
      assertEquals(runsBefore(left, right), i < j, `${i} and ${j}`);
      assertEquals(Math.sign(comparePriority(left, right)), Math.sign(i - j));
    }
  }
});

Deno.test("State has Dask's names", () => {
  for (const [name, state] of Object.entries(State)) {
    const word = name.toLowerCase().replace("_", "-");
    assertEquals([stateName(state), STATE_NAMES[state]], [word, word]);
  }
});

Deno.test("A task has a default size until its size is known, and its holders' totals follow changes", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A);
  fixture.addWorker(B);
  fixture.client(ALICE, updateGraph([["x"]]));
  const ts = fixture.state.tasks.get("x" as Key);
  assert(ts !== undefined);
  assertEquals([ts.nbytes, ts.size], [-1, 1024]);
  const worker = ts.processingOn?.address ?? A;
  fixture.finish("x", 0);
  assertEquals([ts.nbytes, ts.size, fixture.state.workers.get(worker)?.nbytes], [0, 0, 0]);
  ts.setNbytes(50);
  ts.setNbytes(20);
  assertEquals([ts.size, fixture.state.workers.get(worker)?.nbytes], [20, 20]);
  fixture.state.validateState();
});

Deno.test("A task is created once, and has either a run spec and a pool, or neither", () => {
  const { machine } = new SchedulerFixture().state;
  const group = machine.groups.ofName("v" as Key);
  const ts = machine.addTask("v" as Key, null, group, [0, 0, 0], NO_DETAILS);
  assertEquals([ts.pool, ts.stateName, group.size, group.taskCount], [null, "released", 1, 1]);
  assertThrows(
    () => machine.addTask("v" as Key, null, group, [0, 0, 0], NO_DETAILS),
    AssertionError,
    "created twice",
  );
});

Deno.test("TaskPrefix averages durations, and expects twice the elapsed time of an overrunning task", () => {
  const prefix = new TaskPrefix("f", -1);
  assertEquals([prefix.duration, prefix.hasLearned], [0.5, false]);
  prefix.addExecTime(0);
  assertEquals([prefix.duration, prefix.hasLearned], [0.5, false]);
  prefix.addExecTime(3);
  prefix.addExecTime(2);
  assertEquals([prefix.duration, prefix.hasLearned], [6, true]);
  prefix.addDuration(0);
  assertEquals([prefix.duration, prefix.hasLearned], [0, true]);
  prefix.addDuration(1.0000004);
  assertEquals(prefix.duration, 0.5);
  prefix.addDuration(-5);
  assertEquals(prefix.duration, 0.25);
  for (const strange of [1e9, NaN, Infinity, "x" as unknown as number]) {
    prefix.addDuration(strange);
    prefix.addExecTime(strange);
  }
  assertEquals([prefix.duration, prefix.maxExecTime], [0.25, 3]);
  prefix.addExecTime(0.5);
  assertEquals(prefix.duration, 0.25, "twice the average is no surprise");
  prefix.addExecTime(0.6);
  assertEquals([prefix.durationAverage, prefix.duration], [-1, 6]);
  assertEquals(new TaskPrefix("g", 0).hasLearned, true);
});

Deno.test("A client that wants or releases a task changes nothing for other tasks", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A);
  fixture.client(ALICE, updateGraph([["x"], ["y"]]));
  const [x, y] = ["x", "y"].map((key) => fixture.state.tasks.get(key as Key));
  assert(x !== undefined && y !== undefined);
  const [alice] = x.whoWants;
  assert(alice !== undefined);
  const [bob, carol] = ["bob", "carol"].map((id) => new ClientState(id as ClientId, 0));
  assert(bob !== undefined && carol !== undefined);

  x.addWanter(bob);
  assertEquals([[...x.whoWants], [...y.whoWants]], [[alice, bob], [alice]]);
  x.addWanter(carol);
  assertEquals([x.removeWanter(alice), x.removeWanter(alice)], [true, false]);
  assertEquals([[...x.whoWants], [...y.whoWants]], [[bob, carol], [alice]]);
  assert(x.removeWanter(carol));
  x.addWanter(alice);
  assertEquals([[...x.whoWants], [...bob.alone]], [[bob, alice], [bob]]);
  assert(x.removeWanter(alice) && x.removeWanter(bob));
  assertEquals([x.whoWants.size, [...y.whoWants], [...alice.alone]], [0, [alice], [alice]]);
});
