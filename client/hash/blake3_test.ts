import { assertEquals, assertThrows } from "@std/assert";
import { createHash } from "node:crypto";
import { BLAKE3_BYTES_MAX, compileBlake3 } from "./blake3.ts";

// The input is that of BLAKE3's own vectors. The hashes were made by its authors' package for Python.
const INPUT = Uint8Array.from({ length: BLAKE3_BYTES_MAX }, (_, i) => i % 251);
const HASHES: readonly [length: number, hash: string][] = [
  [0, "af1349b9f5f9a1a6a0404dea36dcc9499bcb25c9adc112b7cc9a93cae41f3262"],
  [1, "2d3adedff11b61f14c886e35afa036736dcd87a74d27b5c1510225d0f592e213"],
  [64, "4eed7141ea4a5cd4b788606bd23f46e212af9cacebacdc7d1f4c6dc7f2511b98"],
  [65, "de1e5fa0be70df6d2be8fffd0e99ceaa8eb6e8c93a63f2d8d1c30ecb6b263dee"],
  [1024, "42214739f095a406f3fc83deb889744ac00df831c10daa55189b5d121c855af7"],
  [1025, "d00278ae47eb27b34faecf67b4fe263f82d5412916c1ffd97c8cb7fb814b8444"],
  [3072, "b98cb0ff3623be03326b373de6b9095218513e64f1ee2edd2525c7ad1e5cffd2"],
  [5121, "628bd2cb2004694adaab7bbd778a25df25c47b9d4155a55f8fbd79f2fe154cff"],
  [102400, "bc3e3d41a1146b069abffad3c0d44860cf664390afce4d9661f7902e7943e085"],
  [262143, "4fbb10c248894f1b56ec8298555b96e597147150a061b1cf1af19f16dbc0557b"],
  [262144, "d57dc906e20d3fd326ffaa85535500486f46a0979f5a323f028dcabfd381fd4a"],
];

Deno.test("compileBlake3 makes the hashes of BLAKE3, at the ends of blocks, chunks and lanes", () => {
  const blake3 = compileBlake3();
  assertEquals(HASHES.map(([length]) => [length, blake3(INPUT.subarray(0, length)).toHex()]), [...HASHES]);
});

Deno.test("compileBlake3 hashes every number of chunks, whatever longer inputs left in its memory", () => {
  const blake3 = compileBlake3();
  const all = createHash("sha256");
  for (let length = INPUT.length; length >= 0; length -= 509) all.update(blake3(INPUT.subarray(0, length)));
  assertEquals(all.digest("hex"), "2528434fbecb6338f959e9fd7c96db55a1d932faf7bff0d3c73f8db0fbe07cf8");
});

Deno.test("compileBlake3 refuses more bytes than it has room for", () => {
  assertThrows(() => compileBlake3()(new Uint8Array(BLAKE3_BYTES_MAX + 1)), Error, "Too many bytes");
});
