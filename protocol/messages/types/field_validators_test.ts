import { assertEquals, assertThrows } from "@std/assert";
import {
  checkAddress,
  checkArray,
  checkBoolean,
  checkCount,
  checkKey,
  checkKeyed,
  checkKeys,
  checkName,
  checkNames,
  checkNumber,
  checkRecord,
  checkSize,
  checkStatus,
  checkString,
  checkWhoHas,
  MessageError,
  optionalSeconds,
  type RawMessage,
} from "./field_validators.ts";

Deno.test("check functions name the message, the field, the expected type and the actual value", () => {
  const long = "x".repeat(1001);
  const cases: readonly (readonly [(message: RawMessage, field: string) => unknown, unknown, string])[] = [
    [checkString, 1, "must be a string, got 1"],
    [checkKey, undefined, "must be a key (of at most 10000 characters), got nothing"],
    [checkName, long, "must be a name (of at most 1000 characters), got "],
    [checkAddress, null, "must be an address (of at most 1000 characters), got nil"],
    [checkNumber, NaN, "must be a number, got NaN"],
    [checkSize, -2, "must be a size in bytes, got -2"],
    [checkCount, -1, "must be a whole number from 0 up, got -1"],
    [checkBoolean, {}, "must be a boolean, got an object"],
    [checkArray, "a", `must be an array, got "a"`],
    [checkKeys, {}, "must be a list or set of keys, got an object"],
    [checkKeys, [null], "has null in it, which is not a key of at most 10000 characters"],
    [checkRecord, [], "must be a map, got an array"],
    [checkKeyed, 1, "must be a map from keys (of at most 10000 characters), got 1"],
    [checkWhoHas, { x: 1 }, "must be a map from keys to lists of addresses, got an object"],
    [checkWhoHas, { x: [1] }, "must be a map from keys to lists of addresses, got an object"],
  ];
  for (const [check, value, said] of cases) {
    const message = { op: "test", field: value };
    assertThrows(() => check(message, "field"), MessageError, `Cannot handle "test": field "field" ${said}`);
  }
  const { name, message } = assertThrows(() => checkStatus({ op: "test", status: "tired" }), MessageError);
  assertEquals(name, "MessageError");
  assertEquals(message, `Cannot handle "test": field "status" must be the status of a worker, got "tired"`);
});

Deno.test("checkNames removes duplicate workers", () => {
  const names = (workers: unknown) => checkNames({ op: "x", workers }, "workers");
  assertEquals(names(Array(9000).fill(["a", 7, "7"]).flat()), ["a", "\u00017", "7"]); // 7 and "7" differ
  assertEquals([names("a"), names(null), names(new Set(["b"]))], [["a"], null, ["b"]]);
});

Deno.test("optionalSeconds accepts numbers and durations, and rejects other values", () => {
  const seconds = (timeout: unknown) => optionalSeconds({ op: "x", timeout }, "timeout");
  assertEquals([null, undefined, 3, "250 ms", -1, Infinity].map(seconds), [
    null,
    null,
    3,
    0.25,
    -1,
    Infinity,
  ]);
  for (const odd of [NaN, "soon", true, {}]) {
    assertThrows(() => seconds(odd), MessageError, `Cannot handle "x": field "timeout" must be a duration`);
  }
});
