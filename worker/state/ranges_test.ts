import { assertEquals } from "@std/assert";
import type { Address, Key } from "../../protocol/messages/types/field_validators.ts";
import { rangeKey, rangeName } from "../../protocol/messages/types/part_ranges.ts";
import type { NativeSpec } from "../../protocol/messages/types/run_spec.ts";
import {
  assertInstructions,
  compute,
  failed,
  feed,
  free,
  gathered,
  make,
  OTHER,
  PEER,
  specOf,
  succeeded,
  wait,
} from "../../tests/support/worker/worker_fixture.ts";

const RANGE = rangeKey("x" as Key, [2, 3]);

/** Assigns a task that takes the part 2 of `x`. */
function consumer(key: string, holders: Address[] = [PEER]) {
  const [hash, args] = specOf(key) as NativeSpec;
  return compute(key, { x: holders }, { run_spec: [hash, args, [["x" as Key, 0, rangeName([2, 3])]]] });
}

Deno.test("A worker fetches only a range, reports no replica, and drops it with the last task that takes it", () => {
  const state = make({ nthreads: 2 });
  assertInstructions(feed(state, consumer("a")), [{ op: "gather-dep", keys: [RANGE], totalNbytes: 10 }]);
  assertEquals(feed(state, consumer("b")), []);
  assertInstructions(feed(state, gathered(PEER, RANGE)), [
    { op: "execute", dependencies: [RANGE] },
    { op: "execute", dependencies: [RANGE] },
  ]);
  assertInstructions(feed(state, succeeded("a")), [{ op: "task-finished" }]);
  assertInstructions(feed(state, failed("b")), [{ op: "task-erred" }, { op: "drop-data", key: RANGE }]);
  assertEquals(state.counts(), { memory: 1, error: 1 });
});

Deno.test("A worker takes a range of its own result in place", () => {
  const state = make();
  feed(state, compute("x"), consumer("a", []));
  assertInstructions(feed(state, succeeded("x", { parts: [[1, 2, 3]] })), [
    { op: "task-finished", parts: [[1, 2, 3]] },
    { op: "execute", key: "a", dependencies: [RANGE] },
  ]);
  assertInstructions(feed(state, succeeded("a")), [{ op: "task-finished" }]);
});

Deno.test("A worker fetches a range anew for a task that is assigned again, as its input may have changed", () => {
  const state = make();
  feed(state, consumer("a"), { op: "pause", stimulus_id: "" }, gathered(PEER, RANGE));
  assertInstructions(feed(state, free("a")), [{ op: "drop-data", key: RANGE }]);
  feed(state, { op: "unpause", stimulus_id: "" });
  assertInstructions(feed(state, consumer("a", [OTHER])), [{ op: "gather-dep", worker: OTHER }]);
});

Deno.test("A worker asks the scheduler for the holders of a range by the key of its result", () => {
  const state = make();
  feed(state, consumer("a"));
  const fault = { reason: "refused", isFinal: true };
  assertInstructions(feed(state, { op: "gather-network-failure", worker: PEER, fault, stimulus_id: "" }), [
    { op: "fetch-failed", keys: ["x"] },
  ]);
  assertInstructions(wait(state), [{ op: "request-refresh-who-has", keys: ["x"] }]);
  assertInstructions(feed(state, { op: "refresh-who-has", who_has: { x: [OTHER] }, stimulus_id: "" }), [
    { op: "gather-dep", worker: OTHER, keys: [RANGE] },
  ]);
});

Deno.test("A worker that has got the whole result takes a missing range from it", () => {
  const state = make();
  feed(state, consumer("a", [OTHER]));
  feed(state, { op: "acquire-replicas", who_has: { x: [PEER] }, nbytes: { x: 10 }, stimulus_id: "" });
  feed(state, gathered(PEER, "x"), { op: "remove-worker", worker: PEER, stimulus_id: "" });
  feed(state, { op: "gather-network-failure", worker: OTHER, stimulus_id: "" });
  assertInstructions(wait(state), [{ op: "execute", key: "a", dependencies: [RANGE] }]);
  assertEquals(state.counts(), { memory: 1, executing: 1 });
});
