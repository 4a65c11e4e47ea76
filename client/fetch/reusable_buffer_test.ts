import { assert, assertEquals } from "@std/assert";
import { Serialized } from "../../protocol/msgpack/serialized.ts";
import { ReusableBuffer } from "./reusable_buffer.ts";

const MIB = 2 ** 20;

function payload(...sizes: number[]): Serialized {
  return new Serialized({ serializer: "dask" }, sizes.map((size, i) => new Uint8Array(size).fill(i + 1)));
}

Deno.test("ReusableBuffer reuses a returned buffer", () => {
  const memory = new ReusableBuffer(false);
  const first = memory.copy(payload(2 * MIB, 0, 5));
  memory.giveBack(first);
  const smaller = payload(10, MIB);
  const second = memory.copy(smaller);
  assertEquals(second, smaller);
  assert(second.frames[0]?.buffer === first.frames[0]?.buffer);
});

Deno.test("ReusableBuffer lends a buffer to one copy at a time", () => {
  const memory = new ReusableBuffer(false);
  const first = memory.copy(payload(MIB));
  memory.giveBack(first);
  const second = memory.copy(payload(MIB));
  const third = memory.copy(payload(MIB));
  assert(second.frames[0]?.buffer !== third.frames[0]?.buffer);
});

Deno.test("ReusableBuffer does not reuse a buffer that is too small", () => {
  const memory = new ReusableBuffer(false);
  memory.giveBack(memory.copy(payload(MIB)));
  const larger = payload(2 * MIB);
  assertEquals(memory.copy(larger), larger);
});

Deno.test("ReusableBuffer gives each copy its own memory if workers keep the copies", () => {
  const memory = new ReusableBuffer(true);
  const first = memory.copy(payload(2 * MIB));
  memory.giveBack(first);
  const second = memory.copy(payload(MIB));
  assertEquals(second.frames[0]?.buffer.byteLength, MIB);
});
