import { crc32 } from "node:zlib";
import { assertEquals } from "@std/assert";
import { combineCrc32 } from "./crc32.ts";

Deno.test("combineCrc32 gives zlib's checksum of the joined bytes", () => {
  const bytes = new Uint8Array(3_000_001).map((_, i) => Math.imul(i, 2654435761) >>> 24);
  for (const cut of [0, 1, 255, 65_536, 3_000_000, bytes.length]) {
    const [first, second] = [bytes.subarray(0, cut), bytes.subarray(cut)];
    assertEquals(combineCrc32(crc32(first) | 0, crc32(second), second.length), crc32(bytes), `${cut}`);
  }
});
