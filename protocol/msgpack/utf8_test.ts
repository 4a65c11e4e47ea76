import { assertEquals } from "@std/assert";
import { readShortUtf8, writeShortUtf8 } from "./utf8.ts";

Deno.test("writeShortUtf8 and readShortUtf8 agree with TextEncoder on every character", () => {
  const bytes = new Uint8Array(100);
  for (let first = 0; first <= 0x10ffff; first += 12) {
    const text = String.fromCodePoint(...Array.from({ length: 12 }, (_, i) => (first + i) % 0x110000))
      .toWellFormed();
    const end = 3 + writeShortUtf8(text, bytes, 3);
    assertEquals(bytes.subarray(3, end).toHex(), new TextEncoder().encode(text).toHex());
    assertEquals(readShortUtf8(bytes, 3, end), text);
  }
});

Deno.test("readShortUtf8 refuses what TextDecoder finds wrong, and reads nothing beyond its end", () => {
  const edges = [...Uint8Array.fromHex("7f808f909fa0bfc1c2dfe0edeff0f4f5f8")]; // none of these makes a U+FFFD
  const decoder = new TextDecoder();
  let lists: number[][] = [[]];
  for (let length = 1; length <= 4; length++) {
    lists = lists.flatMap((list) => edges.map((byte) => [...list, byte]));
    for (const list of lists) {
      const text = decoder.decode(Uint8Array.from(list));
      const read = readShortUtf8(Uint8Array.of(...list, 0x80, 0x80, 0x80), 0, length);
      assertEquals(read, text.includes("\ufffd") ? undefined : text, `${list}`);
    }
  }
});
