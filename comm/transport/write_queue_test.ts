import { assert, assertEquals, assertStrictEquals, assertThrows } from "@std/assert";
import { SLICE_BYTES, WriteQueue } from "./write_queue.ts";

/** Returns a `WriteQueue` with the given writes, each with its index as its waiter. */
function slicesOf(...writes: readonly (readonly Uint8Array[])[]): WriteQueue<number> {
  const slices = new WriteQueue<number>();
  for (const [i, chunks] of writes.entries()) slices.push(chunks, i);
  return slices;
}

/** Returns `length` bytes, of which the first and the last identify the chunk. */
function marked(length: number, mark: number): Uint8Array {
  const bytes = new Uint8Array(length);
  bytes[0] = mark;
  bytes[length - 1] = mark;
  return bytes;
}

/** Returns the marker bytes of each slice, followed by the waiters that it completes. */
function takeAll(slices: WriteQueue<number>): string[] {
  const seen: string[] = [];
  for (let slice = slices.take(); slice !== undefined; slice = slices.take()) {
    assert(slice.length > 0 && slice.length <= SLICE_BYTES);
    seen.push(`${slice.filter((byte) => byte !== 0).join("")}:${slices.sent().join()}`);
  }
  return seen;
}

Deno.test("WriteQueue yields every byte once and in order, and each waiter with its write's last slice", () => {
  const none = new Uint8Array(0);
  const slices = slicesOf(
    [none, marked(3, 1), none, none, marked(2 * SLICE_BYTES, 2), marked(SLICE_BYTES + 1, 3)],
    [marked(2, 4), none],
  );
  assertEquals(takeAll(slices), ["11:", "2:", "2:", "3:", "344:0,1"]);
});

Deno.test("WriteQueue coalesces small queued writes, so that they take few event-loop turns", () => {
  const writes = Array.from({ length: 1000 }, () => [new Uint8Array(60), new Uint8Array(40)]);
  const seen = takeAll(slicesOf(...writes));
  assertEquals(seen.length, 2);
  assertEquals(seen.join().replaceAll(":", ""), [...writes.keys()].join());
});

Deno.test("WriteQueue does not queue an empty write", () => {
  const slices = slicesOf();
  assertEquals([slices.push([], 0), slices.push([new Uint8Array()], 1)], [false, false]);
  assertEquals(slices.take(), undefined);
});

Deno.test("WriteQueue does not copy a single queued write", () => {
  const bytes = marked(SLICE_BYTES + 5, 1);
  const slices = slicesOf([bytes]);
  assertStrictEquals(slices.take()?.buffer, bytes.buffer);
  assertEquals(slices.take()?.byteOffset, SLICE_BYTES);
});

Deno.test("WriteQueue.clear returns all waiters, including those of the slice in flight", () => {
  const slices = slicesOf([marked(2, 1)], [marked(SLICE_BYTES * 2, 2)], [marked(2, 3)]);
  slices.take();
  assertEquals(slices.clear(), [0, 1, 2]);
  assertEquals([slices.sent(), slices.take()], [[], undefined]);
});

Deno.test("WriteQueue rejects a chunk whose buffer was detached", () => {
  for (const length of [2, 2 * SLICE_BYTES]) {
    const bytes = new Uint8Array(length);
    const slices = slicesOf([bytes]);
    bytes.buffer.transfer();
    assertThrows(() => slices.take(), TypeError, "transferred");
    assertEquals(slices.clear(), [0]);
  }
});
