import { assert, assertEquals, assertStrictEquals } from "@std/assert";
import { SLICE_BYTES, Slices } from "./slices.ts";

/** Slices of writes, whose writers are their numbers. */
function slicesOf(...writes: readonly (readonly Uint8Array[])[]): Slices<number> {
  const slices = new Slices<number>();
  for (const [i, chunks] of writes.entries()) {
    slices.push(chunks, chunks.reduce((sum, { length }) => sum + length, 0), i);
  }
  return slices;
}

/** `length` bytes whose first and last tell them apart. */
function marked(length: number, mark: number): Uint8Array {
  const bytes = new Uint8Array(length);
  bytes[0] = mark;
  bytes[length - 1] = mark;
  return bytes;
}

Deno.test("Slices gives every byte of every write once and in order, and each writer after its last", () => {
  const none = new Uint8Array(0);
  const slices = slicesOf(
    [none, marked(3, 1), none, none, marked(2 * SLICE_BYTES, 2), marked(SLICE_BYTES + 1, 3)],
    [marked(2, 4), none],
  );
  const seen: (number | string)[] = [];
  for (let slice = slices.next(); slice !== undefined; slice = slices.next()) {
    assert(slice.length > 0 && slice.length <= SLICE_BYTES);
    seen.push(...slice.filter((byte) => byte !== 0));
    const writer = slices.sent(slice);
    if (writer !== undefined) seen.push(`writer ${writer}`);
  }
  assertEquals(seen, [1, 1, 2, 2, 3, 3, "writer 0", 4, 4, "writer 1"]);
});

Deno.test("Slices copies nothing", () => {
  const bytes = marked(SLICE_BYTES + 5, 1);
  const slices = slicesOf([bytes]);
  assertStrictEquals(slices.next()?.buffer, bytes.buffer);
  slices.sent(new Uint8Array(SLICE_BYTES));
  assertStrictEquals(slices.next()?.buffer, bytes.buffer);
  assertEquals(slices.next()?.byteOffset, SLICE_BYTES);
});

Deno.test("Slices tells who waited when it is cleared, also for a write that is under way", () => {
  const slices = slicesOf([marked(SLICE_BYTES * 2, 1)], [marked(2, 2)]);
  const slice = slices.next() ?? new Uint8Array();
  assertEquals(slices.clear(), [0, 1]);
  assertEquals([slices.sent(slice), slices.next()], [undefined, undefined]);
});
