import { assertEquals, assertStrictEquals, assertThrows } from "@std/assert";
import { Pickled } from "../../msgpack/serialized.ts";
import { type FunctionHash, MessageError } from "./field_validators.ts";
import { isNative, parseRunSpec, referencesFromWire, runtimeOf } from "./run_spec.ts";

Deno.test("parseRunSpec accepts a task of this package's clients", () => {
  const spec = parseRunSpec(["f", new Uint8Array([0x90]), [["x", 0]]]);
  assertEquals(isNative(spec) ? spec[0] : undefined, "f" as FunctionHash);
  assertEquals(runtimeOf(spec), "deno");
});

Deno.test("parseRunSpec accepts a pickle as it is", () => {
  const pickle = new Pickled({ "pickled-obj": new Uint8Array([0x80, 5, 0x2e]) }, []);
  const spec = parseRunSpec(pickle);
  assertStrictEquals(spec, pickle);
  assertEquals([isNative(spec), runtimeOf(spec)], [false, "python"]);
});

Deno.test("parseRunSpec accepts a pickle with large arguments", () => {
  const pickle = new Pickled({}, new Array(65).fill(new Uint8Array(2 ** 20)));
  assertStrictEquals(parseRunSpec(pickle), pickle);
});

Deno.test("parseRunSpec gives references to tuples their canonical keys", () => {
  const args = Uint8Array.of(0x92, 0xc0, 0xc0);
  const spec: unknown = parseRunSpec(["f", args, [["y", 0], [["x", 0], 1]]]);
  assertEquals(spec, ["f", args, [["y", 0], ['\u0001["x",0]', 1]]]);
});

Deno.test("parseRunSpec rejects values that are neither a Deno task nor a pickle", () => {
  const args = new Uint8Array();
  const specs = [
    null,
    "f",
    {},
    ["f", args],
    ["f", args, [], 1],
    [1, args, []],
    ["f", [], []],
    ["f", args, "x"],
  ];
  for (const odd of specs) assertThrows(() => parseRunSpec(odd), MessageError, "nor a pickle");
});

Deno.test("referencesFromWire accepts lists of keys, each with a path of names and indices", () => {
  for (const list of [[], [["x", 0]], [["x", 1, "rows", 0], ["y", 2]]]) {
    assertEquals(referencesFromWire(list) as unknown, list);
  }
  const odd = [
    null,
    ["x"],
    [["x"]],
    [[null, 0]],
    [["k".repeat(10_001), 0]],
    [["x", 0, null]],
    [["x", 0], ["y", {}]],
  ];
  for (const list of odd) assertEquals(referencesFromWire(list), undefined);
  assertEquals(referencesFromWire([["x", 0, "\u0001[1]"]]), undefined);
});
