import { assertEquals } from "@std/assert";
import { READ_BYTES, StringCache } from "./string_cache.ts";

const encoder = new TextEncoder();

function read(strings: StringCache, text: string): string | undefined {
  const bytes = encoder.encode(`..${text}..`);
  return strings.read(bytes, 2, bytes.length - 4);
}

Deno.test("StringCache returns what is in the bytes, however many strings there are", () => {
  const strings = new StringCache();
  const texts = Array.from({ length: 200_000 }, (_, i) => `key-${i * 7919}`);
  for (let round = 0; round < 2; round++) {
    for (const text of texts) if (read(strings, text) !== text) throw new Error(`${text} was read otherwise`);
  }
});

Deno.test("StringCache distinguishes strings with the same hash, and skips non-ASCII strings", () => {
  const strings = new StringCache();
  for (
    const text of [
      ...["A", "B", "A"].map((first) => first.padEnd(13)),
      "x".repeat(40),
      "x".repeat(READ_BYTES),
    ]
  ) {
    assertEquals(read(strings, text), text);
  }
  assertEquals(read(strings, "ö".repeat(20)), undefined);
  assertEquals(read(strings, "größer"), undefined);
  assertEquals(read(strings, "groesser"), "groesser");
});

Deno.test("StringCache tells strings apart that differ in one character, at any place", () => {
  const strings = new StringCache();
  for (let length = 0; length <= READ_BYTES; length++) {
    for (let at = 0; at <= length; at++) {
      const same = "\0".repeat(length);
      for (const text of [same, `${same.slice(0, at)}y${same}`.slice(0, length)]) {
        assertEquals(read(strings, text), text);
      }
    }
  }
});
