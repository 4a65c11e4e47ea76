import { assertEquals, assertStrictEquals } from "@std/assert";
import { keyText, rawKey } from "../../msgpack/canonical_keys.ts";
import { keyedFromWire, keyFromWire, keysFromWire } from "./keys.ts";

Deno.test("keyFromWire returns strings unchanged", () => {
  for (const key of ["x", "", "('x', 1)", "__proto__", "k".repeat(10_000)]) {
    assertStrictEquals(keyFromWire(key), key);
  }
});

Deno.test("keyFromWire rejects types that are not keys in Dask, and overlong keys", () => {
  for (const value of [null, undefined, {}, [null], "k".repeat(10_001), ["k".repeat(10_001)]]) {
    assertEquals(keyFromWire(value), undefined);
  }
});

Deno.test("A string that looks like the canonical form of another key stays a string", () => {
  const text = "\u0001[1]";
  const key = keyFromWire(text) ?? "";
  assertEquals([key === text, rawKey(key)], [false, text]);
  assertEquals(Object.keys(keyedFromWire({ a: 1, [text]: 2 }) ?? {}), ["a", key]);
});

Deno.test("keysFromWire returns a list of strings itself, and canonical forms of others", () => {
  const keys = ["a", "b"];
  assertStrictEquals(keysFromWire(keys) as unknown, keys);
  assertEquals(keysFromWire(["a", ["x", 0], "b"])?.map(keyText), ["a", "('x', 0)", "b"]);
  assertEquals(keysFromWire(["a", null]), undefined);
});

Deno.test("keyedFromWire returns a map of strings itself, and canonical forms of others", () => {
  const sizes = { a: 1 };
  assertStrictEquals(keyedFromWire(sizes) as unknown, sizes);
  const keyed = keyedFromWire(new Map<unknown, number>([["a", 1], [["x", 0], 2]])) ?? {};
  assertEquals(Object.entries(keyed).map(([key, size]) => [keyText(key), size]), [["a", 1], ["('x', 0)", 2]]);
  assertEquals(keyedFromWire(new Map([[null, 1]])), undefined);
  assertEquals(keyedFromWire({ ["k".repeat(10_001)]: 1 }), undefined);
  assertStrictEquals(keyedFromWire({ ["k".repeat(10_000)]: 1 }) === undefined, false);
});

Deno.test("keyFromWire stops reading a key as soon as it is too long", () => {
  let tuple: unknown = "x";
  for (let depth = 0; depth < 30; depth++) tuple = [tuple, tuple, tuple]; // pickles can share parts so
  assertEquals(keyFromWire(tuple), undefined);
  assertEquals(keyFromWire(["x", new Uint8Array(2 ** 29)]), undefined); // its digits would fill the heap
  const longest = ["k".repeat(10_000 - '.["",1]'.length), 1];
  assertEquals(keyFromWire(longest)?.length, 10_000);
  assertEquals(keyFromWire([longest[0], 10]), undefined);
});
