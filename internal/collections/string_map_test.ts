import { assert, assertEquals } from "@std/assert";
import { StringMap, StringSet } from "./string_map.ts";

/** Strings that look like the internal encoding of numeric strings. */
const LIKE_GUARDED = ["\u0001#x", "\u0001#1000131072"];
/** Strings whose hashes collide in V8, and some others. */
const TEXTS = ["1000131072", "x", "1000262144", "12", "\u0001[1]", "", "10000000000", ...LIKE_GUARDED];

/** Whether V8 hashes a string by its numeric value. */
function isNumber(text: string): boolean {
  return /^\d{7,10}$/.test(text);
}

Deno.test("StringMap behaves like a Map, and stores no numeric string without a prefix", () => {
  const map = new StringMap(TEXTS.map((text, i) => [text, i]));
  assert(![...Map.prototype.keys.call(map)].some(isNumber));
  const plain = new Map(TEXTS.map((text, i) => [text, i]));
  assertEquals([...map], [...plain]);
  assertEquals([[...map.keys()], [...map.values()]], [[...plain.keys()], [...plain.values()]]);
  const seen: unknown[] = [];
  map.forEach((value, key, of) => seen.push(value, key, of === map));
  assertEquals(seen, TEXTS.flatMap((text, i) => [i, text, true]));
  for (const [i, text] of TEXTS.entries()) {
    assertEquals([map.has(text), map.get(text), map.delete(text), map.has(text)], [true, i, true, false]);
  }
  assertEquals([map.size, map.get("1000131072")], [0, undefined]);
});

Deno.test("StringSet behaves like a Set, and stores no numeric string without a prefix", () => {
  const set = new StringSet(TEXTS);
  assert(![...Set.prototype.values.call(set)].some((text) => isNumber(String(text))));
  const plain = new Set(TEXTS);
  assertEquals(
    [[...set], [...set.keys()], [...set.entries()]],
    [[...plain], [...plain], [...plain.entries()]],
  );
  const seen: unknown[] = [];
  set.forEach((text, same, of) => seen.push(text, same, of === set));
  assertEquals(seen, TEXTS.flatMap((text) => [text, text, true]));
  for (const text of TEXTS) assertEquals([set.delete(text), set.has(text)], [true, false]);
  assertEquals(set.size, 0);
});
