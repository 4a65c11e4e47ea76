import { assert, assertEquals, assertStrictEquals } from "@std/assert";
import { type Done, QUICK_MS, SLICE_BYTES_MAX, SLICE_BYTES_MIN, Slices } from "./slices.ts";

function takeAll(slices: Slices): { bytes: number[]; ends: Done[] } {
  const bytes: number[] = [];
  const ends: Done[] = [];
  for (let slice = slices.next(0); slice !== undefined; slice = slices.next(0)) {
    assert(slice[0].length > 0 && slice[0].length <= SLICE_BYTES_MAX);
    bytes.push(...slice[0].filter((byte) => byte !== 0));
    if (slice[1] !== undefined) ends.push(slice[1]);
  }
  return { bytes, ends };
}

/** `length` bytes whose first and last tell them apart. */
function marked(length: number, mark: number): Uint8Array {
  const bytes = new Uint8Array(length);
  bytes[0] = mark;
  bytes[length - 1] = mark;
  return bytes;
}

Deno.test("Slices gives every byte of every write once and in order, and each end with its last slice", () => {
  const slices = new Slices();
  const [one, two]: Done[] = [() => {}, () => {}];
  slices.push(
    [marked(3, 1), new Uint8Array(0), marked(2 * SLICE_BYTES_MIN, 2), marked(SLICE_BYTES_MIN + 1, 3)],
    one as Done,
  );
  slices.push([marked(2, 4), new Uint8Array(0)], two as Done);
  assert(!slices.isEmpty);
  const { bytes, ends } = takeAll(slices);
  assertEquals(bytes, [1, 1, 2, 2, 3, 3, 4, 4]);
  assertEquals(ends, [one, two]);
  assert(slices.isEmpty);
});

Deno.test("Slices copies nothing", () => {
  const slices = new Slices();
  const bytes = marked(SLICE_BYTES_MIN + 5, 1);
  slices.push([bytes], () => {});
  assertStrictEquals(slices.next(0)?.[0].buffer, bytes.buffer);
  assertEquals(slices.next(0)?.[0].byteOffset, SLICE_BYTES_MIN);
});

Deno.test("Slices forgets what waits when it is cleared", () => {
  const slices = new Slices();
  slices.push([marked(SLICE_BYTES_MIN * 2, 1)], () => {});
  slices.next(0);
  slices.clear();
  assert(slices.isEmpty);
  assertEquals(slices.next(0), undefined);
});

Deno.test("Slices grow while the peer takes them quickly, and are small again when it does not", () => {
  const slices = new Slices();
  slices.push([new Uint8Array(10 * SLICE_BYTES_MAX)], () => {});
  let now = 0;
  const after = (ms: number) => (slices.next(now += ms)?.[0].length ?? 0) / SLICE_BYTES_MIN;
  assertEquals([0, QUICK_MS, 1, 1, 1, 1].map(after), [1, 2, 4, 8, 10, 10]);
  assertEquals([QUICK_MS + 1, QUICK_MS + 1, 1].map(after), [1, 1, 2]);
});

Deno.test("Slices don't grow by small chunks, which say nothing about the link", () => {
  const slices = new Slices();
  slices.push([...Array.from({ length: 5 }, () => marked(1, 1)), new Uint8Array(SLICE_BYTES_MAX)], () => {});
  const lengths = Array.from({ length: 6 }, () => slices.next(0)?.[0].length);
  assertEquals(lengths, [1, 1, 1, 1, 1, SLICE_BYTES_MIN]);
});
