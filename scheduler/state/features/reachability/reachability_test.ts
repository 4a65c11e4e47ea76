import { assertEquals } from "@std/assert";
import { joinedIdentity } from "../../../../protocol/messages/types/access_grant.ts";
import type { Address } from "../../../../protocol/messages/types/field_validators.ts";
import type { Reachability } from "./reachability.ts";
import type { Reader } from "../../model/feature_hooks.ts";
import type { TaskState } from "../../model/records/task_state.ts";
import type { WorkerState } from "../../model/records/worker_state.ts";
import { SchedulerDriver } from "../../../../tests/support/scheduler/scheduler_driver.ts";

function workerState(name: string, owner: string): WorkerState {
  return { address: name as Address, info: { owner }, pool: { runtime: "deno" } } as WorkerState;
}

/** Workers a to e, and the scheduler itself. */
const READERS: Readonly<Record<string, Reader>> = Object.fromEntries([
  ["scheduler", null],
  ..."abcde".split("").map((name) => [name, workerState(name, name < "d" ? name : "one")] as const),
]);
const worker = (name: string): WorkerState => READERS[name] as WorkerState;

/** Notes failures, such as `"a-b"` if a can't fetch from b, a second after each other. */
function reachWith(failures: string): Reachability {
  const reach = new SchedulerDriver().machine.features.reachability;
  for (const [i, pair] of failures.split(" ").entries()) {
    const [reader = "", holder = ""] = pair.split("-");
    reach.add(READERS[reader] as Reader, worker(holder), pair, i);
  }
  return reach;
}

/** All that can't fetch from whom, with the reasons. */
function failuresOf(reach: Reachability): string[] {
  return Object.entries(READERS).flatMap(([name, reader]) =>
    "abcde".split("").flatMap((holder) => {
      const reason = reach.failure(reader, worker(holder));
      return reason === undefined ? [] : [`${name}-${holder}: ${reason}`];
    })
  );
}

Deno.test("Reachability applies one peer's failure to that peer, and several peers' failures to all but the holder", () => {
  assertEquals(failuresOf(reachWith("a-b")), ["a-b: a-b"]);
  assertEquals(failuresOf(reachWith("a-b scheduler-b")), [
    "scheduler-b: scheduler-b",
    "a-b: a-b",
    "c-b: a-b",
    "d-b: a-b",
    "e-b: a-b",
  ]);
});

Deno.test("Reachability blames the peer that fails with more workers, whether as a reader or as a holder", () => {
  const reader = ["a-b: a-b", "a-c: a-c", "a-d: a-d"];
  assertEquals(failuresOf(reachWith("a-b a-c a-d")), reader);
  assertEquals(failuresOf(reachWith("a-b a-c a-d e-b")), [...reader, "e-b: e-b"], "only e speaks against b");
  assertEquals(failuresOf(reachWith("a-b e-b b-a b-e")), [
    "scheduler-b: a-b",
    "a-b: a-b",
    "b-a: b-a",
    "b-e: b-e",
    "c-b: a-b",
    "d-b: a-b",
    "e-b: e-b",
  ]);
});

Deno.test("Reachability counts workers with one certificate as one peer, unless the holder has it, too", () => {
  assertEquals(failuresOf(reachWith("d-a e-a")), ["d-a: d-a", "e-a: e-a"]);
  assertEquals(failuresOf(reachWith("d-a e-a b-a")), [
    ...["scheduler-a: e-a", "b-a: b-a", "c-a: e-a"],
    ...["d-a: d-a", "e-a: e-a"],
  ]);
  assertEquals(failuresOf(reachWith("d-e c-e")).length, 5);
});

Deno.test("Reachability counts the workers of one token as one peer, unless the holder joined by it, too", () => {
  const joined = (token: string, n: number) => {
    const ids = { id: `worker-${token}-${n}`, token: `token-${token}`, issuer: "issuer-1" };
    const owner = joinedIdentity({ kind: "worker", ...ids, allowSubmit: false });
    return { address: ids.id as Address, info: { owner } } as WorkerState;
  };
  const isShunned = (holder: WorkerState, ...reporters: WorkerState[]) => {
    const reach = new SchedulerDriver().machine.features.reachability;
    for (const reporter of reporters) reach.add(reporter, holder, "no answer", 0);
    return reach.failure(worker("b"), holder) !== undefined;
  };
  assertEquals(isShunned(joined("aa", 0), joined("bb", 1), joined("bb", 2)), false);
  assertEquals(isShunned(joined("aa", 0), joined("bb", 1), joined("cc", 2)), true);
  assertEquals(isShunned(joined("aa", 0), joined("aa", 1), joined("aa", 2)), true);
});

Deno.test("Reachability forgets each failure after five minutes, and those of a worker that leaves", () => {
  const reach = reachWith("a-b c-d");
  const isFullyConnected = [299.9, 300, 300.9, 301].map((
    now,
  ) => [reach.isFullyConnected(now), failuresOf(reach).length]);
  assertEquals(isFullyConnected, [[false, 2], [false, 1], [false, 1], [true, 0]]);
  const leaving = reachWith("a-b b-c d-e");
  leaving.forget(worker("b"));
  assertEquals(failuresOf(leaving), ["d-e: d-e"]);
  leaving.forget(worker("d"));
  assertEquals([leaving.isFullyConnected(0), leaving.reason(worker("e")) !== undefined], [true, false]);
});

Deno.test("Reachability reports whether a failure is new, and from where a result can be fetched", () => {
  const reach = reachWith("a-b");
  const add = (reader: string) => reach.add(READERS[reader] as Reader, worker("b"), "again", 200);
  assertEquals([add("a"), add("scheduler")], [false, true]);
  assertEquals([reach.isFullyConnected(400), reach.failure(worker("a"), worker("b"))], [false, "again"]);
  const both = [worker("b"), worker("c")];
  const held = { whoHas: Object.assign(new Set(both), { list: both }) } as unknown as TaskState;
  const alone = { whoHas: new Set([worker("b")]) } as unknown as TaskState;
  assertEquals(["a", "b"].map((name) => reach.canHave(worker(name), alone)), [false, true]);
  assertEquals(["a", "b"].map((name) => reach.canHave(worker(name), held)), [true, true]);
  assertEquals(["a", "b"].map((name) => reach.sources(worker(name), held).join("")), ["c", "bc"]);
  assertEquals([reach.reason(worker("b")), reach.reason(worker("c"))], ["again", undefined]);
  assertEquals(
    [reach.reason(worker("b")) !== undefined, reach.reason(worker("c")) !== undefined],
    [true, false],
  );
});

Deno.test("Reachability never assumes that the scheduler's own network is broken", () => {
  const reach = reachWith("scheduler-a scheduler-b scheduler-c e-b");
  assertEquals(reach.failure(worker("d"), worker("b")), "scheduler-b");
});
