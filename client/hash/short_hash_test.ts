import { createHash } from "node:crypto";
import { assertEquals } from "@std/assert";
import { SHORT_BYTES, shortBodyHash, shortHash } from "./short_hash.ts";

const hexOf = (text: string) => createHash("sha256").update(text).digest("hex");

Deno.test("shortHash is the first half of SHA-256, for each length and with heads that take turns", () => {
  const heads = [hexOf("one"), hexOf("other")];
  for (let length = SHORT_BYTES; length >= 0; length--) { // longer inputs leave bytes behind
    for (const inText of [0, length >> 1, length]) {
      const head = heads[length >> 1 & 1] ?? "";
      const bytes = Uint8Array.from({ length: length - inText }, (_, i) => 255 - 7 * i);
      const text = hexOf(String(length)).repeat(4).slice(0, inText);
      const expected = createHash("sha256").update(head).update(bytes).update(text).digest("hex");
      assertEquals(shortHash(head, bytes, text), expected.slice(0, 32), `${length} bytes, ${inText} as text`);
    }
  }
});

Deno.test("shortHash leaves long inputs, other characters and other heads to the caller", () => {
  const head = hexOf("one");
  assertEquals(shortHash(head, new Uint8Array(SHORT_BYTES), "x"), undefined);
  for (const text of ["é", "\u0141"]) assertEquals(shortHash(head, new Uint8Array(1), text), undefined);
  assertEquals(shortHash("short", new Uint8Array(1), ""), undefined);
});

Deno.test("shortBodyHash is SHA-256 for each length that it takes, also between the hashes of tasks", () => {
  const [head, args] = [hexOf("one"), Uint8Array.of(1)];
  const token = shortHash(head, args, "");
  for (let length = SHORT_BYTES; length >= 0; length--) {
    const bytes = Uint8Array.from({ length }, (_, i) => 255 - 7 * i);
    assertEquals(shortBodyHash(bytes), createHash("sha256").update(bytes).digest("hex"), `${length} bytes`);
    assertEquals(shortHash(head, args, ""), token);
  }
  assertEquals(shortBodyHash(new Uint8Array(SHORT_BYTES + 1)), undefined);
});
