import { assertEquals, assertThrows } from "@std/assert";
import { encodeSteps } from "../../../../protocol/messages/functions/fused_steps.ts";
import { encodeMsgpack } from "../../../../protocol/msgpack/msgpack.ts";
import { hostFusedRuns } from "./fused_function.ts";
import type { TaskRun } from "../task/task_run.ts";
import * as loaded from "./load_function.ts";
import { Slots } from "../../channel/slots.ts";

// This affects the whole isolate, so this file runs alone.
hostFusedRuns(new Slots(), () => ({ slot: 0, isEnded: false }) as TaskRun);

function fusedOf(...steps: readonly object[]): loaded.TaskFunction {
  const bodies = steps.map((fields) =>
    encodeMsgpack({ kind: "source", name: "f", source: "x => x", ...fields })
  );
  return loaded.loadFunction(encodeMsgpack({ kind: "fused", name: "f", bodies }));
}

Deno.test("loadFunction lets a fused function share only what all of its steps can share", () => {
  const [memory, values, marked] = [{ shares: "memory" }, { shares: "values" }, { read_only: true }];
  const chains = [[memory, memory], [memory, values], [memory, {}], [values, marked], [marked, marked]];
  assertEquals(chains.map((steps) => Object.values(loaded.inputUseOfFunction(fusedOf(...steps)))), [
    ["memory", false],
    ["values", false],
    ["none", false],
    ["none", false],
    ["none", true],
  ]);
});

Deno.test("loadFunction rejects a fused function without steps, and the fused function rejects damaged steps", () => {
  assertThrows(() => fusedOf(), loaded.FunctionLoadError, '"bodies"');
  assertThrows(() => fusedOf({})([1], encodeSteps([[0]] as never)), TypeError, "not a list of steps");
  const steps = encodeSteps([[7, encodeMsgpack([null]), [[0]]]]);
  assertThrows(() => fusedOf({})([1], steps), RangeError, "no function 7");
});
