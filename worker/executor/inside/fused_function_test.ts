import { assertEquals, assertThrows } from "@std/assert";
import { encodeSteps, type FusedStep } from "../../../messages/fused_steps.ts";
import { isLent, memoryOf } from "../../../protocol/lent_arrays.ts";
import { encodeMsgpack } from "../../../protocol/msgpack.ts";
import { fusedFunction, hostFusedRuns, type StepFunction } from "./fused_function.ts";
import type { Job } from "./job.ts";
import * as loaded from "./load_function.ts";
import { arrayMakersFor } from "./new_arrays.ts";
import { Slots } from "./slots.ts";

const Floats = arrayMakersFor("new Float64Array(n)")["Float64Array"] as typeof Float64Array;
const LENGTH = 20_000;

const job = { slot: 0, isEnded: false, clientEnd: undefined as unknown };
// For the whole isolate, so this module has one of its own (`tools/test_groups.ts`).
hostFusedRuns(new Slots(), { garbageBytes: 0 }, () => job as Job);

/** Runs steps that keep nothing. Each but the first gets the result of the one before. */
function run(...calls: readonly ((array: never) => unknown)[]): unknown {
  const steps = calls.slice(1).map((_, i): FusedStep => [i + 1, encodeMsgpack([null]), [[0]]]);
  const functions = calls.map((call) => ({ call, keepsNothing: true }) as StepFunction);
  return fusedFunction(functions)([], encodeSteps(steps, ""));
}

const ones = () => new Floats(LENGTH).fill(1);

/** Returns the number of buffers that ten steps use, each of which makes an array. */
function buffersOfPipeline(): number {
  const buffers = new Set<ArrayBufferLike>();
  const step = (input: Float64Array) => {
    assertEquals(isLent(input), true);
    buffers.add(memoryOf(input));
    return ones();
  };
  run(ones, ...Array.from({ length: 10 }, () => step));
  return buffers.size;
}

Deno.test("fusedFunction lends arrays, and takes turns with two buffers unless an actor may have them", () => {
  assertEquals(buffersOfPipeline(), 2);
  job.clientEnd = {};
  assertEquals(buffersOfPipeline(), 10);
  job.clientEnd = undefined;
});

Deno.test("fusedFunction keeps an array that is a property of the next one", () => {
  type Noted = Float64Array & { source: Float64Array };
  const note = (source: Float64Array) => Object.assign(ones(), { source });
  assertEquals(run(ones, note, ({ source }: Noted) => [new Floats(LENGTH)[0], source[0]]), [0, 1]);
});

function fusedOf(...steps: readonly object[]): loaded.TaskFunction {
  const bodies = steps.map((fields) =>
    encodeMsgpack({ kind: "source", name: "f", source: "x => x", ...fields })
  );
  return loaded.loadFunction(encodeMsgpack({ kind: "fused", name: "f", bodies }));
}

Deno.test("loadFunction knows of a fused function only what it knows of all steps", () => {
  const traits = {
    changes_nothing: loaded.changesNothing,
    changes_no_typed_array: loaded.borrowsTypedArrays,
    harmless: loaded.isHarmless,
    immediate: loaded.isImmediate,
    read_only: loaded.isReadOnly,
  };
  for (const [field, has] of Object.entries(traits)) {
    const step = { [field]: true };
    assertEquals([fusedOf(step, step), fusedOf(step, {}), fusedOf({}, step)].map(has), [true, false, false]);
  }
  assertEquals(loaded.isReadOnly(fusedOf({ changes_nothing: true }, { read_only: true })), true);
  const reader = fusedOf({ reads: [1] }, { reads: [0] });
  const paths = [[0, 1], [0, 0], [1, 1], [0, 1, 0]];
  assertEquals(paths.map((path) => loaded.onlyReads(reader, path)), [true, false, false, false]);
});

Deno.test("loadFunction refuses a fused function without steps, and that refuses damaged ones", () => {
  assertThrows(() => fusedOf(), loaded.FunctionLoadError, '"bodies"');
  assertThrows(() => fusedOf({})([1], encodeSteps([[0]] as never, "")), TypeError, "no list of steps");
  const steps = encodeSteps([[7, encodeMsgpack([null]), [[0]]]], "");
  assertThrows(() => fusedOf({})([1], steps), RangeError, "no function 7");
});
