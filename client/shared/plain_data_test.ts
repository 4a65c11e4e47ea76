import { assert, assertEquals, assertMatch, assertThrows } from "@std/assert";
import { SerializationError } from "../../protocol/msgpack/serialized.ts";
import { takePlain } from "./plain_data.ts";

const cycle: { next?: unknown } = {};
cycle.next = cycle;
let deep: unknown = 1;
for (let depth = 0; depth < 10_000; depth++) deep = [deep];

const CHANGED: readonly (readonly [what: string, value: unknown, path: string, reason: RegExp])[] = [
  ["a hole", [1, [2, , 3]], "value[1]", /an array with holes/],
  ["properties of an array", { rows: Object.assign([1], { total: 2 }) }, "value.rows.total", /properties/],
  ["names that are symbols", [{ [Symbol("s")]: 1 }], "value[0][Symbol(s)]", /symbol keys/],
  ["an array of a class of its own", new (class Rows extends Array {})(), "value", /plain data/],
  ["half of a surrogate pair", { a: "\ud800" }, "value.a", /half of a surrogate pair/],
  ["half of a surrogate pair in a name", { "\udc00": 1 }, "value", /half of a surrogate pair/],
  [
    "a text that is too long",
    ["é".repeat(9 * 2 ** 20)],
    "value[0]",
    /18874368 bytes, and the limit is 16777216/,
  ],
  ["Dask's mark of a set", [{ "__Set__": true, "as-list": [1] }], "value[0].__Set__", /Dask reserves/],
  ["Dask's mark of a payload", { __Serialized__: 1 }, "value.__Serialized__", /Dask reserves/],
  ["undefined", { a: undefined }, "value.a", /plain data/],
];

Deno.test("takePlain refuses values that would not round-trip, and gives their path", () => {
  for (const [what, value, path, reason] of CHANGED) {
    const error = assertThrows(() => takePlain(value, "value"), SerializationError, undefined, what);
    assertEquals(error.path, path, what);
    assertMatch(error.message, reason);
  }
});

Deno.test("takePlain refuses what is too deep for a message, or contains itself", () => {
  for (const value of [cycle, deep]) {
    const error = assertThrows(() => takePlain(value, "value"), SerializationError);
    assertMatch(error.message, /^Cannot share value.* contains itself/);
    assert(error.message.length < 500, error.message);
  }
});

Deno.test("takePlain accepts values that round-trip unchanged", () => {
  const shared = [1];
  const value = {
    a: [null, true, -0, NaN, "\u{1f600}", new Uint8Array(2)],
    "b c": { d: [] },
    e: [shared, shared],
  };
  assertEquals(takePlain(value, "value"), value);
});

Deno.test("takePlain copies at any depth, also a property named __proto__", () => {
  const text = '{"__proto__":{"rows":[[1]]}}';
  const value = JSON.parse(text) as Record<string, { rows: number[][] }>;
  const copy = takePlain(value, "value");
  Object.values(value)[0]?.rows[0]?.push(2);
  assertEquals(JSON.stringify(copy), text);
});
