/** What announced lengths cost in memory. */

import { assert, assertEquals } from "@std/assert";
import { FrameReader } from "./frames.ts";

/** Returns the beginning of a message, which announces frames. */
function head(count: number, lengths: readonly number[]): Uint8Array {
  const words = [8 * (1 + lengths.length), count, ...lengths];
  return new Uint8Array(BigUint64Array.from(words, BigInt).buffer);
}

Deno.test("FrameReader spends no memory on announced lengths", () => {
  const before = Deno.memoryUsage().rss;
  const readers: FrameReader[] = [];
  for (let i = 0; i < 64; i++) {
    const reader = new FrameReader(undefined, undefined, i % 2 === 0);
    reader.push(head(2, [100, 2 ** 39]));
    reader.push(new Uint8Array(101));
    assertEquals(reader.next(), undefined);
    readers.push(reader);
    const wide = new FrameReader();
    wide.push(head(400_000, []));
    assertEquals(wide.next(), undefined);
    readers.push(wide);
  }
  assert(readers.every((reader) => reader.isInside));
  assert(Deno.memoryUsage().rss - before < 2 ** 30, "less than 16 MiB for each announced 512 GiB");
});

Deno.test("FrameReader takes one piece of memory for a gigabyte of shards if it asked for them, else for one", () => {
  const shard = 64 * 2 ** 20;
  const asked = [true, false].map((readsAnswers) => {
    const sizes: number[] = [];
    const memory = (bytes: number) => new Uint8Array(sizes[sizes.push(bytes) - 1] ?? 0);
    const reader = new FrameReader(undefined, memory, readsAnswers);
    reader.push(head(16, new Array<number>(16).fill(shard)));
    reader.push(new Uint8Array(1));
    assertEquals(reader.next(), undefined);
    return sizes;
  });
  assertEquals(asked, [[16 * shard], [shard]]);
});
