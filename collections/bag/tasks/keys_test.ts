import { assert, assertEquals, assertThrows } from "@std/assert";
import { hashOf, KeyIndex } from "./keys.ts";

Deno.test("KeyIndex gives equal keys one number, and hashOf gives them one hash", () => {
  const classes: unknown[][] = [
    [0, -0],
    [NaN, NaN],
    [1],
    ["1"],
    [1n],
    [null],
    [undefined],
    ["[1]"],
    [[1], [1]],
    [[1n]],
    [["1"]],
    [[0], [-0]],
    [["a,b"]],
    [["a", "b"]],
    [[["a"], "b"]],
    [[]],
    [[undefined], Array(1)],
    [{}, Object.create(null)],
    [{ a: undefined }],
    [{ a: 1, b: [2] }, { b: [2], a: 1 }],
    [new Date(1), new Date(1)],
    [Uint8Array.of(1), Uint8Array.of(0, 1).subarray(1)],
  ];
  const index = new KeyIndex();
  classes.forEach((keys, number) => {
    assertEquals(index.find(keys[0]), undefined);
    for (const key of keys) {
      assertEquals([index.add(key), index.find(key)], [number, number]);
      assertEquals(hashOf(key), hashOf(keys[0]));
    }
  });
});

Deno.test("KeyIndex refuses keys that have no equality by content", () => {
  const cycle: unknown[] = [];
  cycle.push(cycle);
  for (const key of [new Map(), [new URL("a:b")], { a: () => {} }, Symbol(), cycle]) {
    assertThrows(() => new KeyIndex().add(key), TypeError, "key of a Bag");
  }
});

Deno.test("hashOf spreads regular keys evenly", () => {
  for (const keyOf of [(i: number) => 16 * i, (i: number) => i / 4, (i: number) => `user${i}`, Array.of]) {
    const counts = Map.groupBy(Array(16_000).keys(), (i) => hashOf(keyOf(i)) % 16);
    assert(counts.size === 16 && counts.values().every(({ length }) => length > 850 && length < 1150));
  }
});
