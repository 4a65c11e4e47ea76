import { assert, assertEquals, assertThrows } from "@std/assert";
import { AssertionError } from "../assert.ts";
import { Slab } from "./slab.ts";

Deno.test("Slab allocates zero-filled views that never overlap", () => {
  const slab = new Slab(256);
  const views = Array.from({ length: 200 }, (_, i) => {
    const view = slab.allocate(i % 40);
    assert(view.every((byte) => byte === 0));
    return view.fill(i);
  });
  views.forEach((view, i) => assertEquals(view, new Uint8Array(i % 40).fill(i)));
});

Deno.test("Slab rejects lengths that would make views overlap", () => {
  const slab = new Slab(256);
  const first = slab.allocate(1).fill(1);
  for (const length of [NaN, -0.9, -1, 0.5, undefined]) {
    assertThrows(() => slab.allocate(length as number), AssertionError);
  }
  slab.allocate(1).fill(2);
  assertEquals(first[0], 1);
});

Deno.test("Slab makes one buffer for many small views, and one each for larger ones", () => {
  const slab = new Slab(256);
  const buffers = (length: number) => new Set(Array.from({ length: 64 }, () => slab.allocate(length).buffer));
  assertEquals(buffers(32).size, 8);
  assertEquals([...buffers(33)].map(({ byteLength }) => byteLength), new Array(64).fill(33));
});

Deno.test("Slab.copy returns an independent copy of the first bytes", () => {
  const slab = new Slab(256);
  for (let length = 0; length < 40; length++) {
    const source = Uint8Array.from({ length: 50 }, (_, i) => i + 1).subarray(3);
    const expected = source.slice(0, length);
    const copy = slab.copy(source, length);
    source.fill(0);
    assertEquals(copy, expected);
  }
});
