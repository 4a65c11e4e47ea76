import { assertEquals, assertThrows } from "@std/assert";
import { fromBase64, fromHex, hasSameBytes, toBase64, toHex } from "./bytes.ts";

const ALL = Uint8Array.from({ length: 256 }, (_, byte) => byte);

Deno.test("toHex and toBase64 match the built-in methods of newer runtimes, and round-trip", () => {
  for (const bytes of [new Uint8Array(), ALL.subarray(1), ALL.subarray(2), ALL]) {
    assertEquals(toHex(bytes), bytes.toHex());
    assertEquals(toBase64(bytes), bytes.toBase64());
    assertEquals(fromHex(toHex(bytes)), Uint8Array.from(bytes));
    assertEquals(fromBase64(toBase64(bytes)), Uint8Array.from(bytes));
  }
  assertEquals(fromHex("aBcD"), Uint8Array.of(0xab, 0xcd));
  assertEquals(fromBase64("YWI=").buffer.byteLength, 2); // may be a key, so it shares no memory
});

Deno.test("fromHex and fromBase64 reject malformed input", () => {
  for (const text of ["a", "0g", " 00", "0x00"]) assertThrows(() => fromHex(text), SyntaxError);
  for (const text of ["a", "a-bc", "===="]) assertThrows(() => fromBase64(text), SyntaxError);
});

Deno.test("hasSameBytes compares all bytes of both views, and nothing around them", () => {
  const bytes = Uint8Array.of(1, 2, 3, 1, 2, 4);
  const views = [[0, 2], [3, 5], [0, 3], [3, 6]].map(([from, to]) => bytes.subarray(from, to));
  const [first] = views;
  assertEquals(views.map((view) => hasSameBytes(first ?? bytes, view)), [true, true, false, false]);
  assertEquals(hasSameBytes(bytes.subarray(0, 3), bytes.subarray(3)), false);
});
