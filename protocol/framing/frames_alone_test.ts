/** Tests how much memory the frame lengths that a peer announces make the reader allocate. */

import { assert, assertEquals } from "@std/assert";
import { FrameReader } from "./frames.ts";

/** Returns a message header that announces frames. */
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

Deno.test("FrameReader allocates a gigabyte of shards at once only on an outgoing connection", () => {
  const shard = 64 * 2 ** 20;
  const asked = [true, false].map((isOutgoing) => {
    const sizes: number[] = [];
    const memory = (bytes: number) => new Uint8Array(sizes[sizes.push(bytes) - 1] ?? 0);
    const reader = new FrameReader(undefined, memory, isOutgoing);
    reader.push(head(16, new Array<number>(16).fill(shard)));
    reader.push(new Uint8Array(1));
    assertEquals(reader.next(), undefined);
    return sizes;
  });
  assertEquals(asked, [[16 * shard], [shard]]);
});

Deno.test("FrameReader moves the first shard of a long run, so that no copy is needed to join them", () => {
  const shard = 64 * 2 ** 20;
  const lengths = [...new Array<number>(8).fill(shard), 2 ** 20];
  const sizes: number[] = [];
  const reader = new FrameReader(undefined, (bytes) => new Uint8Array(sizes[sizes.push(bytes) - 1] ?? 0));
  reader.push(head(lengths.length, lengths));
  let frames = reader.next();
  for (const index of lengths.keys()) {
    reader.push(Uint8Array.of(index + 1));
    reader.next();
    assertEquals(sizes, index === 0 ? [shard] : [shard, 8 * shard + 2 ** 20]);
    reader.push(reader.room as Uint8Array); // as if the socket had read zeros into it
    frames = reader.next();
  }
  assertEquals(
    frames?.map((frame) => [frame[0], frame.byteOffset, frame.length, frame.buffer === frames[0]?.buffer]),
    lengths.map((length, index) => [index + 1, index * shard, length, true]),
  );
});

Deno.test("FrameReader allocates at most 64 times the bytes of a run that have arrived", () => {
  const shard = 64 * 2 ** 20;
  const sizes: number[] = [];
  const reader = new FrameReader(undefined, (bytes) => new Uint8Array(sizes[sizes.push(bytes) - 1] ?? 0));
  reader.push(head(1000, new Array<number>(1000).fill(shard)));
  for (let i = 0; i < 3; i++) {
    reader.push(new Uint8Array(1));
    reader.next();
    reader.push(reader.room as Uint8Array);
    reader.next();
  }
  assertEquals(sizes, [shard, shard, shard]);
});
