import { assert, assertEquals, assertThrows } from "@std/assert";
import * as fc from "fast-check";
import { lz4CompressToScratch, lz4Decompress, lz4DecompressInto, lz4Sequences } from "./lz4.ts";
import { maybeCompress } from "./compression.ts";
import { SerializationError } from "../msgpack/serialized.ts";

const seed = 20260805;

const lz4Compress = (plain: Uint8Array) => lz4CompressToScratch(plain).slice();

Deno.test("lz4Decompress undoes lz4Compress for any bytes", async () => {
  const part = fc.oneof(
    fc.uint8Array({ maxLength: 300 }),
    fc.tuple(fc.nat(255), fc.nat(1000)).map(([byte, count]) => new Uint8Array(count).fill(byte)),
    fc.nat(1000).map((count) => Uint8Array.from({ length: count }, (_, i) => i % 7)),
  );
  await fc.assert(
    fc.property(fc.array(part, { maxLength: 8 }), (parts) => {
      const plain = Uint8Array.from(parts.flatMap((bytes) => [...bytes]));
      assertEquals(lz4Decompress(lz4Compress(plain)), plain);
    }),
    { seed, numRuns: 300 },
  );
});

Deno.test("lz4Compress copes with repetitions beyond its window, and with noise", () => {
  const plain = new Uint8Array(300_000);
  let state = 1;
  for (let i = 0; i < 100_000; i++) {
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    plain[i] = plain[i + 100_000] = state;
  }
  assertEquals(lz4Decompress(lz4Compress(plain)), plain);
});

Deno.test("lz4Decompress refuses damaged blocks, and never fails otherwise", async () => {
  const good = lz4Compress(new TextEncoder().encode("dask and dask and dask and dask and no more"));
  await fc.assert(
    fc.property(fc.nat(good.length - 1), fc.nat(255), fc.nat(good.length), (at, byte, end) => {
      const damaged = good.slice(0, end);
      if (at < end) damaged[at] = byte;
      try {
        lz4Decompress(damaged);
      } catch (error) {
        assert(error instanceof SerializationError, String(error));
      }
    }),
    { seed, numRuns: 3000 },
  );
  assertThrows(
    () => lz4Decompress(Uint8Array.of(255, 255, 255, 255, 0)),
    SerializationError,
    "can expand to",
  );
});

Deno.test("maybeCompress skips frames that don't shrink enough, or whose sample doesn't", () => {
  assert(maybeCompress(new Uint8Array(200_000), "lz4") !== undefined);
  assertEquals(maybeCompress(new Uint8Array(200_000), null), undefined);
  const halfNoise = new Uint8Array(200_000);
  let state = 7;
  for (let i = 0; i < halfNoise.length; i++) {
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    halfNoise[i] = i % 10 < 8 ? state : 0;
  }
  assertEquals(maybeCompress(halfNoise, "lz4"), undefined);
});

Deno.test("maybeCompress judges a long frame by five samples, from its start to its end", () => {
  const [size, part] = [400_000, 10_000];
  const frame = new Uint8Array(size);
  const starts = [0, 1, 2, 3, 4].map((i) => i * (size - part) / 4);
  for (const start of starts) crypto.getRandomValues(frame.subarray(start, start + part));
  assertEquals(maybeCompress(frame, "lz4"), undefined);
  for (const start of starts.slice(0, 4)) frame.fill(0, start, start + part);
  assert((maybeCompress(frame, "lz4")?.byteLength ?? size) < 2 * part);
});

Deno.test("maybeCompress returns bytes that later calls don't overwrite", () => {
  const frames = [1, 2].map((byte) => new Uint8Array(100_000).fill(byte));
  const packed = frames.map((frame) => maybeCompress(frame, "lz4") ?? frame);
  assertEquals(packed.map((bytes) => lz4Decompress(bytes)), frames);
});

Deno.test("maybeCompress skips frames of 2 GiB, whose size LZ4 can't represent", () => {
  const huge = Object.defineProperty(new Uint8Array(0), "byteLength", { value: 2 ** 31 });
  assertEquals(maybeCompress(huge, "lz4"), undefined);
});

/** A block that announces `size` bytes. */
function block(size: number, ...bytes: readonly number[]): Uint8Array {
  return Uint8Array.of(size, 0, 0, 0, ...bytes);
}

Deno.test("lz4Compress ends with five literals, and begins no match in the last twelve bytes", () => {
  const [a, size] = [0x61, 30];
  const repeated = new Uint8Array(size).fill(a);
  // One literal, a match of 24 bytes one byte back, five literals.
  assertEquals(lz4Compress(repeated), block(size, 0x1f, a, 1, 0, 5, 0x50, a, a, a, a, a));
  assertEquals(lz4Compress(repeated.subarray(0, 14)), block(14, 0x14, a, 1, 0, 0x50, a, a, a, a, a));
  assertEquals(lz4Compress(repeated.subarray(0, 13)), block(13, 0xd0, ...new Array<number>(13).fill(a)));
  assertEquals(lz4Compress(new Uint8Array(0)), block(0, 0));
});

Deno.test("lz4Compress writes long lengths in bytes of 255", () => {
  for (const count of [15, 16, 15 + 254, 15 + 255, 15 + 256, 15 + 255 * 2]) {
    const literals = Uint8Array.from({ length: count }, (_, i) => (i * 7919) >> 3);
    assertEquals(lz4Decompress(lz4Compress(literals)), literals, `${count} literals`);
    const match = new Uint8Array(count + 10).fill(1);
    assertEquals(lz4Decompress(lz4Compress(match)), match, `match of ${count}`);
  }
});

Deno.test("lz4Decompress copies both overlapping and non-overlapping matches", () => {
  assertEquals(lz4Decompress(block(9, 0x14, 1, 1, 0, 0x00)), new Uint8Array(9).fill(1));
  assertEquals(lz4Decompress(block(8, 0x40, 1, 2, 3, 4, 4, 0)), Uint8Array.of(1, 2, 3, 4, 1, 2, 3, 4));
  assertEquals(lz4Decompress(block(6, 0x20, 1, 2, 2, 0)), Uint8Array.of(1, 2, 1, 2, 1, 2));
});

Deno.test("lz4Decompress says what is wrong with a block", () => {
  const damaged: readonly (readonly [block: Uint8Array, words: string])[] = [
    [block(1), "the block is too short to have a header and data"],
    [Uint8Array.of(0xff, 0xff, 0, 0, 0x10, 1), "declares 65535 bytes, which is more than 6 bytes"],
    [block(5, 0x50, 1), "a run of literals extends past the end of the input or output"],
    [block(1, 0x20, 1, 2), "a run of literals extends past the end of the input or output"],
    [block(20, 0xf0), "the block ends in the middle of a length field"],
    [block(20, 0xf0, 255), "the block ends in the middle of a length field"],
    [block(20, 0x1f, 1, 1, 0), "the block ends in the middle of a length field"],
    [block(9, 0x14, 1, 0, 0), "a match has an offset outside the data decompressed so far"],
    [block(9, 0x14, 1, 2, 0), "a match has an offset outside the data decompressed so far"],
    [block(9, 0x14, 1, 1, 1), "a match has an offset outside the data decompressed so far"],
    [block(8, 0x14, 1, 1, 0), "a match extends past the end of the output"],
    [block(10, 0x10, 1), "expands to 1 bytes, but its header declares 10"],
  ];
  for (const [bytes, words] of damaged) assertThrows(() => lz4Decompress(bytes), SerializationError, words);
});

Deno.test("maybeCompress tries frames of 10,000 bytes and more, and samples all of a long one", () => {
  assertEquals(maybeCompress(new Uint8Array(9_999), "lz4"), undefined);
  assert(maybeCompress(new Uint8Array(10_000), "lz4") !== undefined);
  const noise = new Uint8Array(200_000);
  for (let at = 0; at < noise.length; at += 50_000) crypto.getRandomValues(noise.subarray(at, at + 50_000));
  const zerosFirst = noise.slice();
  zerosFirst.fill(0, 0, 60_000);
  assertEquals(maybeCompress(zerosFirst, "lz4"), undefined);
});

Deno.test("lz4Decompress enforces its size limit to the byte", () => {
  const packed = lz4Compress(new Uint8Array(100));
  assertEquals(lz4Decompress(packed, 100), new Uint8Array(100));
  assertThrows(() => lz4Decompress(packed, 99), SerializationError, "the limit is 99");
});

Deno.test("lz4DecompressInto restores repetitions of any period and length, and writes nowhere else", () => {
  for (const period of [1, 2, 3, 7, 31, 32, 33, 100]) {
    for (let length = 0; length < 300; length++) {
      const plain = Uint8Array.from({ length: length + 3 }, (_, i) => 1 + i % period).subarray(3);
      const memory = new Uint8Array(length + 2);
      lz4DecompressInto(lz4Compress(plain), memory.subarray(1, -1));
      assertEquals(memory, Uint8Array.of(0, ...plain, 0));
    }
  }
  const packed = lz4Compress(new Uint8Array(50));
  assertThrows(
    () => lz4DecompressInto(packed, new Uint8Array(49)),
    SerializationError,
    "50 bytes, but 49 were expected",
  );
});

Deno.test("lz4Sequences counts the matches, and the literals at the end, however long they are", () => {
  const noise = (length: number) => Array.from({ length }, (_, i) => i % 2 === 0 ? i >> 1 : 255 - (i >> 9));
  const [short, long] = [Array.from({ length: 20 }, (_, i) => i + 1), noise(700)];
  const cases = [[], long, [...short, ...short, ...noise(30)], [...short, ...new Uint8Array(900), ...long]];
  assertEquals(cases.map((bytes) => lz4Sequences(lz4Compress(Uint8Array.from(bytes)))), [1, 1, 2, 2]);
});
